package guard

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

// compactedStore returns a store and its directory. The store has term 3, and a long log that was compacted to the entries 2991
// to 3000.
func compactedStore(t *testing.T, names files) (*Store, string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "holt")
	store, err := openStore(names, dir, testIdentity)
	noError(t, err)
	for i := uint64(1); i <= 3000; i += 1000 {
		long := entries(i, i+999, 1)
		for _, e := range long {
			e.Data = bytes.Repeat([]byte{byte(e.Index)}, 2000)
		}
		noError(t, store.StoreLogs(long))
	}
	noError(t, store.SetUint64([]byte(keyCurrentTerm), 3))
	noError(t, store.DeleteRange(1, 2990))
	return store, dir
}

// wantCompactedContents checks that s has the entries and the term that compactedStore left.
func wantCompactedContents(t *testing.T, s *Store) {
	t.Helper()
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	term, err3 := s.GetUint64([]byte(keyCurrentTerm))
	noError(t, errors.Join(err1, err2, err3))
	if first != 2991 || last < 3000 || term != 3 {
		t.Fatalf("the log is %d to %d, and the term %d, want 2991 to at least 3000, and term 3", first, last, term)
	}
	for i := first; i <= 3000; i++ {
		var e raft.Log
		if err := s.GetLog(i, &e); err != nil {
			t.Fatalf("GetLog(%d) = %v, want the stored entry", i, err)
		}
		if !bytes.Equal(e.Data, bytes.Repeat([]byte{byte(i)}, 2000)) {
			t.Fatalf("entry %d differs from the one that was stored", i)
		}
	}
}

func sizeOf(t *testing.T, dir string) int64 {
	t.Helper()
	size, err := fileSize(filepath.Join(dir, BoltFile))
	noError(t, err)
	return size
}

// Shrink reduces a compacted raft.db to at most 5% of its size. The store keeps its contents, its mode and its lock,
// accepts appends, and can be reopened.
func TestShrinkReleasesTheSpaceOfDeletedEntries(t *testing.T) {
	tier.Slow(t)
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	before := sizeOf(t, dir)
	noError(t, os.Chmod(filepath.Join(dir, BoltFile), 0o660))
	g := guardStores(t, Config{Raw: store})
	if err := g.Shrink(); err != nil {
		t.Fatalf("Shrink() = %v, want nil", err)
	}
	info, err := os.Stat(filepath.Join(dir, BoltFile))
	noError(t, err)
	if info.Mode() != 0o660 {
		t.Errorf("after Shrink(), the mode is %o, want 660", info.Mode())
	}
	used, err := highWaterBytes(filepath.Join(dir, BoltFile))
	noError(t, err)
	if used > before/20 {
		t.Errorf("after Shrink(), %d bytes are in use, want at most 5%% of the former %d", used, before)
	}
	wantCompactedContents(t, store)
	if err := g.StoreLogs(entries(3001, 3001, 1)); err != nil {
		t.Fatalf("StoreLogs() after Shrink() = %v, want nil", err)
	}
	if other, err := OpenStore(dir, testIdentity); reasonOf(t, other, err) != ReasonLocked {
		t.Errorf("a second OpenStore() after Shrink() = %v, want ReasonLocked", err)
	}
	noError(t, store.Close())
	store, err = OpenStore(dir, testIdentity)
	if err != nil {
		t.Fatalf("reopening the store after Shrink() = %v, want nil", err)
	}
	wantCompactedContents(t, store)
	if last, _ := store.LastIndex(); last != 3001 {
		t.Errorf("after reopening, the log ends at %d, want 3001", last)
	}
	noError(t, store.Close())
	noError(t, CheckFile(filepath.Join(dir, BoltFile)))
}

// Shrink replaces raft.db with a new file. If it is interrupted before the rename or before the rename is durable, it
// reports a fatal error and the next append fails. After a restart, with or without a power loss, the entries and the
// term are intact and no replacement file remains.
func TestShrinkSurvivesACrashAtAnyStep(t *testing.T) {
	tier.Slow(t)
	for name, names := range map[string]*volatileFiles{
		"before the rename":            {early: true},
		"before the rename is durable": {killAtSync: true},
	} {
		for _, power := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, power loss: %t", name, power), func(t *testing.T) {
				how := *names
				disk := &volatileFiles{}
				store, dir := compactedStore(t, disk)
				disk.early, disk.killAtSync = how.early, how.killAtSync
				g := guardStores(t, Config{Raw: store})
				if err := g.Shrink(); !errors.Is(err, errKilled) || len(g.fatal) != 1 {
					t.Fatalf("Shrink() = %v with the fatal errors %v, want errKilled and one fatal error", err, g.fatal)
				}
				if err := g.StoreLogs(entries(3001, 3001, 1)); err == nil {
					t.Error("StoreLogs() succeeded after the failed replacement, want an error because the current file is unknown")
				}
				noError(t, store.Close())
				disk.early, disk.killAtSync = false, false
				if power {
					disk.losePower(t)
				}
				store, err := openStore(disk, dir, testIdentity)
				if err != nil {
					t.Fatalf("openStore() after the interrupted Shrink() = %v, want nil", err)
				}
				wantCompactedContents(t, store)
				noError(t, store.Close())
				if _, err := os.Stat(filepath.Join(dir, BoltFile+replacementSuffix)); !errors.Is(err, os.ErrNotExist) {
					t.Errorf("Stat() of the replacement file = %v, want it removed", err)
				}
			})
		}
	}
}

