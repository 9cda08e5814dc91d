package process

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// During an export, treeWriters writers change treeSlots znodes at each end of the tree.
	treeWriters, treeSlots = 4, 100
	// treePause is a writer's pause between writes.
	treePause = 2 * time.Millisecond
)

// change is the state of a znode after a transaction.
type change struct {
	zxid   uint64
	data   string
	exists bool
}

// treeChurn changes znodes during an export, and records their state at each zxid.
type treeChurn struct {
	t *testing.T

	mu      sync.Mutex // guards the fields below
	changes map[string][]change
	busy    bool               // an export is running
	took    [2][]time.Duration // write latencies without and with a concurrent export
}

func (ch *treeChurn) record(begun time.Time, zxid uint64, paths []string, data string, exists bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	kind := 0
	if ch.busy {
		kind = 1
	}
	ch.took[kind] = append(ch.took[kind], time.Since(begun))
	for _, p := range paths {
		ch.changes[p] = append(ch.changes[p], change{zxid, data, exists})
	}
}

func (ch *treeChurn) exporting(busy bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.busy = busy
}

// write creates, sets or deletes two znodes at opposite ends of the tree in one transaction.
func (ch *treeChurn) write(c *client.Client, writer, n int) {
	// Each writer has slots of its own, so that none is refused.
	slot := writer + treeWriters*rand.IntN(treeSlots/treeWriters)
	paths := []string{fmt.Sprintf("/t/a/%03d", slot), fmt.Sprintf("/t/z/%03d", slot)}
	data := fmt.Sprintf("%d by %d", n, writer)
	var done *client.TxnDone
	var err error
	begun := time.Now()
	ch.mu.Lock()
	last := ch.changes[paths[0]]
	exists := len(last) > 0 && last[len(last)-1].exists
	ch.mu.Unlock()
	switch {
	case !exists:
		done, err = c.Txn(ch.t.Context(), []wire.Op{{Op: "create", Path: paths[0], Data: &data}, {Op: "create", Path: paths[1], Data: &data}})
	case n%3 == 0:
		done, err = c.Txn(ch.t.Context(), []wire.Op{{Op: "delete", Path: paths[0]}, {Op: "delete", Path: paths[1]}})
	default:
		done, err = c.Txn(ch.t.Context(), []wire.Op{{Op: "set", Path: paths[0], Data: &data}, {Op: "set", Path: paths[1], Data: &data}})
	}
	if err != nil {
		ch.t.Errorf("a transaction on %v failed: %v, want it to succeed", paths, err)
		return
	}
	ch.record(begun, done.Zxid, paths, data, !exists || n%3 != 0)
}

// at returns the data of the changing znodes that existed at zxid, by path.
func (ch *treeChurn) at(zxid uint64) map[string]string {
	out := map[string]string{}
	for path, all := range ch.changes {
		for _, c := range all {
			switch {
			case c.zxid > zxid:
			case c.exists:
				out[path] = c.data
			default:
				delete(out, path)
			}
		}
	}
	return out
}
