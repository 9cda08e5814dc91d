package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"holt/internal/base/background"
	"holt/raftfsm/znode"
)

// testCluster is a state machine whose members take backups in virtual time.
type testCluster struct {
	t       *testing.T
	dir     Directory
	uploads atomic.Int64

	mu      sync.Mutex // guards the fields below, and those of the members
	machine *znode.Machine
	members []*testMember
}

// testMember implements Member and wraps its store in faults.
type testMember struct {
	Store
	cluster   *testCluster
	scheduler *Scheduler
	stop      func()

	stale       *znode.State // the state of a member that is cut off, or nil
	putDelay    time.Duration
	unreachable bool
	corrupts    bool
	undeletable bool
	heldZxid    znode.Zxid // the backup with this zxid cannot be deleted, unless it is 0
	tasks       *background.List
	askDelay    time.Duration
	every       time.Duration
	recipients  Recipients
	clockOffset time.Duration
	failures    int
	lastSuccess time.Time
}

func newTestCluster(t *testing.T, dir string, lineage znode.Lineage) *testCluster {
	c := &testCluster{t: t, dir: Directory(dir), machine: znode.NewMachine()}
	c.machine.SetRules(znode.NewestRules)
	c.machine.SetLineage(lineage)
	return c
}

func (c *testCluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// start starts a member that keeps three hourly backups. setUp may be nil.
func (c *testCluster) start(shared bool, setUp func(*testMember)) *testMember {
	m := &testMember{Store: c.dir, cluster: c, every: time.Hour, tasks: background.NewList()}
	if setUp != nil {
		setUp(m)
	}
	m.scheduler = NewScheduler(Config{
		Member: m, Store: m, Shared: shared, Every: m.every, Keep: 3, Recipients: m.recipients, Logger: m.tasks.Logger(slog.DiscardHandler),
		Failed:    func(error) { c.locked(func() { m.failures++ }) },
		Succeeded: func(at time.Time) { c.locked(func() { m.lastSuccess = at }) },
		Now: func() (now time.Time) {
			c.locked(func() { now = time.Now().Add(m.clockOffset) })
			return now
		},
	})
	c.locked(func() { c.members = append(c.members, m) })
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.scheduler.Run(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(m.stop)
	return m
}

func (c *testCluster) write() {
	c.locked(func() { c.machine.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/a"), "x")}}) })
}

// writeHourly makes one write in each of the next hours.
func (c *testCluster) writeHourly(hours int) {
	for range hours {
		c.write()
		time.Sleep(time.Hour)
	}
}

// wantBackups checks the zxids of the cluster's backups, and that each is intact.
func (c *testCluster) wantBackups(zxids ...znode.Zxid) {
	c.t.Helper()
	synctest.Wait()
	backups, err := listLineage(c.t.Context(), c.dir, c.machine.State().Lineage)
	if err != nil {
		c.t.Fatal(err)
	}
	var got []znode.Zxid
	for _, b := range backups {
		f, err := os.Open(c.dir.Path(b.Name))
		if err != nil {
			c.t.Fatal(err)
		}
		if s, err := znode.DecodeState(f); errors.Join(err, f.Close()) != nil || s.Zxid != b.Zxid || s.Lineage != b.Lineage {
			c.t.Errorf("%s does not decode to a state with zxid %d and lineage %v (decoding error: %v)", b.Name, b.Zxid, b.Lineage, err)
		}
		got = append(got, b.Zxid)
	}
	if !slices.Equal(got, zxids) {
		c.t.Errorf("there are backups of the zxids %v, want %v", got, zxids)
	}
}

func (m *testMember) State() (s *znode.State, _ error) {
	m.cluster.locked(func() {
		if s = m.stale; s == nil {
			s = m.cluster.machine.State()
		}
	})
	return s, nil
}

func (m *testMember) Linearizable(context.Context) (*znode.State, error) {
	if m.stale != nil {
		return nil, errors.New("no quorum")
	}
	return m.State()
}

func (m *testMember) OthersUploading(context.Context) (uploading bool) {
	time.Sleep(time.Millisecond)
	m.cluster.locked(func() {
		uploading = slices.ContainsFunc(m.cluster.members, func(o *testMember) bool { return o != m && o.scheduler.Uploading() })
	})
	time.Sleep(m.askDelay)
	return uploading
}

func (m *testMember) Delete(ctx context.Context, name string) error {
	info, _ := parseName(name)
	var denied bool
	m.cluster.locked(func() { denied = m.undeletable || (m.heldZxid != 0 && info.Zxid == m.heldZxid) })
	if denied {
		return errors.New("denied")
	}
	return m.Store.Delete(ctx, name)
}

func (m *testMember) List(ctx context.Context) ([]File, error) {
	if m.unreachable {
		return nil, errors.New("unreachable")
	}
	return m.Store.List(ctx)
}

func (m *testMember) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	m.cluster.uploads.Add(1)
	select {
	case <-time.After(m.putDelay):
	case <-ctx.Done():
	}
	return m.Store.Put(ctx, name, func(w io.Writer) error {
		if m.corrupts {
			fmt.Fprint(w, "x")
		}
		return write(w)
	})
}

// An unchanged state is backed up once, and that backup keeps counting as recent. A changing state is backed up every
// hour, and the last three backups are kept. Newest returns the last backup up to a zxid, or else the last of all.
func TestBackupsAreWrittenWhileTheStateChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.write()
		m := c.start(false, nil)
		time.Sleep(3*time.Hour + time.Minute)
		c.wantBackups(1)
		if age := time.Since(m.lastSuccess); age > time.Hour {
			t.Errorf("the backup of an unchanged state counts as %v old, want at most an hour", age)
		}
		c.writeHourly(4)
		c.wantBackups(3, 4, 5)
		for at, want := range map[znode.Zxid]znode.Zxid{4: 4, 100: 5, 1: 5} {
			if got, ok := m.scheduler.Newest(znode.AtZxid(at)); !ok || got.Zxid != want {
				t.Errorf("Newest(%d) = %+v, %t, want zxid %d and true", at, got, ok, want)
			}
		}
	})
}

