package raftfsm_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// Writes through two observers are visible in their local state and in linearizable reads on every member. The leader
// is stopped or crashed three times. The observers stay observers, neither is elected, and no write through them fails.
func TestObserversServeReadsAndWritesButAreNeverPromotedOrElected(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		observers := []int{join(t, c, 0, false), join(t, c, 1, false)}
		c.WaitReady()
		w := startWritersEvery(c, 20*time.Millisecond, observers, 3, 3*time.Second)
		for round := range 3 {
			time.Sleep(5 * time.Second)
			for _, o := range observers {
				if m, exists := listedMember(c, o); !exists || m.Voter || !m.Observer {
					t.Errorf("%s is listed as %+v, want an observer", c.Name(o), m)
				}
				r := mustPropose(t, c, o, znode.PutOp(path("/x"), c.Name(o)))
				if s, err := c.Node(o).State(); err != nil || s.Zxid < r.Zxid || data(s, "/x") != c.Name(o) {
					t.Errorf("State() on %s returned %s, %v, want its own write of its name at zxid %d", c.Name(o), describeData(s, "/x"), err, r.Zxid)
				}
				for _, from := range []int{0, 1, 2, observers[0], observers[1]} {
					if s, err := linearizable(t, c, from, time.Second); err != nil || data(s, "/x") != c.Name(o) {
						t.Errorf("a read on %s returned %s, %v, want %q, which that observer wrote", c.Name(from), describeData(s, "/x"), err, c.Name(o))
					}
				}
			}
			old := c.Leader()
			if round == 1 {
				c.Stop(old)
			} else {
				c.Crash(old)
			}
			if l := c.WaitLeader(old); slices.Contains(observers, l) {
				t.Fatalf("the observer %s became the leader", c.Name(l))
			}
			c.Start(old)
			c.WaitReady()
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 || len(w.done) < 1000 {
			t.Errorf("%d writes succeeded with errors %v, want at least 1000 and no errors", len(w.done), w.errs)
		}
	})
}

// Two of three voters crash, and four observers keep running. No member leads. Writes, linearizable reads and
// membership changes fail, but local reads succeed. Writes resume when a second voter returns.
func TestObserversDoNotMakeAQuorum(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 4 {
			i := join(t, c, 0, false)
			c.Eventually(c.Name(i)+" is ready", func() bool { return c.Node(i).Ready() })
		}
		c.Converge()
		left := c.Leader()
		gone := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == left })
		for _, i := range gone {
			c.Crash(i)
		}
		time.Sleep(3 * time.Second)
		for i := range c.Len() {
			if slices.Contains(gone, i) {
				continue
			}
			if _, err := propose(t, c, i, time.Second, sequential("x")); !errors.Is(err, command.ErrNoLeader) && !errors.Is(err, command.ErrUnknown) {
				t.Errorf("a write through %s = %v, want ErrNoLeader or ErrUnknown", c.Name(i), err)
			}
			if _, err := linearizable(t, c, i, time.Second); !errors.Is(err, command.ErrNoLeader) {
				t.Errorf("a linearizable read on %s = %v, want ErrNoLeader", c.Name(i), err)
			}
			if _, err := c.Node(i).State(); err != nil {
				t.Errorf("a local read on %s = %v, want success", c.Name(i), err)
			}
			if c.Node(i).Stats().Leader {
				t.Errorf("%s leads without a quorum", c.Name(i))
			}
		}
		if err := removeMember(t, c, left, gone[0]); !errors.Is(err, command.ErrNoLeader) {
			t.Errorf("RemoveMember() without a quorum = %v, want ErrNoLeader", err)
		}
		c.Start(gone[0])
		mustPropose(t, c, 3, sequential("x"))
		c.Start(gone[1])
		c.Converge()
	})
}

// AddMember demotes a follower, and later the leader, to an observer. The member stays an observer and forwards writes
// until AddMember promotes it again. No write fails meanwhile.
func TestAVoterBecomesAnObserverAndAVoterAgain(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWritersEvery(c, 20*time.Millisecond, []int{0, 1, 2}, 2, 3*time.Second)
		for round, of := range []func() int{func() int { return c.Followers()[0] }, c.Leader} {
			i := of()
			addMember(t, c, i, c.Spec(i, false))
			if m, _ := listedMember(c, i); m.Voter || !m.Observer || m.URL == "" {
				t.Errorf("round %d: the demoted member is %+v, want an observer with a URL", round, m)
			}
			c.WaitLeader(i)
			time.Sleep(10 * time.Second)
			if m, _ := listedMember(c, i); m.Voter || !m.Observer {
				t.Errorf("round %d: after 10s, the demoted member is %+v, want an observer", round, m)
			}
			mustPropose(t, c, i, znode.PutOp(path("/by"), c.Name(i)))
			addMember(t, c, i, c.Spec(i, true))
			waitVoter(c, i)
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
	})
}

// Demoting a voter to an observer takes two steps. The leader crashes at one of eight moments during the demotion. The
// request still succeeds, and the member becomes an observer.
func TestADemotionCompletesIfTheLeaderDies(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for round := range 8 {
			leader := c.WaitReady()
			i := c.Followers()[0]
			answer := make(chan error, 1)
			n, m := c.Node(c.Followers()[1]), c.Spec(i, false)
			go func() {
				answer <- n.AddMember(t.Context(), m)
			}()
			for _, f := range c.Followers() {
				c.Disk(f).Slow(2 * time.Millisecond)
			}
			time.Sleep(time.Duration(2+2*round) * time.Millisecond)
			c.Crash(leader)
			if err := <-answer; err != nil {
				t.Errorf("round %d: the demotion returned %v, want nil", round, err)
			}
			for f := range c.Len() {
				c.Disk(f).Slow(0)
			}
			c.Start(leader)
			c.WaitReady()
			c.Eventually("the demoted member is an observer", func() bool {
				m, exists := listedMember(c, i)
				return exists && !m.Voter && m.Observer
			})
			addMember(t, c, i, c.Spec(i, true))
			waitVoter(c, i)
		}
		c.Converge()
	})
}
