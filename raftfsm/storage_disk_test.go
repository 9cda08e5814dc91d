package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A member that has fallen behind the start of the log receives a snapshot. Its pending proposals end with ErrUnknown,
// because the snapshot does not show whether they were applied.
func TestAMemberAwayTooLongCatchesUpBySnapshot(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 32 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()[0]
		mustPropose(t, c, f, znode.PutOp(path("/big"), strings.Repeat("x", 1000)))
		c.Isolate(f)
		type end struct {
			err error
			at  time.Time
		}
		pending := make(chan end, 3)
		for range cap(pending) {
			go func() {
				_, err := propose(t, c, f, time.Hour, sequential("pending"))
				pending <- end{err, time.Now()}
			}()
		}
		for i := range 600 { // far more entries than the log keeps after a snapshot
			mustPropose(t, c, leader, znode.PutOp(path("/big"), fmt.Sprint(i, strings.Repeat("y", 1000))))
		}
		before := c.SnapshotIndex(f)
		healed := time.Now()
		c.Heal()
		for range cap(pending) {
			if e := <-pending; !errors.Is(e.err, command.ErrUnknown) || e.at.Sub(healed) > 30*time.Second {
				t.Errorf("a pending proposal returned %v, %v after the partition healed, want ErrUnknown within 30s", e.err, e.at.Sub(healed))
			}
		}
		s := c.Converge()
		if after := c.SnapshotIndex(f); after <= before {
			t.Errorf("the follower's snapshot index went from %d to %d, want a newer snapshot", before, after)
		}
		if !strings.HasPrefix(data(s, "/big"), "599y") {
			t.Errorf("/big is %.10q, want the last value written", data(s, "/big"))
		}
		mustPropose(t, c, f, znode.PutOp(path("/after"), "x"))
	})
}

// Snapshots are triggered by size while writes continue, and a member restarts from a snapshot and the rest of the log.
// No acknowledged write is lost in the restarts.
func TestMembersStartFromSnapshots(t *testing.T) {
	withCluster(t, raftfsmtest.Config{SnapshotBytes: 32 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWriters(c, []int{0, 1, 2}, 10, time.Minute)
		for i := range 6 {
			for k := range 30 {
				mustPropose(t, c, (i+1)%3, znode.PutOp(path("/big"), fmt.Sprint(k, strings.Repeat("x", 1000))))
				time.Sleep(5 * time.Millisecond)
			}
			c.Restart(i % 3)
		}
		w.halt()
		w.check(t, c.Converge())
		for i := range c.Len() {
			if c.SnapshotIndex(i) == 0 {
				t.Errorf("%s has no snapshot after the writes, want at least one", c.Name(i))
			}
		}
	})
}

// A write through a follower completes within ten seconds and is applied exactly once.
func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	withCluster(t, raftfsmtest.Config{MaxStall: time.Second}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, f := c.Leader(), c.Followers()[0]
		c.Disk(old).Slow(20 * time.Second)
		start := time.Now()
		if _, err := propose(t, c, f, time.Minute, sequential("x")); err != nil {
			t.Errorf("while the leader's disk hangs, a write through a follower returned %v, want nil", err)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("while the leader's disk hangs, a write took %v, want at most 10s", took)
		}
		if l := c.WaitLeader(); l == old {
			t.Error("the leader whose disk hangs still leads")
		}
		c.Disk(old).Slow(0)
		time.Sleep(25 * time.Second) // A sync that has already begun still takes its full time.
		times := 0
		for n := range c.Converge().Tree.Children(znode.Root, "n") {
			if n.Data() == "x" {
				times++
			}
		}
		if times != 1 {
			t.Errorf("the write was applied %d times, want once", times)
		}
	})
}

