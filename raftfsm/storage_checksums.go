package raftfsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
)

// upgradeRetryEvery is the pause after a failed attempt to upgrade the data directory.
const upgradeRetryEvery = 10 * time.Second

// checkEntry validates the contents of an entry. It also catches a damaged type in an entry that has no checksums.
func checkEntry(l *raft.Log) error {
	switch l.Type {
	case raft.LogCommand:
		return command.CheckEntry(l.Data)
	case raft.LogConfiguration:
		return checkConfiguration(l.Data)
	case raft.LogNoop, raft.LogBarrier:
		if len(l.Data) == 0 {
			return nil
		}
	}
	return fmt.Errorf("holt writes no entry of type %d with %d bytes of data", l.Type, len(l.Data))
}

// checkOlderEntry is like checkEntry, and also compares the term of a command with the term in which it was proposed.
func checkOlderEntry(l *raft.Log) error {
	if l.Type != raft.LogCommand {
		return checkEntry(l)
	}
	var entry command.Entry
	if err := entry.Decode(l.Data); err != nil {
		return err
	}
	if entry.Term > l.Term {
		return fmt.Errorf("it has term %d, but was proposed in term %d", l.Term, entry.Term)
	}
	return nil
}

// checkConfiguration validates the data of a configuration entry. Encoding it again reveals a field with a damaged name,
// which the decoder skips.
func checkConfiguration(data []byte) (err error) {
	defer func() {
		if p := recover(); p != nil { // The library panics if it cannot decode the data.
			err = fmt.Errorf("%v", p)
		}
	}()
	conf := raft.DecodeConfiguration(data)
	if !bytes.Equal(raft.EncodeConfiguration(conf), data) {
		return errors.New("the configuration has unknown fields")
	}
	return nil
}

// addChecksums adds checksums to whatever an older program has written in the directory.
func (f *Folder) addChecksums() error {
	return f.store.AddChecksums(checkOlderEntry, MembersFile, JoinFile)
}

// upgrade implements Storage.Upgrade. The checksums are normally complete, unless the disk was full at the start.
func (f *Folder) upgrade() error {
	err := f.addChecksums()
	if _, damaged := errors.AsType[*guard.StoreError](err); damaged {
		f.fatal(err)
	}
	if err != nil {
		return err
	}
	return f.store.RefuseOlderPrograms()
}

// upgradeStorage upgrades the data directory once this member has reached cluster version 9. An older program that opens the
// directory before then stops at the entry or the snapshot that raised the version.
func (n *Node) upgradeStorage() {
	if n.cfg.Storage.Upgrade == nil || !n.awaitRules(znode.Version9Rules) {
		return
	}
	status := background.Track(n.log, background.Task{Name: "storage_upgrade", Problem: "cannot upgrade the data directory yet", Action: checkDataDir})
	for {
		err := n.cfg.Storage.Upgrade()
		status.Report(err)
		if err == nil || !n.sleep(upgradeRetryEvery) {
			return
		}
	}
}

// openSnapshots opens the snapshots of the data directory dir, and checks that the newest covers what the log lacks.
func openSnapshots(store *guard.Store, dir string, logger *slog.Logger) (*guard.SnapFiles, error) {
	snaps, err := store.Snapshots(snapshotsKept, raftLogger(logger))
	if err != nil {
		return nil, err
	}
	newest, err := newestIndex(nil, dir) // If that snapshot cannot be read, restoreNewest explains why.
	if err != nil {
		return nil, err
	}
	return snaps, store.CheckNewestSnapshot(newest)
}

// offlineLog returns the log of a stopped member. It verifies the entries that it reads and adds checksums to those that it
// stores.
func offlineLog(store *guard.Store) (*guard.Logs, error) {
	logs, _, err := guard.NewStores(guard.Config{
		Raw: store, Stall: &guard.Stall{}, CheckEntry: checkEntry,
		Fatal: func(error) {}, // The call that failed returns the same error.
	})
	return logs, err
}

// CheckFolder verifies every file in the data directory of a stopped member, including the log entries and snapshots that
// a start does not read. Damage causes a *guard.StoreError. The program that wrote the directory can still open it
// afterwards.
func CheckFolder(dir string) error {
	return guard.CheckFolder(dir, func(store *guard.Store) error { return verifyFolder(store, dir) })
}

// verifyFolder runs the checks that opening the store leaves out.
func verifyFolder(store *guard.Store, dir string) error {
	for _, name := range []string{MembersFile, JoinFile} {
		if err := readJSON(store, filename.Join(dir, name), new(json.RawMessage)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	snaps, err := openSnapshots(store, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if err := snaps.Verify(); err != nil {
		return err
	}
	newest, err1 := newestIndex(nil, dir)
	first, err2 := store.FirstIndex()
	last, err3 := store.LastIndex()
	if err := errors.Join(err1, err2, err3, checkLogGap(dir, newest, first, last)); err != nil {
		return err
	}
	return store.VerifyLog(checkOlderEntry)
}
