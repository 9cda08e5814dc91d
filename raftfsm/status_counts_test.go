package raftfsm_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// counts returns the counters of member i.
func counts(c *raftfsmtest.Cluster, i int) raftfsm.Counts { return c.Node(i).Stats().Counts }

// ended returns the number of ended sessions by reason.
func ended(c raftfsm.Counts) map[string]uint64 {
	out := make(map[string]uint64)
	for i, reason := range raftfsm.SessionEnds {
		out[reason.String()] = c.SessionsEnded[i]
	}
	return out
}

// The proposing member counts its applied, rejected and forwarded writes. Every member counts opened sessions, ended
// sessions by reason, and fired watches. A member that proposed nothing still counts the applied transactions.
func TestWritesSessionsAndWatchesAreCounted(t *testing.T) {
	withServedCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *servedCluster) {
		leader := c.WaitLeader()
		here := (leader + 1) % 3
		before, elsewhere := counts(c.Cluster, here), counts(c.Cluster, (leader+2)%3)
		mustPropose(t, c.Cluster, here, znode.CreateOp(path("/a"), "", znode.Persistent))
		if r, err := c.Node(here).Propose(context.Background(), &znode.Txn{Ops: []znode.Op{znode.CreateOp(path("/a"), "", znode.Persistent)}}); err != nil || r.Code != znode.NodeExists {
			t.Fatalf("the second create = %+v, %v, want NodeExists", r, err)
		}
		watcher, killed, silent := c.open(here, 4*time.Second), c.open(here, 4*time.Second), c.open(here, 4*time.Second)
		c.mustProposeAs(watcher, here, znode.AddWatchOp(path("/a"), znode.PersistentRecursive))
		for range 3 {
			mustPropose(t, c.Cluster, leader, znode.PutOp(path("/a"), "x"))
		}
		mustPropose(t, c.Cluster, here, znode.CloseSessionOp(watcher.key))
		mustPropose(t, c.Cluster, here, znode.KillSessionOp(killed.owner))
		c.wantEndBetween(silent, time.Now(), time.Now().Add(6*time.Second))
		c.Converge()
		got := counts(c.Cluster, here)
		if done, refused := got.Writes[raftfsm.WriteDone]-before.Writes[raftfsm.WriteDone], got.Writes[raftfsm.WriteRefused]; done != 7 || refused != 1 {
			t.Errorf("%d writes were counted as applied and %d as rejected, want 7 and 1", done, refused)
		}
		if n := got.Forwarded - before.Forwarded; n != 8 {
			t.Errorf("the follower counted %d forwarded commands, want 8", n)
		}
		for i := range 3 {
			got := counts(c.Cluster, i)
			if got.SessionsOpen != 3 || got.WatchesFired != 3 {
				t.Errorf("m%d counted %d sessions opened and %d watches fired, want 3 and 3", i, got.SessionsOpen, got.WatchesFired)
			}
			if n := ended(got); n["closed"] != 1 || n["killed"] != 1 || n["expired"] != 1 {
				t.Errorf("m%d counted the session ends %v, want one closed, one killed and one expired", i, n)
			}
		}
		if n := counts(c.Cluster, (leader+2)%3).Transactions - elsewhere.Transactions; n != 12 {
			t.Errorf("the member that proposed nothing counted %d applied transactions, want 12", n)
		}
	})
}

// Entries that are replayed at a restart are not counted again.
func TestARestartCountsNothingAgain(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		for range 5 {
			mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
		}
		c.Restart(0)
		c.WaitReady()
		if got := counts(c, 0); got.Transactions != 0 || got.Writes[raftfsm.WriteDone] != 0 {
			t.Errorf("after a restart, the counts are %+v, want no transactions or writes", got)
		}
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
		if got := counts(c, 0); got.Transactions != 1 || got.Writes[raftfsm.WriteDone] != 1 {
			t.Errorf("after one write, the counts are %+v, want one transaction and one write", got)
		}
	})
}

// An isolated follower counts its time without a leader and a write that fails with ErrNoLeader. After the partition,
// its stats show the lost connections, the leader and both peers. After the leader crashes, the survivors have counted
// at least one election.
func TestStatsTrackAPartitionAndAnElection(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.WaitLeader()
		away := (leader + 1) % 3
		before := counts(c, away)
		c.Isolate(away)
		time.Sleep(30 * time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := c.Node(away).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/a"), "x")}}); !errors.Is(err, command.ErrNoLeader) {
			t.Fatalf("Propose() on the isolated member = %v, want ErrNoLeader", err)
		}
		s := c.Node(away).Stats()
		if took := s.Counts.Leaderless - before.Leaderless; took < 28*time.Second || took > 32*time.Second {
			t.Errorf("counted %v without a leader, want about 31s", took)
		}
		if s.Counts.Writes[raftfsm.WriteNoLeader] != 1 || s.HasLeader || s.PeersUp != 0 || s.LastContact < 30*time.Second {
			t.Errorf("the isolated member's stats are %+v, want one write without a leader, no peers, and no contact for 30s", s)
		}
		c.Heal()
		c.Eventually("the member has a leader and both peers", func() bool {
			s := c.Node(away).Stats()
			return s.HasLeader && s.PeersUp == 2
		})
		s = c.Node(away).Stats()
		if s.Counts.Leaders != before.Leaders+1 || s.PeersUp != 2 || s.Members != 3 || s.Voters != 3 || s.LastContact > time.Second {
			t.Errorf("the stats are %+v after the partition, and the counts were %+v; want one more leader, 2 peers, 3 members, 3 voters and contact within 1s", s, before)
		}
		if s.Counts.PeersLost < 2 {
			t.Errorf("the isolated member counted %d lost connections, want at least 2", s.Counts.PeersLost)
		}

		c.Crash(leader)
		c.WaitLeader(leader)
		elections := uint64(0)
		for i := range 3 {
			if i != leader {
				elections += counts(c, i).Elections
			}
		}
		if elections == 0 {
			t.Error("no member counted an election after the leader crashed")
		}
	})
}

// After the first snapshot, Stats counts it and reports its time, and Disk reports its size, which was zero before.
func TestSnapshotsAreCounted(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1, SnapshotBytes: 64 << 10}, func(t *testing.T, c *raftfsmtest.Cluster) {
		if d, err := c.Node(0).Disk(); err != nil || d.SnapshotBytes != 0 || d.LogEntries == 0 {
			t.Errorf("Disk() at the start: %+v, %v, want log entries and no snapshot", d, err)
		}
		for c.SnapshotIndex(0) == 0 {
			mustPropose(t, c, 0, znode.PutOp(path("/a"), strings.Repeat("x", 8<<10)))
		}
		synctest.Wait()
		s := c.Node(0).Stats()
		d, err := c.Node(0).Disk()
		if err != nil || d.SnapshotBytes == 0 || s.Counts.Snapshots == 0 || s.Counts.SnapshotErrs != 0 || s.Snapshot.Time == 0 {
			t.Errorf("Stats() = %+v and Disk() = %+v, %v, want a snapshot with its size and time, and no errors", s, d, err)
		}
	})
}
