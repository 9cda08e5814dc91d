package znode

import (
	"bytes"
	"iter"
	"math"
	"reflect"
	"slices"

	"pgregory.net/rapid"
)

// compareResult applies txn to the model and compares the two results.
func compareResult(t *rapid.T, got *Result, model *naiveModel, txn *Txn) {
	want := model.apply(txn)
	if got.Code.String() != want.code || got.Failed != want.failed || int64(got.Zxid) != want.zxid || got.Replayed != want.replayed || got.Gone != want.gone ||
		len(got.Ops) != len(want.ops) {
		t.Fatalf("Apply() = %s at op %d of %d, zxid %d, replayed %t, gone %t; the model has %s at op %d of %d, zxid %d, replayed %t, gone %t", got.Code,
			got.Failed, len(got.Ops), got.Zxid, got.Replayed, got.Gone, want.code, want.failed, len(want.ops), want.zxid, want.replayed, want.gone)
	}
	for i := range want.ops {
		if want.code != "ok" && i != want.failed {
			// The other ops were rolled back, and their results are not stored for a replay.
			if !got.Replayed && got.Ops[i].Code.String() != want.ops[i].code {
				t.Fatalf("op %d of a rejected transaction returned %s, but the model has %s", i, got.Ops[i].Code, want.ops[i].code)
			}
			continue
		}
		compareOp(t, i, &got.Ops[i], &want.ops[i], &txn.Ops[i])
	}
}

func compareOp(t *rapid.T, i int, g *OpResult, w *modelResult, op *Op) {
	if g.Code.String() != w.code || g.Created != w.created || g.Deleted != w.deleted || g.Loaded != w.loaded || g.Seal != w.seal {
		t.Fatalf("op %d, %s, returned %+v, but the model has %+v", i, op.Kind, g, w)
	}
	if w.at != "" && g.Path.String() != w.at {
		t.Fatalf("op %d: %s arose at %s, but in the model at %s", i, g.Code, g.Path, w.at)
	}
	if g.Session != nil && int64(g.Session.Owner) != w.session || g.Session == nil && w.session != 0 {
		t.Fatalf("op %d: its session is %+v, the model's %d", i, g.Session, w.session)
	}
	if g.Found() != (w.path != "") {
		t.Fatalf("op %d returned the znode %v, but the model has %q", i, g.Znode, w.path)
	}
	if w.path == "" {
		return
	}
	mode, ttl := g.Mode()
	wantMode, wantTTL := w.node.mode()
	if g.Where().String() != w.path || g.Stat() != w.stat || mode != wantMode || ttl != wantTTL {
		t.Fatalf("op %d returned %s with stat %+v, mode %s and TTL %d\nthe model has %s with stat %+v, mode %s and TTL %d", i, g.Where(), g.Stat(), mode, ttl, w.path, w.stat, wantMode, wantTTL)
	}
	if g.Code == OK && op.Kind == Get && g.Data() != w.node.data || g.Znode != nil && g.Znode.Data() != w.node.data {
		t.Fatalf("op %d: the data is %q, but the model has %q", i, g.Data(), w.node.data)
	}
	if g.Code == OK && (op.Kind == Children || op.Kind == AddWatch && op.Session.Watch == ChildrenWatch) {
		if listed := slices.Collect(g.Names()); !slices.Equal(listed, w.listed) {
			t.Fatalf("op %d: the children are %q, but the model has %q", i, listed, w.listed)
		}
	} else if g.Tree != nil {
		t.Fatalf("op %d returned a tree although it lists no children", i)
	}
}

func compareState(t *rapid.T, m *Machine, model *naiveModel) {
	s := m.State()
	compareTree(t, s, model)
	compareSessions(t, s.Sessions, model)
	compareEventBuffer(t, &s.Events, model)
	compareOutcomes(t, m, model)
}

