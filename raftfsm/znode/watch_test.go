package znode

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// Each watch mode and event type has its expected name. ParseWatchMode accepts the five real modes, but not "any" or
// "unknown". The data, exists and children modes are one-shot.
func TestWatchModesAndEventTypesHaveNames(t *testing.T) {
	for i, want := range []string{"any", "data", "exists", "children", "persistent", "persistent_recursive", "unknown"} {
		m := WatchMode(i)
		if m.String() != want {
			t.Errorf("mode %d is called %s, want %s", i, m, want)
		}
		if got, ok := ParseWatchMode(want); ok != (i >= 1 && i <= 5) || ok && got != m {
			t.Errorf("ParseWatchMode(%s) = %d, %t, want mode %d, with success only for the five real modes", want, got, ok, m)
		}
		if got := m.OneShot(); got != (i >= 1 && i <= 3) {
			t.Errorf("%s: OneShot() = %t, want %t", m, got, !got)
		}
	}
	for i, want := range []string{"", "NodeCreated", "NodeDeleted", "NodeDataChanged", "NodeChildrenChanged", "SessionEnded", "NodeACLChanged", "unknown"} {
		if got := EventType(i).String(); got != want {
			t.Errorf("event type %d is called %q, want %q", i, got, want)
		}
	}
}

// Adding a watch returns the watched state at the same zxid, so no change can fall between the read and the watch. On a
// missing znode, an exists watch succeeds, while data and children watches fail with NoNode.
func TestAddWatchReadsAtomically(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.do(createWith("/a", "x"), create("/a/b"), create("/a/c"))
	res := r.doInSession("ann", watch("/a", DataWatch))
	if n := res.Ops[0].Znode; res.Zxid != 3 || n == nil || n.Data() != "x" || res.Ops[0].Tree != nil || res.Session.Owner != ann {
		t.Errorf("adding a data watch returned the znode %+v, the tree %p and the session %+v at zxid %d, want the data \"x\", no tree, %s and zxid 3",
			n, res.Ops[0].Tree, res.Session, res.Zxid, ann)
	}
	r.wantEvents()

	res = r.doInSession("ann", watch("/a", ChildrenWatch))
	r.do(create("/a/d"), remove("/a/b"), set("/a", "y"))
	r.wantNotified(ann, "NodeChildrenChanged /a", "NodeDataChanged /a")
	if got := names(res.Ops[0].Tree.Children(path("/a"), "")); res.Zxid != 4 || !slices.Equal(got, []string{"b", "c"}) {
		t.Errorf("adding a children watch returned zxid %d and %q, want 4 and [b c]", res.Zxid, got)
	}
	if n := res.Ops[0].Tree.Get(path("/a")); n != res.Ops[0].Znode || n.Data() != "x" {
		t.Errorf("the returned tree has the znode %p with %q at /a, want the returned znode %p with \"x\"", n, n.Data(), res.Ops[0].Znode)
	}

	res = r.doInSession("ann", watch("/no/way", ExistsWatch))
	if res.Ops[0].Znode != nil {
		t.Errorf("adding a watch on a missing znode returned %s, want no znode", res.Ops[0].Znode.Path())
	}
	r.wantTxnRejected(NoNode, 0, sessionTxn("ann", watch("/no/way", DataWatch)))
	r.wantTxnRejected(NoNode, 0, sessionTxn("ann", watch("/no/way", ChildrenWatch)))
	r.wantWatches("ann", "exists /no/way")
}

func TestAddingAnExistingWatchChangesNothing(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	for _, m := range []WatchMode{DataWatch, ChildrenWatch, PersistentWatch} {
		first := r.doInSession("ann", watch("/", m))
		before := r.encoded()
		again := r.doInSession("ann", watch("/", m))
		if string(r.encoded()) != string(before) || again.Zxid != first.Zxid || again.Ops[0].Znode == nil {
			t.Errorf("adding a %s watch again returned zxid %d and znode %v, state changed = %t; want zxid %d, the root and false", m, again.Zxid, again.Ops[0].Znode, string(r.encoded()) != string(before), first.Zxid)
		}
	}
	r.wantCounts()
	r.do(create("/a"))
	r.wantNotified(ann, "NodeChildrenChanged /")
}

