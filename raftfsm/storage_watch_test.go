package raftfsm

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/raftfsm/guard"
)

// storeSnapshot adds a snapshot to f, and returns its directory.
func storeSnapshot(t *testing.T, f *Folder, index uint64) string {
	t.Helper()
	_, transport := raft.NewInmemTransport("a")
	sink, err := f.Snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, transport)
	noError(t, err)
	_, err = sink.Write([]byte("state"))
	noError(t, errors.Join(err, sink.Close()))
	return filepath.Join(f.Dir, guard.SnapshotDir, sink.ID())
}

func TestDataWatcherReportsWhatWouldHarmTheNextStart(t *testing.T) {
	const noSnapshot = "no complete snapshot up to entry 2"
	for name, tt := range map[string]struct {
		mistake func(dir, snapshot string) error
		want    string // a part of the only error, or "" for none
	}{
		"renamed and linked": {func(dir, _ string) error {
			return errors.Join(os.Rename(dir, dir+".new"), os.Symlink(dir+".new", dir))
		}, ""},
		"moved to another disk and linked": {func(dir, _ string) error {
			return errors.Join(os.CopyFS(dir+".new", os.DirFS(dir)), os.RemoveAll(dir), os.Symlink(dir+".new", dir))
		}, guard.BoltFile + " has been replaced"},
		"deleted":           {func(dir, _ string) error { return os.RemoveAll(dir) }, guard.BoltFile + " has been deleted"},
		"journal deleted":   {func(dir, _ string) error { return os.Remove(dir + "/raft.journal") }, "raft.journal has been deleted"},
		"journal truncated": {func(dir, _ string) error { return os.Truncate(dir+"/raft.journal", 0) }, "raft.journal has been truncated"},
		"identity deleted":  {func(dir, _ string) error { return os.Remove(dir + "/identity.json") }, "identity.json has been deleted"},
		"identity emptied":  {func(dir, _ string) error { return os.Truncate(dir+"/identity.json", 0) }, guard.IdentityFile},
		"members emptied":   {func(dir, _ string) error { return os.Truncate(dir+"/members.json", 0) }, MembersFile},
		"snapshots deleted": {func(dir, _ string) error { return os.RemoveAll(dir + "/snapshots") }, noSnapshot},
		"newest deleted":    {func(_, snapshot string) error { return os.RemoveAll(snapshot) }, noSnapshot},
		"state truncated":   {func(_, snapshot string) error { return os.Truncate(snapshot+"/state.bin", 1) }, noSnapshot},
		"metadata deleted":  {func(_, snapshot string) error { return os.Remove(snapshot + "/meta.json") }, noSnapshot},
		"snapshot copied":   {func(_, snapshot string) error { return os.CopyFS(snapshot+".bak", os.DirFS(snapshot)) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := open(t, FolderConfig{Dir: filepath.Join(t.TempDir(), "data"), Name: "a", Members: threeMembers()})
			noError(t, err)
			defer f.Close()
			tasks := background.NewList()
			attempts := 0
			w := newDataWatcher(&f.Storage, tasks.Logger(slog.DiscardHandler), watchedMember{
				hasData: func() bool { return true }, takeSnapshot: func() { attempts++ },
			})
			storeSnapshot(t, f, 1)
			noError(t, tt.mistake(f.Dir, storeSnapshot(t, f, 2)))
			w.check()
			got := tasks.Failures()
			if tt.want == "" && len(got) != 0 || tt.want != "" && (len(got) != 1 || !strings.Contains(got[0].Error, tt.want)) {
				t.Fatalf("Failures() = %v, want only %q", got, tt.want)
			}
			if (attempts == 1) != (tt.want == noSnapshot) {
				t.Fatalf("the watcher tried to take %d snapshots after %q", attempts, tt.want)
			}
			if attempts == 0 {
				return
			}
			if pause := time.Until(w.nextAttempt); pause <= 0 {
				t.Errorf("the next attempt is due in %v, want a pause", pause)
			}
			storeSnapshot(t, f, 2)
			w.check()
			if got := tasks.Failures(); len(got) != 0 {
				t.Errorf("after another snapshot, Failures() = %v, want none", got)
			}
		})
	}
}

