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

// whole returns the contents of a directory except the log file, in which bbolt counts its transactions.
func whole(t *testing.T, dir string) string {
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

// Readdress updates every stored configuration and changes nothing else.
func TestAFolderIsToldWhereTheMembersAreNow(t *testing.T) {
	is := three()
	is[0].RaftAddr, is[1].RaftAddr = is[1].RaftAddr, is[0].RaftAddr // they have changed places
	is[0].URL = "http://elsewhere"
	for name, p := range map[string]past{
		"its log is all it has":         {entries: 30},
		"a snapshot, and all of a log":  {entries: 30, snapshot: 20},
		"a snapshot and a log after it": {entries: 30, snapshot: 20, second: 25, dropped: 15},
		"a snapshot alone":              {entries: 30, snapshot: 31, dropped: 31},
	} {
		t.Run(name, func(t *testing.T) {
			dir, state := left(t, p)
			for range 2 { // to say it again changes nothing
				all, err := Readdress(dir, is[:2])
				if err != nil || len(all) != 3 || all[0].Is != is[0] || all[2] != (Readdressed{is[2], is[2]}) {
					t.Fatalf("%+v, %v", all, err)
				}
			}
			f, err := open(t, FolderConfig{Dir: dir})
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(f.Members, is) || f.Cluster != ClusterID(three()) {
				t.Errorf("the list is %+v, of cluster %s", f.Members, f.Cluster)
			}
			snaps, err := f.Snaps.List()
			if err != nil || (len(snaps) > 0) != (p.snapshot > 0) {
				t.Errorf("%d snapshots, %v", len(snaps), err)
			}
			for _, s := range snaps {
				if all := serversOf(s.Configuration); all[0].Addr != is[0].RaftAddr || all[1].Addr != is[1].RaftAddr || all[2].Addr != is[2].RaftAddr {
					t.Errorf("snapshot %s has %+v", s.ID, all)
				}
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			r, err := recoveryOf(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if plan := r.Plan(); !slices.Equal(plan.Members, is) || !plan.Voter || plan.Zxid != state.Zxid || plan.LastIndex != uint64(p.entries+1) {
				t.Errorf("it holds %+v", plan)
			}
		})
	}
}

func TestWhatCannotBeAnAddressChangesNothing(t *testing.T) {
	tier.Slow(t)
	dir, _ := left(t, past{entries: 30, snapshot: 20})
	before := whole(t, dir)
	for _, tt := range []struct {
		m    Member
		says string
	}{
		{Member{"d", "d:7", "http://d"}, `no member "d"`},
		{Member{"a", "b:7", "http://a"}, "listed twice"},
		{Member{"a", "a", "http://a"}, "host:port"},
		{Member{"a", "a:8", ""}, "needs a URL"},
	} {
		if _, err := Readdress(dir, []Member{tt.m}); err == nil || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%+v: %v", tt.m, err)
		}
	}
	if whole(t, dir) != before {
		t.Error("the folder is another")
	}
	f, err := open(t, FolderConfig{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var refused *guard.StoreError
	if _, err := Readdress(dir, three()); !errors.As(err, &refused) || refused.Reason != guard.ReasonLocked {
		t.Errorf("while the member runs: %v", err)
	}
}