// A session with several watches on one path is notified once per event, and each one-shot watch is consumed
// separately. See testSamePathWithDifferentWatchModes in ZooKeeper's PersistentRecursiveWatcherTest.
func TestModesOnOnePath(t *testing.T) {
	r := newRig(t)
	ann, bob := r.open("ann"), r.open("bob")
	r.do(create("/a"))
	for _, m := range []WatchMode{PersistentRecursive, DataWatch, PersistentWatch, ChildrenWatch, ExistsWatch} {
		r.doInSession("ann", watch("/a", m))
	}
	r.doInSession("ann", watch("/", PersistentRecursive))
	r.doInSession("bob", watch("/a", DataWatch))
	all := []string{"persistent_recursive /", "data /a", "exists /a", "children /a", "persistent /a", "persistent_recursive /a"}
	r.wantWatches("ann", all...)

	r.do(set("/a", "x"))
	r.wantNotified(ann, "NodeDataChanged /a")
	r.wantNotified(bob, "NodeDataChanged /a")
	r.wantWatches("ann", "persistent_recursive /", "children /a", "persistent /a", "persistent_recursive /a")
	r.wantWatches("bob")

	r.do(create("/a/b"))
	r.wantNotified(ann, "NodeCreated /a/b", "NodeChildrenChanged /a")
	r.wantNotified(bob)
	r.do(remove("/a/b"))
	r.wantNotified(ann, "NodeDeleted /a/b", "NodeChildrenChanged /a")
	r.doInSession("ann", watch("/a", ChildrenWatch))
	r.doInSession("ann", watch("/a", DataWatch))
	r.do(remove("/a"))
	r.wantNotified(ann, "NodeDeleted /a")
	r.wantWatches("ann", "persistent_recursive /", "persistent /a", "persistent_recursive /a")
	r.do(create("/a"))
	r.wantNotified(ann, "NodeCreated /a")
	r.wantCounts()
}

// Exists, data and children watches are one-shot: each reports only the first matching change after it was added.
func TestOneShotsFireOnce(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.doInSession("ann", watch("/a", ExistsWatch))
	r.do(create("/a"))
	r.wantNotified(ann, "NodeCreated /a")
	r.do(set("/a", "x"))
	r.wantNotified(ann)
	r.doInSession("ann", watch("/a", DataWatch))
	r.doInSession("ann", set("/a", "y")) // A session's own changes fire its watches too.
	r.wantNotified(ann, "NodeDataChanged /a")
	r.doInSession("ann", watch("/a", ChildrenWatch))
	r.do(set("/a", "z"))
	r.wantNotified(ann)
	r.do(create("/a/b"))
	r.wantNotified(ann, "NodeChildrenChanged /a")
	r.do(create("/a/c"))
	r.wantNotified(ann)
}

