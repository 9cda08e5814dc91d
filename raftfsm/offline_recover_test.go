package raftfsm

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// oldTerm is the term of the cluster that lost its quorum, and begunAt is the time of its entries.
const (
	oldTerm = 5
	begunAt = int64(1_700_000_000_000)
)

// dirHistory describes the history of a data directory before the other members were lost.
type dirHistory struct {
	entries  int    // number of entries after the configuration, with one transaction each
	snapshot uint64 // index of the snapshot; 0: none
	second   uint64 // index of a later snapshot
	dropped  uint64 // last index that was compacted
	stale    int    // entries of an earlier term at the log's end
	voteless bool   // the directory is still marked as new, so the member may not vote
}

// putEntry returns entry i, which creates a znode named after i.
func putEntry(t *testing.T, i, term uint64) *raft.Log {
	t.Helper()
	c := command.Command{Origin: 3, Seq: i, Txns: []znode.Txn{{Ops: []znode.Op{znode.PutOp(znode.MustPath(fmt.Sprintf("/n%d", i)), "x")}}}}
	return entryOf(i, term, term, begunAt+int64(i), c.Append(nil))
}

// survivorDir returns the data directory and the state of the only survivor of three members.
func survivorDir(t *testing.T, p dirHistory) (string, *znode.State) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	folder, err := open(t, FolderConfig{Dir: dir, Name: "c", Members: threeMembers()})
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	var conf raft.Configuration
	for _, m := range threeMembers() {
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(m.Name), Address: raft.ServerAddress(m.RaftAddr)})
	}
	twin, n := newTestFSM()
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	do(folder.Stable.SetUint64([]byte(keyCurrentTerm), oldTerm))
	if p.voteless {
		do(folder.Stable.Set(keyNewFolder, []byte{1}))
	}
	logs := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(conf)}}
	views := make(map[uint64]*view)
	for i := uint64(2); i < uint64(p.entries+2); i++ {
		logs = append(logs, putEntry(t, i, oldTerm))
		twin.ApplyBatch(logs[i-1:])
		views[i] = n.progress.latest.Load()
	}
	for i := range uint64(p.stale) {
		logs = append(logs, putEntry(t, uint64(p.entries)+2+i, oldTerm-2))
	}
	do(folder.Logs.StoreLogs(logs))
	for _, i := range []uint64{p.snapshot, p.second} {
		if i > 0 {
			_, trans := raft.NewInmemTransport("c:7")
			sink, err := folder.Snaps.Create(1, i, oldTerm, conf, 1, trans)
			do(err)
			do(writeSnapshot(sink, views[i]))
			do(sink.Close())
		}
	}
	if p.dropped > 0 {
		do(folder.Logs.DeleteRange(1, p.dropped))
	}
	return dir, n.progress.latest.Load().state
}

// openTestRecovery opens a recovery ten seconds after the directory's last transaction.
func openTestRecovery(dir string) (*Recovery, error) {
	return OpenRecovery(RecoverConfig{Dir: dir, Logger: quiet, Now: func() time.Time { return time.UnixMilli(begunAt).Add(10 * time.Second) }})
}

// mustRecover recovers a directory and returns the plan.
func mustRecover(t *testing.T, dir string) RecoveryPlan {
	t.Helper()
	r, err := openTestRecovery(dir)
	if err != nil {
		t.Fatalf("OpenRecovery() = %v, want nil", err)
	}
	if err := errors.Join(r.Run(), r.Close()); err != nil {
		t.Fatalf("running and closing the recovery failed: %v, want success", err)
	}
	return r.Plan()
}

// An offline recovery runs on the data directory of the only survivor of three members, with various combinations of
// log and snapshots. The member then starts alone under a new cluster ID, with the same tree, a raised zxid and an
// empty event buffer, and accepts a write.
func TestRecoveryTurnsTheSurvivorIntoASingleMemberCluster(t *testing.T) {
	tier.Slow(t)
	for name, p := range map[string]dirHistory{
		"only a log":                       {entries: 300},
		"a snapshot and later entries":     {entries: 300, snapshot: 200, dropped: 150},
		"a snapshot in which the log ends": {entries: 300, snapshot: 301, dropped: 200},
		"a snapshot alone":                 {entries: 300, snapshot: 301, dropped: 301},
		"stale entries after the snapshot": {entries: 300, snapshot: 301, dropped: 301, stale: 7},
		"two snapshots":                    {entries: 300, snapshot: 100, second: 200, dropped: 150},
		"a member that may not vote yet":   {entries: 300, voteless: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, want := survivorDir(t, p)
			plan := mustRecover(t, dir)
			last := uint64(p.entries + 1)
			if plan.Cluster != ClusterID(threeMembers()) || plan.Renamed == plan.Cluster || plan.LastIndex != last || plan.LastTerm != oldTerm ||
				plan.Stale != uint64(p.stale) || plan.Zxid != want.Zxid || plan.Znodes != want.Tree.Len() || plan.Resumed || !plan.Voter ||
				plan.Self != threeMembers()[2] || !slices.Equal(plan.Members, threeMembers()) {
				t.Errorf("the plan is %+v, want a fresh recovery of voter c of %v from cluster %s to a new ID, at index %d, term %d and zxid %d, with %d stale entries and %d znodes",
					plan, threeMembers(), ClusterID(threeMembers()), last, oldTerm, want.Zxid, p.stale, want.Tree.Len())
			}
			checkRecoveredMember(t, dir, plan, want)
		})
	}
}

