package raftfsm

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/raftfsm/command"
)

// Raft checks its own snapshot threshold, which counts entries, once a day. No snapshot appears in three days, although
// the log is twice as long as the library's default threshold.
func TestRaftTakesNoSnapshotsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newTestFSM()
		n := &Node{cfg: Config{Name: "a", Heartbeat: time.Hour}.withDefaults(), log: quiet} // A long heartbeat keeps the simulated days cheap.
		store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		addr, trans := raft.NewInmemTransport("a")
		conf := n.raftConfig()
		if err := raft.BootstrapCluster(conf, store, store, snaps, trans, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}); err != nil {
			t.Fatal(err)
		}
		for i := range uint64(2 * raft.DefaultConfig().SnapshotThreshold) {
			if err := store.StoreLog(entryOf(i+2, 1, 1, 10)); err != nil {
				t.Fatal(err)
			}
		}
		r, err := raft.NewRaft(conf, f, store, store, snaps, trans)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * conf.SnapshotInterval)
		if r.State() != raft.Leader || r.AppliedIndex() < raft.DefaultConfig().SnapshotThreshold {
			t.Fatalf("Raft is a %v at index %d, but the test needs a leader beyond the snapshot threshold", r.State(), r.AppliedIndex())
		}
		if list, err := snaps.List(); err != nil || len(list) > 0 {
			t.Errorf("after three snapshot intervals, List() = %v, %v, want no snapshots", list, err)
		}
		if err := r.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
	})
}

// If more bytes than the limit are applied while a snapshot is being written, another snapshot follows immediately. A
// smaller amount starts none, but counts towards the next one.
func TestASnapshotFollowsAtOnceOnlyIfTheLogOutgrewItsLimitMeanwhile(t *testing.T) {
	const limit = 1000
	s := &logSize{limit: limit, due: func() {}, state: func() int64 { return 0 }}
	apply := func(bytes int) { s.applied([]*raft.Log{{Data: make([]byte, bytes)}}) }
	anotherFollows := func() bool { // This is what compact does at the end of a snapshot.
		s.running.Store(false)
		return s.begin()
	}
	apply(limit + 1)
	apply(limit + 1)
	if !anotherFollows() {
		t.Fatal("no snapshot follows one during which the log outgrew its limit")
	}
	apply(1)
	if anotherFollows() {
		t.Fatal("a snapshot follows one during which a single byte was applied")
	}
	apply(limit)
	if !s.running.Load() {
		t.Fatal("the byte that was applied during the last snapshot did not count")
	}
}

// A Raft snapshot is requested while a restore from a backup is in progress. No failure is counted, no warning is
// logged, and a retry is scheduled.
func TestSnapshotDuringARestoreIsPostponedWithoutAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, n := newTestFSM()
		var logged bytes.Buffer
		n.cfg = Config{Name: "a"}.withDefaults()
		n.log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n.snapshots = background.Track(n.log, snapshotTask)
		store := raft.NewInmemStore()
		addr, trans := raft.NewInmemTransport("a")
		var err error
		n.raft, err = raft.NewRaft(n.raftConfig(), f, store, store, raft.NewInmemSnapshotStore(), trans)
		noError(t, err)
		defer func() { noError(t, n.raft.Shutdown().Error()) }()
		noError(t, n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}).Error())
		time.Sleep(time.Minute)
		synctest.Wait()
		logged.Reset()

		f.restoreStep(&command.RestoreStep{Kind: command.RestoreBegin}, n.raft.CurrentTerm())
		defer f.dropStaging()
		n.snapshotNow()
		if failures := n.counts.snapshotFails.Load(); failures > 0 || logged.Len() > 0 {
			t.Errorf("counted %d failures and logged %q, want neither", failures, logged.String())
		}
		if n.snapshotRetry.Load() == nil {
			t.Error("no retry is scheduled for the postponed snapshot")
		}
	})
}

// hookedFSM calls a function before it takes its next snapshot.
type hookedFSM struct {
	raft.MockFSM
	beforeSnapshot func()
}

func (f *hookedFSM) Snapshot() (raft.FSMSnapshot, error) {
	if hook := f.beforeSnapshot; hook != nil {
		f.beforeSnapshot = nil
		hook()
	}
	return f.MockFSM.Snapshot()
}

// A change of membership is committed while the state machine is still behind it, as on a member that replays the log after it has
// joined. The library refuses that snapshot. It must be repeated, and not reported as a failure.
func TestSnapshotBehindAChangeOfMembershipIsPostponedWithoutAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, n := newTestFSM()
		var logged bytes.Buffer
		n.cfg = Config{Name: "a"}.withDefaults()
		n.log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n.snapshots = background.Track(n.log, snapshotTask)
		f := &hookedFSM{beforeSnapshot: func() {
			n.raft.AddNonvoter("b", "b", 0, 0)
			time.Sleep(time.Second)
		}}
		store := raft.NewInmemStore()
		addr, trans := raft.NewInmemTransport("a")
		var err error
		n.raft, err = raft.NewRaft(n.raftConfig(), f, store, store, raft.NewInmemSnapshotStore(), trans)
		noError(t, err)
		defer func() { noError(t, n.raft.Shutdown().Error()) }()
		noError(t, n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}).Error())
		time.Sleep(time.Minute)
		write := func() { noError(t, n.raft.Apply([]byte("entry"), 0).Error()) } //nolint:forbidigo // This node has no outbox.
		write()

		n.snapshotNow()
		if failures := n.counts.snapshotFails.Load(); failures > 0 || n.snapshotRetry.Load() == nil {
			t.Fatalf("counted %d failures and scheduled the retry %v, want no failure and a retry", failures, n.snapshotRetry.Load())
		}
		write()
		n.snapshotNow()
		noError(t, n.raft.Shutdown().Error())
		if n.snapshotRetry.Load() != nil || strings.Contains(logged.String(), "snapshot") {
			t.Errorf("the retry left %v scheduled, and the log is %q; want a snapshot without a warning", n.snapshotRetry.Load(), logged.String())
		}
	})
}
