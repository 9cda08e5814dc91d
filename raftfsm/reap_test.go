package raftfsm_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/reaper"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// reaperCluster is a servedCluster whose members run reapers, each with its own clock.
type reaperCluster struct {
	*servedCluster
	count   [raftfsmtest.MaxMembers]atomic.Int64 // number of znodes that each member reaped
	refused [raftfsmtest.MaxMembers]atomic.Int64 // number of each reaper's transactions that were rejected
}

// withReapers runs a test in a synctest bubble with a ready reaperCluster.
func withReapers(t *testing.T, test func(t *testing.T, c *reaperCluster)) {
	t.Helper()
	withReapersOn(t, 3, test)
}

// withReapersOn is like withReapers for the given number of voters.
func withReapersOn(t *testing.T, voters int, test func(t *testing.T, c *reaperCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &reaperCluster{servedCluster: &servedCluster{t: t, ends: map[znode.Owner]time.Time{}}}
		c.Cluster = raftfsmtest.New(t, raftfsmtest.Config{Members: voters, Attach: c.attach})
		c.WaitReady()
		test(t, c)
	})
}

func (c *reaperCluster) attach(i int) raftfsmtest.Attachment {
	a := c.servedCluster.attach(i)
	opened, closed := a.Opened, a.Closed
	var r *reaper.Reaper
	a.Opened = func(n *raftfsm.Node) {
		opened(n)
		r = reaper.Start(reaper.Config{
			Member: rejectionCounter{n, &c.refused[i]}, Now: n.Now, Reaped: func(_ znode.Mode, n int) { c.count[i].Add(int64(n)) },
		})
	}
	a.Closed = func() {
		_ = r.Close()
		closed()
	}
	return a
}

// rejectionCounter counts a member's rejected proposals.
type rejectionCounter struct {
	*raftfsm.Node
	refused *atomic.Int64
}

func (s rejectionCounter) ProposeAll(ctx context.Context, txns []znode.Txn) ([]*znode.Result, error) {
	results, err := s.Node.ProposeAll(ctx, txns)
	for _, r := range results {
		if r.Code != znode.OK {
			s.refused.Add(1)
		}
	}
	return results, err
}

// exists reports whether a znode exists in the leader's state.
func (c *reaperCluster) exists(p string) bool {
	c.t.Helper()
	s, err := c.Node(c.WaitLeader()).State()
	if err != nil {
		c.t.Fatalf("reading %s from the leader's state failed: %v", p, err)
	}
	return s.Tree.Get(path(p)) != nil
}

// wantDeletedBetween waits until a znode is deleted and checks that this happened between from and to.
func (c *reaperCluster) wantDeletedBetween(p string, from, to time.Time) {
	c.t.Helper()
	c.Eventually(p+" is reaped", func() bool { return !c.exists(p) })
	switch now := time.Now(); {
	case now.Before(from):
		c.t.Errorf("%s was deleted %v too early", p, from.Sub(now))
	case now.After(to):
		c.t.Errorf("%s was deleted %v too late", p, now.Sub(to))
	}
}

func container(p string) znode.Op { return znode.CreateOp(path(p), "", znode.Container) }

func withTTL(p string, ttl time.Duration) znode.Op {
	op := znode.CreateOp(path(p), "", znode.PersistentWithTTL)
	op.TTL = ttl.Milliseconds()
	return op
}

func plain(p string) znode.Op { return znode.CreateOp(path(p), "", znode.Persistent) }

// linger is how long a container remains after its last child is deleted.
const linger = znode.ContainerLinger * time.Millisecond

// reapSlack is how long after its deadline a znode may still exist.
const reapSlack = reaper.CheckEvery + 100*time.Millisecond