// checkRecoveredMember starts a member from a recovered directory and checks that it has the expected state and keeps working.
func checkRecoveredMember(t *testing.T, dir string, plan RecoveryPlan, want *znode.State) {
	t.Helper()
	folder, err := open(t, FolderConfig{Dir: dir})
	if err != nil {
		t.Fatalf("opening the recovered directory failed: %v, want success", err)
	}
	defer folder.Close()
	if folder.Cluster != plan.Renamed || folder.Name != "c" || !slices.Equal(folder.Members, []Member{plan.Self}) {
		t.Errorf("the directory belongs to %s in cluster %s with members %v, want only c in cluster %s", folder.Name, folder.Cluster, folder.Members, plan.Renamed)
	}
	mux, err := peer.Listen(peer.Config{Name: folder.Name, Cluster: folder.Cluster, LoopbackOnly: true, BindAddr: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	n, err := Open(Config{Name: folder.Name, Members: folder.Members, RaftAdvertise: plan.Self.RaftAddr, Storage: &folder.Storage, Mux: mux, Logger: quiet})
	if err != nil {
		t.Fatalf("starting the recovered member failed: %v, want success", err)
	}
	defer n.Close()
	s, err := n.Linearizable(t.Context())
	if err != nil {
		t.Fatalf("Linearizable() on the recovered member = %v, want nil", err)
	}
	if s.Zxid != plan.Lifted || s.Time < want.Time || s.Events.Floor() != plan.Lifted || s.Events.Len() != 0 {
		t.Errorf("zxid %d, time %d, event buffer from zxid %d with length %d; want zxid %d, time at least %d, and an empty buffer from that zxid", s.Zxid, s.Time, s.Events.Floor(), s.Events.Len(), plan.Lifted, want.Time)
	}
	if got, want := treeOf(s), treeOf(want); got != want {
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		line := strings.LastIndex(got[:same], "\n") + 1
		t.Errorf("from the first znode that differs, the recovered tree is\n%.400s\nwant\n%.400s", got[line:], want[line:])
	}
	r, err := n.Propose(t.Context(), putTxn("after"))
	if err != nil || r.Zxid != plan.Lifted+1 {
		t.Errorf("the first write returned %+v, %v, want zxid %d", r, err, plan.Lifted+1)
	}
}

func treeOf(s *znode.State) string {
	var b strings.Builder
	for n := range s.Tree.All() {
		fmt.Fprintf(&b, "%s %q %+v\n", n.Path(), n.Data(), n.Stat())
	}
	return b.String()
}

// A recovery is interrupted before each of its steps in turn. If no step has run, the directory still opens as before.
// Otherwise opening it fails with advice to run holt recover again. The second recovery completes, and no data is lost.
func TestARecoveryThatIsCutShortIsFinishedByTheNext(t *testing.T) {
	tier.Slow(t)
	steps := len((&Recovery{}).steps())
	for _, p := range []dirHistory{{entries: 50}, {entries: 300, snapshot: 100, second: 200, dropped: 150}, {entries: 60, snapshot: 61, dropped: 61}} {
		for done := range steps {
			t.Logf("history %+v, interrupted after %d steps", p, done)
			dir, want := survivorDir(t, p)
			r, err := openTestRecovery(dir)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range r.steps()[:done] {
				if err := s.do(); err != nil {
					t.Fatalf("recovery step %q failed: %v", s.what, err)
				}
			}
			noError(t, r.Close())
			noError(t, os.MkdirAll(filepath.Join(dir, guard.SnapshotDir, "9-9-9.tmp"), 0o700)) // an incomplete snapshot
			folder, err := open(t, FolderConfig{Dir: dir})
			var refused *guard.StoreError
			switch {
			case done == 0:
				if err != nil || folder.Cluster != ClusterID(threeMembers()) {
					t.Fatalf("opening the directory before the first step: %v, want success and the old cluster ID", err)
				}
				noError(t, folder.Close())
			case !errors.As(err, &refused) || refused.Reason != guard.ReasonRecovery || !strings.Contains(err.Error(), "run holt recover again"):
				t.Fatalf("opening the directory after %d steps: %v, want ReasonRecovery with advice to run holt recover again", done, err)
			}
			plan := mustRecover(t, dir)
			if written := done > 2; plan.Resumed != written || done > 0 && plan.Renamed != r.plan.Renamed || plan.Lifted != r.plan.Lifted {
				t.Errorf("after %d steps, the second plan is %+v, want Resumed = %t, and Renamed and Lifted as in the first plan, %+v", done, plan, written, r.plan)
			}
			checkRecoveredMember(t, dir, plan, want)
		}
	}
}

func TestPlanningARecoveryChangesNothing(t *testing.T) {
	dir, want := survivorDir(t, dirHistory{entries: 300, snapshot: 200, dropped: 150})
	for range 2 {
		r, err := openTestRecovery(dir)
		if err != nil {
			t.Fatalf("OpenRecovery() = %v, want nil", err)
		}
		noError(t, r.Close())
	}
	folder, err := open(t, FolderConfig{Dir: dir})
	if err != nil {
		t.Fatalf("opening the directory after planning failed: %v, want success", err)
	}
	defer folder.Close()
	if folder.Cluster != ClusterID(threeMembers()) || !slices.Equal(folder.Members, threeMembers()) {
		t.Errorf("after planning, the cluster is %s with members %v, want %s with %v", folder.Cluster, folder.Members, ClusterID(threeMembers()), threeMembers())
	}
	term, err := folder.Stable.GetUint64([]byte(keyCurrentTerm))
	if err != nil || term != oldTerm {
		t.Errorf("after planning, the term is %d, %v, want %d", term, err, oldTerm)
	}
	h, err := replay(folder.store, folder.Snaps, dir)
	if err != nil || h.snapshot.Index != 200 || h.index != 301 || !bytes.Equal(encoded(t, h.view.state), encoded(t, want)) {
		t.Errorf("replay() = %+v, %v, want the original state, from snapshot 200 to index 301", h, err)
	}
}

// OpenRecovery fails with an error that describes the problem if a file or log entries are missing, if an entry or a
// needed snapshot is damaged, or if an entry needs a newer version.
func TestRecoveryRefusesADamagedDirectory(t *testing.T) {
	snapshots := func(dir string) []string {
		all, err := filepath.Glob(filepath.Join(dir, guard.SnapshotDir, "*"))
		noError(t, err)
		slices.Sort(all)
		return all
	}
	flip := func(path string) {
		b, err := os.ReadFile(path)
		noError(t, err)
		b[len(b)/2] ^= 1
		noError(t, os.WriteFile(path, b, 0o600))
	}
	inLog := func(dir string, do func(*guard.Logs) error) {
		s, err := guard.OpenStore(dir, guard.Identity{})
		noError(t, err)
		logs, err := offlineLog(s)
		noError(t, err)
		noError(t, do(logs))
		noError(t, s.Close())
	}
	for name, c := range map[string]struct {
		dirHistory dirHistory
		damage     func(dir string)
		wantErr    string
	}{
		"the identity file is missing": {dirHistory{entries: 5}, func(dir string) { noError(t, os.Remove(filepath.Join(dir, guard.IdentityFile))) }, "is not a member's data directory"},
		"the log is gone":              {dirHistory{entries: 5}, func(dir string) { noError(t, os.Remove(filepath.Join(dir, guard.BoltFile))) }, "missing or empty"},
		"an entry is damaged":          {dirHistory{entries: 5}, func(dir string) { inLog(dir, func(s *guard.Logs) error { return s.StoreLog(damagedEntry(t, 4)) }) }, "entry 4"},
		"a later version's entry": {dirHistory{entries: 5}, func(dir string) {
			inLog(dir, func(s *guard.Logs) error { return s.StoreLog(entryOf(7, oldTerm, oldTerm, begunAt, []byte{200})) })
		}, ErrTooOld.Error()},
		"entries are missing":                                {dirHistory{entries: 9}, func(dir string) { inLog(dir, func(s *guard.Logs) error { return s.DeleteRange(4, 5) }) }, "entry 4"},
		"the start of the log is missing":                    {dirHistory{entries: 9}, func(dir string) { inLog(dir, func(s *guard.Logs) error { return s.DeleteRange(1, 5) }) }, "begins at 6"},
		"the snapshot is damaged":                            {dirHistory{entries: 99, snapshot: 50, dropped: 20}, func(dir string) { flip(filepath.Join(snapshots(dir)[0], "state.bin")) }, "cannot be read"},
		"the snapshot has no metadata":                       {dirHistory{entries: 99, snapshot: 50, dropped: 20}, func(dir string) { noError(t, os.Remove(filepath.Join(snapshots(dir)[0], "meta.json"))) }, "cannot be read"},
		"the log does not reach back to the intact snapshot": {dirHistory{entries: 99, snapshot: 50, second: 80, dropped: 60}, func(dir string) { flip(filepath.Join(snapshots(dir)[1], "state.bin")) }, "cannot be read"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, _ := survivorDir(t, c.dirHistory)
			c.damage(dir)
			if r, err := openTestRecovery(dir); err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("OpenRecovery() = %+v, %v, want an error containing %q", r, err, c.wantErr)
			}
		})
	}
}

