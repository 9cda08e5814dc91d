package guard

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

func TestCheckFilesAcceptsTheStoresOwnReplacementOfTheLog(t *testing.T) {
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	before, err := os.Stat(filepath.Join(dir, BoltFile))
	noError(t, errors.Join(err, store.Shrink()))
	if after, err := os.Stat(filepath.Join(dir, BoltFile)); err != nil || os.SameFile(before, after) {
		t.Fatalf("Shrink() has not replaced the file: %v", err)
	}
	if err := store.CheckFiles(); err != nil {
		t.Errorf("CheckFiles() after Shrink() = %v, want nil", err)
	}
}

// openGuardedStore returns a store in a new directory, and its log as Raft uses it.
func openGuardedStore(t *testing.T) (store *Store, logs *Logs, dir string) {
	dir = filepath.Join(t.TempDir(), "data")
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	t.Cleanup(func() { store.Close() })
	logs, _, err = NewStores(Config{Raw: store, Stall: &Stall{}, Fatal: func(err error) { t.Errorf("fatal error: %v", err) }})
	noError(t, err)
	return store, logs, dir
}

// wantBlockedAppend starts an append that must not return for now, and returns the channel for its result.
func wantBlockedAppend(t *testing.T, logs *Logs) <-chan error {
	done := make(chan error, 1)
	go func() { done <- logs.StoreLogs(entries(1, 1, 1)) }()
	select {
	case err := <-done:
		t.Fatalf("StoreLogs() = %v, want it to block", err)
	case <-time.After(time.Minute): // of virtual time
	}
	return done
}

// awaitLaterChangeTime touches a file until it has changed later than its copy. Within one tick of the file system's clock,
// isSameFile cannot tell the two apart.
func awaitLaterChangeTime(original, copied string) error {
	const maxTouches = 10_000_000
	var a, b unix.Stat_t
	for range maxTouches {
		err := errors.Join(os.Chmod(original, 0o600), unix.Stat(original, &a), unix.Stat(copied, &b))
		if err != nil || a.Ctim.Nano() > b.Ctim.Nano() {
			return err
		}
	}
	return errors.New("the time of the file's last change does not advance")
}

func TestAnAppendWaitsUntilTheDirectoryIsBack(t *testing.T) {
	for name, displace := range map[string]func(dir string) error{
		"moved": func(dir string) error { return os.Rename(dir, dir+".kept") },
		"replaced with its copy": func(dir string) error {
			err := errors.Join(os.Rename(dir, dir+".kept"), os.CopyFS(dir, os.DirFS(dir+".kept")))
			return errors.Join(err, awaitLaterChangeTime(filepath.Join(dir+".kept", JournalFile), filepath.Join(dir, JournalFile)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, logs, dir := openGuardedStore(t)
				noError(t, displace(dir))
				done := wantBlockedAppend(t, logs)
				noError(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".kept", dir)))
				noError(t, <-done)
			})
		})
	}
}

func TestAnAppendWithoutItsFilesFailsWhenTheStoreIsClosed(t *testing.T) {
	for name, remove := range map[string]func(store *Store, dir string) error{
		"the directory": func(_ *Store, dir string) error { return os.RemoveAll(dir) },
		"only raft.db": func(store *Store, dir string) error {
			defer store.CheckFiles() // The append itself examines only the journal.
			return os.Remove(filepath.Join(dir, BoltFile))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, logs, dir := openGuardedStore(t)
				noError(t, remove(store, dir))
				done := wantBlockedAppend(t, logs)
				noError(t, store.Close())
				if err := <-done; !isClosed(err) {
					t.Errorf("StoreLogs() = %v, want the error of a closed store", err)
				}
			})
		})
	}
}

// The store may be closed after a write and before the check of its files.
func TestAClosedStoreDoesNotConfirmMissingFiles(t *testing.T) {
	store, _, dir := openGuardedStore(t)
	noError(t, errors.Join(os.RemoveAll(dir), store.Close()))
	if err := store.awaitFiles(); !isClosed(err) {
		t.Errorf("awaitFiles() = %v, want the error of a closed store", err)
	}
}

