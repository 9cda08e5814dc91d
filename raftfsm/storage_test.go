package raftfsm

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
)

func threeMembers() []Member {
	return []Member{{"a", "a:7", "http://a"}, {"b", "b:7", "http://b"}, {"c", "c:7", "http://c"}}
}

// A valid list has between one and MaxMembers members, each with a unique name and a unique Raft address. The URL is
// optional.
func TestValidateMembersRejectsInvalidMemberLists(t *testing.T) {
	many := make([]Member, MaxMembers+1)
	for i := range many {
		many[i] = Member{Name: string(rune('a' + i)), RaftAddr: string(rune('a'+i)) + ":7"}
	}
	tests := []struct {
		name string
		ms   []Member
		ok   bool
	}{
		{"none", nil, false},
		{"one", threeMembers()[:1], true},
		{"three", threeMembers(), true},
		{"the maximum number", many[:MaxMembers], true},
		{"one too many", many, false},
		{"no name", []Member{{"", "a:7", ""}}, false},
		{"no address", []Member{{"a", "", ""}}, false},
		{"no URL", []Member{{"a", "a:7", ""}}, true},
		{"a name twice", []Member{{"a", "a:7", ""}, {"a", "b:7", ""}}, false},
		{"an address twice", []Member{{"a", "a:7", ""}, {"b", "a:7", ""}}, false},
	}
	for _, tt := range tests {
		if err := ValidateMembers(tt.ms); (err == nil) != tt.ok {
			t.Errorf("%s: ValidateMembers() = %v, want success: %t", tt.name, err, tt.ok)
		}
	}
}

// The test also pins the ID of one member list, because all versions must compute the same ID.
func TestClusterIDDependsOnRaftAddressesButNotOnOrderOrURLs(t *testing.T) {
	ms := threeMembers()
	id := ClusterID(ms)
	if id != "aa3e48c36032570e7f554a6cdccfbea3" {
		t.Errorf("ClusterID() = %s, want aa3e48c36032570e7f554a6cdccfbea3, which earlier versions compute for these members", id)
	}
	reversed := slices.Clone(ms)
	slices.Reverse(reversed)
	reversed[0].URL = "http://elsewhere"
	if ClusterID(reversed) != id {
		t.Errorf("ClusterID() with another order and URL = %s, want %s as before", ClusterID(reversed), id)
	}
	ms[1].RaftAddr = "b:8"
	if ClusterID(ms) == id {
		t.Errorf("ClusterID() with another Raft address is still %s, want a different ID", id)
	}
}

// open opens a data directory that is closed by the test.
func open(t *testing.T, cfg FolderConfig) (*Folder, error) {
	t.Helper()
	cfg.Logger = quiet
	cfg.Fatal = func(err error) { t.Errorf("unexpected fatal storage error: %v", err) }
	return OpenFolder(cfg)
}

