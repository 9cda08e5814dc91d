package raftfsm_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"holt/raftfsm"
	"holt/raftfsm/guard"
	"holt/tests/tier"
)

// changeOlderLog changes the last entry of the given type directly in raft.db, and the database through change.
func changeOlderLog(dir string, entryType raft.LogType, change func(*raftboltdb.BoltStore, *raft.Log) error) error {
	db, err := raftboltdb.NewBoltStore(filepath.Join(dir, guard.BoltFile))
	if err != nil {
		return err
	}
	defer db.Close()
	index, err := db.LastIndex()
	for ; err == nil; index-- {
		var e raft.Log
		if err = db.GetLog(index, &e); err == nil && e.Type == entryType {
			return errors.Join(change(db, &e), db.StoreLog(&e))
		}
	}
	return err
}

// A log from before checksums existed is changed so that it is inconsistent. OpenFolder must return a StoreError that
// names the file, so that the damage does not receive a valid checksum.
func TestDamageInTheDirectoryOfAnOlderProgramIsRefused(t *testing.T) {
	tier.Slow(t)
	entry := func(change func(*raft.Log)) func(*raftboltdb.BoltStore, *raft.Log) error {
		return func(_ *raftboltdb.BoltStore, e *raft.Log) error { change(e); return nil }
	}
	for name, c := range map[string]struct {
		entryType raft.LogType
		change    func(*raftboltdb.BoltStore, *raft.Log) error
	}{
		"a command becomes a no-op":         {raft.LogCommand, entry(func(e *raft.Log) { e.Type = raft.LogNoop })},
		"a command becomes a barrier":       {raft.LogCommand, entry(func(e *raft.Log) { e.Type = raft.LogBarrier })},
		"a command becomes a configuration": {raft.LogCommand, entry(func(e *raft.Log) { e.Type = raft.LogConfiguration })},
		"a command gets an unknown type":    {raft.LogCommand, entry(func(e *raft.Log) { e.Type = 64 })},
		"a command's term falls":            {raft.LogCommand, entry(func(e *raft.Log) { e.Term-- })},
		"the last term rises":               {raft.LogCommand, entry(func(e *raft.Log) { e.Term += 8 })},
		"an earlier term rises":             {raft.LogNoop, entry(func(e *raft.Log) { e.Term++ })},
		"a no-op becomes a command":         {raft.LogNoop, entry(func(e *raft.Log) { e.Type = raft.LogCommand })},
		"a configuration becomes a no-op":   {raft.LogConfiguration, entry(func(e *raft.Log) { e.Type = raft.LogNoop })},
		"a configuration loses a field": {raft.LogConfiguration, entry(func(e *raft.Log) {
			e.Data = bytes.Replace(e.Data, []byte("Suffrage"), []byte("Suffragd"), 1)
		})},
		"the current term falls": {raft.LogCommand, func(db *raftboltdb.BoltStore, _ *raft.Log) error {
			return db.SetUint64([]byte("CurrentTerm"), 0)
		}},
		"an entry is missing": {raft.LogCommand, func(db *raftboltdb.BoltStore, e *raft.Log) error {
			return db.DeleteRange(e.Index-1, e.Index-1)
		}},
		"a key has another name": {raft.LogCommand, func(db *raftboltdb.BoltStore, _ *raft.Log) error {
			return db.Set([]byte("HoltNewborm"), []byte{1})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, _ := unpackFixture(t, folder83e1a06)
			if err := changeOlderLog(dir, c.entryType, c.change); err != nil {
				t.Fatal(err)
			}
			_, err := raftfsm.OpenFolder(raftfsm.FolderConfig{Dir: dir, Logger: slog.New(slog.DiscardHandler), Fatal: func(error) {}})
			if !errors.As(err, new(*guard.StoreError)) || !strings.Contains(err.Error(), guard.BoltFile) {
				t.Errorf("OpenFolder() = %v, want a StoreError that names %s", err, guard.BoltFile)
			}
		})
	}
}

// Once a directory of an older version has been opened, CheckFolder detects changes to its snapshot metadata, its
// members file and its log.
func TestFilesOfAnOlderReleaseGetChecksums(t *testing.T) {
	for _, folder := range []string{folder83e1a06, folderE026988} {
		dir, _ := unpackFixture(t, folder)
		if err := errors.Join(raftfsm.CheckFolder(dir), openFixture(t, dir).Close(), raftfsm.CheckFolder(dir)); err != nil {
			t.Fatalf("%s: checking, opening and rechecking the undamaged directory failed: %v, want no error", folder, err)
		}
		paths, err := filepath.Glob(filepath.Join(dir, guard.SnapshotDir, "*", guard.SnapshotMetaFile))
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s has no snapshot: %v", folder, err)
		}
		for _, path := range append(paths, filepath.Join(dir, raftfsm.MembersFile), filepath.Join(dir, guard.BoltFile)) {
			intact, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			damaged := bytes.ReplaceAll(intact, []byte("127.0.0.1"), []byte("127.0.0.3"))
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := raftfsm.CheckFolder(dir); err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("%s: CheckFolder() = %v, want an error that names %s", folder, err, path)
			}
			if err := os.WriteFile(path, intact, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}
