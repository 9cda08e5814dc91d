package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

func ephemeral(p string) znode.Op { return znode.CreateOp(path(p), "", znode.Ephemeral) }

// The expiry is recorded and deletes the session's ephemerals. Later keepalives and writes report that the session has
// expired.
func TestASilentSessionEndsWithinASecondOfItsTimeout(t *testing.T) {
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		mustPropose(t, c.Cluster, 0, znode.CreateOp(path("/e"), "", znode.Persistent))
		for i := range c.Len() {
			for _, timeout := range []time.Duration{300 * time.Millisecond, 2 * time.Second, 7300 * time.Millisecond} {
				h := c.open(i, timeout)
				var paths []string
				for k := range 3 {
					paths = append(paths, fmt.Sprintf("/e/%s.%d", h.owner, k))
					c.mustProposeAs(h, (i+k)%c.Len(), ephemeral(paths[k]))
				}
				c.mustRenew(h, i)
				silent := time.Now()
				c.wantEndBetween(h, silent.Add(timeout), silent.Add(timeout+grace))
				if end := c.Converge().Sessions.Ended(h.owner); end == nil || end.Reason != znode.Expired {
					t.Errorf("the end of %s is recorded as %+v, want an expiry", h.owner, end)
				}
				wantEndedWithEphemerals(t, c.truth(), h.owner, znode.Expired, paths...)
				if l, err := c.keepalive(h, i, time.Second); err != nil || l.Alive || l.Reason != znode.Expired {
					t.Errorf("a keepalive through %s after a timeout of %v = %+v, %v, want an expired lease", c.Name(i), timeout, l, err)
				}
				if r, err := c.proposeAs(h, i, time.Second, ephemeral("/e/late")); err != nil || r.Code != znode.SessionExpired {
					t.Errorf("creating an ephemeral through %s after a timeout of %v = %+v, %v, want SessionExpired", c.Name(i), timeout, r, err)
				}
			}
		}
		if left := orphans(c.Converge()); left != nil {
			t.Errorf("orphaned ephemerals = %v, want none", left)
		}
	})
}

// A keepalive, a successful or rejected transaction, or a call of Touch renews a session through any member. The
// session expires one timeout after that activity stops.
func TestAnyActivityRenewsASession(t *testing.T) {
	const timeout = time.Second
	activities := map[string]func(c *servedCluster, h holder, i int){
		"keepalives":   func(c *servedCluster, h holder, i int) { c.mustRenew(h, i) },
		"transactions": func(c *servedCluster, h holder, i int) { c.mustProposeAs(h, i, znode.PutOp(path("/a"), "x")) },
		"refusals": func(c *servedCluster, h holder, i int) {
			if r, err := c.proposeAs(h, i, time.Second, znode.DeleteOp(path("/nothing"))); err != nil || r.Code != znode.NoNode {
				c.t.Errorf("deleting a missing znode = %+v, %v, want NoNode", r, err)
			}
		},
		"touches": func(c *servedCluster, h holder, i int) { c.leases[i].Load().Touch(h.key) },
	}
	for name, activity := range activities {
		t.Run(name, func(t *testing.T) {
			withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
				h, other := c.open(0, timeout), c.open(0, timeout)
				opened := time.Now()
				for k := range 30 {
					time.Sleep(timeout * 9 / 10)
					activity(c, h, k%c.Len())
				}
				heard := time.Now()
				if !c.isAlive(h, 0) {
					t.Fatal("the active session has ended")
				}
				if c.isAlive(other, 0) {
					t.Errorf("the silent session is still alive after %v", time.Since(opened))
				}
				c.wantEndBetween(h, heard.Add(timeout), heard.Add(timeout+grace))
			})
		})
	}
}

