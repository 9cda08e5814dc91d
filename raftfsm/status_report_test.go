package raftfsm_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// collectReports returns the reports that member i collects and the time that this took.
func collectReports(c *raftfsmtest.Cluster, i int) (map[string]raftfsm.Report, []string, time.Duration) {
	begun := time.Now()
	reports := c.Node(i).Reports(context.Background())
	return reports, slices.Sorted(maps.Keys(reports)), time.Since(begun)
}

// Reports returns each member's zxid, tree size, version and stream count. It omits a member that is isolated or down
// after waiting for at most two seconds, and includes it again once the partition heals. The isolated member gets only
// its own report.
func TestReportsCoverAllReachableMembers(t *testing.T) {
	cfg := raftfsmtest.Config{Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{Streams: func() int { return 10 * (i + 1) }}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		z := mustPropose(t, c, 0, znode.PutOp(path("/a"), "four")).Zxid
		c.Converge()
		for i := range 3 {
			reports, names, took := collectReports(c, i)
			if !slices.Equal(names, []string{"m0", "m1", "m2"}) || took > time.Second/2 {
				t.Fatalf("m%d got reports from %v in %v, want all three within 500ms", i, names, took)
			}
			for j, name := range names {
				r := reports[name]
				if r.Zxid != z || !r.Ready || r.AppliedIndex == 0 || r.Znodes != 2 || r.DataBytes != 4 || r.Version != "of "+name ||
					r.Streams != uint64(10*(j+1)) || r.UptimeMs == 0 {
					t.Errorf("m%d got from %s the report %+v, want a ready member at zxid %d with 2 znodes, 4 bytes, version %q, %d streams, an applied index and an uptime",
						i, name, r, z, "of "+name, 10*(j+1))
				}
			}
		}

		leader := c.WaitLeader()
		away := (leader + 1) % 3
		c.Isolate(away)
		z = mustPropose(t, c, leader, znode.PutOp(path("/a"), "newer")).Zxid
		reports, names, took := collectReports(c, leader)
		if slices.Contains(names, c.Name(away)) || len(names) != 2 || took < time.Second || took > 2*time.Second {
			t.Errorf("with %s cut off, %v reported after %v, want the other two after 1s to 2s", c.Name(away), names, took)
		}
		if reports[c.Name(leader)].Zxid != z {
			t.Errorf("the leader reports zxid %d, want %d", reports[c.Name(leader)].Zxid, z)
		}
		if reports, names, _ := collectReports(c, away); len(names) != 1 || reports[c.Name(away)].Zxid >= z {
			t.Errorf("the isolated member got the reports %+v, want only its own, with a zxid below %d", reports, z)
		}

		c.Heal()
		c.Converge()
		if reports, names, _ := collectReports(c, leader); len(names) != 3 || reports[c.Name(away)].Zxid != z {
			t.Errorf("after the partition, the leader got the reports %+v, want three, with %s at zxid %d", reports, c.Name(away), z)
		}
		c.Crash(away)
		if _, names, took := collectReports(c, leader); len(names) != 2 || took > 2*time.Second {
			t.Errorf("with %s down, %v reported after %v, want the other two within 2s", c.Name(away), names, took)
		}
	})
}

// With one member isolated, 500 concurrent calls of Reports all return the other two reports within two seconds. A
// caller whose context expires earlier gets only the local report.
func TestConcurrentCallersOfReportsDoNotDelayEachOther(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.WaitLeader()
		c.Isolate((leader + 1) % 3)
		begun := time.Now()
		var all sync.WaitGroup
		for range 500 {
			all.Go(func() {
				if reports := c.Node(leader).Reports(context.Background()); len(reports) != 2 {
					t.Errorf("Reports() with one member isolated returned %d reports, want 2", len(reports))
				}
			})
		}
		hurried, cancel := context.WithTimeout(context.Background(), time.Second/10)
		defer cancel()
		reports := c.Node(leader).Reports(hurried)
		if _, ok := reports[c.Name(leader)]; !ok || len(reports) != 1 || time.Since(begun) > time.Second/2 {
			t.Errorf("the caller that timed out got %v after %v, want only the local report, within 500ms", reports, time.Since(begun))
		}
		all.Wait()
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("500 concurrent calls took %v, want at most 2s", took)
		}
	})
}

// The report identifies the latest snapshot, including after a restart.
func TestAMemberReportsItsLatestSnapshot(t *testing.T) {
	cfg := raftfsmtest.Config{Members: 1, SnapshotBytes: 64 << 10}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		if mark := c.Node(0).Reports(context.Background())["m0"].Snapshot; mark != (raftfsm.SnapshotMark{}) {
			t.Errorf("before the first snapshot, the report has %+v, want a zero mark", mark)
		}
		for c.SnapshotIndex(0) == 0 {
			mustPropose(t, c, 0, znode.PutOp(path("/a"), strings.Repeat("x", 8<<10)))
			time.Sleep(time.Millisecond) // Otherwise more entries would follow the snapshot, and cause another after the restart.
		}
		time.Sleep(time.Millisecond) // The mark is set shortly after the file is written.
		reports, _, _ := collectReports(c, 0)
		r, now := reports["m0"], time.Now().UnixMilli()
		if r.Snapshot.Zxid == 0 || r.Snapshot.Zxid > r.Zxid || r.Snapshot.Time == 0 || r.Snapshot.Time > now {
			t.Errorf("the report is %+v at time %d, want a snapshot with a past zxid and time", r, now)
		}
		c.Restart(0)
		c.WaitReady()
		again, _, _ := collectReports(c, 0)
		if got := again["m0"].Snapshot; got.Zxid != r.Snapshot.Zxid || got.Time == 0 || got.Time > r.Snapshot.Time {
			t.Errorf("the snapshot is %+v after a restart, want the zxid of %+v and no later time", got, r.Snapshot)
		}
	})
}
