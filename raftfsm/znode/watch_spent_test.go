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

// flood does so much that the history forgets all there was, and nothing that anybody here watches.
func flood(t testing.TB, m *Machine) {
	before := m.Zxid()
	far := Path{"/flood/" + strings.Repeat("f", LegacyPathBytes-len("/flood/"))}
	ops := make([]Op, 0, LegacyTxnOps)
	for len(ops) < LegacyTxnOps {
		ops = append(ops, CreateOp(far, "", Persistent), DeleteOp(far))
	}
	for range MaxHistoryBytes/(LegacyTxnOps*LegacyPathBytes) + 2 {
		if r := m.Apply(transaction(ops)); r.Code != OK {
			t.Fatalf("the flood is refused: %s", r.Code)
		}
	}
	if floor := m.history.Floor(); floor < before {
		t.Fatalf("the history is known from %d, before the flood it was %d", floor, before)
	}
}

// forget has the history begin now, as a recovery does: it costs nothing.
func forget(m *Machine) {
	before := m.history
	m.zxid++
	m.history.resetTo(m.zxid)
	m.keepSpent(&before, &Record{Zxid: m.zxid})
}

// spending is the naive twin of what becomes of one-shot watches: who has set them, and all that ever spent one.
type spending struct {
	set   map[Watch]bool
	spent []SpentWatch
}

func (s *spending) happened(z Zxid, t EventType, p string) {
	for w := range s.set {
		fires := map[WatchMode]string{DataWatch: "created deleted data", ExistsWatch: "created deleted data", ChildrenWatch: "deleted children"}[w.Mode]
		what := map[EventType]string{NodeCreated: "created", NodeDeleted: "deleted", NodeDataChanged: "data", NodeChildrenChanged: "children"}[t]
		if w.Path.String() == p && strings.Contains(fires, what) {
			delete(s.set, w)
			s.spent = append(s.spent, SpentWatch{w, t, z})
		}
	}
}

// since is what a session has to be told.
func (s *spending) since(o Owner, after Zxid) (told []string) {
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
		told = append(told, fmt.Sprint(w.Type, w.Path, w.Mode))
	}
	return told
}

// Whatever the history has forgotten, a session that comes back can be told what spent its one-shot watches, as long as it lives and has not heard of
// it; and every member knows the same.
func TestWhatSpentAWatchIsNotForgotten(t *testing.T) {
	met := tally{}
	property := func(t *rapid.T) {
		m := NewMachine()
		m.SetRules(SecondRules)
		m.Apply(transaction([]Op{create("/a"), create("/b")}))
		naive := spending{set: map[Watch]bool{}}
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
				if do(of(name, watch(p, mode))) && mode.OneShot() {
					naive.set[Watch{path(p), mode, names[name]}] = true
				}
			case 4, 5:
				if do(transaction([]Op{set(p, "x")})) {
					naive.happened(m.Zxid(), NodeDataChanged, p)
				}
			case 6, 7:
				if p != "/" && do(transaction([]Op{create(p)})) {
					naive.happened(m.Zxid(), NodeCreated, p)
					naive.happened(m.Zxid(), NodeChildrenChanged, "/")
				}
			case 8:
				if p != "/" && do(transaction([]Op{remove(p)})) {
					naive.happened(m.Zxid(), NodeDeleted, p)
					naive.happened(m.Zxid(), NodeChildrenChanged, "/")
				}
			case 9:
				forget(m)
				forget(second)
				met["forgot"]++
			case 10:
				upTo := Zxid(rapid.Uint64Range(0, uint64(m.Zxid())).Draw(t, "up to"))
				if do(of(name, HeardOp(upTo))) {
					naive.spent = slices.DeleteFunc(naive.spent, func(w SpentWatch) bool {
						return w.Owner == names[name] && w.Zxid <= upTo && w.Zxid <= m.history.Floor()
					})
				}
			case 11:
				if rapid.Bool().Draw(t, "whether") && do(transaction([]Op{CloseSessionOp(key(name))})) {
					maps.DeleteFunc(naive.set, func(w Watch, _ bool) bool { return w.Owner == names[name] })
					delete(names, name)
					met["closed"]++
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
					t.Fatalf("after %d of %d, %s is told %q, %t; the twin tells %q", after, s.Zxid, name, got, whole, want)
				}
				for range s.Sessions.Spent(o) {
					met["kept"]++
				}
			}
			if m.Digest() != second.Digest() {
				t.Fatal("two members went two ways")
			}
		}
		if m.sessions.spent.Len() > 0 { // else the bytes are those of any history
			if again := reread(t, m); again.Digest() != m.Digest() || !bytes.Equal(rapidEncode(t, again.State()), rapidEncode(t, second.State())) {
				t.Fatal("a machine that was restored went another way")
			}
		}
	}
	met.check(t, property, 20, "forgot", "kept", "closed")
}

// Spent watches that are kept count as watches, so that they are as bounded. Where a session had more of them, it is told that it is not told all.
func TestSpentWatchesAreBounded(t *testing.T) {
	r := newRigByNewRules(t)
	r.do(create("/flood"), create("/a"))
	ann := r.open("ann")
	spend := func(round string) {
		for i := range MaxSessionWatches {
			r.by("ann", watch(fmt.Sprint("/a/", round, i), ExistsWatch))
		}
		for i := range MaxSessionWatches {
			r.do(create(fmt.Sprint("/a/", round, i)))
		}
	}
	spend("one-")
	flood(t, r.Machine)
	r.wantCounts()
	if events, whole := r.State().SpentSince(ann, 0); len(events) != MaxSessionWatches || !whole {
		t.Errorf("%d are kept, all of them: %t", len(events), whole)
	}
	r.refusesTo(QuotaExceeded, 0, of("ann", watch("/a", DataWatch)))
	r.by("ann", HeardOp(r.Zxid()))
	r.wantCounts()
	spend("two-")
	spend("three-")
	flood(t, r.Machine)
	r.wantCounts()
	if events, whole := r.State().SpentSince(ann, 0); len(events) != MaxSessionWatches || whole {
		t.Errorf("%d are kept of twice as many, all of them: %t", len(events), whole)
	}
	r.by("ann", HeardOp(r.Zxid()))
	r.by("ann", watch("/a", DataWatch))
	if r.wantCounts(); r.sessions.spent.Len() != 0 {
		t.Errorf("%d are kept that were heard of", r.sessions.spent.Len())
	}
}