// A leader change never ends a session that is being renewed, and it restarts the timeout of a silent one.
func TestAChangeOfLeaderGrantsEverySessionItsTimeout(t *testing.T) {
	const timeout = 2 * time.Second
	changes := map[string]func(c *servedCluster, leader int){
		"crash":     func(c *servedCluster, leader int) { c.Crash(leader) },
		"partition": func(c *servedCluster, leader int) { c.Isolate(leader) },
		"hand over": func(c *servedCluster, leader int) {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			if err := c.Node(leader).HandOver(ctx); err != nil {
				c.t.Errorf("HandOver() = %v, want nil", err)
			}
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
				leader, f := c.Leader(), c.Followers()
				silent, busy := c.open(f[0], timeout), c.open(f[1], timeout)
				stop, stopped := make(chan struct{}), make(chan struct{})
				go func() {
					defer close(stopped)
					for k := 0; ; k++ {
						select {
						case <-stop:
							return
						case <-time.After(timeout / 3):
							c.mustRenew(busy, f[k%2])
						}
					}
				}()
				time.Sleep(timeout - 100*time.Millisecond)
				before := time.Now()
				change(c, leader)
				next := c.WaitLeader(leader)
				after := time.Now()
				c.wantEndBetween(silent, before.Add(timeout), after.Add(timeout+grace))
				time.Sleep(5 * timeout)
				if !c.isAlive(busy, next) {
					t.Error("the session that was being renewed has ended")
				}
				close(stop)
				<-stopped
			})
		})
	}
}

