package raftfsm

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/guard"
)

// sampleJoin returns the cluster description that a joining member receives.
func sampleJoin() *Join {
	j := &Join{Cluster: "c0ffee"}
	for _, m := range threeMembers() {
		j.Members = append(j.Members, MemberStatus{Member: m, Voter: true})
	}
	return j
}

// Later starts use the stored name, cluster ID and members. Joining another cluster fails, and so does a start with a
// damaged join file.
func TestADirectoryRemembersTheClusterThatItJoined(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	f, err := open(t, FolderConfig{Dir: dir, Name: "d", Join: sampleJoin()})
	if err != nil {
		t.Fatalf("the first OpenFolder() of a joining member = %v, want nil", err)
	}
	if !f.Joined || f.Cluster != "c0ffee" || !slices.Equal(f.Members, threeMembers()) {
		t.Errorf("the first OpenFolder() = %+v, want a joined directory of cluster c0ffee with three members", f)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	// Later starts need no settings, and ignore a different member list.
	for _, members := range [][]Member{nil, threeMembers()[:1]} {
		if f, err = open(t, FolderConfig{Dir: dir, Members: members}); err != nil {
			t.Fatalf("a later OpenFolder() with the members %v = %v, want nil", members, err)
		}
		if !f.Joined || f.Name != "d" || f.Cluster != "c0ffee" || !slices.Equal(f.Members, threeMembers()) {
			t.Errorf("a later OpenFolder() with the members %v = %+v, want a joined directory with the name, cluster and members of the first", members, f)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, MembersFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat(%s) = %v, want ErrNotExist", MembersFile, err)
	}
	other := sampleJoin()
	other.Cluster = "decaf"
	var refused *guard.StoreError
	if _, err := open(t, FolderConfig{Dir: dir, Join: other}); !errors.As(err, &refused) || refused.Reason != guard.ReasonCluster {
		t.Errorf("joining another cluster: %v, want ReasonCluster", err)
	}
	if err := os.WriteFile(filepath.Join(dir, JoinFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, FolderConfig{Dir: dir}); err == nil || !strings.Contains(err.Error(), JoinFile) {
		t.Errorf("OpenFolder() with a damaged join file = %v, want an error that names it", err)
	}
}

// A voter that lost its disk has forgotten its votes and acknowledgments. It is refused, and no directory is created. A
// listed non-voter may join, but a join without a cluster ID or without members is rejected.
func TestAnEmptyDirectoryCannotJoinAsAnExistingVoter(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	_, err := open(t, FolderConfig{Dir: dir, Name: "a", Join: sampleJoin()})
	if err == nil || !strings.Contains(err.Error(), "holt cluster remove a") {
		t.Errorf("joining as an existing voter: %v, want an error that suggests holt cluster remove", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat() after the refused join = %v, want no directory", err)
	}
	// A member that was added but is not yet a voter may start with an empty directory.
	j := sampleJoin()
	j.Members[0].Voter = false
	f, err := open(t, FolderConfig{Dir: dir, Name: "a", Join: j})
	if err != nil {
		t.Fatalf("joining as a listed non-voter = %v, want nil", err)
	}
	if err := f.Close(); err != nil {
		t.Errorf("Close() = %v, want nil", err)
	}
	for _, j := range []*Join{{Members: sampleJoin().Members}, {Cluster: "c0ffee"}} {
		if _, err := open(t, FolderConfig{Dir: filepath.Join(t.TempDir(), "data"), Name: "d", Join: j}); err == nil {
			t.Errorf("OpenFolder() accepted the incomplete join %+v, want an error", j)
		}
	}
}

// A first start that crashed before writing the directory's identity has left a join file. The next start, as an
// initial member of a new cluster, ignores that file.
func TestFilesOfAnInterruptedFirstStartAreIgnored(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := guard.WriteJSON(filepath.Join(dir, JoinFile), sampleJoin()); err != nil {
		t.Fatal(err)
	}
	f, err := open(t, FolderConfig{Dir: dir, Name: "a", Members: threeMembers()})
	if err != nil {
		t.Fatalf("OpenFolder() with a leftover join file = %v, want nil", err)
	}
	if f.Joined || f.Cluster != ClusterID(threeMembers()) {
		t.Errorf("OpenFolder() = %+v, want a founder's directory that ignores the leftover join file", f)
	}
	if err := f.Close(); err != nil {
		t.Errorf("Close() = %v, want nil", err)
	}
}
