package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"

	"holt/tests/peers/client"
)

// program is the workload of a kind of program. Its clients repeat a step, each on a connection of its own.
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
	client.Session // conn, if that uses ZooKeeper's protocol
	conn           client.Conn
	watcher        client.Conn // a second connection, or nil
	id, steps      int         // steps includes the current one
	root           string
	children       []string // the paths of the znodes that exist at the start
	value          []byte
	uncounted      bool                                  // the worker only disturbs the others
	connect        func(offset int) (client.Conn, error) // connects to the member at an offset from that of conn
}

const (
	// pipelineDepth is the number of requests that a client of the throughput experiment has in flight.
	pipelineDepth = 100
	// readsPerWrite is the number of reads that set a watch before each write.
	readsPerWrite = 9
	// longMultiOps is the number of ops in a long transaction.
	longMultiOps = 1000
	// scatteredOps is the number of ops in a transaction of scattered writes.
	scatteredOps = 50
)

// programGroups returns the programs that use ZooKeeper's protocol. Those in a group use the same code in the server, so
// they share the JVM's warm-up. Single writes come late, because ZooKeeper needs minutes to reach its full speed in them.
// Large writes come last, when holt's snapshots and collections have to cover everything that the others have left.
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
			{"queue", "add to a queue of 10,000 and take its head", 6, 10_000, small, addAndTake, 1},
		},
		{{"registry", "register, list 500 services and leave", 30, 500, small, registerAndList, 1}},
		{{"watched", "reads that set a watch, with one write in ten", 30, 1000, small, readWithWatches, readsPerWrite + 1}},
		{{"lock", "a lock with 12 contenders", 12, 0, nil, lockAndUnlock, 1}},
		{{"short-sessions", "connect, create an ephemeral znode and close", 24, 0, small, useShortSession, 1}},
		{{"large-read", "reads of 256 KiB", 6, 20, large, readNextChild, 1}},
		{
			{"mix-watched", "one client pipelines writes and watched reads", 1, 20, small, alternateWith(client.GetData), 2 * pipelineDepth},
			{"mix-list", "one client pipelines writes and listings", 1, 20, small, alternateWith(client.GetChildren), 2 * pipelineDepth},
		},
		{
			{"one-create", "one client creates 1 KiB and deletes it", 1, 0, kibibyte, createAndDelete, 2},
			{"writers-2", "two clients write 1 KiB", 2, 20, kibibyte, writeNextChild, 1},
			{"writers-6", "six clients write 1 KiB", 6, 20, kibibyte, writeNextChild, 1},
		},
		{{"scattered-multi", "transactions of 50 writes among 50,000 znodes", 6, 50_000, randomValue(200), writeScattered, scatteredOps}},
		{
			{"long-multi", "transactions of 1,000 creates or deletes", 3, 0, small, createAndDeleteMany, 2 * longMultiOps},
			{"reused-multi", "transactions of 1,000 creates or deletes of the same names", 3, 0, small, recreateMany, 2 * longMultiOps},
		},
		{
			{"write-12k", "writes of 12 KiB", 24, 20, randomValue(12 << 10), writeNextChild, 1},
			{"write-64k", "writes of 64 KiB", 12, 20, randomValue(64 << 10), writeNextChild, 1},
			{"large-write", "writes of 256 KiB", 6, 20, large, writeNextChild, 1},
			{"write-900k", "writes of 900 KiB", 3, 20, randomValue(900 << 10), writeNextChild, 1},
			{"write-beside", "five clients write 100 bytes beside one that writes 300 KiB to a follower", 6, 6, randomValue(300 << 10), writeBesideLargeValues(clientAtFollower), 1},
			{"write-beside-leader", "five clients write 100 bytes beside one that writes 300 KiB to the leader", 6, 6, randomValue(300 << 10), writeBesideLargeValues(clientAtLeader), 1},
		},
	}
}

func programNames() (names []string) {
	for _, p := range slices.Concat(append(programGroups(), httpPrograms())...) {
		names = append(names, p.name)
	}
	return names
}

// writesLargeValues reports whether the cost of the program depends on the snapshots that its values cause.
func (p *program) writesLargeValues() bool {
	return len(p.value) > 8<<10 && strings.Contains(p.name, "write")
}

func childPath(root string, i int) string { return fmt.Sprintf("%s/node-%010d", root, i) }