func TestOneSlowFollowerDoesNotDelayWritesThroughOtherMembers(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		l, slow, quick := c.Leader(), c.Followers()[0], c.Followers()[1]
		c.Disk(slow).Slow(200 * time.Millisecond)
		start := time.Now()
		for range 20 {
			mustPropose(t, c, l, sequential("x"))
			mustPropose(t, c, quick, sequential("x"))
		}
		if took := time.Since(start); took > 200*time.Millisecond {
			t.Errorf("with one slow follower, 40 writes through the other members took %v, want at most 200ms", took)
		}
		c.Disk(slow).Slow(0)
		c.Converge()
	})
}

// A leader with low disk space accepts only writes that do not grow the state, and accepts all writes again once space
// is free. Low disk space on a follower does not block writes.
func TestALeaderLowOnSpaceRefusesWritesThatGrowTheState(t *testing.T) {
	const reserve = 1000
	withCluster(t, raftfsmtest.Config{DiskReserve: reserve}, func(t *testing.T, c *raftfsmtest.Cluster) {
		l, f := c.Leader(), c.Followers()[0]
		for _, p := range []string{"/a", "/b"} {
			mustPropose(t, c, l, znode.PutOp(path(p), "x"))
		}
		c.Disk(f).SetFree(reserve - 1)
		time.Sleep(3 * time.Second)
		mustPropose(t, c, f, znode.PutOp(path("/c"), "x")) // Only the leader's free space matters.
		c.Disk(l).SetFree(reserve - 1)
		time.Sleep(3 * time.Second)
		for _, i := range []int{l, f} {
			for _, op := range []znode.Op{
				znode.CreateOp(path("/d"), "", znode.Persistent), znode.PutOp(path("/a"), "more"), znode.SetOp(path("/a"), "more"),
			} {
				if r, err := propose(t, c, i, 10*time.Second, op); !errors.Is(err, command.ErrDiskFull) {
					t.Errorf("with the leader low on space, %s through %s = %+v, %v, want ErrDiskFull", op.Kind, c.Name(i), r, err)
				}
			}
		}
		mustPropose(t, c, f, znode.CheckOp(path("/a")))
		mustPropose(t, c, f, znode.DeleteOp(path("/a")))
		mustPropose(t, c, l, znode.DeleteOp(path("/b")))
		s, err := linearizable(t, c, f, time.Second)
		if err != nil {
			t.Fatalf("Linearizable() with the leader low on space = %v, want nil", err)
		}
		if s.Tree.Len() != 2 {
			t.Errorf("after the deletes, the tree has %d znodes, want 2", s.Tree.Len())
		}
		c.Disk(l).SetFree(reserve)
		time.Sleep(3 * time.Second)
		mustPropose(t, c, l, znode.PutOp(path("/d"), "room"))
		mustPropose(t, c, f, znode.PutOp(path("/e"), "room"))
		c.Converge()
	})
}

// While the leader's disk is full, creates and deletes arrive concurrently through two members. Every create gets
// ErrDiskFull, and every znode is deleted.
func TestAFullDiskAcceptsDeletesAmongConcurrentRejectedCreates(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{DiskReserve: 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		l, f := c.Leader(), c.Followers()[0]
		for i := range 50 {
			mustPropose(t, c, l, znode.PutOp(path(fmt.Sprintf("/d%d", i)), "x"))
		}
		c.Disk(l).SetFree(0)
		time.Sleep(3 * time.Second)
		type end struct {
			grows bool
			err   error
		}
		ends := make(chan end, 200)
		for i := range 50 {
			for _, m := range []int{l, f} {
				go func() {
					_, err := propose(t, c, m, time.Minute, sequential("x"))
					ends <- end{true, err}
				}()
				go func() {
					_, err := propose(t, c, m, time.Minute, znode.DeleteOp(path(fmt.Sprintf("/d%d", i))))
					ends <- end{false, err}
				}()
			}
		}
		for range cap(ends) {
			if e := <-ends; e.grows && !errors.Is(e.err, command.ErrDiskFull) || !e.grows && e.err != nil {
				t.Errorf("a write (grows the state: %t) returned %v, want ErrDiskFull for a create and nil for a delete", e.grows, e.err)
			}
		}
		if s := c.Converge(); s.Tree.Len() != 1 {
			t.Errorf("%d znodes are left, want only the root", s.Tree.Len())
		}
	})
}