// A TTL znode, emptied containers and an unused container are each deleted when they expire and not earlier. An update
// restarts the TTL. Only the leader proposes the deletions.
func TestExpiredZnodesAreDeletedOnEveryMember(t *testing.T) {
	tier.Slow(t)
	const ttl = 10 * time.Second
	withReapers(t, func(t *testing.T, c *reaperCluster) {
		f := c.Followers()
		mustPropose(t, c.Cluster, f[0], withTTL("/t", ttl))
		mustPropose(t, c.Cluster, f[0], container("/c"), container("/c/d"), plain("/c/d/e"))
		mustPropose(t, c.Cluster, f[1], container("/unused"))
		began := time.Now()
		time.Sleep(ttl / 2)
		mustPropose(t, c.Cluster, f[1], znode.SetOp(path("/t"), "x"))
		c.wantDeletedBetween("/t", time.Now().Add(ttl), time.Now().Add(ttl+reapSlack))
		emptied := time.Now()
		mustPropose(t, c.Cluster, f[1], znode.DeleteOp(path("/c/d/e")))
		time.Sleep(time.Until(emptied.Add(linger)) - time.Second)
		c.wantDeletedBetween("/c/d", emptied.Add(linger), emptied.Add(linger+reapSlack))
		time.Sleep(linger - reapSlack)
		c.wantDeletedBetween("/c", emptied.Add(2*linger), emptied.Add(2*(linger+reapSlack)))
		grace := znode.ContainerGrace * time.Millisecond
		time.Sleep(time.Until(began.Add(grace)) - 10*time.Second) // The grace period exceeds the timeout of Eventually.
		c.wantDeletedBetween("/unused", began.Add(grace), began.Add(grace+reapSlack))
		if s := c.Converge(); s.Tree.Len() != 1 {
			t.Errorf("znodes remain, want only the root:\n%s", raftfsmtest.List(s))
		}
		if l := c.Leader(); c.count[l].Load() != 4 || c.count[f[0]].Load()+c.count[f[1]].Load() != 0 {
			t.Errorf("%s leads, and the members reaped %d, %d and %d znodes, want 4 on the leader and none elsewhere", c.Name(l), c.count[0].Load(), c.count[1].Load(), c.count[2].Load())
		}
	})
}

// When an expired TTL znode and emptied containers are deleted (reaped), subscriptions on every member receive the
// usual NodeDeleted and NodeChildrenChanged events. That holds for path, recursive and session subscriptions.
func TestWatchesFireForReapedZnodes(t *testing.T) {
	withReapers(t, func(t *testing.T, c *reaperCluster) {
		h := c.open(0, time.Hour)
		mustPropose(t, c.Cluster, 0, container("/c"), container("/c/d"), plain("/c/d/e"))
		mustPropose(t, c.Cluster, 0, withTTL("/c/t", time.Second))
		c.mustProposeAs(h, 1, znode.AddWatchOp(path("/c/d"), znode.DataWatch))
		from := c.mustProposeAs(h, 1, znode.AddWatchOp(path("/c"), znode.ChildrenWatch)).Zxid
		filterByEvents := map[string]watch.Filter{
			"[NodeChildrenChanged /c] [NodeChildrenChanged /c/d] [NodeDeleted /c/d NodeChildrenChanged /c] [NodeDeleted /c]": {
				Paths: []znode.Path{path("/c"), path("/c/d")}, Data: true, Children: true},
			"[NodeDeleted /c/t] [NodeDeleted /c/d/e] [NodeDeleted /c/d] [NodeDeleted /c]": {Paths: []znode.Path{path("/c")}, Recursive: true, Data: true},
			"[NodeChildrenChanged /c] [NodeDeleted /c/d]":                                 {Session: h.owner},
		}
		subs := map[*watch.Subscription]string{}
		for i := range c.Len() {
			c.Eventually("the member has applied the last transaction", func() bool { return c.Node(i).Stats().Zxid >= from })
			for want, filter := range filterByEvents {
				sub, err := c.hubs[i].Load().Subscribe(filter, from)
				if err != nil {
					t.Fatal(err)
				}
				defer sub.Close()
				subs[sub] = want
			}
		}
		time.Sleep(time.Second + reapSlack)
		mustPropose(t, c.Cluster, 0, znode.DeleteOp(path("/c/d/e")))
		time.Sleep(2 * (linger + reapSlack))
		for sub, want := range subs {
			if got := messages(sub); got != want {
				t.Errorf("the stream received %s, want %s", got, want)
			}
		}
	})
}

func messages(sub *watch.Subscription) string {
	buf := make([]*watch.Message, 16)
	n, _, _ := sub.Take(buf)
	var out []string
	for _, m := range buf[:n] {
		var events []string
		for _, e := range m.Events {
			events = append(events, fmt.Sprintf("%s %s", e.Type, e.Path))
		}
		out = append(out, "["+strings.Join(events, " ")+"]")
	}
	return strings.Join(out, " ")
}