// damagedEntry returns an entry with a wrong checksum.
func damagedEntry(t *testing.T, i uint64) *raft.Log {
	l := putEntry(t, i, oldTerm)
	l.Data[len(l.Data)-1] ^= 1
	return l
}

// The survivor's log ends with the first entries of a restore from a backup that never finished. Recovery yields the
// state from before that restore.
func TestRecoveryIgnoresAnIncompleteRestore(t *testing.T) {
	dir, want := survivorDir(t, dirHistory{entries: 50})
	s, err := guard.OpenStore(dir, guard.Identity{})
	noError(t, err)
	logs, err := offlineLog(s)
	noError(t, err)
	id := command.RestoreID{1}
	for i, step := range []command.RestoreStep{{Kind: command.RestoreBegin, ID: id}, {Kind: command.RestorePiece, ID: id, Data: "the beginning of a state"}} {
		c := command.Command{Origin: 3, Seq: uint64(100 + i), Restore: &step}
		noError(t, logs.StoreLog(entryOf(uint64(52+i), oldTerm, oldTerm, begunAt+60, c.Append(nil))))
	}
	noError(t, s.Close())
	plan := mustRecover(t, dir)
	if plan.LastIndex != 53 || plan.Zxid != want.Zxid {
		t.Errorf("the plan is %+v, want last index 53 and zxid %d", plan, want.Zxid)
	}
	checkRecoveredMember(t, dir, plan, want)
}

