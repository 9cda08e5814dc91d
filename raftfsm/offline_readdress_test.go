package raftfsm

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/guard"
	"holt/tests/tier"
)

// dirContents returns the contents of a directory except the log file, in which bbolt counts its transactions.
func dirContents(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	for _, pattern := range []string{"*.json", "snapshots/*/*"} {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			file, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			b.WriteString(name + "\n" + string(file))
		}
	}
	return b.String()
}

// Readdress changes the given members' addresses in the directory's member list, snapshots and log. The cluster ID, the
// zxid and the last index stay the same.
func TestReaddressUpdatesEveryStoredConfiguration(t *testing.T) {
	moved := threeMembers()
	moved[0].RaftAddr, moved[1].RaftAddr = moved[1].RaftAddr, moved[0].RaftAddr // The two members swap addresses.
	moved[0].URL = "http://elsewhere"
	for name, p := range map[string]dirHistory{
		"only a log":                      {entries: 30},
		"a snapshot and the complete log": {entries: 30, snapshot: 20},
		"a snapshot and a log after it":   {entries: 30, snapshot: 20, second: 25, dropped: 15},
		"a snapshot alone":                {entries: 30, snapshot: 31, dropped: 31},
	} {
		t.Run(name, func(t *testing.T) {
			dir, state := survivorDir(t, p)
			for range 2 { // Readdress is idempotent.
				all, err := Readdress(dir, moved[:2])
				if err != nil || len(all) != 3 || all[0].Is != moved[0] || all[2] != (Readdressed{moved[2], moved[2]}) {
					t.Fatalf("Readdress() = %+v, %v, want three members, with the first moved to %+v and the third unchanged", all, err, moved[0])
				}
			}
			f, err := open(t, FolderConfig{Dir: dir})
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(f.Members, moved) || f.Cluster != ClusterID(threeMembers()) {
				t.Errorf("the directory lists %+v in cluster %s, want %+v in cluster %s", f.Members, f.Cluster, moved, ClusterID(threeMembers()))
			}
			snaps, err := f.Snaps.List()
			if err != nil || (len(snaps) > 0) != (p.snapshot > 0) {
				t.Errorf("List() = %d snapshots, %v, want no error, and any snapshots: %t", len(snaps), err, p.snapshot > 0)
			}
			for _, s := range snaps {
				if all := serversOf(s.Configuration); all[0].Addr != moved[0].RaftAddr || all[1].Addr != moved[1].RaftAddr || all[2].Addr != moved[2].RaftAddr {
					t.Errorf("snapshot %s has %+v, want the Raft addresses of %+v", s.ID, all, moved)
				}
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			r, err := openTestRecovery(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if plan := r.Plan(); !slices.Equal(plan.Members, moved) || !plan.Voter || plan.Zxid != state.Zxid || plan.LastIndex != uint64(p.entries+1) {
				t.Errorf("the recovery plan is %+v, want a voter with the members %+v, zxid %d and last index %d", plan, moved, state.Zxid, p.entries+1)
			}
		})
	}
}

// Readdress rejects an unknown member, a duplicate or malformed address and a missing URL without changing a file. It
// also refuses a directory that is in use.
func TestARefusedReaddressChangesNothing(t *testing.T) {
	tier.Slow(t)
	dir, _ := survivorDir(t, dirHistory{entries: 30, snapshot: 20})
	before := dirContents(t, dir)
	for _, tt := range []struct {
		m       Member
		wantErr string
	}{
		{Member{"d", "d:7", "http://d"}, `no member "d"`},
		{Member{"a", "b:7", "http://a"}, "listed twice"},
		{Member{"a", "a", "http://a"}, "host:port"},
		{Member{"a", "a:8", ""}, "needs a URL"},
	} {
		if _, err := Readdress(dir, []Member{tt.m}); err == nil || !strings.Contains(err.Error(), tt.wantErr) {
			t.Errorf("Readdress(%+v) = %v, want an error containing %q", tt.m, err, tt.wantErr)
		}
	}
	if dirContents(t, dir) != before {
		t.Error("a refused Readdress() changed the directory")
	}
	f, err := open(t, FolderConfig{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var refused *guard.StoreError
	if _, err := Readdress(dir, threeMembers()); !errors.As(err, &refused) || refused.Reason != guard.ReasonLocked {
		t.Errorf("Readdress() of a directory in use = %v, want ReasonLocked", err)
	}
}