// A new cluster that writes to the backup directory of an earlier cluster prunes only its own backups, and keeps its
// last three despite their lower zxids. Unrelated files also stay.
func TestARebuiltClusterKeepsItsOwnBackupsAndThoseOfTheLostOne(t *testing.T) {
	for _, lineages := range [][2]znode.Lineage{{1, 2}, {0, 2}} {
		synctest.Test(t, func(t *testing.T) {
			t.Logf("the lost cluster has the lineage %d, and the rebuilt one %d", lineages[0], lineages[1])
			dir := t.TempDir()
			unrelated := Directory(dir).Path("holt-1.snapshot")
			if err := os.WriteFile(unrelated, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			lost := newTestCluster(t, dir, lineages[0])
			for range 100 {
				lost.write()
			}
			m := lost.start(false, nil)
			time.Sleep(time.Minute)
			lost.writeHourly(3)
			m.stop()

			rebuilt := newTestCluster(t, dir, lineages[1])
			rebuilt.start(false, nil)
			time.Sleep(time.Minute)
			rebuilt.writeHourly(5)
			lost.wantBackups(101, 102, 103)
			rebuilt.wantBackups(3, 4, 5)
			if _, err := os.Stat(unrelated); err != nil {
				t.Errorf("an unrelated file did not survive the pruning: %v", err)
			}
		})
	}
}

// After the state is rolled back to an earlier zxid, pruning keeps the most recently written backups, even though older
// ones have higher zxids.
func TestABackupSurvivesPruningAfterTheDataDirectoriesWereRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.start(false, nil)
		time.Sleep(time.Minute)
		var earlier *znode.State
		c.locked(func() { earlier = c.machine.State() })
		c.writeHourly(5)
		c.locked(func() { c.machine = znode.FromState(earlier) })
		c.writeHourly(1)
		c.wantBackups(1, 4, 5)
		c.writeHourly(2)
		c.wantBackups(1, 2, 3)
	})
}

