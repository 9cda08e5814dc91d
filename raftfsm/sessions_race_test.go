package raftfsm_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A keepalive that starts after a session is closed reports it as closed. One that races with the close may report it
// as alive or closed, but never revives the session. The close deletes the session's ephemeral.
func TestACloseThatRacesWithKeepalivesIsFinal(t *testing.T) {
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		alive, over := 0, 0
		for round := range 40 {
			h := c.open(round%c.Len(), 10*time.Second)
			name := fmt.Sprintf("/round%d", round)
			c.mustProposeAs(h, 0, ephemeral(name))
			var mu sync.Mutex // guards closed, alive, over
			closed := false
			var wg sync.WaitGroup
			for k := range 6 {
				wg.Go(func() {
					for range 4 {
						mu.Lock()
						after := closed
						mu.Unlock()
						l, err := c.keepalive(h, k%c.Len(), time.Minute)
						mu.Lock()
						switch {
						case err != nil:
							t.Errorf("round %d: keepalive() = %v, want nil", round, err)
						case l.Alive && after:
							t.Errorf("round %d: a keepalive reported a live session after its close", round)
						case l.Alive:
							alive++
						case l.Reason != znode.Closed:
							t.Errorf("round %d: the lease is %+v, want it alive or closed", round, l)
						default:
							over++
						}
						mu.Unlock()
					}
				})
			}
			wg.Go(func() {
				time.Sleep(time.Duration(round) * 2 * time.Millisecond)
				mustPropose(t, c.Cluster, (round+1)%c.Len(), znode.CloseSessionOp(h.key))
				mu.Lock()
				closed = true
				mu.Unlock()
			})
			wg.Wait()
			wantEndedWithEphemerals(t, c.truth(), h.owner, znode.Closed, name)
		}
		if alive < 20 || over < 20 {
			t.Errorf("%d keepalives found the session alive and %d closed, want at least 20 of each", alive, over)
		}
		if s := c.Converge(); s.Sessions.Len() != 0 || s.Tree.Len() != 1 || orphans(s) != nil {
			t.Errorf("%d sessions and orphans %v remain, want none, and only the root in the tree:\n%s", s.Sessions.Len(), orphans(s), raftfsmtest.List(s))
		}
	})
}

// Ephemerals are created just as their sessions expire. A create either succeeds, which renews the session, and is
// deleted with it later, or it is rejected.
func TestAnEphemeralNeverOutlivesItsSession(t *testing.T) {
	const timeout = time.Second
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		mustPropose(t, c.Cluster, 0, znode.CreateOp(path("/e"), "", znode.Persistent))
		var mu sync.Mutex // guards created, refused
		created, refused := map[znode.Owner][]string{}, 0
		var wg sync.WaitGroup
		for k := range 300 {
			time.Sleep(time.Millisecond)
			h := c.open(k%c.Len(), timeout)
			opened := time.Now()
			wg.Go(func() {
				// The end is proposed with the first tick after the timeout, ticks being 100 ms apart.
				time.Sleep(time.Until(opened.Add(timeout + time.Duration(k%110)*time.Millisecond)))
				for i := range 2 {
					p := fmt.Sprintf("/e/%s.%d", h.owner, i)
					r, err := c.proposeAs(h, (k+i)%c.Len(), time.Minute, ephemeral(p))
					mu.Lock()
					switch {
					case err != nil:
						t.Errorf("creating %s failed: %v, want OK or SessionExpired", p, err)
					case r.Code == znode.OK:
						created[h.owner] = append(created[h.owner], p)
					case r.Code == znode.SessionExpired:
						refused++
					default:
						t.Errorf("creating %s returned %s, want OK or SessionExpired", p, r.Code)
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		if len(created) < 30 || refused < 30 {
			t.Errorf("%d sessions created ephemerals and %d creates were rejected, want at least 30 of each", len(created), refused)
		}
		c.Eventually("all sessions end", func() bool { return c.Node(0).Stats().Sessions == 0 })
		truth := c.truth()
		for o, paths := range created {
			wantEndedWithEphemerals(t, truth, o, znode.Expired, paths...)
		}
		if s := c.Converge(); s.Tree.Len() != 2 || orphans(s) != nil {
			t.Errorf("after all sessions ended, the orphans are %v, want none, and only / and /e in the tree:\n%s", orphans(s), raftfsmtest.List(s))
		}
	})
}

// A session ends only once, even if its client, an operator and the leader end it concurrently.
func TestASessionEndsOnce(t *testing.T) {
	const timeout = 500 * time.Millisecond
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		reasons := map[znode.Reason]int{}
		var wg sync.WaitGroup
		for k := range 300 {
			time.Sleep(time.Millisecond)
			h := c.open(k%c.Len(), timeout)
			wg.Go(func() {
				time.Sleep(timeout)
				for i, op := range []znode.Op{znode.CloseSessionOp(h.key), znode.KillSessionOp(h.owner)} {
					wg.Go(func() {
						time.Sleep(time.Duration(k*(7*i+3)%110) * time.Millisecond)
						if r, err := propose(t, c.Cluster, (k+i)%c.Len(), time.Minute, op); err != nil || r.Code != znode.OK && r.Code != znode.SessionExpired {
							t.Errorf("the op %s on session %s = %+v, %v, want OK or SessionExpired", op.Kind, h.owner, r, err)
						}
					})
				}
			})
		}
		wg.Wait()
		c.Eventually("all sessions end", func() bool { return c.Node(0).Stats().Sessions == 0 })
		ends := map[znode.Owner]int{}
		for _, r := range c.truth().Records {
			for _, notice := range r.Told {
				ends[notice.Owner]++
				reasons[r.Events[notice.Event].Cause]++
			}
		}
		for o, n := range ends {
			if n != 1 {
				t.Errorf("session %s ended %d times, want once", o, n)
			}
		}
		if len(ends) != 300 || reasons[znode.Expired] < 10 || reasons[znode.Closed] < 10 || reasons[znode.Killed] < 10 {
			t.Errorf("%d sessions ended with reasons %v, want 300, and at least 10 for each reason", len(ends), reasons)
		}
	})
}

// The leader has a backlog of its own writes, so the expiry of an overdue session waits in its outbox until it is abandoned.
// Meanwhile, a write of that session arrives through a follower and succeeds. It is an acknowledged renewal, so the session
// must live for a full timeout from when it was sent.
func TestAWriteDuringAnAbandonedExpiryRenewsItsSession(t *testing.T) {
	tier.Slow(t)
	const timeout = 30 * time.Second
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		leader, follower := c.Leader(), c.Followers()[0]
		h := c.open(follower, timeout)
		time.Sleep(timeout - 500*time.Millisecond)
		for i := range c.Len() {
			c.Disk(i).SlowAppends(120 * time.Millisecond)
		}
		var burst sync.WaitGroup
		defer burst.Wait()
		for k := range 14_000 {
			burst.Go(func() {
				_, _ = c.proposeOp(leader, 10*time.Second, znode.PutOp(path(fmt.Sprintf("/busy%d", k%10)), ""))
			})
		}
		time.Sleep(time.Second)
		sent := time.Now()
		c.mustProposeAs(h, follower, ephemeral("/lock"))
		c.wantEndBetween(h, sent.Add(timeout), sent.Add(3*timeout))
	})
}
