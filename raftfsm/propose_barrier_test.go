package raftfsm_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A follower forwards a write while its link to the leader is cut, and the connection times out. The leader and the
// term stay the same, so the follower needs a barrier from the leader to prove that the lost write will never be
// applied. After the link is repaired, the write is sent again and applied exactly once.
func TestCommandsLostWithAConnectionAreResent(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()[0]
		term := c.Node(leader).Stats().Term
		mustPropose(t, c, f, znode.PutOp(path("/a"), "before"))
		c.Cut(leader, f)
		done := make(chan error, 1)
		start := time.Now()
		go func() {
			_, err := propose(t, c, f, time.Minute, sequential("once"))
			done <- err
		}()
		time.Sleep(6 * time.Second) // The connections time out after five seconds.
		c.Mend(leader, f)
		if err := <-done; err != nil {
			t.Fatalf("after %v, the write returned %v, want nil\n%s", time.Since(start), err, c.Describe())
		}
		if took := time.Since(start); took > 15*time.Second {
			t.Errorf("the write took %v, want at most 15s", took)
		}
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, but the test needs a stable leader\n%s", c.Describe())
		}
		times := 0
		for n := range c.Converge().Tree.Children(znode.Root, "") {
			if n.Data() == "once" {
				times++
			}
		}
		if times != 1 {
			t.Errorf("the write was applied %d times, want once", times)
		}
	})
}

// The followers' connections to the leader break repeatedly while they forward writes, leaving the leader with read,
// partly read and unread frames. Each write succeeds and is applied exactly once, without a new term.
func TestConnectionsThatBreakUnderLoadCostNoWrite(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Leader()
		term := c.Node(leader).Stats().Term
		c.Disk(leader).Slow(7 * time.Millisecond) // so that frames pile up on the leader
		w := startWriters(c, c.Followers(), 200, time.Minute)
		for range 40 {
			time.Sleep(23 * time.Millisecond)
			for _, f := range c.Followers() {
				c.HangUp(leader, f)
			}
		}
		w.halt()
		c.Disk(leader).Slow(0)
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, but the test needs a stable leader\n%s", c.Describe())
		}
		w.check(t, c.Converge())
		// The number of writes depends on the batching, but fewer than 300 means that the writers were blocked.
		if len(w.errs) > 0 || len(w.done) < 300 {
			t.Errorf("%d writes succeeded with errors %v, want at least 300 and no errors", len(w.done), w.errs)
		}
	})
}

// A follower's connection breaks while the leader still has frames of its forwarded writes queued. The follower sends
// those writes again, and each must succeed and be applied exactly once.
func TestQueuedFramesOfABrokenConnectionAreNotAppliedTwice(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()[0]
		mustPropose(t, c, f, znode.PutOp(path("/a"), "connects"))
		big := strings.Repeat("x", 300<<10) // Each write fills its own frame and entry.
		for round := range 5 {
			c.Disk(leader).Slow(100 * time.Millisecond)
			var wg sync.WaitGroup
			for i := range 12 {
				wg.Go(func() {
					if _, err := propose(t, c, f, time.Minute, sequential(fmt.Sprintf("%d.%d %s", round, i, big))); err != nil {
						t.Errorf("write %d of round %d returned %v, want nil", i, round, err)
					}
				})
			}
			time.Sleep(time.Duration(50+37*round) * time.Millisecond)
			c.HangUp(leader, f)
			wg.Wait()
			c.Disk(leader).Slow(0)
		}
		times := map[string]int{}
		for n := range c.Converge().Tree.Children(znode.Root, "n") {
			id, _, _ := strings.Cut(n.Data(), " ")
			times[id]++
		}
		for id, k := range times {
			if k != 1 {
				t.Errorf("write %s was applied %d times, want once", id, k)
			}
		}
		if len(times) != 60 {
			t.Errorf("%d writes were applied, want 60", len(times))
		}
	})
}

// A leader keeps only the barriers of its current term. A delayed request from another term would replace them, and the commands
// that they block would be proposed although their sender has sent them again.
func TestALeaderGrantsBarriersOnlyInItsOwnTerm(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Node(c.Leader())
		current := raftfsm.TermOf(leader)
		for _, term := range []uint64{current - 1, current, current + 1} {
			if err := raftfsm.RequestBarrier(t.Context(), leader, term); (err == nil) != (term == current) {
				t.Errorf("in term %d, a request for a barrier in term %d returned %v", current, term, err)
			}
		}
	})
}