// The hourly schedule continues across restarts, and an incomplete file is removed. A member whose clock was set back
// by a day writes a backup at once.
func TestARestartNeitherRepeatsNorDelaysABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		incomplete := c.dir.Path("." + Info{Lineage: 1, Zxid: 9}.scheduledName() + ".123")
		if err := os.WriteFile(incomplete, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 4 {
			c.write()
			m := c.start(false, nil)
			time.Sleep(25 * time.Minute)
			m.stop()
		}
		c.wantBackups(1, 3)
		if _, err := os.Stat(incomplete); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("Stat(%s) = %v, want the incomplete backup removed", incomplete, err)
		}
		c.start(false, func(m *testMember) { m.clockOffset = -24 * time.Hour })
		time.Sleep(time.Minute)
		c.wantBackups(1, 3, 4)
	})
}

// The scheduler removes the temporary file of a backup that began before the scheduler started. It keeps a later one,
// which another member may still be writing.
func TestOnlyIncompleteBackupsFromBeforeTheStartAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.start(false, nil)
		time.Sleep(time.Minute)
		writeIncomplete := func(begun time.Time) string {
			path := c.dir.Path("." + Info{Lineage: 1, Zxid: 9, Time: begun}.scheduledName() + ".123")
			if err := os.WriteFile(path, []byte("half"), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		abandoned := writeIncomplete(time.Now().Add(-time.Hour)) // It appears when the share is mounted.
		inProgress := writeIncomplete(time.Now())
		c.writeHourly(1)
		if _, err := os.Stat(abandoned); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("Stat(%s) = %v, want the abandoned backup removed", abandoned, err)
		}
		if _, err := os.Stat(inProgress); err != nil {
			t.Errorf("another member's backup in progress was removed: %v", err)
		}
	})
}

// If the store is unreachable or corrupts the upload, each attempt counts as a failure and leaves no backup.
func TestABackupThatIsNotStoredIntactFails(t *testing.T) {
	for name, fault := range map[string]func(*testMember){
		"unreachable": func(m *testMember) { m.unreachable = true },
		"corrupted":   func(m *testMember) { m.corrupts = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, t.TempDir(), 1)
				m := c.start(false, fault)
				time.Sleep(2*retryInterval + time.Second)
				c.wantBackups()
				if m.failures != 3 || !m.lastSuccess.IsZero() {
					t.Errorf("%d failed backups and the last success at %v, want 3 and the zero time", m.failures, m.lastSuccess)
				}
			})
		})
	}
}

func TestShuttingDownDuringABackupIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		m := c.start(false, func(m *testMember) { m.putDelay = time.Minute })
		time.Sleep(time.Second)
		m.stop()
		if files, err := c.dir.List(t.Context()); err != nil || len(files) > 0 || m.failures > 0 {
			t.Errorf("the directory has %v (%v) after %d failures, want no files and no failures", files, err, m.failures)
		}
	})
}

// Members that share a store upload only one backup per period between them, even if uploads are slow, one member has
// no quorum, one cannot reach the store, and one stops.
func TestMembersThatShareAStoreUploadEachPeriodOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		slow := func(m *testMember) { m.putDelay = 5 * time.Minute }
		c.write()
		stale := c.machine.State()
		c.write()
		c.start(true, func(m *testMember) { m.stale = stale })
		c.start(true, func(m *testMember) { m.unreachable = true })
		first, second := c.start(true, slow), c.start(true, slow)
		time.Sleep(30 * time.Minute)
		c.wantBackups(2)
		c.writeHourly(2)
		first.stop()
		c.writeHourly(1)
		c.wantBackups(3, 4, 5)
		if got := c.uploads.Load(); got != 4 || time.Since(second.lastSuccess) > time.Hour {
			t.Errorf("%d uploads, and the last success was %v ago; want 4 and at most an hour", got, time.Since(second.lastSuccess))
		}
	})
}

// With a shared store and hourly backups, a member without a quorum writes nothing for the first 20 minutes, but has
// backed up its local state after 40.
func TestAMemberWithoutAQuorumStillBacksUpItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.write()
		last := c.machine.State()
		c.start(true, func(m *testMember) { m.stale = last })
		time.Sleep(20 * time.Minute)
		c.wantBackups()
		time.Sleep(20 * time.Minute)
		c.wantBackups(1)
	})
}

