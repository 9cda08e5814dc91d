package guard

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// volatileFiles simulates a file system on which a power loss undoes every rename whose directory has not been synced.
type volatileFiles struct {
	osFiles
	killAtSync      bool        // the process is killed instead of syncing
	syncsBeforeKill int         // number of syncs that succeed first
	early           bool        // the process is killed instead of renaming
	renamed         [][2]string // from and to, not durable yet, oldest first
}

// lostSuffix marks the copy of a file that a rename replaced.
const lostSuffix = ".lost"

var errKilled = errors.New("killed")

func (f *volatileFiles) Rename(from, to string) error {
	if f.early {
		return errKilled
	}
	os.Remove(to + lostSuffix)
	if err := os.Link(to, to+lostSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	f.renamed = append(f.renamed, [2]string{from, to})
	return os.Rename(from, to)
}

func (f *volatileFiles) SyncDir(dir string) error {
	if f.killAtSync && f.syncsBeforeKill == 0 {
		return errKilled
	}
	f.syncsBeforeKill = max(0, f.syncsBeforeKill-1)
	f.renamed = slices.DeleteFunc(f.renamed, func(r [2]string) bool { return filepath.Dir(r[1]) == dir })
	return nil
}

func (f *volatileFiles) losePower(t *testing.T) {
	t.Helper()
	for _, r := range slices.Backward(f.renamed) {
		noError(t, os.Rename(r[1], r[0]))
		if err := os.Rename(r[1]+lostSuffix, r[1]); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
	}
	f.renamed = nil
}

// A member relies on the files that it finds at startup. They must survive a later power loss, even if the process that
// wrote them was killed before it synced the directory.
func TestOpenStoreMakesExistingFilesDurable(t *testing.T) {
	t.Run("identity", func(t *testing.T) {
		dir, disk := t.TempDir(), &volatileFiles{}
		db, err := openBolt(disk, filepath.Join(dir, BoltFile))
		noError(t, err)
		noError(t, db.Set([]byte(keyStore), []byte("1234")))
		noError(t, db.Close())
		disk.killAtSync = true
		id := Identity{Cluster: testIdentity.Cluster, Name: testIdentity.Name, Store: "1234"}
		if err := writeIdentity(disk, filepath.Join(dir, IdentityFile), id); !errors.Is(err, errKilled) {
			t.Fatalf("writeIdentity() = %v, want errKilled", err)
		}
		disk.killAtSync = false
		store, err := openStore(disk, dir, testIdentity)
		noError(t, err)
		noError(t, store.StoreLogs(entries(1, 3, 1)))
		noError(t, store.Close())
		disk.losePower(t)
		store, err = openStore(disk, dir, testIdentity)
		if err != nil {
			t.Fatalf("openStore() after the power loss = %v, want nil", err)
		}
		noError(t, store.Close())
	})
	t.Run("snapshot", func(t *testing.T) {
		dir, disk := usedDirectory(t), &volatileFiles{}
		files, err := raft.NewFileSnapshotStore(dir, 2, nil)
		noError(t, err)
		_, trans := raft.NewInmemTransport("a")
		sink, err := files.Create(1, 100, 1, raft.Configuration{}, 1, trans)
		noError(t, err)
		noError(t, sink.Close())
		path := filepath.Join(dir, SnapshotDir, sink.ID())
		disk.renamed = [][2]string{{path + tmpSuffix, path}} // The process was killed before the library synced the directory.
		store, err := openStore(disk, dir, testIdentity)
		noError(t, err)
		noError(t, store.Close())
		disk.losePower(t)
		if list, err := files.List(); err != nil || len(list) != 1 {
			t.Errorf("List() after the power loss = %d snapshots, %v, want 1", len(list), err)
		}
	})
}
