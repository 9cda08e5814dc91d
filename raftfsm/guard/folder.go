package guard

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal"
)

// The names of the files in a data directory.
const (
	// BoltFile holds the Raft log, term and vote.
	BoltFile = "raft.db"
	// JournalFile holds the newest log entries, which may not be in BoltFile yet.
	JournalFile = "raft.journal"
	// IdentityFile records the member and the cluster that the directory belongs to.
	IdentityFile = "identity.json"
	// SnapshotDir is the subdirectory in which raft.FileSnapshotStore keeps snapshots.
	SnapshotDir = "snapshots"
)

// keyStore is the key of the store ID in raft.db. The ID ties raft.db to the identity file.
const keyStore = "HoltStore"

// storeIDBytes is the length of the random ID that distinguishes one data directory from another.
const storeIDBytes = 16

// Store is an open data directory. It implements Raw. Log entries pass through the journal into raft.db, and all other
// values are stored directly in raft.db.
type Store struct {
	*journal.Log
	raft.StableStore
	failure

	// Identity is the complete identity that is stored on disk.
	Identity Identity

	db    *Bolt
	dir   string
	files files
}

// assembleStore opens the journal and combines it with the open raft.db into a Store. It closes db on failure.
func openStored(names files, dir string, db *Bolt, id Identity) (*Store, error) {
	s := &Store{StableStore: db, db: db, Identity: id, dir: dir, files: names}
	var err error
	if s.Log, err = openJournal(dir, id.Store, db, s.happened); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// Close closes the files.
func (s *Store) Close() error { return errors.Join(s.Log.Close(), s.db.Close()) }

// Shrink releases the disk space of deleted entries.
func (s *Store) Shrink() error { return s.db.Shrink() }

// OpenStore opens a data directory and verifies that it is intact and belongs to the wanted member. It rejects a
// directory with a *StoreError. A new directory is initialized, which requires a name and a cluster in want. For an
// existing directory, an empty name or cluster matches any value.
//
// Everything in the directory is durable when OpenStore returns; see makeDurable.
//
// The checks are needed because bbolt treats an empty file as a new store. A member that started from such a file would
// have forgotten its vote and could vote again. OpenStore cannot detect that the whole directory has been replaced with
// an older copy.
func OpenStore(dir string, want Identity) (*Store, error) { return openStore(osFiles{}, dir, want) }

func openStore(names files, dir string, want Identity) (*Store, error) {
	have, err := readIdentity(filepath.Join(dir, IdentityFile))
	if err != nil {
		return nil, err
	}
	if have == nil {
		return moveIn(names, dir, want)
	}
	return comeHome(names, dir, *have, want)
}

// openExisting opens a directory that has an identity file, provided that the identity matches want.
func comeHome(names files, dir string, have, want Identity) (*Store, error) {
	if err := admit(dir, have, want); err != nil {
		return nil, err
	}
	return openLived(names, dir, have)
}

// checkIdentity rejects a directory that belongs to a different member or cluster, or that has an unfinished recovery.
func admit(dir string, have, want Identity) error {
	idPath := filepath.Join(dir, IdentityFile)
	if want.Name != "" && want.Name != have.Name {
		return refuse(ReasonName, idPath, nil, "folder belongs to member %q, not %q", have.Name, want.Name)
	}
	if want.Cluster != "" && want.Cluster != have.Cluster {
		return refuse(ReasonCluster, idPath, nil, "folder belongs to a member of cluster %q, not %q", have.Cluster, want.Cluster)
	}
	if have.Recovery != nil {
		return refuse(ReasonRecovery, idPath, nil, "a recovery of member %q was begun and not finished", have.Name)
	}
	return nil
}

// openAndUpgrade opens a directory that has an identity file, and adds a journal if the directory has none.
func openLived(names files, dir string, have Identity) (*Store, error) {
	db, err := openLog(names, dir, have)
	if err != nil {
		return nil, err
	}
	if !have.journaled {
		if err := addJournal(names, dir, &have); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	return openStored(names, dir, db, have)
}

// openLog opens and verifies raft.db in a directory that has an identity file, and makes the directory's contents
// durable.
func openLog(names files, dir string, have Identity) (*Bolt, error) {
	dbPath := filepath.Join(dir, BoltFile)
	size, err := fileSize(dbPath)
	if err != nil {
		return nil, err
	}
	if size == 0 {
		return nil, refuse(ReasonAmnesia, dbPath, nil, "missing or empty, but member %q lived here and may have voted", have.Name)
	}
	if err := checkMeta(dbPath); err != nil {
		return nil, err
	}
	db, err := openBolt(names, dbPath)
	if err != nil {
		return nil, err
	}
	id, err := db.Get([]byte(keyStore))
	switch {
	case err != nil && !errors.Is(err, errKeyNotFound):
		return nil, errors.Join(fmt.Errorf("read store id: %w", err), db.Close())
	case string(id) != have.Store:
		return nil, errors.Join(refuse(ReasonForeign, dbPath, nil, "does not belong to the identity file beside it"), db.Close())
	}
	if err := makeDurable(names, dir); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// createStore initializes a new data directory. raft.db and the journal become durable before the identity file does. A
// crash in between leaves an unused raft.db, which the next start adopts. An identity file without a raft.db therefore
// always means that data was lost.
func moveIn(names files, dir string, want Identity) (*Store, error) {
	if want.Name == "" || want.Cluster == "" {
		return nil, fmt.Errorf("folder %s is new: a member's name and cluster are needed", dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make folder: %w", err)
	}
	dbPath := filepath.Join(dir, BoltFile)
	if err := refuseRemains(dir, dbPath); err != nil {
		return nil, err
	}
	db, err := openBolt(names, dbPath)
	if err != nil {
		return nil, err
	}
	id, err := settle(names, dir, db, want)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return openStored(names, dir, db, id)
}

// checkNoLeftovers rejects a directory without an identity file if it contains snapshots or a damaged raft.db. It runs
// before raft.db is opened.
func refuseRemains(dir, dbPath string) error {
	snapshots, err := os.ReadDir(filepath.Join(dir, SnapshotDir))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("look for snapshots: %w", err)
	}
	if len(snapshots) > 0 {
		return refuse(ReasonForeign, filepath.Join(dir, SnapshotDir), nil, "snapshots without an identity file beside them")
	}
	size, err := fileSize(dbPath)
	if err != nil || size == 0 {
		return err
	}
	return checkMeta(dbPath)
}

// initIdentity generates a store ID and creates the journal and the identity file. The caller has opened db, so the
// directory is locked.
func settle(names files, dir string, db *Bolt, want Identity) (Identity, error) {
	idPath := filepath.Join(dir, IdentityFile)
	other, err := readIdentity(idPath)
	if err != nil {
		return Identity{}, err
	}
	if other != nil {
		return Identity{}, refuse(ReasonLocked, dir, nil, "another holt moved in at the same moment")
	}
	lived, err := used(db)
	if err != nil {
		return Identity{}, fmt.Errorf("look into raft.db: %w", err)
	}
	if lived {
		return Identity{}, refuse(ReasonForeign, filepath.Join(dir, BoltFile), nil, "has been in use, but no identity file says by whom")
	}
	random := make([]byte, storeIDBytes)
	if _, err := rand.Read(random); err != nil {
		return Identity{}, fmt.Errorf("draw store id: %w", err)
	}
	want.Store, want.journaled = hex.EncodeToString(random), true
	if err := db.Set([]byte(keyStore), []byte(want.Store)); err != nil {
		return Identity{}, fmt.Errorf("write store id: %w", err)
	}
	if err := makeJournal(dir, want.Store); err != nil {
		return Identity{}, err
	}
	if err := errors.Join(names.SyncDir(dir), syncParent(names, dir)); err != nil {
		return Identity{}, err
	}
	return want, writeIdentity(names, idPath, want)
}

// fileSize returns the size of the file at path in bytes, or 0 if the file does not exist.
func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("look for %s: %w", path, err)
	}
	return info.Size(), nil
}