func (w *worker) open() (err error) {
	w.conn, err = w.connect(0)
	w.Session, _ = w.conn.(client.Session)
	return err
}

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
		return w.receive(pipelineDepth)
	}
}

func (w *worker) receive(replies int) error {
	for range replies {
		if _, err := w.Receive(); err != nil {
			return err
		}
	}
	return nil
}

// alternateWith returns a step that pipelines writes in turn with listings, or with reads that set a watch.
func alternateWith(read client.Op) func(*worker) error {
	return func(w *worker) error {
		for range pipelineDepth {
			w.Send(w.set(w.randomChild()))
			if read == client.GetChildren {
				w.Send(client.Request{Op: read, Path: w.root})
			} else {
				w.Send(client.Request{Op: read, Path: w.randomChild(), Watch: true})
			}
		}
		return w.receive(2 * pipelineDepth)
	}
}

func createAndDeleteMany(w *worker) error { return w.createAndDeleteAll(w.uniquePath(w.root) + "-") }

func recreateMany(w *worker) error { return w.createAndDeleteAll(fmt.Sprintf("%s/%d-", w.root, w.id)) }

func (w *worker) createAndDeleteAll(prefix string) error {
	creates, deletes := make([]client.Request, longMultiOps), make([]client.Request, longMultiOps)
	for i := range creates {
		own := fmt.Sprint(prefix, i)
		creates[i], deletes[i] = w.create(own, 0), remove(own)
	}
	return w.doAll(multi(creates...), multi(deletes...))
}

func writeScattered(w *worker) error {
	writes := make([]client.Request, scatteredOps)
	for i := range writes {
		writes[i] = w.set(w.randomChild())
	}
	return w.doAll(multi(writes...))
}

// The clients of a program connect to the three members in turn, beginning with the one after the leader.
const (
	clientAtFollower = 0
	clientAtLeader   = 2
)

// writeBesideLargeValues returns a step in which one client writes the whole value, and only the others' small writes count.
func writeBesideLargeValues(largeWriter int) func(*worker) error {
	return func(w *worker) error {
		value := w.distinctValue()
		w.uncounted = w.id == largeWriter
		if !w.uncounted {
			value = value[:100]
		}
		return w.doAll(client.Request{Op: client.SetData, Path: w.children[w.id], Data: value})
	}
}

// createAndDelete is the step of the latency experiment in the same paper.
func createAndDelete(w *worker) error {
	own := w.uniquePath(w.root)
	return w.doAll(w.create(own, 0), remove(own))
}

// addAndTake follows the queue recipe: it adds an item, lists the queue, and takes the first item that still exists.
func addAndTake(w *worker) error {
	if err := w.doAll(w.create(w.root+"/task-", client.Sequential)); err != nil {
		return err
	}
	reply, err := w.Do(client.Request{Op: client.GetChildren, Path: w.root})
	if err != nil {
		return err
	}
	reply = slices.Clone(reply)
	// Sorting the names would cost the client more if the server lists them out of order.
	for tried := ""; ; {
		var head []byte
		for name := range reply.Children() {
			if string(name) > tried && (head == nil || string(name) < string(head)) {
				head = name
			}
		}
		if head == nil {
			return errors.New("the queue is empty")
		}
		tried = string(head)
		item := w.root + "/" + tried
		if err := w.doAll(client.Request{Op: client.GetData, Path: item}, remove(item)); !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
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
	conn, err := w.connect(0)
	if err != nil {
		return err
	}
	session := conn.(client.Session)
	defer session.Close()
	session.ResetOnClose()
	_, err = session.Do(w.create(w.uniquePath(w.root), client.Ephemeral))
	return err
}

// distinctValues is the text from which distinctValue cuts its values. Equal values would favor a server that compresses.
var distinctValues = sync.OnceValue(func() []byte { return randomValue(64 << 20) })

func (w *worker) distinctValue() []byte {
	text := distinctValues()
	return text[rand.IntN(len(text)-len(w.value)):][:len(w.value)]
}

func writeNextChild(w *worker) error {
	return w.doAll(client.Request{Op: client.SetData, Path: w.nextChild(), Data: w.distinctValue()})
}

func readNextChild(w *worker) error {
	reply, err := w.Do(client.Request{Op: client.GetData, Path: w.nextChild()})
	if err == nil && len(reply.Bytes()) != len(w.value) {
		return fmt.Errorf("a read returned %d bytes instead of %d", len(reply.Bytes()), len(w.value))
	}
	return err
}