// Each op of a transaction fires the same events as it would alone, all at one zxid. The first matching event consumes
// a one-shot watch. NodeChildrenChanged is reported once per parent, after the last change to its children.
func TestTransactionsFireWatches(t *testing.T) {
	for _, tt := range []struct {
		name     string
		ops      []Op
		events   []string
		notified map[WatchMode][]string // the events for a watch on /a
	}{
		{"a set after a set", []Op{set("/a", "1"), set("/a", "2")},
			[]string{"NodeDataChanged /a", "NodeDataChanged /a"},
			map[WatchMode][]string{DataWatch: {"NodeDataChanged /a"}, PersistentWatch: {"NodeDataChanged /a", "NodeDataChanged /a"}}},
		{"two children are created", []Op{create("/a/b"), set("/a", "1"), create("/a/c")},
			[]string{"NodeCreated /a/b", "NodeDataChanged /a", "NodeCreated /a/c", "NodeChildrenChanged /a"},
			map[WatchMode][]string{
				DataWatch: {"NodeDataChanged /a"}, ExistsWatch: {"NodeDataChanged /a"}, ChildrenWatch: {"NodeChildrenChanged /a"},
				PersistentWatch:     {"NodeDataChanged /a", "NodeChildrenChanged /a"},
				PersistentRecursive: {"NodeCreated /a/b", "NodeDataChanged /a", "NodeCreated /a/c"},
			}},
		{"a child is created and deleted", []Op{create("/a/b"), remove("/a/b")},
			[]string{"NodeCreated /a/b", "NodeDeleted /a/b", "NodeChildrenChanged /a"},
			map[WatchMode][]string{ChildrenWatch: {"NodeChildrenChanged /a"}}},
		{"the znode is recreated", []Op{remove("/a"), create("/a"), set("/a", "1")},
			[]string{"NodeDeleted /a", "NodeCreated /a", "NodeChildrenChanged /", "NodeDataChanged /a"},
			map[WatchMode][]string{
				DataWatch: {"NodeDeleted /a"}, ExistsWatch: {"NodeDeleted /a"}, ChildrenWatch: {"NodeDeleted /a"},
				PersistentWatch:     {"NodeDeleted /a", "NodeCreated /a", "NodeDataChanged /a"},
				PersistentRecursive: {"NodeDeleted /a", "NodeCreated /a", "NodeDataChanged /a"},
			}},
		{"the znode and its child are recreated",
			[]Op{create("/a/b"), remove("/a/b"), remove("/a"), create("/a"), create("/a/b"), create("/a/c")},
			[]string{
				"NodeCreated /a/b", "NodeDeleted /a/b", "NodeChildrenChanged /a", "NodeDeleted /a", "NodeCreated /a", "NodeChildrenChanged /",
				"NodeCreated /a/b", "NodeCreated /a/c", "NodeChildrenChanged /a",
			},
			map[WatchMode][]string{
				ChildrenWatch:   {"NodeChildrenChanged /a"},
				PersistentWatch: {"NodeChildrenChanged /a", "NodeDeleted /a", "NodeCreated /a", "NodeChildrenChanged /a"},
			}},
		{"nothing but checks", []Op{check("/a"), absent("/a/b")}, nil, map[WatchMode][]string{PersistentWatch: nil}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t)
			r.do(create("/a"))
			for m := range tt.notified {
				r.open(m.String())
				r.doInSession(m.String(), watch("/a", m))
			}
			r.do(tt.ops...)
			r.wantEvents(tt.events...)
			for m, want := range tt.notified {
				r.wantNotified(r.owner(m.String()), want...)
			}
			r.wantCounts()
		})
	}
}

// A failed transaction neither fires nor consumes a watch, even if its earlier ops would have.
func TestFailedTransactionsFireNothing(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.do(create("/a"))
	for _, m := range []WatchMode{DataWatch, ExistsWatch, ChildrenWatch, PersistentWatch, PersistentRecursive} {
		r.doInSession("ann", watch("/a", m))
	}
	watches := watchesOf(r.sessions, ann)
	r.wantRejected(NodeExists, "/", set("/a", "x"), create("/a/b"), remove("/a/b"), remove("/a"), create("/"))
	r.wantWatches("ann", watches...)
	r.do(set("/", "x")) // No events of the failed transaction may leak into this one.
	r.wantEvents("NodeDataChanged /")
	r.wantNotified(ann)
}

// RemoveWatch removes only the session's own watches with that path and mode, and fails with NoWatch if there are none.
func TestRemovingWatches(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.open("bob")
	r.do(create("/a"), create("/a/b"), create("/ab"))
	for _, p := range []string{"/a", "/a/b", "/ab"} {
		for _, m := range []WatchMode{DataWatch, ChildrenWatch, PersistentWatch} {
			r.doInSession("ann", watch(p, m))
		}
	}
	r.doInSession("bob", watch("/a", DataWatch))
	for _, op := range []Op{unwatch("/a", ExistsWatch), unwatch("/a", PersistentRecursive), unwatch("/", AnyWatch), unwatch("/no", DataWatch)} {
		if res := r.wantTxnRejected(NoWatch, 0, sessionTxn("ann", op)); res.Ops[0].Path != op.Path {
			t.Errorf("NoWatch has the path %s, want %s", res.Ops[0].Path, op.Path)
		}
	}
	r.wantTxnRejected(NoWatch, 0, sessionTxn("bob", unwatch("/a", PersistentWatch)))
	z := r.Zxid()
	r.doInSession("ann", unwatch("/a", DataWatch))
	r.wantEvents()
	if r.Zxid() != z+1 {
		t.Errorf("a removal moved the state from zxid %d to %d, want %d", z, r.Zxid(), z+1)
	}
	r.wantTxnRejected(NoWatch, 0, sessionTxn("ann", unwatch("/a", DataWatch)))
	r.doInSession("ann", unwatch("/a/b", AnyWatch))
	r.wantWatches("ann", "children /a", "persistent /a", "data /ab", "children /ab", "persistent /ab")
	r.wantWatches("bob", "data /a")
	r.wantCounts()
	r.doInSession("ann", unwatch("/a", PersistentWatch))
	r.do(set("/a", "x"))
	r.wantNotified(ann)
	r.wantNotified(r.owner("bob"), "NodeDataChanged /a")
}

