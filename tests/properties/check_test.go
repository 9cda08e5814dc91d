package properties

import (
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// sampleTruth returns the transactions that these tests use. Each call of apply is one transaction, starting at zxid 1.
// Session s1 watches the subtree /a and the children of the root.
func sampleTruth(t *testing.T) *Truth {
	t.Helper()
	p := znode.MustPath
	key := znode.SessionKey{1}
	var w Witness
	m := znode.NewMachine()
	apply := func(s *znode.SessionKey, ops ...znode.Op) {
		m.Advance(int64(m.Zxid()), 1)
		if r := m.Apply(&znode.Txn{Ops: ops, Session: s}); r.Code != znode.OK {
			t.Fatalf("Apply(%+v) = %s, want OK", ops, r.Code)
		}
		w.Publish(m.State())
	}
	apply(nil, znode.OpenSessionOp(key, 1000))
	apply(&key, znode.AddWatchOp(p("/a"), znode.PersistentRecursive))
	apply(&key, znode.AddWatchOp(p("/"), znode.ChildrenWatch))
	apply(nil, znode.CreateOp(p("/a"), "", znode.Persistent)) // 4
	apply(nil, znode.CreateOp(p("/b"), "", znode.Persistent))
	apply(nil, znode.CreateOp(p("/a/x"), "", znode.Persistent), znode.CreateOp(p("/a/y"), "", znode.Persistent), znode.SetOp(p("/a"), "1"))
	apply(nil, znode.SetOp(p("/a"), "2"))
	apply(nil, znode.SetOp(p("/b"), "2")) // 8
	apply(nil, znode.SetOp(p("/a/x"), "2"), znode.SetOp(p("/b"), "3"), znode.SetOp(p("/a/x"), "3"))
	apply(nil, znode.DeleteOp(p("/a/x")))
	apply(nil, znode.CreateOp(p("/a/x"), "", znode.Persistent), znode.DeleteOp(p("/a/x")), znode.CreateOp(p("/a/x"), "", znode.Persistent))
	apply(&key, znode.CreateOp(p("/a/e"), "", znode.Ephemeral)) // 12
	apply(nil, znode.SetOp(p("/a"), "3"))
	apply(nil, znode.CloseSessionOp(key))
	apply(nil, znode.DeleteOp(p("/a/x")), znode.DeleteOp(p("/a/y")), znode.DeleteOp(p("/a")))
	apply(nil, znode.SetOp(p("/b"), "4")) // 16
	truth, err := w.Truth()
	if err != nil {
		t.Fatal(err)
	}
	return truth
}

// correctRecording returns the recording of a faultless stream that starts after the zxid from and reconnects at the
// given zxids.
func correctRecording(truth *Truth, f Filter, from znode.Zxid, reconnects ...znode.Zxid) *Recording {
	r := &Recording{Name: "test", Filter: f}
	r.Resume(from, "m0")
	r.Open(from)
	for z := from + 1; z <= truth.Last; z++ {
		if rec := truth.record(z); rec != nil && len(f.Of(rec)) > 0 {
			r.Message(z, f.Of(rec))
		}
		if slices.Contains(reconnects, z) {
			r.Resume(r.Position(), "m1")
			r.Open(max(r.Position(), z))
		}
	}
	r.Bookmark(truth.Last)
	return r
}

var (
	subtree  = Filter{Paths: []znode.Path{znode.MustPath("/a")}, Recursive: true, Data: true}
	exact    = Filter{Paths: []znode.Path{znode.MustPath("/a"), znode.MustPath("/b")}, Data: true, Children: true}
	children = Filter{Paths: []znode.Path{znode.MustPath("/a"), znode.Root}, Children: true}
	session  = Filter{Session: 1}
)

// The checks of the stream guarantees accept the messages of a faultless stream, for several filters, from every
// starting zxid and across reconnections.
func TestCorrectRecordingsPassAllChecks(t *testing.T) {
	truth := sampleTruth(t)
	for _, f := range []Filter{subtree, exact, children, session, {Paths: []znode.Path{znode.Root}, Recursive: true, Data: true}} {
		for from := range truth.Last {
			r := correctRecording(truth, f, from, 6, 9, 14)
			if err := All(truth, r); err != nil {
				t.Fatalf("All() for filter %+v from zxid %d = %v, want nil", f, from, err)
			}
			if from < 12 && len(r.received()) == 0 {
				t.Errorf("the recording for filter %+v from zxid %d has no events to check: %v", f, from, r.Steps)
			}
		}
	}
}

// Filter.Of returns the events of a transaction that a stream should receive, for a subtree, exact paths, lists of
// children and a session's watches. A session's one-shot watch fires only once.
func TestAFilterSelectsTheMatchingEventsOfATransaction(t *testing.T) {
	truth := sampleTruth(t)
	tests := []struct {
		name   string
		filter Filter
		zxid   znode.Zxid
		want   string
	}{
		{"subtree", subtree, 6, "NodeCreated /a/x NodeCreated /a/y NodeDataChanged /a"},
		{"exact, below", exact, 6, "NodeDataChanged /a NodeChildrenChanged /a"},
		{"exact, parent", exact, 4, "NodeCreated /a"},
		{"children", children, 15, "NodeChildrenChanged /a NodeDeleted /a NodeChildrenChanged /"},
		{"the session's end", exact, 14, "NodeChildrenChanged /a"},
		{"the session's end, from the root", Filter{Paths: []znode.Path{znode.Root}, Recursive: true, Data: true}, 14, "NodeDeleted /a/e"},
		{"a session receives its own end", session, 14, "SessionEnded /"},
		{"a one-shot watch fires", session, 4, "NodeCreated /a NodeChildrenChanged /"},
		{"a one-shot watch does not fire again", session, 5, ""},
	}
	for _, tt := range tests {
		var got []string
		for _, e := range tt.filter.Of(truth.record(tt.zxid)) {
			got = append(got, e.Type.String()+" "+e.Path.String())
		}
		// This test does not check the order of the events.
		want := strings.Fields(strings.ReplaceAll(tt.want, " /", "|/"))
		for i := range got {
			got[i] = strings.ReplaceAll(got[i], " /", "|/")
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: Of(zxid %d) = %v, want %v", tt.name, tt.zxid, got, want)
		}
	}
}

// The stream checks accept a reset message only if the event buffer had dropped transactions after the stream's
// position.
func TestAResetIsValidOnlyIfTheEventBufferWasTrimmed(t *testing.T) {
	whole := sampleTruth(t)
	truth, err := NewTruth(whole.Records, whole.Last, []Floor{{At: 12, Zxid: 9}, {At: 14, Zxid: 11}})
	if err != nil {
		t.Fatalf("NewTruth() with a trimmed event buffer failed: %v, want it to succeed", err)
	}
	tests := []struct {
		at, to znode.Zxid
		reason string
		valid  bool
	}{
		{5, 12, ReasonHistory, true},
		{8, 13, ReasonLagged, true},
		{9, 13, ReasonLagged, false}, // At zxid 13, the event buffer still has everything after 9.
		{10, 14, ReasonLagged, true},
		{11, 14, ReasonLagged, false},
		{5, 11, ReasonHistory, true}, // A stream may continue from the floor itself.
		{5, 10, ReasonHistory, false},
	}
	for _, tt := range tests {
		r := &Recording{Name: "test", Filter: exact}
		r.Resume(tt.at, "m0")
		r.Reset(tt.to, tt.reason)
		r.Open(tt.to)
		for z := tt.to + 1; z <= truth.Last; z++ {
			if events := exact.Of(truth.record(z)); len(events) > 0 {
				r.Message(z, events)
			}
		}
		if err := All(truth, r); (err == nil) != tt.valid {
			t.Errorf("All() with a reset from %d to %d for %s = %v, want valid = %v", tt.at, tt.to, tt.reason, err, tt.valid)
		}
	}
}

// The stream checks accept a reset with the reason "restored" that moves a stream back from a zxid that the cluster
// never reached. They still report an event that is missing after that reset.
func TestARestoredResetMayRewindAStreamThatIsAheadOfTheCluster(t *testing.T) {
	truth := sampleTruth(t)
	r := &Recording{Name: "test", Filter: exact}
	r.Resume(100, "m0")
	r.Reset(7, ReasonRestored)
	r.Open(7)
	r.Message(8, exact.Of(truth.record(8)))
	if err := All(truth, r); err != nil {
		t.Errorf("All() = %v, want nil for a reset from a zxid that the cluster never reached", err)
	}
	r.Bookmark(9)
	if err := Reliable(truth, r); err == nil {
		t.Error("Reliable() = nil, want an error for the event that is missing after the reset")
	}
}

// NewTruth, which builds the reference for the stream checks, rejects impossible event sequences, and zxids that do not
// increase or that exceed the last zxid.
func TestNewTruthRejectsInconsistentRecords(t *testing.T) {
	ev := func(ty znode.EventType, p string) znode.Event { return znode.Event{Type: ty, Path: znode.MustPath(p)} }
	tests := []struct {
		name   string
		events []znode.Event
	}{
		{"created twice", []znode.Event{ev(znode.NodeCreated, "/a"), ev(znode.NodeCreated, "/a")}},
		{"created without a parent", []znode.Event{ev(znode.NodeCreated, "/a/b")}},
		{"missing znode deleted", []znode.Event{ev(znode.NodeDeleted, "/a")}},
		{"deleted with children", []znode.Event{ev(znode.NodeCreated, "/a"), ev(znode.NodeCreated, "/a/b"), ev(znode.NodeDeleted, "/a")}},
		{"missing znode set", []znode.Event{ev(znode.NodeDataChanged, "/a")}},
		{"children of a missing znode changed", []znode.Event{ev(znode.NodeChildrenChanged, "/a")}},
	}
	for _, tt := range tests {
		for split := range len(tt.events) { // in one transaction, and in two
			records := []znode.Record{{Zxid: 1, Events: tt.events[:split]}, {Zxid: 2, Events: tt.events[split:]}}
			if _, err := NewTruth(records, 2, nil); err == nil {
				t.Errorf("%s, with %d events in the first transaction: NewTruth() succeeded, want an error", tt.name, split)
			}
		}
	}
	for _, zxids := range [][2]znode.Zxid{{2, 1}, {1, 1}, {1, 3}} {
		if _, err := NewTruth([]znode.Record{{Zxid: zxids[0]}, {Zxid: zxids[1]}}, 2, nil); err == nil {
			t.Errorf("NewTruth() with the zxids %v and the last zxid 2 succeeded, want an error", zxids)
		}
	}
}

// A Witness collects transactions from published states. Its Truth method returns all of them if it saw every state, and
// an error if some left the event buffer before it saw them.
func TestAWitnessThatMissedTrimmedTransactionsReturnsAnError(t *testing.T) {
	m := znode.NewMachine()
	data := strings.Repeat("x", 4000)
	ops := make([]znode.Op, znode.BatchOps)
	for i := range ops {
		ops[i] = znode.SetOp(znode.MustPath("/"+data), "")
	}
	var all, late Witness
	apply := func(ops ...znode.Op) {
		m.Advance(1, 1)
		if r := m.Apply(&znode.Txn{Ops: ops}); r.Code != znode.OK {
			t.Fatalf("Apply() = %s, want OK", r.Code)
		}
		all.Publish(m.State())
	}
	apply(znode.CreateOp(znode.MustPath("/"+data), "", znode.Persistent))
	for range 6 {
		apply(ops...)
	}
	truth, err := all.Truth()
	if err != nil || len(truth.Records) != 7 || truth.Last != 7 || len(truth.Floors) == 0 {
		t.Errorf("Truth() after seeing every state = %+v, %v, want 7 records and a floor", truth, err)
	}
	late.Publish(m.State())
	if _, err := late.Truth(); err == nil {
		t.Error("Truth() succeeded although the first transactions were trimmed before the witness saw them")
	}
}

// Fired compares a session's events with a list of watches. It accepts the real list, and rejects one with a missing or
// extra watch, or with a wrong mode or lifetime.
func TestFiredAcceptsOnlyWatchesThatExplainASessionsEvents(t *testing.T) {
	truth := sampleTruth(t)
	right := []Watch{
		{Path: znode.MustPath("/a"), Mode: znode.PersistentRecursive, Set: 2},
		{Path: znode.Root, Mode: znode.ChildrenWatch, Set: 3},
	}
	if err := Fired(truth, 1, right); err != nil {
		t.Errorf("Fired() with the session's real watches = %v, want nil", err)
	}
	wrong := map[string]func(w []Watch) []Watch{
		"an event without a watch":                func(w []Watch) []Watch { return w[:1] },
		"a watch that never fired":                func(w []Watch) []Watch { return append(w, Watch{znode.MustPath("/b"), znode.DataWatch, 7, 0}) },
		"a watch set too late":                    func(w []Watch) []Watch { w[0].Set = 6; return w },
		"a watch removed too early":               func(w []Watch) []Watch { w[0].Removed = 9; return w },
		"a watch with the wrong mode":             func(w []Watch) []Watch { w[0].Mode = znode.PersistentWatch; return w },
		"a persistent watch that fired only once": func(w []Watch) []Watch { w[1].Mode = znode.PersistentWatch; return w },
		"a renewed watch that did not fire again": func(w []Watch) []Watch { return append(w, Watch{znode.Root, znode.ChildrenWatch, 4, 0}) },
	}
	for name, change := range wrong {
		if Fired(truth, 1, change(slices.Clone(right))) == nil {
			t.Errorf("%s: Fired() = nil, want an error", name)
		}
	}
	if err := Fired(truth, 2, nil); err != nil {
		t.Errorf("Fired() for an unknown session without watches = %v, want nil", err)
	}
}