func TestDataWatcherAdvisesARestoreOnlyIfNoOtherDataCouldBeLost(t *testing.T) {
	for name, tt := range map[string]struct {
		hasData, volumeIsUsed bool
		want                  string // a part of the advice, or of the error that stops the member
		wantStop              bool
	}{
		"a used volume over no data": {volumeIsUsed: true, want: "start the member again", wantStop: true},
		"a used volume over data":    {hasData: true, volumeIsUsed: true, want: "keep both directories"},
		"a new volume over no data":  {want: "restart it if a volume was mounted"},
		"a new volume over data":     {hasData: true, want: "restore that backup"},
	} {
		t.Run(name, func(t *testing.T) {
			volume := t.TempDir()
			if tt.volumeIsUsed {
				f, err := open(t, FolderConfig{Dir: volume, Name: "a", Members: threeMembers()})
				noError(t, errors.Join(err, f.Close()))
			}
			f, err := open(t, FolderConfig{Dir: t.TempDir(), Name: "a", Members: threeMembers()})
			noError(t, err)
			defer f.Close()
			noError(t, errors.Join(os.Rename(f.Dir, f.Dir+".hidden"), os.Rename(volume, f.Dir)))

			var advice []string
			tasks := background.NewList()
			w := newDataWatcher(&f.Storage, tasks.Logger(slog.DiscardHandler), watchedMember{
				hasData: func() bool { return tt.hasData },
				stop:    func(err error) { advice = append(advice, err.Error()) },
			})
			w.check()
			stopped := len(advice) > 0
			for _, failure := range tasks.Failures() {
				advice = append(advice, failure.Action)
			}
			if stopped != tt.wantStop || len(advice) != 1 || !strings.Contains(advice[0], tt.want) {
				t.Errorf("the member stops: %t, with the advice %q; want %t and only %q", stopped, advice,
					tt.wantStop, tt.want)
			}
			if err := f.TrialWrite(nil); err == nil {
				t.Error("TrialWrite() in the volume succeeded, want an error")
			}

			noError(t, errors.Join(os.RemoveAll(f.Dir), os.Rename(f.Dir+".hidden", f.Dir)))
			w.check()
			if got := tasks.Failures(); len(got) != 0 {
				t.Errorf("once the directory is back, Failures() = %v, want none", got)
			}
		})
	}
}

func TestDataWatcherReportsAJournalThatWasOverwrittenInPlace(t *testing.T) {
	f, err := open(t, FolderConfig{Dir: t.TempDir(), Name: "a", Members: threeMembers()})
	noError(t, err)
	defer f.Close()
	path := filepath.Join(f.Dir, guard.JournalFile)
	earlier, err := os.ReadFile(path)
	noError(t, err)
	noError(t, f.Logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}))
	noError(t, f.checkFiles())
	current, err := os.ReadFile(path)
	noError(t, err)
	for _, contents := range [][]byte{earlier, current} { // The report outlasts its evidence.
		noError(t, os.WriteFile(path, contents, 0o600))
		if err := f.checkFiles(); err == nil || !strings.Contains(err.Error(), "has been overwritten") {
			t.Fatalf("checkFiles() = %v, want an error about the overwritten journal", err)
		}
	}
}

func TestACopyThatOutlivesItsSnapshotIsNamed(t *testing.T) {
	cfg := FolderConfig{Dir: t.TempDir(), Name: "a", Members: threeMembers()}
	f, err := open(t, cfg)
	noError(t, err)
	original := storeSnapshot(t, f, 1)
	copied := original[:len(original)-len(".bak")] + ".bak" // The length of a name proves nothing.
	noError(t, os.CopyFS(copied, os.DirFS(original)))
	storeSnapshot(t, f, 2)
	noError(t, f.DropOlder())
	if missing, misnamed := f.checkSnapshots(); missing != nil || misnamed == nil || !strings.Contains(misnamed.Error(), copied) {
		t.Errorf("checkSnapshots() = %v, %v, want only an error that names the copy", missing, misnamed)
	}
	noError(t, f.Close())

	_, err = open(t, cfg)
	refused, ok := errors.AsType[*guard.StoreError](err)
	if !ok || refused.Path != copied || !strings.Contains(refused.Advice, "move that copy") || strings.Contains(refused.Advice, "aside") {
		t.Fatalf("OpenFolder() = %v, want the advice to move only the copy", err)
	}
	noError(t, os.RemoveAll(copied))
	f, err = open(t, cfg)
	noError(t, err)
	noError(t, f.Close())
}