// Closing a session removes its watches. The deletion of its ephemerals fires only the watches of other sessions.
func TestWatchesAreRemovedWithTheirSession(t *testing.T) {
	r := newRig(t)
	ann, bob := r.open("ann"), r.open("bob")
	r.doInSession("ann", createEphemeral("/a"))
	for _, m := range []WatchMode{DataWatch, PersistentWatch, PersistentRecursive} {
		r.doInSession("ann", watch("/a", m))
	}
	r.doInSession("ann", watch("/", PersistentRecursive))
	r.doInSession("bob", watch("/a", ExistsWatch))
	r.doInSession("bob", watch("/", ChildrenWatch))
	r.do(CloseSessionOp(key("ann")))
	r.wantEvents("NodeDeleted /a closed", "NodeChildrenChanged /", "SessionEnded closed")
	r.wantNotified(ann, "SessionEnded closed")
	r.wantNotified(bob, "NodeDeleted /a closed", "NodeChildrenChanged /")
	r.wantWatches("bob")
	if n := r.sessions.NumWatches(); n != 0 {
		t.Errorf("%d watches are left, want 0", n)
	}
	r.wantCounts()
	r.doInSession("bob", create("/a"))
	r.wantNotified(ann)
}

// At MaxSessionWatches, adding a new watch fails with QuotaExceeded, unless NoNode applies. Adding an existing watch
// succeeds, and another session is unaffected. A watch that is removed or has fired frees a slot.
func TestWatchesPerSessionAreBounded(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.open("bob")
	r.doInSession("ann", watch("/", DataWatch))
	r.usageOf(ann).watches = MaxSessionWatches - 1
	r.doInSession("ann", watch("/", ChildrenWatch))
	try := func(name string, op Op) Code { return r.Apply(r.validated(sessionTxn(name, op))).Code }
	if got := try("ann", watch("/", PersistentWatch)); got != QuotaExceeded {
		t.Errorf("adding a watch beyond the limit = %s, want QuotaExceeded", got)
	}
	if got := try("ann", watch("/", DataWatch)); got != OK {
		t.Errorf("adding an existing watch at the limit = %s, want ok", got)
	}
	if got := try("ann", watch("/no", DataWatch)); got != NoNode {
		t.Errorf("adding a data watch on a missing znode = %s, want NoNode", got)
	}
	if got := try("bob", watch("/", PersistentWatch)); got != OK {
		t.Errorf("adding a watch in another session = %s, want ok", got)
	}
	r.doInSession("ann", unwatch("/", DataWatch))
	if got := try("ann", watch("/", PersistentWatch)); got != OK {
		t.Errorf("adding a watch after a removal = %s, want ok", got)
	}
	r.do(create("/a")) // This consumes the children watch.
	if got := try("ann", watch("/a", DataWatch)); got != OK || r.usageOf(ann).watches != MaxSessionWatches {
		t.Errorf("adding a watch after one fired = %s with %d watches, want ok with MaxSessionWatches", got, r.usageOf(ann).watches)
	}
}

func TestTotalNumberOfWatchesIsBounded(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	s := r.mutableSessions()
	for i := range Owner(MaxWatches - 1) {
		treeOf(s.byOwner).Load(&Watch{Mode: PersistentWatch, Owner: 2 + i}) // The limit uses only this index.
	}
	if res := r.Apply(sessionTxn("ann", watch("/", DataWatch))); res.Code != OK {
		t.Errorf("adding the last watch within the limit = %s, want ok", res.Code)
	}
	if res := r.Apply(sessionTxn("ann", watch("/", ChildrenWatch))); res.Code != QuotaExceeded {
		t.Errorf("adding a watch beyond the limit = %s, want QuotaExceeded", res.Code)
	}
	if res := r.Apply(sessionTxn("ann", watch("/", DataWatch))); res.Code != OK {
		t.Errorf("adding an existing watch at the limit = %s, want ok", res.Code)
	}
}