// If Shrink cannot create the replacement for raft.db, it returns errShrinkAborted, which is not fatal. The log keeps
// its contents and accepts appends.
func TestAnAbortedShrinkLeavesTheLogUsable(t *testing.T) {
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	blocked := filepath.Join(dir, BoltFile+replacementSuffix)
	noError(t, os.MkdirAll(filepath.Join(blocked, "full"), 0o700)) // Like a full disk, this prevents the creation of the file.
	g := guardStores(t, Config{Raw: store})
	if err := g.Shrink(); !errors.Is(err, errShrinkAborted) || len(g.fatal) != 0 {
		t.Errorf("Shrink() = %v with the fatal errors %v, want errShrinkAborted and none", err, g.fatal)
	}
	if err := g.StoreLogs(entries(3001, 3001, 1)); err != nil {
		t.Fatalf("StoreLogs() after the aborted Shrink() = %v, want nil", err)
	}
	wantCompactedContents(t, store)
}

// fullSink imitates the library's sink on a full disk, which fails and leaves its partial file behind.
type fullSink struct{ raft.SnapshotSink }

func (fullSink) Close() error  { return syscall.ENOSPC }
func (fullSink) Cancel() error { return syscall.ENOSPC }

// If closing or canceling a snapshot fails on a full disk, its partial file is truncated and removed. DropOlder removes
// all snapshots except the newest.
func TestFailedAndDroppedSnapshotsLeaveNoFiles(t *testing.T) {
	dir := t.TempDir()
	files, err := NewSnapFiles(dir, 2, hclog.NewNullLogger())
	noError(t, err)
	_, trans := raft.NewInmemTransport("a")
	create := func(index uint64) *fileSink {
		s, err := files.Create(1, index, 1, raft.Configuration{}, 1, trans)
		noError(t, err)
		return s.(*fileSink)
	}
	left := func(want int) {
		t.Helper()
		all, err := os.ReadDir(filepath.Join(dir, SnapshotDir))
		if err != nil || len(all) != want {
			t.Errorf("ReadDir() of the snapshot directory = %v, %v, want %d entries", all, err, want)
		}
	}
	noError(t, create(1).Close())
	noError(t, create(2).Close())
	for i, end := range []func(*fileSink) error{(*fileSink).Close, (*fileSink).Cancel} {
		method := []string{"Close", "Cancel"}[i]
		s := create(3)
		open, err := os.OpenFile(filepath.Join(s.path+tmpSuffix, stateFile), os.O_RDWR, 0) // The library leaves the file open.
		noError(t, err)
		_, err = open.Write([]byte("as far as there was room"))
		noError(t, err)
		s.SnapshotSink = fullSink{s.SnapshotSink}
		if err := end(s); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s() on a full disk = %v, want ENOSPC", method, err)
		}
		if info, err := open.Stat(); err != nil || info.Size() != 0 {
			t.Errorf("after %s(), Stat() of the partial file = %v, %v, want it truncated to 0 bytes", method, info, err)
		}
		noError(t, open.Close())
		left(2)
	}
	if err := files.DropOlder(); err != nil {
		t.Fatalf("DropOlder() = %v, want nil", err)
	}
	left(1)
	if list, err := files.List(); err != nil || len(list) != 1 || list[0].Index != 2 {
		t.Errorf("List() after DropOlder() = %v, %v, want only the snapshot at index 2", list, err)
	}
}

// Shrink has to close raft.db and open it again, which releases the lock on that file for a moment.
func TestDirectoryStaysLockedWhileTheLogFileIsClosed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "holt")
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	noError(t, store.db.store.Close())
	if other, err := OpenStore(dir, testIdentity); reasonOf(t, other, err) != ReasonLocked {
		t.Errorf("a second OpenStore() while raft.db is closed = %v, want ReasonLocked", err)
	}
}

// Shrink reopens raft.db by its name. If that names an older copy, the store must keep the file that it has.
func TestShrinkDoesNotAdoptACopyOfTheLog(t *testing.T) {
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	noError(t, os.Rename(dir, dir+".old"))
	noError(t, os.CopyFS(dir, os.DirFS(dir+".old")))
	noError(t, os.RemoveAll(dir+".old"))
	noError(t, store.SetUint64([]byte(keyCurrentTerm), 4))
	if err := store.Shrink(); !errors.Is(err, errShrinkAborted) {
		t.Errorf("Shrink() = %v, want errShrinkAborted", err)
	}
	if term, err := store.GetUint64([]byte(keyCurrentTerm)); term != 4 {
		t.Errorf("after Shrink(), the term is %d, %v, want 4", term, err)
	}
}
