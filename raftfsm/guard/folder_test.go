package guard

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

var testIdentity = Identity{Cluster: "c1", Name: "a"}

// damage rewrites the file at path.
func damage(t *testing.T, path string, how func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	noError(t, err)
	noError(t, os.WriteFile(path, how(b), 0o600))
}

// editJSON replaces text in the contents of a JSON file, and updates the checksum so that only the new text can be refused.
func editJSON(b []byte, from, to string) []byte {
	text := string(b[:len(b)-checksumLineBytes])
	return appendChecksumLine([]byte(strings.Replace(text, from, to, 1)))
}

// usedDirectory returns a data directory of member a in cluster c1, with 200 entries and a term.
func usedDirectory(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "holt")
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	noError(t, store.StoreLogs(entries(1, 199, 1)))
	noError(t, store.SetUint64([]byte(keyCurrentTerm), 3))
	noError(t, store.Close())
	store, err = OpenStore(dir, testIdentity) // This moves the journal to raft.db.
	noError(t, err)
	noError(t, store.StoreLogs(entries(200, 200, 1)))
	noError(t, store.Close())
	return dir
}

// reasonOf returns the reason for which OpenStore failed. If it succeeded, reasonOf closes the store and returns "".
func reasonOf(t *testing.T, store *Store, err error) Reason {
	t.Helper()
	if err == nil {
		noError(t, store.Close())
		return ""
	}
	var refused *StoreError
	if !errors.As(err, &refused) {
		t.Fatalf("opening the store returned %v, want a StoreError", err)
	}
	if refused.Advice == "" || !strings.Contains(err.Error(), refused.Path) || !strings.Contains(err.Error(), refused.Advice) {
		t.Errorf("the error is %q, want it to contain the path and advice", err)
	}
	return refused.Reason
}

// A reopened data directory has its stored member name, cluster and log, even if the caller of OpenStore omits the name
// or the cluster.
func TestADirectoryKeepsItsIdentityAndLog(t *testing.T) {
	dir := usedDirectory(t)
	for _, want := range []Identity{testIdentity, {Name: "a"}, {Cluster: "c1"}, {}} {
		store, err := OpenStore(dir, want)
		if err != nil {
			t.Fatalf("OpenStore(%+v) of a used directory = %v, want nil", want, err)
		}
		if got := store.Identity; got.Name != "a" || got.Cluster != "c1" || len(got.Store) != 2*storeIDBytes {
			t.Errorf("OpenStore(%+v) has the identity %+v, want member a of c1 with a store ID", want, got)
		}
		if last, err := store.LastIndex(); err != nil || last != 200 {
			t.Errorf("after OpenStore(%+v), LastIndex() = %d, %v, want 200", want, last, err)
		}
		noError(t, store.Close())
	}
}

func TestANewDirectoryNeedsANameAndACluster(t *testing.T) {
	for _, want := range []Identity{{}, {Name: "a"}, {Cluster: "c1"}} {
		dir := t.TempDir()
		if _, err := OpenStore(dir, want); err == nil {
			t.Errorf("OpenStore(%+v) succeeded in an empty directory, want an error", want)
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("the refused OpenStore(%+v) created %v, want no files", want, left)
		}
	}
}