// flood evicts all existing records from the event buffer by writing to an unwatched path.
func flood(t testing.TB, m *Machine) {
	before := m.Zxid()
	far := Path{"/flood/" + strings.Repeat("f", LegacyPathBytes-len("/flood/"))}
	ops := make([]Op, 0, BatchOps)
	for len(ops) < BatchOps {
		ops = append(ops, CreateOp(far, "", Persistent), DeleteOp(far))
	}
	for range MaxEventBufferBytes/(BatchOps*LegacyPathBytes) + 2 {
		if r := m.Apply(transaction(ops)); r.Code != OK {
			t.Fatalf("a write of the flood = %s, want ok", r.Code)
		}
	}
	if floor := m.eventBuffer.Floor(); floor < before {
		t.Fatalf("the event buffer's floor is %d after the flood, want at least %d", floor, before)
	}
}

// resetEventBuffer empties the event buffer, as a recovery does. It is much faster than flood.
func resetEventBuffer(m *Machine) {
	before := m.eventBuffer
	m.zxid++
	m.eventBuffer.resetTo(m.zxid)
	m.keepSpent(&before, &Record{Zxid: m.zxid})
}

// oneShotModel is a naive model of one-shot watches. It keeps the active ones and every event that consumed one.
type oneShotModel struct {
	set   map[Watch]bool
	spent []SpentWatch
}

func (s *oneShotModel) addEvent(z Zxid, t EventType, p string) {
	for w := range s.set {
		fires := map[WatchMode]string{DataWatch: "created deleted data", ExistsWatch: "created deleted data", ChildrenWatch: "deleted children"}[w.Mode]
		what := map[EventType]string{NodeCreated: "created", NodeDeleted: "deleted", NodeDataChanged: "data", NodeChildrenChanged: "children"}[t]
		if w.Path.String() == p && strings.Contains(fires, what) {
			delete(s.set, w)
			s.spent = append(s.spent, SpentWatch{w, t, z})
		}
	}
}

// since returns the events that SpentSince must report to a session.
func (s *oneShotModel) since(o Owner, after Zxid) (notified []string) {
	var last []SpentWatch
	for _, w := range s.spent {
		if w.Owner == o && w.Zxid > after {
			last = append(slices.DeleteFunc(last, func(l SpentWatch) bool { return l.Watch == w.Watch }), w)
		}
	}
	slices.SortFunc(last, func(a, b SpentWatch) int {
		return cmp.Or(cmp.Compare(a.Zxid, b.Zxid), strings.Compare(a.Path.String(), b.Path.String()), cmp.Compare(a.Mode, b.Mode))
	})
	for _, w := range last {
		notified = append(notified, fmt.Sprint(w.Type, w.Path, w.Mode))
	}
	return notified
}