func TestAppendsContinueWhileTheNextStartWouldFindThem(t *testing.T) {
	for name, change := range map[string]func(store *Store, dir string) error{
		"a symbolic link": func(_ *Store, dir string) error {
			return errors.Join(os.Rename(dir, dir+".new"), os.Symlink(dir+".new", dir))
		},
		"a hard link": func(_ *Store, dir string) error { return os.Link(filepath.Join(dir, JournalFile), dir+".link") },
		"a copy":      func(_ *Store, dir string) error { return os.CopyFS(dir+".copy", os.DirFS(dir)) },
		"compaction":  func(store *Store, _ string) error { return store.Shrink() },
	} {
		t.Run(name, func(t *testing.T) {
			store, logs, dir := openGuardedStore(t)
			noError(t, change(store, dir))
			noError(t, store.CheckFiles())
			noError(t, logs.StoreLogs(entries(1, 1, 1)))
		})
	}
}

// On a FUSE file system that identifies files by their paths, a handle of the replaced journal describes its
// replacement, while the log still writes to the original.
func TestCheckFilesNoticesAReplacedJournalThatHasTheSameNumbers(t *testing.T) {
	store, logs, dir := openGuardedStore(t)
	path := filepath.Join(dir, JournalFile)
	earlier, err := os.ReadFile(path)
	noError(t, errors.Join(err, logs.StoreLogs(entries(1, 1, 1)), os.Remove(path), os.WriteFile(path, earlier, 0o600)))
	replacement, err := os.Open(path)
	noError(t, err)
	defer replacement.Close()
	store.journalFile = replacement
	if err := store.CheckFiles(); err == nil || !store.Displaced() {
		t.Errorf("CheckFiles() = %v and Displaced() = %t, want an error and true", err, store.Displaced())
	}
}

// volume is a used data directory that can take the place of another, as if it were mounted over it.
type volume struct {
	t        *testing.T
	dir      string
	contents map[string]string
}

func newVolume(t *testing.T) *volume {
	v := &volume{t: t, dir: filepath.Join(t.TempDir(), "volume")}
	store, err := OpenStore(v.dir, testIdentity)
	noError(t, err)
	snaps, err := store.Snapshots(2, hclog.NewNullLogger())
	noError(t, err)
	noError(t, errors.Join(beginSnapshot(t, snaps, 1).Close(), beginSnapshot(t, snaps, 2).Close(), store.Close()))
	v.contents = v.read()
	return v
}

func beginSnapshot(t *testing.T, snaps *SnapFiles, index uint64) raft.SnapshotSink {
	sink, err := snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
	noError(t, err)
	return sink
}

func (v *volume) read() map[string]string {
	contents, root := map[string]string{}, os.DirFS(v.dir)
	noError(v.t, fs.WalkDir(root, ".", func(name string, _ fs.DirEntry, err error) error {
		b, _ := fs.ReadFile(root, name) // A directory has only its name.
		contents[name] = string(b)
		return err
	}))
	return contents
}

func (v *volume) mountAt(dir string) {
	noError(v.t, errors.Join(os.Rename(dir, dir+".hidden"), os.Rename(v.dir, dir)))
	v.dir = dir
}

func (v *volume) wantUnchanged(after string) {
	v.t.Helper()
	if got := v.read(); !maps.Equal(got, v.contents) {
		v.t.Errorf("%s has changed the directory that replaced the store's own, want it untouched", after)
		v.contents = got
	}
}