// OpenStore refuses a data directory that belongs to another member or cluster, or in which a file is missing, damaged or
// copied from another directory. The error has the matching reason, a path and advice. An untouched directory opens.
func TestADamagedOrForeignDirectoryIsRefused(t *testing.T) {
	tier.Slow(t)
	remove := func(name string) func(*testing.T, string) {
		return func(t *testing.T, dir string) { noError(t, os.Remove(filepath.Join(dir, name))) }
	}
	change := func(name string, how func([]byte) []byte) func(*testing.T, string) {
		return func(t *testing.T, dir string) { damage(t, filepath.Join(dir, name), how) }
	}
	page := os.Getpagesize()
	for _, c := range []struct {
		name    string
		prepare func(t *testing.T, dir string)
		want    Identity
		reason  Reason
	}{
		{"untouched", func(*testing.T, string) {}, testIdentity, ""},
		{"another name", func(*testing.T, string) {}, Identity{Cluster: "c1", Name: "b"}, ReasonName},
		{"another cluster", func(*testing.T, string) {}, Identity{Cluster: "c2", Name: "a"}, ReasonCluster},
		{"raft.db missing", remove(BoltFile), testIdentity, ReasonAmnesia},
		{"raft.db of length zero", change(BoltFile, func([]byte) []byte { return nil }), testIdentity, ReasonAmnesia},
		{"raft.db cut short", change(BoltFile, func(b []byte) []byte { return b[:4*page] }), testIdentity, ReasonDamaged},
		{"raft.db cut within the first page", change(BoltFile, func(b []byte) []byte { return b[:100] }), testIdentity, ReasonDamaged},
		{"a few bytes of raft.db", change(BoltFile, func(b []byte) []byte { return b[:20] }), testIdentity, ReasonDamaged},
		{"first meta page zeroed", change(BoltFile, func(b []byte) []byte { clear(b[:page]); return b }), testIdentity, ReasonDamaged},
		{"second meta page zeroed", change(BoltFile, func(b []byte) []byte { clear(b[page : 2*page]); return b }), testIdentity, ReasonDamaged},
		{"a bit of the first meta page", change(BoltFile, func(b []byte) []byte { b[pageHeaderSize+40] ^= 4; return b }), testIdentity, ReasonDamaged},
		{"the checksum of a meta page", change(BoltFile, func(b []byte) []byte { b[page+pageHeaderSize+metaOffChecksum] ^= 1; return b }), testIdentity, ReasonDamaged},
		{"raft.db is not a bolt file", change(BoltFile, func([]byte) []byte { return make([]byte, 8*page) }), testIdentity, ReasonDamaged},
		{"journal missing", remove(JournalFile), testIdentity, ReasonDamaged},
		{"journal of length zero", change(JournalFile, func([]byte) []byte { return nil }), testIdentity, ReasonDamaged},
		{"journal cut short", change(JournalFile, func(b []byte) []byte { return b[:len(b)/2] }), testIdentity, ReasonDamaged},
		{"journal zeroed", change(JournalFile, func(b []byte) []byte { clear(b); return b }), testIdentity, ReasonDamaged},
		{"journal of another directory", func(t *testing.T, dir string) {
			b, err := os.ReadFile(filepath.Join(usedDirectory(t), JournalFile))
			noError(t, err)
			noError(t, os.WriteFile(filepath.Join(dir, JournalFile), b, 0o600))
		}, testIdentity, ReasonForeign},
		{"identity missing", remove(IdentityFile), testIdentity, ReasonForeign},
		{"identity empty", change(IdentityFile, func([]byte) []byte { return nil }), testIdentity, ReasonDamaged},
		{"identity cut", change(IdentityFile, func(b []byte) []byte { return b[:len(b)/2] }), testIdentity, ReasonDamaged},
		{"identity of a later version", change(IdentityFile, func(b []byte) []byte {
			return editJSON(b, `"version": 1`, `"version": 2`)
		}), testIdentity, ReasonDamaged},
		{"raft.db of another directory", func(t *testing.T, dir string) {
			b, err := os.ReadFile(filepath.Join(usedDirectory(t), BoltFile))
			noError(t, err)
			noError(t, os.WriteFile(filepath.Join(dir, BoltFile), b, 0o600))
		}, testIdentity, ReasonForeign},
		{"raft.db recreated", func(t *testing.T, dir string) {
			noError(t, os.Remove(filepath.Join(dir, BoltFile)))
			db, err := openBolt(osFiles{}, filepath.Join(dir, BoltFile))
			noError(t, err)
			noError(t, db.Close())
		}, testIdentity, ReasonForeign},
		{"only snapshots left", func(t *testing.T, dir string) {
			noError(t, os.Remove(filepath.Join(dir, BoltFile)))
			noError(t, os.Remove(filepath.Join(dir, IdentityFile)))
			noError(t, os.MkdirAll(filepath.Join(dir, SnapshotDir, "3-200-1"), 0o700))
		}, testIdentity, ReasonForeign},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := usedDirectory(t)
			c.prepare(t, dir)
			store, err := OpenStore(dir, c.want)
			if got := reasonOf(t, store, err); got != c.reason {
				t.Errorf("OpenStore() failed with reason %q, want %q (%v)", got, c.reason, err)
			}
		})
	}
}

// bbolt opens a file that was truncated to zero bytes as a store with an empty log. This is why OpenStore has its own
// check.
func TestBoltTakesAnEmptyFileForANewStore(t *testing.T) {
	path := filepath.Join(usedDirectory(t), BoltFile)
	damage(t, path, func([]byte) []byte { return nil })
	db, err := openBolt(osFiles{}, path)
	if err != nil {
		t.Fatalf("openBolt() of the emptied file = %v, want nil; is the guard still needed?", err)
	}
	defer db.Close()
	if last, err := db.LastIndex(); err != nil || last != 0 {
		t.Errorf("LastIndex() of the emptied file = %d, %v, want 0, nil; is the guard still needed?", last, err)
	}
}

