package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync"

	"holt/tests/peers/client"
)

// program is the workload of a kind of ZooKeeper program. Its clients repeat a step, each in a session of its own.
type program struct {
	name, description string
	clients           int
	children          int    // the number of znodes that exist below the program's root at the start
	value             []byte // the value of those znodes, and of the writes
	step              func(*worker) error
	operations        int // the number of operations that one step counts as
}

// worker is one client of a program.
type worker struct {
	client.Session
	id, steps int // steps includes the current one
	root      string
	children  []string // the paths of the znodes that exist at the start
	value     []byte
	connect   func() (client.Session, error) // opens another session on the same member
}

const (
	// pipelineDepth is the number of requests that a client of the throughput experiment has in flight.
	pipelineDepth = 100
	// readsPerWrite is the number of reads that set a watch before each write.
	readsPerWrite = 9
)

// programGroups returns all programs. Those in a group use the same code in the server, so they share the JVM's warm-up.
func programGroups() [][]program {
	small, kibibyte, large := randomValue(100), randomValue(1<<10), randomValue(256<<10)
	var paper []program
	for _, percent := range []int{0, 50, 90, 100} {
		paper = append(paper, program{fmt.Sprint("paper-", percent), fmt.Sprintf("%d%% reads of 1 KiB, %d in flight", percent, pipelineDepth),
			30, 1000, kibibyte, pipelinedMix(percent), pipelineDepth})
	}
	return [][]program{
		paper,
		{{"multi", "an insert into a replicated table", 24, 2, small, insertIntoTable, 1}},
		{
			{"list-100", "getChildren of 100 children", 24, 100, small, listChildren, 1},
			{"list-20000", "getChildren of 20,000 children", 6, 20_000, small, listChildren, 1},
		},
		{{"registry", "register, list 500 services and leave", 30, 500, small, registerAndList, 1}},
		{{"watched", "reads that set a watch, with one write in ten", 30, 1000, small, readWithWatches, readsPerWrite + 1}},
		{{"lock", "a lock with 12 contenders", 12, 0, nil, lockAndUnlock, 1}},
		{{"short-sessions", "connect, create an ephemeral znode and close", 24, 0, small, useShortSession, 1}},
		{{"large-write", "writes of 256 KiB", 6, 20, large, writeNextChild, 1}},
		{{"large-read", "reads of 256 KiB", 6, 20, large, readNextChild, 1}},
		{{"one-create", "one client creates 1 KiB and deletes it", 1, 0, kibibyte, createAndDelete, 2}},
	}
}

func programNames() (names []string) {
	for _, p := range slices.Concat(programGroups()...) {
		names = append(names, p.name)
	}
	return names
}

func childPath(root string, i int) string { return fmt.Sprintf("%s/node-%010d", root, i) }

func (w *worker) randomChild() string { return w.children[rand.IntN(len(w.children))] }

func (w *worker) nextChild() string { return w.children[w.steps%len(w.children)] }

// uniquePath returns a path in dir that no other step uses.
func (w *worker) uniquePath(dir string) string { return fmt.Sprintf("%s/%d-%d", dir, w.id, w.steps) }