// If the newest snapshot is truncated, recovery rebuilds the complete state from the older snapshot and the log entries
// that follow it.
func TestRecoveryFallsBackToAnOlderSnapshotThatTheLogReaches(t *testing.T) {
	dir, want := survivorDir(t, dirHistory{entries: 300, snapshot: 100, second: 200, dropped: 50})
	newest, err := filepath.Glob(filepath.Join(dir, guard.SnapshotDir, "*-200-*", "state.bin"))
	if err != nil || len(newest) != 1 {
		t.Fatalf("Glob() = %v, %v, want one snapshot at index 200", newest, err)
	}
	noError(t, os.Truncate(newest[0], 10))
	plan := mustRecover(t, dir)
	if plan.Zxid != want.Zxid {
		t.Errorf("the plan is %+v, want zxid %d", plan, want.Zxid)
	}
	checkRecoveredMember(t, dir, plan, want)
}

func TestRecoveryRefusesADirectoryInUse(t *testing.T) {
	tier.Slow(t)
	dir, _ := survivorDir(t, dirHistory{entries: 5})
	folder, err := open(t, FolderConfig{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	var refused *guard.StoreError
	if _, err := openTestRecovery(dir); !errors.As(err, &refused) || refused.Reason != guard.ReasonLocked {
		t.Errorf("OpenRecovery() = %v, want ReasonLocked", err)
	}
}

// The new zxid is at least the one derived from the clock. It also exceeds the old one by at least RecoveryLift plus an
// amount for each second since the last write. That minimum rise is capped at maxRecoveryLift.
func TestRecoveryRaisesTheZxidByTheTimeSinceTheLastWrite(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		last int64 // ms before now; negative: after it
		want znode.Zxid
	}{
		{0, RecoveryLift},
		{999, RecoveryLift},
		{1000, RecoveryLift + RecoveryLiftPerSecond},
		{day.Milliseconds(), RecoveryLift + 24*3600*RecoveryLiftPerSecond},
		{-day.Milliseconds(), RecoveryLift},
		{100 * 365 * day.Milliseconds(), maxRecoveryLift},
	} {
		now := time.UnixMilli(begunAt * 2)
		r := &Recovery{cfg: RecoverConfig{Now: func() time.Time { return now }}}
		// No cluster can have issued a zxid above the clock, so the clock is the least that a recovery lifts to.
		last := now.UnixMilli() - c.last
		if got, want := r.lift(&znode.State{Zxid: 7, Time: last}), znode.ClockZxid(max(last, now.UnixMilli())); got != want {
			t.Errorf("with the last write %d ms ago, lift() raised zxid 7 to %d, want %d", c.last, got, want)
		}
		zxid := znode.ClockZxid(last)
		if got := r.lift(&znode.State{Zxid: zxid, Time: last}); got < zxid+c.want {
			t.Errorf("with the last write %d ms ago, lift() raised zxid %d to %d, want a rise of at least %d", c.last, zxid, got, c.want)
		}
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