// An I/O error stops the leader or follower on which it occurs, and the other members keep accepting writes. The
// stopped member catches up when it restarts with a working disk.
func TestTheFirstStorageErrorStopsTheMember(t *testing.T) {
	for _, which := range []string{"leader", "follower"} {
		t.Run(which, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				victim := c.Leader()
				if which == "follower" {
					victim = c.Followers()[0]
				}
				other := (victim + 1) % 3
				mustPropose(t, c, other, znode.PutOp(path("/a"), "before"))
				broken := errors.New("input/output error")
				c.Disk(victim).Break(broken)
				mustPropose(t, c, other, znode.PutOp(path("/a"), "during"))
				c.Eventually("the member stops", func() bool { return c.Node(victim) == nil })
				if err := c.Fatal(victim); !errors.Is(err, broken) {
					t.Errorf("the member stopped with %v, want %v", err, broken)
				}
				mustPropose(t, c, other, znode.PutOp(path("/a"), "after"))
				c.Disk(victim).Break(nil)
				time.Sleep(5 * time.Second) // Let the stopped member's goroutines finish.
				c.Start(victim)
				if s := c.Converge(); data(s, "/a") != "after" {
					t.Errorf("after the stopped member restarted, /a is %q, want \"after\"", data(s, "/a"))
				}
			})
		})
	}
}

// A follower whose append fails slowly has missed heartbeats by then, so Raft may try to store a term in the failed store.
// That depends on a random choice in the library's main loop, so the test has many rounds.
func TestASlowlyFailingDiskStopsTheMemberWithoutAPanic(t *testing.T) {
	tier.Slow(t)
	for range 60 {
		withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
			victim, other := c.Followers()[0], c.Followers()[1]
			c.Disk(victim).Slow(100 * time.Millisecond)
			c.Disk(victim).SlowAppends(700 * time.Millisecond)
			mustPropose(t, c, other, znode.PutOp(path("/a"), "before"))
			broken := errors.New("input/output error")
			c.Disk(victim).Break(broken)
			mustPropose(t, c, other, znode.PutOp(path("/a"), "during"))
			c.Eventually("the member stops", func() bool { return c.Node(victim) == nil })
			if err := c.Fatal(victim); !errors.Is(err, broken) {
				t.Errorf("the member stopped with %v, want %v", err, broken)
			}
			time.Sleep(5 * time.Second) // Let the stopped member's goroutines finish.
		})
	}
}

// StateAt blocks until the requested zxid is applied, and returns ErrBehind if the caller's deadline passes first.
func TestStateAtWaitsForItsZxid(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()[0]
		z := mustPropose(t, c, f, znode.PutOp(path("/a"), "1")).Zxid
		got := make(chan znode.Zxid)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if s, err := c.Node(f).StateAt(ctx, z+2); err != nil {
				t.Errorf("StateAt(%d) = %v, want nil", z+2, err)
				got <- 0
			} else {
				got <- s.Zxid
			}
		}()
		time.Sleep(time.Second)
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "2"))
		time.Sleep(time.Second)
		select {
		case at := <-got:
			t.Fatalf("StateAt(%d) returned zxid %d, want it to wait until the requested zxid is written", z+2, at)
		default:
		}
		mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), "3"))
		if at := <-got; at < z+2 {
			t.Errorf("StateAt() returned zxid %d, want at least %d", at, z+2)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if s, err := c.Node(f).StateAt(ctx, z+100); !errors.Is(err, command.ErrBehind) {
			t.Errorf("StateAt() of a future zxid = %v, %v, want ErrBehind", s, err)
		}
	})
}