func TestAStoreDoesNotWriteIntoADirectoryThatHasReplacedItsOwn(t *testing.T) {
	v := newVolume(t)
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	snaps, err := store.Snapshots(2, hclog.NewNullLogger())
	noError(t, errors.Join(err, store.AddChecksums(nil)))
	unfinished := beginSnapshot(t, snaps, 3)
	v.mountAt(dir)
	for name, write := range map[string]func() error{
		"RefuseOlderPrograms()": store.RefuseOlderPrograms,
		"WriteFile()":           func() error { return store.WriteFile("marker", nil) },
		"WriteJSON()":           func() error { return store.WriteJSON("list.json", 1) },
		"OpenDir()":             func() error { _, err := store.OpenDir(); return err },
		"Shrink()":              store.Shrink,
		"DropOlder()":           snaps.DropOlder,
		"the end of a snapshot": unfinished.Close,
		"a new snapshot": func() error {
			_, err := snaps.Create(raft.SnapshotVersionMax, 4, 1, raft.Configuration{}, 1, nil)
			return err
		},
	} {
		if err := write(); err == nil {
			t.Errorf("%s succeeded, want an error", name)
		}
		v.wantUnchanged(name)
	}
	if err := store.CheckFiles(); !errors.Is(err, ErrOtherDirectory) {
		t.Errorf("CheckFiles() = %v, want %v", err, ErrOtherDirectory)
	}

	noError(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".hidden", dir), store.CheckFiles()))
	if err := errors.Join(store.RefuseOlderPrograms(), store.Shrink(), beginSnapshot(t, snaps, 5).Close()); err != nil {
		t.Errorf("once the directory is back, the writes fail with %v, want nil", err)
	}
}

// mountingFiles calls mount before or after it opens a directory for the given time.
type mountingFiles struct {
	osFiles
	step  int // counts down: each call has a step before and a step after it
	mount func()
}

func (f *mountingFiles) OpenDir(dir string) (*os.Root, error) {
	advance := func() {
		f.step--
		if f.step == 0 {
			f.mount()
		}
	}
	advance()
	defer advance()
	return os.OpenRoot(dir)
}

// A first start creates the journal and then the identity file, and a volume can be mounted during any of its syncs.
func TestAFirstStartDoesNotWriteIntoAVolumeThatIsMountedMeanwhile(t *testing.T) {
	for step := 1; step <= 4; step++ {
		v, dir := newVolume(t), filepath.Join(t.TempDir(), "data")
		store, err := openStore(&mountingFiles{step: step, mount: func() { v.mountAt(dir) }}, dir, testIdentity)
		if err == nil {
			store.Close()
			t.Fatalf("with a mount at step %d, openStore() succeeded, want an error", step)
		}
		v.wantUnchanged("a first start")
	}
}

// BenchmarkAwaitFiles measures what the check of the journal's name adds to each sync.
func BenchmarkAwaitFiles(b *testing.B) {
	store, err := OpenStore(filepath.Join(b.TempDir(), "data"), testIdentity)
	if err != nil {
		b.Fatal(err)
	}
	defer store.Close()
	b.ReportAllocs()
	for b.Loop() {
		if err := store.awaitFiles(); err != nil {
			b.Fatal(err)
		}
	}
}

func TestIsSameFileDoesNotRelyOnInodeNumbers(t *testing.T) {
	file := func(inode uint64, changed int64) *unix.Stat_t {
		return &unix.Stat_t{Ino: inode, Nlink: 1, Ctim: unix.NsecToTimespec(changed)}
	}
	deleted := &unix.Stat_t{Ino: 1}
	for name, tt := range map[string]struct {
		before, named, after *unix.Stat_t
		want                 bool
	}{
		"cached attributes":              {file(1, 20), file(1, 10), file(1, 20), true},
		"a new number":                   {file(1, 10), file(2, 10), file(1, 10), true},
		"a new number during writes":     {file(1, 10), file(2, 20), file(1, 30), true},
		"no count of links":              {deleted, deleted, deleted, true},
		"a later copy":                   {file(1, 10), file(2, 20), file(1, 10), false},
		"an earlier copy":                {file(1, 20), file(2, 10), file(1, 30), false},
		"a copy that has the old number": {deleted, file(1, 0), deleted, false},
	} {
		if got := isSameFile(tt.before, tt.named, tt.after); got != tt.want {
			t.Errorf("isSameFile() with %s = %t, want %t", name, got, tt.want)
		}
	}
}