// One client renews its session only through a partitioned leader, and another through the majority. The partitioned
// leader acknowledges no renewal, so the first session expires. An expiry of the second session that it proposed in its
// old term is rejected with StaleTerm after the partition heals, and that session survives.
func TestAPartitionedLeaderNeitherRenewsNorExpiresSessions(t *testing.T) {
	const timeout = 2 * time.Second
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		old, f := c.Leader(), c.Followers()
		term := c.Node(old).Stats().Term
		minority, majority := c.open(old, timeout), c.open(f[0], timeout)
		mustPropose(t, c.Cluster, old, znode.CreateOp(path("/e"), "", znode.Persistent))
		c.mustProposeAs(minority, old, ephemeral("/e/few"))
		c.mustProposeAs(majority, old, ephemeral("/e/many"))
		c.Isolate(old)
		cut := time.Now()

		// An expiry that the leader decides in its old term must not be applied later.
		late := make(chan *znode.Result, 1)
		go func() {
			r, err := propose(t, c.Cluster, old, time.Minute, znode.ExpireSessionOp(majority.owner, znode.Zxid(majority.owner), term))
			if err != nil {
				t.Errorf("proposing the outdated expiry = %v, want nil", err)
			}
			late <- r
		}()
		var wg sync.WaitGroup
		acknowledged := 0
		wg.Go(func() {
			for time.Since(cut) < 3*timeout {
				if l, err := c.keepalive(minority, old, timeout/4); err == nil {
					acknowledged++
					t.Logf("%v after the cut: %+v", time.Since(cut), l)
				} else if !errors.Is(err, command.ErrNoLeader) {
					t.Errorf("a keepalive on the partitioned leader = %v, want ErrNoLeader", err)
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
		c.WaitLeader(old)
		elected := time.Now()
		wg.Go(func() {
			for time.Since(cut) < 3*timeout {
				c.mustRenew(majority, f[0])
				time.Sleep(timeout / 3)
			}
		})
		c.wantEndBetween(minority, cut.Add(timeout), elected.Add(timeout+grace))
		wg.Wait()
		if acknowledged > 0 {
			t.Errorf("%d renewals were acknowledged without a quorum", acknowledged)
		}
		if !c.isAlive(minority, old) {
			t.Error("the partitioned leader has applied the expiry, so it was not isolated")
		}
		c.Heal()
		if r := <-late; r != nil && r.Code != znode.StaleTerm {
			t.Errorf("the expiry from the old term returned %+v, want StaleTerm", r)
		}
		for range 10 {
			c.mustRenew(majority, old)
			time.Sleep(timeout / 2)
		}
		if l, err := c.keepalive(minority, old, time.Second); err != nil || l.Alive || l.Reason != znode.Expired {
			t.Errorf("a keepalive of the minority's session = %+v, %v, want an expired lease", l, err)
		}
		wantEndedWithEphemerals(t, c.truth(), minority.owner, znode.Expired, "/e/few")
		s := c.Converge()
		if s.Sessions.Get(majority.owner) == nil || s.Tree.Get(path("/e/many")) == nil || orphans(s) != nil {
			t.Errorf("the majority's session is alive = %t and the orphans are %v, want true, none, and /e/many in the tree:\n%s", s.Sessions.Get(majority.owner) != nil, orphans(s), raftfsmtest.List(s))
		}
	})
}

// A leader is partitioned for longer than a session timeout, but stays the leader. It could not receive renewals
// meanwhile, so it restarts every session's timeout instead of expiring it. A session that is being renewed survives,
// and a silent one expires a full timeout after the partition heals.
func TestALeaderThatCouldNotBeReachedGrantsEverySessionItsTimeout(t *testing.T) {
	const timeout, away = time.Second, 1200 * time.Millisecond
	withServedCluster(t, raftfsmtest.Config{Heartbeat: 4 * time.Second}, func(t *testing.T, c *servedCluster) {
		leader, f := c.Leader(), c.Followers()
		term := c.Node(leader).Stats().Term
		for round := range 5 {
			busy, silent := c.open(f[0], timeout), c.open(leader, timeout)
			time.Sleep(timeout/2 + time.Duration(round)*30*time.Millisecond)
			c.Isolate(leader)
			done := make(chan struct{})
			go func() {
				defer close(done)
				for began := time.Now(); time.Since(began) < away+timeout; {
					if l, err := c.keepalive(busy, f[0], timeout/4); err == nil && !l.Alive {
						t.Errorf("round %d: the renewed session ended (%s) %v after the partition began", round, l.Reason, time.Since(began))
						return
					}
				}
			}()
			time.Sleep(away)
			c.Heal()
			healed := time.Now()
			<-done
			c.wantEndBetween(silent, healed.Add(timeout), healed.Add(timeout+grace))
			c.mustRenew(busy, f[0])
			mustPropose(t, c.Cluster, leader, znode.CloseSessionOp(busy.key))
		}
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, but the test needs a stable leader\n%s", c.Describe())
		}
	})
}

// All members crash and stay down for up to three session timeouts. A session that is renewed within its timeout after
// the restart survives. A silent one gets a full timeout, and then expires with its ephemeral.
func TestSessionsOutliveARestartOfAllMembers(t *testing.T) {
	const timeout = 2 * time.Second
	withServedCluster(t, raftfsmtest.Config{SnapshotBytes: 2048}, func(t *testing.T, c *servedCluster) {
		mustPropose(t, c.Cluster, 0, znode.CreateOp(path("/e"), "", znode.Persistent))
		for round := range 4 {
			silent, busy := c.open(0, timeout), c.open(1, timeout)
			mine, other := fmt.Sprintf("/e/busy%d", round), fmt.Sprintf("/e/silent%d", round)
			c.mustProposeAs(busy, 1, ephemeral(mine))
			c.mustProposeAs(silent, 2, ephemeral(other))
			time.Sleep(timeout * 9 / 10)
			for i := range c.Len() {
				c.Crash(i)
			}
			time.Sleep(time.Duration(round) * timeout)
			up := time.Now()
			for i := range c.Len() {
				c.Start(i)
			}
			c.WaitReady()
			ready := time.Now()
			time.Sleep(timeout - 100*time.Millisecond)
			c.mustRenew(busy, round%c.Len())
			c.wantEndBetween(silent, up.Add(timeout), ready.Add(timeout+grace))
			wantEndedWithEphemerals(t, c.truth(), silent.owner, znode.Expired, other)
			c.mustRenew(busy, 0)
			mustPropose(t, c.Cluster, 0, znode.CloseSessionOp(busy.key))
			wantEndedWithEphemerals(t, c.truth(), busy.owner, znode.Closed, mine)
		}
		if s := c.Converge(); s.Sessions.Len() != 0 || orphans(s) != nil {
			t.Errorf("%d sessions and orphans %v remain, want none", s.Sessions.Len(), orphans(s))
		}
	})
}