// The leader changes while thousands of znodes are being reaped and clients are updating some of them. Znodes that were
// updated in time or have children remain, all others are deleted, and all members agree.
func TestOnlyExpiredZnodesAreReapedAcrossALeaderChange(t *testing.T) {
	tier.Slow(t)
	const many, ttl = 1500, 20 * time.Second
	changes := map[string]func(c *reaperCluster, leader int){
		"crash":     func(c *reaperCluster, leader int) { c.Crash(leader) },
		"partition": func(c *reaperCluster, leader int) { c.Isolate(leader) },
		"hand over": func(c *reaperCluster, leader int) { c.handOver(leader) },
	}
	name := func(i int) string { return fmt.Sprintf("/t%04d", i) }
	for how, change := range changes {
		t.Run(how, func(t *testing.T) {
			withReapers(t, func(t *testing.T, c *reaperCluster) {
				old, f := c.Leader(), c.Followers()
				var made []znode.Op
				for i := range many {
					made = append(made, withTTL(name(i), ttl))
				}
				for ops := range slices.Chunk(made, many/3) {
					mustPropose(t, c.Cluster, f[0], ops...)
				}
				mustPropose(t, c.Cluster, f[0], plain(name(7)+"/child"))
				due := time.Now().Add(ttl)
				time.Sleep(time.Until(due.Add(-200 * time.Millisecond)))

				// Every third znode is updated, each at a different time.
				stays, mayStay := map[string]bool{name(7): true, name(7) + "/child": true}, map[string]bool{}
				var mu sync.Mutex // guards both
				var setters sync.WaitGroup
				for i := 0; i < many; i += 3 {
					setters.Go(func() {
						time.Sleep(time.Duration(i) * time.Millisecond)
						r, err := c.do(f[i%2], time.Minute, &znode.Txn{Ops: []znode.Op{znode.SetOp(path(name(i)), "x")}})
						mu.Lock()
						defer mu.Unlock()
						stays[name(i)] = err == nil && r.Code == znode.OK
						mayStay[name(i)] = err != nil
					})
				}
				time.Sleep(time.Until(due.Add(700 * time.Millisecond)))
				change(c, old)
				setters.Wait()
				c.Heal()
				if c.Node(old) == nil {
					c.Start(old)
				}
				next := c.WaitReady()
				time.Sleep(time.Until(due.Add(many*time.Second/reaper.MaxPerSecond + 6*time.Second)))
				s := c.Converge()
				kept := 0
				for i := range many {
					n := s.Tree.Get(path(name(i)))
					if (n != nil) != stays[name(i)] && !mayStay[name(i)] {
						t.Fatalf("%s exists = %t, want %t", name(i), n != nil, stays[name(i)])
					}
					if n != nil {
						kept++
					}
				}
				if c.count[old].Load() == 0 || c.count[next].Load() == 0 || old == next || kept < many/100 || kept > many/3 {
					t.Errorf("the old leader %s reaped %d znodes, the new leader %s %d, and %d remain; want two leaders that both reap, and 1%% to a third remaining", c.Name(old), c.count[old].Load(), c.Name(next), c.count[next].Load(), kept)
				}
				time.Sleep(ttl)
				if s := c.Converge(); s.Tree.Len() != 3 { // the root, and one znode with its child
					t.Errorf("the tree is wrong, want only /t0007 and its child:\n%s", raftfsmtest.List(s))
				}
			})
		})
	}
}

// handOver transfers leadership to another member.
func (c *reaperCluster) handOver(leader int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := c.Node(leader).HandOver(ctx); err != nil {
		c.t.Errorf("HandOver() = %v, want nil", err)
	}
	c.WaitLeader(leader)
}

// An isolated leader proposes to delete expired znodes. Meanwhile clients of the new leader update them, recreate them
// or add children. After the partition heals, those deletions are rejected, and only the untouched znode is gone.
func TestADeposedLeadersOutdatedDeletionsAreRejected(t *testing.T) {
	const ttl = linger // so that all are due together
	withReapers(t, func(t *testing.T, c *reaperCluster) {
		old, f := c.Leader(), c.Followers()
		mustPropose(t, c.Cluster, f[0], withTTL("/set", ttl), withTTL("/anew", ttl), withTTL("/used", ttl), withTTL("/over", ttl))
		mustPropose(t, c.Cluster, f[0], container("/c"), plain("/c/a"), znode.DeleteOp(path("/c/a")))
		due := time.Now().Add(ttl)
		time.Sleep(time.Until(due.Add(-50 * time.Millisecond)))
		c.Isolate(old)
		c.WaitLeader(old)
		mustPropose(t, c.Cluster, f[0], znode.SetOp(path("/set"), "x"))
		mustPropose(t, c.Cluster, f[0], znode.DeleteOp(path("/anew")), withTTL("/anew", ttl))
		mustPropose(t, c.Cluster, f[1], plain("/used/a"))
		mustPropose(t, c.Cluster, f[1], plain("/c/b"))
		c.Heal()
		c.Eventually("the deposed leader's deletions are rejected", func() bool { return c.refused[old].Load() >= 4 })
		time.Sleep(2 * reapSlack)
		s := c.Converge()
		for _, p := range []string{"/set", "/anew", "/used", "/used/a", "/c", "/c/b"} {
			if s.Tree.Get(path(p)) == nil {
				t.Errorf("%s was deleted, want it kept", p)
			}
		}
		if s.Tree.Get(path("/over")) != nil || c.count[old].Load() > 1 {
			t.Errorf("the deposed leader reaped %d znodes, want at most 1, and /over deleted:\n%s", c.count[old].Load(), raftfsmtest.List(s))
		}
	})
}
