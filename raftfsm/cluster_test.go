package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// withCluster runs a test in a synctest bubble with a ready cluster.
func withCluster(t *testing.T, cfg raftfsmtest.Config, test func(t *testing.T, c *raftfsmtest.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.New(t, cfg)
		c.WaitReady()
		test(t, c)
	})
}

// propose proposes a transaction through member i with the given timeout.
func propose(t *testing.T, c *raftfsmtest.Cluster, i int, within time.Duration, ops ...znode.Op) (*znode.Result, error) {
	t.Helper()
	n := c.Node(i)
	if n == nil {
		t.Fatalf("%s is down", c.Name(i))
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	return n.Propose(ctx, &znode.Txn{Ops: ops})
}

// mustPropose is like propose, but fails the test unless the transaction succeeds.
func mustPropose(t *testing.T, c *raftfsmtest.Cluster, i int, ops ...znode.Op) *znode.Result {
	t.Helper()
	r, err := propose(t, c, i, time.Minute, ops...)
	if err != nil || r.Code != znode.OK {
		t.Fatalf("Propose() through %s = %+v, %v, want success\n%s", c.Name(i), r, err, c.Describe())
	}
	return r
}

func path(s string) znode.Path { return znode.MustPath(s) }

// sequential returns an op that creates a sequential znode with the prefix /n.
func sequential(data string) znode.Op {
	p, err := znode.ParsePrefix("/n")
	if err != nil {
		panic(err)
	}
	return znode.CreateSequentialOp(p, data, znode.PersistentSequential)
}

// data returns the data at p in s, or "" if the znode does not exist.
func data(s *znode.State, p string) string {
	if n := s.Tree.Get(path(p)); n != nil {
		return n.Data()
	}
	return ""
}

// describeData describes the data at p in s for a failure message. s may be nil.
func describeData(s *znode.State, p string) string {
	if s == nil {
		return "no state"
	}
	return fmt.Sprintf("%s = %q at zxid %d", p, data(s, p), s.Zxid)
}

// linearizable reads through member i.
func linearizable(t *testing.T, c *raftfsmtest.Cluster, i int, within time.Duration) (*znode.State, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	return c.Node(i).Linearizable(ctx)
}

// writers create sequential znodes through the given members until they are stopped. Each writer puts its name in the
// data.
type writers struct {
	wg    sync.WaitGroup
	stop  chan struct{}
	pause time.Duration // between two writes of one writer

	mu      sync.Mutex // guards the fields below
	done    map[string]bool
	unknown map[string]bool
	errs    map[error]int
}

// startWriters starts per writers on each member, with the timeout within for each write. Their pause is long enough that most
// writes start at the same instant and that the writes do not dominate the test's run time.
func startWriters(c *raftfsmtest.Cluster, members []int, per int, within time.Duration) *writers {
	return startWritersEvery(c, 10*time.Millisecond, members, per, within)
}

// startWritersEvery is like startWriters, with the given pause between writes.
func startWritersEvery(c *raftfsmtest.Cluster, pause time.Duration, members []int, per int, within time.Duration) *writers {
	w := &writers{stop: make(chan struct{}), pause: pause, done: map[string]bool{}, unknown: map[string]bool{}, errs: map[error]int{}}
	for _, m := range members {
		for k := range per {
			w.wg.Go(func() { w.run(c, m, fmt.Sprintf("m%d.%d", m, k), within) })
		}
	}
	return w
}

func (w *writers) run(c *raftfsmtest.Cluster, m int, name string, within time.Duration) {
	for i := 0; ; i++ {
		select {
		case <-w.stop:
			return
		default:
		}
		n := c.Node(m)
		if n == nil {
			time.Sleep(time.Millisecond)
			continue
		}
		id := fmt.Sprintf("%s.%d", name, i)
		ctx, cancel := context.WithTimeout(context.Background(), within)
		_, err := n.Propose(ctx, &znode.Txn{Ops: []znode.Op{sequential(id)}})
		cancel()
		w.mu.Lock()
		switch {
		case err == nil:
			w.done[id] = true
		case errors.Is(err, command.ErrUnknown):
			w.unknown[id] = true
		}
		if err != nil {
			w.errs[err]++
		}
		w.mu.Unlock()
		time.Sleep(w.pause)
	}
}

// halt stops the writers and waits for them.
func (w *writers) halt() {
	close(w.stop)
	w.wg.Wait()
}

// check verifies the final state: acknowledged writes appear exactly once, writes with an unknown outcome at most once,
// and no others.
func (w *writers) check(t *testing.T, s *znode.State) {
	t.Helper()
	seen := map[string]int{}
	for n := range s.Tree.Children(znode.Root, "") {
		if strings.HasPrefix(n.Name(), "n") {
			seen[n.Data()]++
		}
	}
	for id := range w.done {
		if seen[id] != 1 {
			t.Errorf("the acknowledged write %s was applied %d times, want once", id, seen[id])
		}
	}
	for id, times := range seen {
		if times > 1 || !w.done[id] && !w.unknown[id] {
			t.Errorf("write %s was applied %d times (acknowledged: %t, unknown: %t), want at most once, and never if it failed", id, times, w.done[id], w.unknown[id])
		}
	}
}

// Each acknowledged write is visible at once in the accepting member's state, and in linearizable reads on all members.
func TestAClusterElectsALeaderAndTakesWritesOnEveryMember(t *testing.T) {
	for _, members := range []int{1, 2, 3, 5} {
		t.Run(fmt.Sprint(members), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{Members: members}, func(t *testing.T, c *raftfsmtest.Cluster) {
				for i := range c.Len() {
					p := fmt.Sprintf("/from%d", i)
					r := mustPropose(t, c, i, znode.CreateOp(path(p), "x", znode.Persistent))
					// An acknowledged write is immediately visible in the local state of the member that accepted it.
					s, err := c.Node(i).State()
					if err != nil || s.Zxid < r.Zxid || data(s, p) != "x" {
						t.Fatalf("State() on %s returned %s, %v, want its own write of x at zxid %d", c.Name(i), describeData(s, p), err, r.Zxid)
					}
					for j := range c.Len() {
						s, err := linearizable(t, c, j, time.Second)
						if err != nil || data(s, p) != "x" {
							t.Fatalf("after a write through %s, a read on %s returned %s, %v, want x", c.Name(i), c.Name(j), describeData(s, p), err)
						}
					}
				}
				if s := c.Converge(); s.Tree.Len() != 1+members {
					t.Errorf("the tree has %d znodes, want %d", s.Tree.Len(), 1+members)
				}
			})
		})
	}
}

func TestWritesUnderLoadAreAppliedExactlyOnce(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWriters(c, []int{0, 1, 2}, 20, time.Minute)
		time.Sleep(200 * time.Millisecond)
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 || len(w.done) < 60 {
			t.Errorf("%d writes succeeded with errors %v, want at least 60 and no errors", len(w.done), w.errs)
		}
	})
}

// clearAll deletes the znodes of earlier rounds.
func clearAll(t *testing.T, c *raftfsmtest.Cluster) {
	t.Helper()
	l := c.WaitLeader()
	s, err := linearizable(t, c, l, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	var all []znode.Op
	for n := range s.Tree.Children(znode.Root, "") {
		all = append(all, znode.DeleteOp(n.Path()))
	}
	for ops := range slices.Chunk(all, znode.BatchOps) {
		mustPropose(t, c, l, ops...)
	}
}

// allowSecondHistory waives the rules that two clusters on the same machines break, or a quorum that has lost its entries.
func allowSecondHistory(c *raftfsmtest.Cluster) {
	c.Waive(raftfsmtest.OneLeader, raftfsmtest.LogsMatch, raftfsmtest.CommitsStay, raftfsmtest.LeadersHaveCommits)
}