// The first start needs a member list. Later starts use the stored name, cluster ID, members and log, and fail for
// another name or a damaged members file.
func TestADirectoryKeepsTheIdentityOfItsFirstStart(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if lived, err := Lived(dir); lived || err != nil {
		t.Fatalf("Lived() before the first start = %t, %v, want false", lived, err)
	}
	if _, err := open(t, FolderConfig{Dir: dir, Name: "a"}); err == nil {
		t.Fatal("the first OpenFolder() succeeded without a member list, want an error")
	}
	f, err := open(t, FolderConfig{Dir: dir, Name: "a", Members: threeMembers()})
	if err != nil {
		t.Fatalf("the first OpenFolder() with a member list = %v, want nil", err)
	}
	if f.Name != "a" || f.Cluster != ClusterID(threeMembers()) || !slices.Equal(f.Members, threeMembers()) {
		t.Errorf("the first OpenFolder() = %+v, want the configured name, cluster and members", f)
	}
	if free, err := f.FreeBytes(); err != nil || free == 0 {
		t.Errorf("FreeBytes() = %d, %v, want a positive number", free, err)
	}
	if err := f.Logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if lived, err := Lived(dir); !lived || err != nil {
		t.Errorf("Lived() after the first start = %t, %v, want true", lived, err)
	}

	// Later starts read the name from the directory, and ignore a different member list.
	f, err = open(t, FolderConfig{Dir: dir, Members: threeMembers()[:1]})
	if err != nil {
		t.Fatalf("the second OpenFolder(), without a name and with other members = %v, want nil", err)
	}
	if f.Name != "a" || f.Cluster != ClusterID(threeMembers()) || !slices.Equal(f.Members, threeMembers()) {
		t.Errorf("the second OpenFolder() = %+v, want the name, cluster and members of the first", f)
	}
	if last, err := f.Logs.LastIndex(); last != 1 || err != nil {
		t.Errorf("LastIndex() after the second start = %d, %v, want 1", last, err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}

	var refused *guard.StoreError
	if _, err := open(t, FolderConfig{Dir: dir, Name: "b", Members: threeMembers()}); !errors.As(err, &refused) || refused.Reason != guard.ReasonName {
		t.Errorf("OpenFolder() with another member's name: %v, want ReasonName", err)
	}
	if err := os.WriteFile(filepath.Join(dir, MembersFile), []byte("[{]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, FolderConfig{Dir: dir, Name: "a"}); err == nil {
		t.Error("OpenFolder() accepted a damaged list of members")
	}
}

// A new snapshot has no permission that the log lacks, and a start removes such permissions from existing snapshots.
// Directories keep their modes, and a check changes nothing.
func TestSnapshotsAreAsPrivateAsTheLog(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	modeOf := func(path string) os.FileMode {
		t.Helper()
		info, err := os.Stat(path)
		check(err)
		return info.Mode()
	}
	cfg := FolderConfig{Dir: t.TempDir(), Name: "a", Members: threeMembers()}
	f, err := open(t, cfg)
	check(err)
	_, transport := raft.NewInmemTransport("a")
	sink, err := f.Snaps.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, transport)
	check(err)
	if mode := modeOf(guard.SnapshotFile(cfg.Dir, sink.ID()+".tmp")); mode != 0o600 {
		t.Errorf("before its first write, a snapshot has the mode %o, want 600", mode)
	}
	check(errors.Join(f.Stable.SetUint64([]byte("CurrentTerm"), 1), sink.Close(), f.Close()))

	state := guard.SnapshotFile(cfg.Dir, sink.ID())
	meta := filepath.Join(filepath.Dir(state), guard.SnapshotMetaFile)
	directories := make(map[string]os.FileMode)
	for _, dir := range []string{cfg.Dir, filepath.Join(cfg.Dir, guard.SnapshotDir), filepath.Dir(state)} {
		check(os.Chmod(dir, 0o775|os.ModeSetgid))
		directories[dir] = modeOf(dir)
	}
	for _, c := range []struct{ log, before, want os.FileMode }{
		{0o600, 0o666, 0o600},
		{0o660, 0o664, 0o660}, // an fsGroup
		{0o660, 0o600, 0o600},
		{0o777, 0o777, 0o777}, // a file system without modes
	} {
		check(os.Chmod(filepath.Join(cfg.Dir, guard.BoltFile), c.log))
		check(errors.Join(os.Chmod(state, c.before), os.Chmod(meta, c.before)))
		check(CheckFolder(cfg.Dir))
		if mode := modeOf(state); mode != c.before {
			t.Errorf("CheckFolder() changed the mode %o to %o", c.before, mode)
		}
		f, err := open(t, cfg)
		check(err)
		check(f.Close())
		for _, file := range []string{state, meta} {
			if mode := modeOf(file); mode != c.want {
				t.Errorf("with a log of mode %o, %s went from %o to %o, want %o", c.log, file, c.before, mode, c.want)
			}
		}
	}
	for dir, want := range directories {
		if mode := modeOf(dir); mode != want {
			t.Errorf("%s has the mode %v, want %v as before", dir, mode, want)
		}
	}
}