// The event that consumed a one-shot watch stays available until its session acknowledges it, even after the event
// buffer has dropped it. Two machines that apply the same random transactions agree on these events.
func TestSpentWatchEventsOutliveTheEventBuffer(t *testing.T) {
	coverage := tally{}
	property := func(t *rapid.T) {
		m := NewMachine()
		m.SetRules(Version3Rules)
		m.Apply(transaction([]Op{create("/a"), create("/b")}))
		naive := oneShotModel{set: map[Watch]bool{}}
		names := map[string]Owner{}
		for _, name := range []string{"ann", "bob"} {
			names[name] = m.Apply(transaction([]Op{OpenSessionOp(key(name), 10_000)})).Ops[0].Session.Owner
		}
		second := FromState(m.State())
		do := func(txn *Txn) bool {
			second.Apply(txn)
			return m.Apply(txn).Code == OK
		}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			name := rapid.SampledFrom([]string{"ann", "bob"}).Draw(t, "who")
			p := rapid.SampledFrom([]string{"/a", "/b", "/"}).Draw(t, "path")
			switch rapid.IntRange(0, 11).Draw(t, "what") {
			case 0, 1, 2, 3:
				mode := rapid.SampledFrom([]WatchMode{DataWatch, ExistsWatch, ChildrenWatch, PersistentWatch}).Draw(t, "mode")
				if do(sessionTxn(name, watch(p, mode))) && mode.OneShot() {
					naive.set[Watch{path(p), mode, names[name]}] = true
				}
			case 4, 5:
				if do(transaction([]Op{set(p, "x")})) {
					naive.addEvent(m.Zxid(), NodeDataChanged, p)
				}
			case 6, 7:
				if p != "/" && do(transaction([]Op{create(p)})) {
					naive.addEvent(m.Zxid(), NodeCreated, p)
					naive.addEvent(m.Zxid(), NodeChildrenChanged, "/")
				}
			case 8:
				if p != "/" && do(transaction([]Op{remove(p)})) {
					naive.addEvent(m.Zxid(), NodeDeleted, p)
					naive.addEvent(m.Zxid(), NodeChildrenChanged, "/")
				}
			case 9:
				resetEventBuffer(m)
				resetEventBuffer(second)
				coverage["event buffer reset"]++
			case 10:
				upTo := Zxid(rapid.Uint64Range(0, uint64(m.Zxid())).Draw(t, "up to"))
				if do(sessionTxn(name, HeardOp(upTo))) {
					naive.spent = slices.DeleteFunc(naive.spent, func(w SpentWatch) bool {
						return w.Owner == names[name] && w.Zxid <= upTo && w.Zxid <= m.eventBuffer.Floor()
					})
				}
			case 11:
				if rapid.Bool().Draw(t, "whether") && do(transaction([]Op{CloseSessionOp(key(name))})) {
					maps.DeleteFunc(naive.set, func(w Watch, _ bool) bool { return w.Owner == names[name] })
					delete(names, name)
					coverage["closed"]++
				}
			}
			s := m.State()
			after := Zxid(rapid.Uint64Range(0, uint64(s.Zxid)).Draw(t, "after"))
			for name, o := range names {
				events, whole := s.SpentSince(o, after)
				var got []string
				for _, e := range events {
					got = append(got, fmt.Sprint(e.Type, e.Path, e.Watch))
				}
				if want := naive.since(o, after); !slices.Equal(got, want) || !whole {
					t.Fatalf("after zxid %d of %d, SpentSince(%s) = %q, %t, want %q, true", after, s.Zxid, name, got, whole, want)
				}
				for range s.Sessions.Spent(o) {
					coverage["kept"]++
				}
			}
			if m.Digest() != second.Digest() {
				t.Fatalf("after the same transactions, two machines have the digests %s and %s, want them equal", m.Digest(), second.Digest())
			}
		}
		if m.sessions.spent.Len() > 0 { // Other tests cover snapshots without spent watches.
			if again := reread(t, m); again.Digest() != m.Digest() || !bytes.Equal(rapidEncode(t, again.State()), rapidEncode(t, second.State())) {
				t.Fatal("the reloaded machine diverged from the original")
			}
		}
	}
	coverage.check(t, property, 20, "event buffer reset", "kept", "closed")
}

// A spent watch is a one-shot watch that has fired. Once its event leaves the event buffer, it counts towards the
// session's watch limit until it is acknowledged. Spent watches beyond the limit are dropped, and SpentSince then
// reports an incomplete result.
func TestSpentWatchesAreBounded(t *testing.T) {
	r := newRigWithNewestRules(t)
	r.do(create("/flood"), create("/a"))
	ann := r.open("ann")
	spend := func(round string) {
		for i := range MaxSessionWatches {
			r.doInSession("ann", watch(fmt.Sprint("/a/", round, i), ExistsWatch))
		}
		for i := range MaxSessionWatches {
			r.do(create(fmt.Sprint("/a/", round, i)))
		}
	}
	spend("one-")
	flood(t, r.Machine)
	r.wantCounts()
	if events, whole := r.State().SpentSince(ann, 0); len(events) != MaxSessionWatches || !whole {
		t.Errorf("SpentSince() returned %d events, complete = %t, want MaxSessionWatches and true", len(events), whole)
	}
	r.wantTxnRejected(QuotaExceeded, 0, sessionTxn("ann", watch("/a", DataWatch)))
	r.doInSession("ann", HeardOp(r.Zxid()))
	r.wantCounts()
	spend("two-")
	spend("three-")
	flood(t, r.Machine)
	r.wantCounts()
	if events, whole := r.State().SpentSince(ann, 0); len(events) != MaxSessionWatches || whole {
		t.Errorf("SpentSince() returned %d events, complete = %t, want MaxSessionWatches and false", len(events), whole)
	}
	r.doInSession("ann", HeardOp(r.Zxid()))
	r.doInSession("ann", watch("/a", DataWatch))
	r.wantCounts()
	if r.sessions.spent.Len() != 0 {
		t.Errorf("%d spent watches remain after they were acknowledged, want 0", r.sessions.spent.Len())
	}
}