// compareOutcomes compares the stored outcomes with the model, and checks their index.
func compareOutcomes(t *rapid.T, m *Machine, model *naiveModel) {
	s := m.State()
	var got []modelOutcome
	last, size := map[[16]byte]outcome{}, 0
	for o, b := range s.Outcomes.all() {
		got = append(got, modelOutcome{key: o.key, zxid: int64(o.zxid), due: o.due, owner: int64(o.owner)})
		last[o.key] = o
		size += len(b)
	}
	var want []modelOutcome
	for _, o := range model.outcomes {
		want = append(want, modelOutcome{key: o.key, zxid: o.zxid, due: o.due, owner: o.owner})
	}
	if !reflect.DeepEqual(got, want) || s.Outcomes.Len() != len(got) || s.Outcomes.Bytes() != size {
		t.Fatalf("Len() = %d, Bytes() = %d and the outcomes are %+v\nwant %d, %d and the model's %+v", s.Outcomes.Len(), s.Outcomes.Bytes(), got, len(want), size, want)
	}
	for k, o := range last {
		if found, ok := m.outcomes.find(k); !ok || !reflect.DeepEqual(found, o) {
			t.Fatalf("the latest outcome of a key is %+v, but find() = %+v, %t", o, found, ok)
		}
	}
	if len(m.outcomes.byKey) != len(last) {
		t.Fatalf("the index has %d keys, want %d", len(m.outcomes.byKey), len(last))
	}
}

func compareTree(t *rapid.T, s *State, model *naiveModel) {
	if int64(s.Zxid) != model.zxid || s.Tree.Len() != len(model.nodes) || s.Tree.Bytes() != model.bytes() {
		t.Fatalf("zxid %d, %d znodes, %d bytes; the model %d, %d, %d",
			s.Zxid, s.Tree.Len(), s.Tree.Bytes(), model.zxid, len(model.nodes), model.bytes())
	}
	var all []string
	for n := range s.Tree.All() {
		all = append(all, n.Path().String())
	}
	if !slices.Equal(all, model.paths()) {
		t.Fatalf("the tree is %q, the model's %q", all, model.paths())
	}
	if s.Tree.Guarded() != model.guarded() {
		t.Fatalf("Guarded() = %t, but the model has %t", s.Tree.Guarded(), model.guarded())
	}
	compareDueAndSubtree(t, s.Tree, model)
	for _, p := range all {
		n := s.Tree.Get(path(p))
		if n == nil || n.Data() != model.nodes[p].data || n.Type().String() != model.nodes[p].valueType || n.Stat() != model.stat(p) || modelACL(n.ACL()) != model.nodes[p].acl {
			t.Fatalf("%s is %+v, but the model has %+v with the stat %+v", p, n, model.nodes[p], model.stat(p))
		}
		if n.WasAttempted() != model.wasAttempted(p) {
			t.Fatalf("WasAttempted() of %s = %t, but the model has %+v", p, n.WasAttempted(), model.nodes[p])
		}
		want := model.children(p)
		after := rapid.SampledFrom(append([]string{"", "a!", "b"}, want...)).Draw(t, "after")
		all := slices.Clone(want)
		want = slices.DeleteFunc(want, func(name string) bool { return name <= after })
		compareRank(t, s.Tree, path(p), after, all, len(all)-len(want))
		if got := names(s.Tree.Children(path(p), after)); !slices.Equal(got, want) {
			t.Fatalf("the children of %s after %q are %q, but the model has %q", p, after, got, want)
		}
	}
}

// compareDueAndSubtree compares the expiring znodes and one random subtree with the model.
func compareDueAndSubtree(t *rapid.T, tree *Tree, model *naiveModel) {
	then := model.time + int64(rapid.IntRange(-1000, 400_000).Draw(t, "then"))
	if got, want := pathsIn(tree.Due(then)), model.duePaths(then); !slices.Equal(got, want) {
		t.Fatalf("Due(%d) = %q, but the model has %q", then, got, want)
	}
	if got, want := tree.NumDue(), len(model.duePaths(math.MaxInt64)); got != want {
		t.Fatalf("NumDue() = %d, but the model has %d", got, want)
	}
	p := rapid.SampledFrom(model.paths()).Draw(t, "top")
	if got, want := pathsIn(tree.Subtree(path(p))), model.below(p); !slices.Equal(got, want) {
		t.Fatalf("below %s there are %q, but the model has %q", p, got, want)
	}
}

func pathsIn(nodes iter.Seq[*Znode]) (paths []string) {
	for n := range nodes {
		paths = append(paths, n.Path().String())
	}
	return paths
}

func rapidEncode(t *rapid.T, s *State) []byte {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatalf("Encode() = %v, want nil", err)
	}
	return b.Bytes()
}