func TestOpenStoreCompletesAnInterruptedFirstStart(t *testing.T) {
	for name, left := range map[string]func(t *testing.T, dir string){
		"nothing":                 func(*testing.T, string) {},
		"empty raft.db":           func(t *testing.T, dir string) { noError(t, os.WriteFile(filepath.Join(dir, BoltFile), nil, 0o600)) },
		"raft.db never used":      func(t *testing.T, dir string) { createUnusedBolt(t, dir, "") },
		"raft.db with a store id": func(t *testing.T, dir string) { createUnusedBolt(t, dir, "1234") },
		"identity not yet renamed": func(t *testing.T, dir string) {
			createUnusedBolt(t, dir, "1234")
			noError(t, os.WriteFile(filepath.Join(dir, IdentityFile+tmpSuffix), []byte(`{"vers`), 0o600))
		},
		"empty snapshot directory": func(t *testing.T, dir string) { noError(t, os.Mkdir(filepath.Join(dir, SnapshotDir), 0o700)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			left(t, dir)
			store, err := OpenStore(dir, testIdentity)
			if err != nil {
				t.Fatalf("OpenStore() after the interrupted first start = %v, want nil", err)
			}
			noError(t, store.Close())
			store, err = OpenStore(dir, Identity{})
			if err != nil {
				t.Fatalf("the next OpenStore(), without an identity = %v, want nil", err)
			}
			noError(t, store.Close())
		})
	}
}

// createUnusedBolt creates a raft.db that Raft has never used.
func createUnusedBolt(t *testing.T, dir, storeID string) {
	t.Helper()
	db, err := openBolt(osFiles{}, filepath.Join(dir, BoltFile))
	noError(t, err)
	if storeID != "" {
		noError(t, db.Set([]byte(keyStore), []byte(storeID)))
	}
	noError(t, db.Close())
}

func TestAUsedStoreWithoutAnIdentityFileIsRefused(t *testing.T) {
	for name, use := range map[string]func(Raw) error{
		"an entry": func(s Raw) error { return s.StoreLogs(entries(1, 1, 1)) },
		"a term":   func(s Raw) error { return s.SetUint64([]byte(keyCurrentTerm), 1) },
		"a vote": func(s Raw) error {
			return s.Set([]byte(keyVote), encodeVote(1, []byte("b")))
		},
		"a vote of the library": func(s Raw) error { return s.SetUint64([]byte(keyVoteTerm), 1) },
	} {
		dir := t.TempDir()
		db, err := openBolt(osFiles{}, filepath.Join(dir, BoltFile))
		noError(t, err)
		noError(t, use(db))
		noError(t, db.Close())
		store, err := OpenStore(dir, testIdentity)
		if got := reasonOf(t, store, err); got != ReasonForeign {
			t.Errorf("%s: OpenStore() failed with reason %q, want %q", name, got, ReasonForeign)
		}
	}
}

// unprivilegedFiles cannot open lost+found, like any user but root.
type unprivilegedFiles struct{ osFiles }

func (f unprivilegedFiles) SyncDir(dir string) error {
	if filepath.Base(dir) == "lost+found" {
		return os.ErrPermission
	}
	return f.osFiles.SyncDir(dir)
}

func TestTheSnapshotsMayHaveAVolumeOfTheirOwn(t *testing.T) {
	dir := t.TempDir()
	noError(t, os.MkdirAll(filepath.Join(dir, SnapshotDir, "lost+found"), 0o700))
	for _, start := range []string{"first", "second"} {
		store, err := openStore(unprivilegedFiles{}, dir, testIdentity)
		if err != nil {
			t.Fatalf("at the %s start, openStore() = %v, want nil", start, err)
		}
		noError(t, store.Close())
	}
}

func TestOpenStoreRefusesADirectoryThatIsAlreadyOpen(t *testing.T) {
	dir := usedDirectory(t)
	store, err := OpenStore(dir, testIdentity)
	noError(t, err)
	defer store.Close()
	other, err := OpenStore(dir, testIdentity)
	if got := reasonOf(t, other, err); got != ReasonLocked {
		t.Fatalf("a second OpenStore() failed with reason %q, want %q", got, ReasonLocked)
	}
	if !strings.Contains(err.Error(), "another holt process is using this data directory") {
		t.Errorf("OpenStore() = %v, want it to mention another holt process", err)
	}
}

func TestIdentityFileIsPlainJSON(t *testing.T) {
	b, err := os.ReadFile(filepath.Join(usedDirectory(t), IdentityFile))
	noError(t, err)
	var f map[string]any
	if err := json.Unmarshal(b, &f); err != nil {
		t.Fatalf("decoding the identity file %q as plain JSON = %v, want nil", b, err)
	}
	if f["version"] != 1.0 || f["cluster"] != "c1" || f["name"] != "a" {
		t.Errorf("the identity file is %s, want version 1, cluster c1 and name a", b)
	}
}

var _ Raw = (*Store)(nil)
var _ raft.LogStore = (*Store)(nil)
