package znode

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// sharedTrailSetups leave /a and /bbbb with equal trails that have no revisions, so that a snapshot stores the trail once.
var sharedTrailSetups = map[string]func(*rig){
	"an import with preserved times": func(r *rig) {
		var ops []Op
		for _, p := range []string{"/a", "/bbbb"} {
			op := LoadOp(path(p), "imported", Persistent, 0, false)
			op.Preserved = &Preserved{Version: 3, Ctime: 5, Mtime: 7}
			ops = append(ops, op)
		}
		r.at(1000).do(ops...)
	},
	"one transaction that deletes in two directories": func(r *rig) {
		r.do(createWith("/a", "first"), createWith("/bbbb", "first"), create("/a/x"), create("/bbbb/x"))
		r.do(remove("/a/x"), remove("/bbbb/x"))
		settings := r.Settings()
		r.SetSettings(Settings{HistoryBytes: 1}) // This evicts both deletions.
		r.SetSettings(settings)
	},
}

// After a snapshot is loaded, znodes may share one history record (a trail). Later evictions and erasures must give the
// same history as on a machine that was not restarted.
func TestZnodesThatShareATrailKeepSeparateHistories(t *testing.T) {
	value := strings.Repeat("x", 1000)
	followUps := map[string]func(*rig){
		"eviction": func(r *rig) {
			r.do(set("/bbbb", "second"))
			for i := range 200 {
				r.at(r.Now() + BusyGrace).do(put(fmt.Sprint("/other-", i%20), value))
			}
		},
		"erasure": func(r *rig) {
			r.do(set("/bbbb", "second"))
			if erased := r.do(EraseHistoryOp(path("/bbbb"), true)).Ops[0].Deleted; erased != 1 {
				r.Errorf("%d values were erased, want 1", erased)
			}
		},
		"a deletion that is evicted": func(r *rig) {
			r.do(remove("/bbbb"))
			r.SetSettings(Settings{HistoryBytes: 1})
		},
	}
	for setupName, setup := range sharedTrailSetups {
		for followUpName, followUp := range followUps {
			t.Run(setupName+", then "+followUpName, func(t *testing.T) {
				running := newVersionsRig(t, Settings{HistoryBytes: 20_000})
				setup(running)
				restarted := &rig{t, FromState(decode(t, running.encoded()))}
				if restarted.tree.Get(path("/a")).trail() != restarted.tree.Get(path("/bbbb")).trail() {
					t.Fatal("the znodes do not share a trail")
				}
				if p := restarted.tree.Get(path("/bbbb")).trail().path; p != "" {
					t.Fatalf("the shared trail has the path %q, want none", p)
				}
				followUp(running)
				followUp(restarted)
				if !bytes.Equal(running.encoded(), restarted.encoded()) || running.versions.bytes != restarted.versions.bytes {
					t.Errorf("the restarted machine's version pools have %v bytes, and its snapshot equals the running machine's = %t, want %v and true",
						restarted.versions.bytes, bytes.Equal(running.encoded(), restarted.encoded()), running.versions.bytes)
				}
			})
		}
	}
}

// If the eviction index contains a wrong path, the machine counts one fault and starts a new history. Current data is
// kept.
func TestAnEvictionThatFreesNothingDiscardsTheHistory(t *testing.T) {
	for _, wrongPath := range []string{"/", "/missing"} {
		r := newVersionsRig(t, Settings{HistoryBytes: 20_000})
		r.do(createWith("/a", "first"))
		r.do(set("/a", "second"))
		r.versionIndex.pools[busyPool].charge("", 0).trails.add(evictionKey{path: wrongPath})
		for i := range 100 {
			r.at(r.Now() + BusyGrace).do(put(fmt.Sprint("/other-", i%20), strings.Repeat("x", 1000)))
		}
		if r.VersionFaults() != 1 || r.versions.since.Zxid == 0 || r.versions.Bytes() == 0 {
			t.Errorf("with %s in the index: %d faults, and %d bytes of history since zxid %d; want one fault and a new history",
				wrongPath, r.VersionFaults(), r.versions.Bytes(), r.versions.since.Zxid)
		}
		if got := decode(t, r.encoded()).Tree.Get(path("/a")).Data(); got != "second" {
			t.Errorf("with %s in the index: /a holds %q, want %q", wrongPath, got, "second")
		}
	}
}