func compareSessions(t *rapid.T, s *Sessions, model *naiveModel) {
	if s.Len() != len(model.sessions) || s.ended.Len() != len(model.ended) || len(s.tombstones) != len(model.ended) {
		t.Fatalf("there are %d live sessions, %d ended sessions and %d tombstones, but the model has %d live and %d ended sessions",
			s.Len(), s.ended.Len(), len(s.tombstones), len(model.sessions), len(model.ended))
	}
	ephemerals, watches := 0, map[modelWatch]bool{}
	for k, want := range model.sessions {
		o := Owner(want.owner)
		got := s.ByKey(k)
		if got == nil || *got != (Session{Key: k, Owner: o, Timeout: want.timeout, Opened: want.opened, Used: Zxid(want.used), Label: Label{}}) || s.Get(o) != got || s.EndedByKey(k) != nil {
			t.Fatalf("session %s is %+v by key and %+v by owner, with the tombstone %+v; want the model's %+v for both, and no tombstone", o, got, s.Get(o), s.EndedByKey(k), want)
		}
		if got, want := pathsOf(s, o), model.ephemerals(want.owner); !slices.Equal(got, want) {
			t.Fatalf("session %s has the ephemerals %q, but the model has %q", o, got, want)
		}
		ephemerals += len(pathsOf(s, o))
		for w := range s.Watches(o) {
			watches[modelWatch{int64(w.Owner), w.Path.String(), w.Mode.String()}] = true
		}
	}
	at := 0
	for _, p := range samplePaths() {
		for w := range s.WatchesAt(path(p)) {
			at++
			if w.Path.String() != p || !watches[modelWatch{int64(w.Owner), p, w.Mode.String()}] {
				t.Fatalf("WatchesAt(%s) yields the unexpected watch %+v", p, w)
			}
		}
	}
	for _, w := range model.watches {
		if !watches[w] {
			t.Fatalf("the watch %+v is missing", w)
		}
	}
	if n := len(model.watches); len(watches) != n || at != n || s.NumWatches() != n || s.byPath.Len() != n || s.NumEphemerals() != ephemerals {
		t.Fatalf("Watches() yields %d watches, WatchesAt() %d, NumWatches() = %d and byPath has %d, want %d each; NumEphemerals() = %d, want %d",
			len(watches), at, s.NumWatches(), s.byPath.Len(), n, s.NumEphemerals(), ephemerals)
	}
	for i, want := range model.ended {
		got := s.Ended(Owner(want.owner))
		if got == nil || got != s.tombstones[i] || got != s.EndedByKey(want.key) || s.ByKey(want.key) != nil ||
			got.Reason.String() != want.reason || int64(got.Zxid) != want.zxid || got.Time != want.time {
			t.Fatalf("ended session %d is %+v by owner, %+v by key and %+v in the tombstone list, and live = %t; want the model's %+v for each, and false",
				want.owner, got, s.EndedByKey(want.key), s.tombstones[i], s.ByKey(want.key) != nil, want)
		}
	}
}

// compareEventBuffer compares a random suffix of the event buffer with the model, which never evicts records.
func compareEventBuffer(t *rapid.T, h *EventBuffer, model *naiveModel) {
	floor := max(h.Floor(), Zxid(model.began))
	want := model.records
	for len(want) > 0 && want[0].zxid <= int64(floor) {
		want = want[1:]
	}
	after := Zxid(rapid.Uint64Range(uint64(floor), uint64(model.zxid)).Draw(t, "after"))
	for len(want) > 0 && want[0].zxid <= int64(after) {
		want = want[1:]
	}
	records, whole := h.After(after)
	if !whole {
		t.Fatalf("After(%d) is incomplete, although the floor is %d", after, floor)
	}
	for rec := range records {
		if len(want) == 0 {
			t.Fatalf("the event buffer has a record of zxid %d, but the model has none", rec.Zxid)
		}
		got := modelRecord{zxid: int64(rec.Zxid)}
		for _, e := range rec.Events {
			got.events = append(got.events, modelEvent{e.Type.String(), e.Path.String(), e.Cause.String(), modelEventACL(&e)})
		}
		for _, notified := range rec.Told {
			got.notified = append(got.notified, modelNotification{int64(notified.Owner), int64(notified.Event)})
		}
		if !reflect.DeepEqual(got, want[0]) {
			t.Fatalf("After(%d) yields the record %+v\nthe model has %+v", after, got, want[0])
		}
		want = want[1:]
	}
	if len(want) > 0 {
		t.Fatalf("After(%d) lacks the model's record of zxid %d", after, want[0].zxid)
	}
}
