package guard

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

// directoryWithoutJournal returns a data directory in the format that preceded the journal.
func directoryWithoutJournal(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	db, err := openBolt(osFiles{}, filepath.Join(dir, BoltFile))
	noError(t, err)
	noError(t, db.Set([]byte(keyStore), []byte("1234")))
	noError(t, db.StoreLogs(entries(1, 100, 1)))
	noError(t, db.Close())
	noError(t, os.WriteFile(filepath.Join(dir, IdentityFile), []byte(`{"version":1,"cluster":"c1","name":"a","store":"1234"}`), 0o600))
	return dir
}

// checkLastIndexAndAppend opens dir, checks that its log ends at last, and appends one entry.
func checkLastIndexAndAppend(t *testing.T, names files, dir string, last uint64) {
	t.Helper()
	store, err := openStore(names, dir, testIdentity)
	if err != nil {
		t.Fatalf("openStore() = %v, want a store whose log ends at %d", err, last)
	}
	if got, err := store.LastIndex(); err != nil || got != last {
		t.Errorf("the log ends at %d, %v; want %d", got, err, last)
	}
	if err := store.StoreLogs(entries(last+1, last+1, 1)); err != nil {
		t.Fatalf("appending entry %d = %v, want nil", last+1, err)
	}
	noError(t, store.Close())
}

func TestADirectoryWithoutAJournalOpensAndAcceptsAppends(t *testing.T) {
	dir := directoryWithoutJournal(t)
	for last := uint64(100); last < 103; last++ {
		checkLastIndexAndAppend(t, osFiles{}, dir, last)
	}
}

// After an interruption at any step, the next start finds either the old format or a complete journal.
func TestAddingAJournalSurvivesACrashAtAnyStep(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct {
		disk *volatileFiles
		left []byte // the contents of a partly created journal
	}{
		"while the journal is created":         {disk: &volatileFiles{}, left: []byte("half")},
		"before the journal's name is durable": {disk: &volatileFiles{killAtSync: true, syncsBeforeKill: 1}},
		"before the identity is replaced":      {disk: &volatileFiles{early: true}},
		"before the new identity is durable":   {disk: &volatileFiles{killAtSync: true, syncsBeforeKill: 2}},
	} {
		for _, power := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, power loss: %t", name, power), func(t *testing.T) {
				dir, disk := directoryWithoutJournal(t), *c.disk
				if c.left != nil {
					noError(t, os.WriteFile(filepath.Join(dir, JournalFile), c.left, 0o600))
				} else if _, err := openStore(&disk, dir, testIdentity); !errors.Is(err, errKilled) {
					t.Fatalf("openStore() = %v, want errKilled", err)
				}
				disk.killAtSync, disk.early = false, false
				if power {
					disk.losePower(t)
				}
				checkLastIndexAndAppend(t, &disk, dir, 100)
				checkLastIndexAndAppend(t, &disk, dir, 101)
			})
		}
	}
}

// Decoding the current identity file as a release without the journal does fails with an error that says "DO NOT DELETE".
// Such a release prints the error and advises deleting the directory, so the error itself must warn against that.
func TestAnOlderProgramRefusesADirectoryWithAJournal(t *testing.T) {
	b, err := os.ReadFile(filepath.Join(usedDirectory(t), IdentityFile))
	noError(t, err)
	var f struct {
		Version              int
		Cluster, Name, Store string
		Recovery             *Recovery
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&f); err == nil || !strings.Contains(err.Error(), "DO NOT DELETE: written by a newer holt, start that one") {
		t.Errorf("Decode() = %v, want an error with the warning DO NOT DELETE", err)
	}
}

func TestTheLogKeepsItsLastIndexAndAcceptsAppendsAfterARecovery(t *testing.T) {
	dir := usedDirectory(t)
	store, err := OpenToRecover(dir)
	noError(t, err)
	noError(t, store.BeginRecovery(Recovery{Cluster: testIdentity.Cluster, Index: 300, Term: 9}))
	noError(t, store.EndRecovery())
	noError(t, store.Close())
	checkLastIndexAndAppend(t, osFiles{}, dir, 200)
	checkLastIndexAndAppend(t, osFiles{}, dir, 201)
}

// CheckFolder accepts a directory without a journal and leaves its identity file unchanged. It also accepts a current
// directory, and refuses an older one whose raft.db is empty.
func TestCheckFolderDoesNotUpgradeAnOlderDirectory(t *testing.T) {
	dir := directoryWithoutJournal(t)
	before, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	noError(t, err)
	if err := CheckFolder(dir); err != nil {
		t.Fatalf("CheckFolder() of a directory without a journal = %v, want nil", err)
	}
	after, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	noError(t, err)
	if !bytes.Equal(before, after) {
		t.Errorf("CheckFolder() changed the identity from %s to %s", before, after)
	}
	if err := CheckFolder(usedDirectory(t)); err != nil {
		t.Fatalf("CheckFolder() of a current directory = %v, want nil", err)
	}
	noError(t, os.WriteFile(filepath.Join(dir, BoltFile), nil, 0o600))
	if err := CheckFolder(dir); reasonOf(t, nil, err) != ReasonAmnesia {
		t.Errorf("CheckFolder() with an empty raft.db = %v, want ReasonAmnesia", err)
	}
}

// A failure of the journal stops the member even if no call from Raft has seen it.
func TestAFailureOfTheJournalIsFatal(t *testing.T) {
	store, err := OpenStore(t.TempDir(), testIdentity)
	noError(t, err)
	defer store.Close()
	g := guardStores(t, Config{Raw: store})
	if err := store.Rewrite(func(raft.LogStore) error { return errKilled }); err == nil || len(g.fatal) != 1 {
		t.Errorf("Rewrite() = %v with the fatal errors %v, want an error and one fatal error", err, g.fatal)
	}
}