// doAll performs requests one after the other.
func (w *worker) doAll(requests ...client.Request) error {
	for _, r := range requests {
		if _, err := w.Do(r); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) create(path string, mode client.Mode) client.Request {
	return client.Request{Op: client.Create, Path: path, Data: w.value, Mode: mode}
}

func (w *worker) set(path string) client.Request {
	return client.Request{Op: client.SetData, Path: path, Data: w.value}
}

func remove(path string) client.Request { return client.Request{Op: client.Delete, Path: path} }

func multi(items ...client.Request) client.Request {
	return client.Request{Op: client.Multi, Items: items}
}

// pipelinedMix returns the step of the throughput experiment in the ZooKeeper paper (Hunt et al., 2010).
func pipelinedMix(readPercent int) func(*worker) error {
	return func(w *worker) error {
		for range pipelineDepth {
			if rand.IntN(100) < readPercent {
				w.Send(client.Request{Op: client.GetData, Path: w.randomChild()})
			} else {
				w.Send(w.set(w.randomChild()))
			}
		}
		for range pipelineDepth {
			if _, err := w.Receive(); err != nil {
				return err
			}
		}
		return nil
	}
}

// createAndDelete is the step of the latency experiment in the same paper.
func createAndDelete(w *worker) error {
	own := w.uniquePath(w.root)
	return w.doAll(w.create(own, 0), remove(own))
}

// insertIntoTable checks that a block is new, records it and a log entry in one transaction, reads the entry as another
// replica would, and cleans up.
func insertIntoTable(w *worker) error {
	logDir, block := w.children[0], w.uniquePath(w.children[1])
	columns := block + "/columns"
	if _, err := w.Do(client.Request{Op: client.Exists, Path: block}); !errors.Is(err, client.ErrNoNode) {
		return cmp.Or(err, errors.New("a new block exists already"))
	}
	reply, err := w.Do(multi(w.create(logDir+"/log-", client.Sequential), client.Request{Op: client.Check, Path: w.root},
		w.create(block, 0), w.create(columns, 0), w.set(w.root)))
	if err != nil {
		return err
	}
	entry := string(reply.FirstItem().Bytes())
	return w.doAll(client.Request{Op: client.GetData, Path: entry}, multi(remove(columns), remove(block), remove(entry)))
}

func listChildren(w *worker) error {
	reply, err := w.Do(client.Request{Op: client.GetChildren, Path: w.root})
	if err == nil && reply.NumChildren() != len(w.children) {
		return fmt.Errorf("a listing has %d children instead of %d", reply.NumChildren(), len(w.children))
	}
	return err
}

func registerAndList(w *worker) error {
	own := fmt.Sprintf("%s/own-%d", w.root, w.id)
	return w.doAll(w.create(own, client.Ephemeral), client.Request{Op: client.GetChildren, Path: w.root, Watch: true}, remove(own))
}

func readWithWatches(w *worker) error {
	for range readsPerWrite {
		if _, err := w.Do(client.Request{Op: client.GetData, Path: w.randomChild(), Watch: true}); err != nil {
			return err
		}
	}
	return w.doAll(w.set(w.randomChild()))
}

// lockAndUnlock follows Curator's recipe: it joins the queue, and watches its predecessor until there is none.
func lockAndUnlock(w *worker) error {
	reply, err := w.Do(w.create(w.root+"/lock-", client.Ephemeral|client.Sequential))
	if err != nil {
		return err
	}
	own := string(reply.Bytes())
	for ownName := path.Base(own); ; {
		if reply, err = w.Do(client.Request{Op: client.GetChildren, Path: w.root}); err != nil {
			return err
		}
		var predecessor []byte
		for name := range reply.Children() {
			if string(name) < ownName && string(name) > string(predecessor) {
				predecessor = name
			}
		}
		if predecessor == nil {
			return w.doAll(remove(own))
		}
		seen := w.Notifications()
		_, err = w.Do(client.Request{Op: client.GetData, Path: w.root + "/" + string(predecessor), Watch: true})
		if err == nil && w.Notifications() == seen {
			err = w.AwaitNotification()
		}
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
}

func useShortSession(w *worker) error {
	session, err := w.connect()
	if err != nil {
		return err
	}
	defer session.Close()
	session.ResetOnClose()
	_, err = session.Do(w.create(w.uniquePath(w.root), client.Ephemeral))
	return err
}

// distinctValues is the text from which writeNextChild cuts its values. Equal values would favor a server that compresses.
var distinctValues = sync.OnceValue(func() []byte { return randomValue(64 << 20) })

func writeNextChild(w *worker) error {
	text := distinctValues()
	start := rand.IntN(len(text) - len(w.value))
	return w.doAll(client.Request{Op: client.SetData, Path: w.nextChild(), Data: text[start:][:len(w.value)]})
}

func readNextChild(w *worker) error {
	reply, err := w.Do(client.Request{Op: client.GetData, Path: w.nextChild()})
	if err == nil && len(reply.Bytes()) != len(w.value) {
		return fmt.Errorf("a read returned %d bytes instead of %d", len(reply.Bytes()), len(w.value))
	}
	return err
}
