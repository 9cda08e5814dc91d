package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/properties"
)

const (
	// churnPause is a writer's pause between writes. Even a long run must fit in the members' history, against which
	// streams are checked.
	churnPause = 20 * time.Millisecond
	// churnTimeout is how long a writer waits for the outcome of a write.
	churnTimeout = 5 * time.Second
	// The tree has churnParents permanent znodes, each with up to churnChildren children that are created and deleted.
	churnParents, churnChildren = 4, 3
)

func churnParent(i int) string { return fmt.Sprintf("/app/shelf%d", i) }

func churnChild(i, j int) string { return fmt.Sprintf("%s/place%d", churnParent(i), j) }

// churn creates, changes and deletes the znodes of a small tree through all members, and records the acknowledged writes.
type churn struct {
	t    *testing.T
	c    *harness.Cluster
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	acked   map[uint64][]string
	unknown int // writes with an unknown outcome
}

// startChurn starts two writers for each member. They fail over to the other members.
func startChurn(t *testing.T, c *harness.Cluster) *churn {
	t.Helper()
	ch := &churn{t: t, c: c, acked: map[uint64][]string{}}
	create := []wire.Op{{Op: "create", Path: "/app"}}
	for i := range churnParents {
		create = append(create, wire.Op{Op: "create", Path: churnParent(i)})
	}
	if _, err := c.Client(0).Txn(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ch.stop = stop
	for i := range 2 * len(c.Members) {
		ch.wg.Go(func() { ch.run(ctx, i) })
	}
	t.Cleanup(func() { stop(); ch.wg.Wait() })
	return ch
}

// run writes until ctx is canceled. It starts at the member with the index first, and moves to the next after an unknown
// outcome.
func (ch *churn) run(ctx context.Context, first int) {
	pause := time.NewTicker(churnPause)
	defer pause.Stop()
	for ; ctx.Err() == nil; first++ {
		c, err := client.New(client.Config{Endpoints: ch.c.URLs(first % len(ch.c.Members)), Timeout: churnTimeout})
		if err != nil {
			ch.t.Errorf("creating the client: %v", err)
			return
		}
		for ctx.Err() == nil && ch.write(ctx, c) {
			select {
			case <-pause.C:
			case <-ctx.Done():
			}
		}
		c.Close()
	}
}

// write sends one random write. It returns false if the outcome is unknown.
func (ch *churn) write(ctx context.Context, c *client.Client) bool {
	i, j := rand.IntN(churnParents), rand.IntN(churnChildren)
	at, other := churnChild(i, j), churnChild(rand.IntN(churnParents), rand.IntN(churnChildren))
	var err error
	switch rand.IntN(6) {
	case 0, 1:
		var w *client.Written
		if w, err = c.Put(ctx, at, []byte("new"), client.CreateOnly()); err == nil {
			ch.ack(w.Zxid, "NodeCreated "+at)
		}
	case 2:
		var w *client.Written
		if w, err = c.Put(ctx, churnParent(i), []byte("set"), client.Exists()); err == nil {
			ch.ack(w.Zxid, "NodeDataChanged "+churnParent(i))
		}
	case 3:
		var z uint64
		if z, err = c.Delete(ctx, at, client.Any()); err == nil {
			ch.ack(z, "NodeDeleted "+at)
		}
	default: // Move a child in one transaction.
		if at == other {
			return true
		}
		var done *client.TxnDone
		data := "moved"
		done, err = c.Txn(ctx, []wire.Op{{Op: "delete", Path: at}, {Op: "create", Path: other}, {Op: "set", Path: other, Data: &data}})
		if err == nil {
			ch.ack(done.Zxid, "NodeDeleted "+at, "NodeCreated "+other, "NodeDataChanged "+other)
		}
	}
	switch {
	case err == nil, errors.Is(err, client.NodeExists), errors.Is(err, client.NoNode), ctx.Err() != nil:
	case errors.Is(err, client.OutcomeUnknown):
		ch.mu.Lock()
		ch.unknown++
		ch.mu.Unlock()
		return false
	case errors.Is(err, client.Unreachable), errors.Is(err, client.NoLeader), errors.Is(err, client.Behind):
	default:
		ch.t.Errorf("a write to %s failed unexpectedly: %v", at, err)
	}
	return true
}

func (ch *churn) ack(z uint64, events ...string) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.acked[z] != nil {
		ch.t.Errorf("zxid %d was acknowledged twice, for %v and %v", z, ch.acked[z], events)
	}
	ch.acked[z] = events
}

func (ch *churn) count() int {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return len(ch.acked)
}

// awaitWrites waits until n more writes are acknowledged.
func (ch *churn) awaitWrites(n int) {
	ch.t.Helper()
	from := ch.count()
	harness.EventuallyObserved(ch.t, harness.SettleTime, fmt.Sprintf("%d more writes are acknowledged", n), func() (any, bool) {
		added := ch.count() - from
		return added, added >= n
	})
}

// end stops the writers, and then writes and deletes every child so that every stream gets a final event. It returns the
// last zxid.
func (ch *churn) end() uint64 {
	ch.t.Helper()
	ch.stop()
	ch.wg.Wait()
	c := ch.c.Client(0)
	var last uint64
	for i := range churnParents {
		for j := range churnChildren {
			last = ch.touch(c, churnChild(i, j))
		}
	}
	ch.t.Logf("%d writes acknowledged, %d with an unknown outcome", len(ch.acked), ch.unknown)
	return last
}

// touch writes and deletes a znode, and returns the zxid of the deletion. It retries if a stopped writer's request, still
// in flight, deletes the znode first.
func (ch *churn) touch(c *client.Client, at string) uint64 {
	ch.t.Helper()
	for {
		if _, err := c.Put(ch.t.Context(), at, []byte("last"), client.Any()); err != nil {
			ch.t.Fatal(err)
		}
		switch z, err := c.Delete(ch.t.Context(), at, client.Any()); {
		case err == nil:
			return z
		case !errors.Is(err, client.NoNode):
			ch.t.Fatal(err)
		}
	}
}

// verify checks that the history has the expected events at the zxid of every acknowledged write.
func (ch *churn) verify(truth *properties.Truth) {
	ch.t.Helper()
	happened := map[uint64][]string{}
	for _, r := range truth.Records {
		for _, e := range r.Events {
			if e.Type != znode.NodeChildrenChanged {
				happened[uint64(r.Zxid)] = append(happened[uint64(r.Zxid)], fmt.Sprintf("%s %s", e.Type, e.Path))
			}
		}
	}
	for _, z := range slices.Sorted(maps.Keys(ch.acked)) {
		if !slices.Equal(happened[z], ch.acked[z]) {
			ch.t.Errorf("zxid %d was acknowledged for %v, the history has %v", z, ch.acked[z], happened[z])
		}
	}
}