// A corrupted backup that cannot be deleted is not mistaken for a good one: each retry counts as a failure. Once the
// store works, only one intact backup remains.
func TestAFailedBackupThatCannotBeDeletedIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		m := c.start(true, func(m *testMember) { m.corrupts, m.undeletable = true, true })
		time.Sleep(2*retryInterval + time.Second)
		c.locked(func() {
			if m.failures != 3 || !m.lastSuccess.IsZero() {
				t.Errorf("%d failed backups and the last success at %v, want 3 and the zero time", m.failures, m.lastSuccess)
			}
			m.corrupts, m.undeletable = false, false
		})
		time.Sleep(retryInterval)
		c.wantBackups(0)
	})
}

// After a restart with another encryption key in Recipients, the scheduler writes one new backup although the state has
// not changed.
func TestNewRecipientsGetABackupOfAnUnchangedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		for want := range int64(2) {
			key, err := age.GenerateX25519Identity() //nolint:staticcheck // Existing X25519 keys must keep working.
			if err != nil {
				t.Fatal(err)
			}
			m := c.start(false, func(m *testMember) { m.recipients = Recipients{key.Recipient()} })
			time.Sleep(3*time.Hour + time.Minute)
			m.stop()
			if got := c.uploads.Load(); got != want+1 {
				t.Errorf("after start %d with a new key, there were %d uploads, want %d", want+1, got, want+1)
			}
		}
	})
}

// Members that share a store keep writing backups, even if asking whether another member is uploading takes longer than
// the backup period.
func TestBackupsContinueWhileQueriesToOtherMembersAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		for range 4 {
			c.start(true, func(m *testMember) { m.every, m.askDelay = time.Second, 2*time.Second })
		}
		for range 1200 {
			c.write()
			time.Sleep(time.Second)
		}
		// The pauses are random, and give about 120 uploads. If they ignored the delay, there would be about 15.
		if got := c.uploads.Load(); got < 50 {
			t.Errorf("%d uploads in twenty minutes, want at least 50", got)
		}
	})
}

// A member's clock is nine hours ahead for a while, and is then put back, with or without a restart. Its backups are dated in each
// of the next periods. Every period must still get one backup, and the newest ones must be kept.
func TestBackupsContinueAfterAClockIsPutBack(t *testing.T) {
	for name, tt := range map[string]struct{ shared, restarts bool }{
		"a running member": {}, "a restarted member": {restarts: true}, "a shared store": {shared: true, restarts: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, t.TempDir(), 1)
				m := c.start(tt.shared, func(m *testMember) { m.clockOffset = 9 * time.Hour })
				time.Sleep(time.Minute)
				c.writeHourly(4)
				if tt.restarts {
					m.stop()
					c.start(tt.shared, nil)
				} else {
					c.locked(func() { m.clockOffset = 0 })
				}
				if tt.shared {
					c.start(true, nil)
				}
				time.Sleep(30 * time.Minute)
				for hour := range 12 {
					before := c.uploads.Load()
					c.writeHourly(1)
					if got := c.uploads.Load() - before; got != 1 {
						t.Errorf("hour %d after the correction has %d backups, want 1", hour, got)
					}
				}
				c.wantBackups(14, 15, 16)
			})
		})
	}
}

// The state of a member that is cut off stays the same, but the cluster's may not.
func TestTheBackupOfACutOffMemberDoesNotCountAsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.write()
		m := c.start(false, func(m *testMember) { m.stale = c.machine.State() })
		c.writeHourly(3)
		synctest.Wait()
		c.locked(func() {
			if age := time.Since(m.lastSuccess); age < 140*time.Minute || age > 150*time.Minute { // It was written after half a period.
				t.Errorf("the backup counts as %v old, want almost 2h30m", age)
			}
		})
	})
}

// Members cannot tell that their directories are one share. The runbook for a rebuild takes the last backup in it.
func TestACutOffMemberDoesNotWriteTheNewestBackupInASharedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, t.TempDir(), 1)
		c.write()
		old := c.machine.State()
		c.start(false, nil)
		time.Sleep(time.Minute)
		c.start(false, func(m *testMember) {
			m.stale = old
			m.clockOffset = time.Minute // Its turn comes first in each period.
		})
		c.writeHourly(3)
		c.wantBackups(2, 3, 4)
	})
}
