package service

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// undoScene is a machine with a history, on which reverts are planned and applied without a cluster.
type undoScene struct {
	*znode.Machine
	t *testing.T
	// withoutEvents hides the events from the planner, as if they had been evicted.
	withoutEvents bool
}

const (
	largeHistory = 32 << 20
	nullWord     = "null"
)

// dataWord returns the data of n in the notation of parseOps.
func dataWord(n *znode.Znode) string {
	if n.Null() {
		return nullWord
	}
	return n.Data()
}

func newUndoScene(t *testing.T, historyBytes int64) *undoScene {
	s := &undoScene{Machine: znode.NewMachine(), t: t}
	s.SetRules(znode.NewestRules)
	s.SetSettings(znode.Settings{HistoryBytes: historyBytes})
	return s
}

// parseOps turns words into ops: PATH=DATA is a put, +PATH=DATA creates a znode with a TTL, and PATH is a recursive delete.
// The DATA "null" stands for null data.
func parseOps(words string) (ops []znode.Op) {
	for word := range strings.FieldsSeq(words) {
		name, data, hasData := strings.Cut(word, "=")
		path := znode.MustPath(strings.TrimPrefix(name, "+"))
		isNull := data == nullWord
		if isNull {
			data = ""
		}
		switch {
		case name[0] == '+':
			ops = append(ops, znode.Op{Kind: znode.Create, Path: path, Data: data, Null: isNull, Mode: znode.PersistentWithTTL, TTL: 3_600_000})
		case hasData:
			put := znode.PutOp(path, data)
			put.Parents = true
			put.Null = isNull
			ops = append(ops, put)
		default:
			ops = append(ops, znode.Op{Kind: znode.Delete, Path: path, Recursive: true})
		}
	}
	return ops
}

// play performs steps, each of which is the words of a transaction, or "evict", which evicts all previous versions.
func (s *undoScene) play(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		if step == "evict" {
			s.SetSettings(znode.Settings{HistoryBytes: 1})
			s.SetSettings(znode.Settings{HistoryBytes: largeHistory})
		} else if r := s.Apply(&znode.Txn{Ops: parseOps(step)}); r.Code != znode.OK {
			s.t.Fatalf("the transaction %q returned %v, want ok", step, r.Code)
		}
	}
}

// undo plans the undo of a transaction, and applies it unless it is refused.
func (s *undoScene) undo(r RevertRequest) (*Revert, error) {
	s.t.Helper()
	state := *s.State()
	if s.withoutEvents {
		state.Events = znode.EventBuffer{}
	}
	r.To = znode.AtZxid(r.Transaction - 1)
	p := revertPlanner{RevertRequest: r, service: &Service{settings: Settings{}.withDefaults()}, now: newView(&state, &Caller{}), plan: &Revert{}}
	if err := (&undoPlanner{revertPlanner: &p}).planUndo(); err != nil {
		return nil, err
	}
	for _, ops := range p.plan.Transactions {
		if res := s.Apply(&znode.Txn{Ops: ops}); res.Code != znode.OK {
			s.t.Fatalf("the undo %+v returned %v for the ops %+v, want ok", r, res.Code, ops)
		}
	}
	return p.plan, nil
}

// modelZnode is the part of a znode that an undo restores. The zero value is a missing znode.
type modelZnode struct {
	exists bool
	data   string
	ttl    int64
	acl    acl.List
}

func (n modelZnode) isBlank() bool { return n.exists && (n.data == "" || n.data == nullWord) }

func (s *undoScene) model() map[znode.Path]modelZnode {
	znodes := make(map[znode.Path]modelZnode)
	for n := range s.State().Tree.All() {
		znodes[n.Path()] = modelZnode{true, dataWord(n), n.TTL(), n.ACL()}
	}
	return znodes
}

// words returns the tree in the notation of parseOps.
func (s *undoScene) words() string {
	var words []string
	for n := range s.State().Tree.All() {
		word := n.Path().String() + "=" + dataWord(n)
		if n.TTL() > 0 {
			word = "+" + word
		}
		words = append(words, word)
	}
	return strings.Join(words[1:], " ")
}

// Each case undoes the second transaction. The outcome is an error code, or else the tree and the skipped znodes.
func TestUndoIsExactOrSaysThatItIsNot(t *testing.T) {
	const expired = string(HistoryExpired)
	for _, tt := range []struct {
		name, path string
		steps      []string
		// wantWithoutEvents is empty if it equals want.
		want, wantWithoutEvents, wantPartial string
	}{
		{
			name: "a forgotten subtree whose top has returned", path: "/a", steps: []string{"/a=1 /a/b=1", "/a", "evict", "/a/new="},
			want: expired, wantPartial: "/a= /a/new= [{/a unknown_version} {/a unknown_children}]",
		},
		{
			name: "a deleted key that was forgotten before a later one", path: "/a", steps: []string{"/a/b=1 /a/c=1", "/a/b /a/d=1", "/a/c", "evict"},
			want: expired, wantPartial: "/a= [{/a unknown_children}]",
		},
		{
			name: "a replaced top", path: "/a", steps: []string{"/a=old", "/a /a=new", "evict"},
			want: expired, wantPartial: "/a=new [{/a unknown_version} {/a unknown_children}]",
		},
		{
			name: "a replaced key beside a later deletion", path: "/a", steps: []string{"/a/b=old /a/c=", "/a/b /a/b=new", "/a/c", "evict"},
			want: expired, wantPartial: "/a= /a/b=new [{/a unknown_children} {/a/b unknown_version}]",
		},
		{
			name: "a new key beside a later deletion", path: "/a", steps: []string{"/a/c=", "/a/b=new", "/a/c", "evict"},
			want: "/a= [{/a unknown_children}]", wantWithoutEvents: expired,
		},
		{
			name: "a new top beside a later deletion", path: "/a", steps: []string{"/c=", "/a/b=new", "/c", "evict"},
			want: " []", wantWithoutEvents: expired,
		},
		{
			name: "a changed key that was forgotten and has returned", path: "/a", steps: []string{"/a/b=old", "/a/b=new /a/c=", "/a/b", "evict", "/a/b=new"},
			want: expired,
		},
		{
			name: "a new key that was changed and then forgotten", path: "/a", steps: []string{"/a=", "/a/b=1 /a/b=2 /a/c=", "/a/b", "evict"},
			want: "/a= [{/a unknown_children}]", wantWithoutEvents: expired,
		},
		{
			name: "a busy key", path: "/a", steps: []string{"/a/busy=1", "/a/busy=2 /a/b=", "/a/busy=3", "evict"},
			want: expired, wantWithoutEvents: "/a= /a/busy=3 [{/a/busy unknown_version}]",
		},
		{name: "a removed TTL", path: "/a", steps: []string{"+/a=old", "/a /a=new"}, want: "+/a=old []"},
		{name: "only a new TTL", path: "/a", steps: []string{"/a=1 /a/b=1", "/a +/a=1"}, want: "/a=1 /a/b=1 []"},
		{name: "a new TTL and later children", path: "/a", steps: []string{"/a=1", "/a +/a=2", "/a/b="}, want: "+/a=1 /a/b= [{/a has_children}]"},
		{name: "a new TTL and a later value", path: "/a", steps: []string{"/a=1", "/a +/a=1", "/a=2"}, want: "bad_version"},
		{name: "a null parent that was recreated empty", path: "/a", steps: []string{"/a=null /a/b=1", "/a", "/a/lock="}, want: "/a=null /a/b=1 /a/lock= []"},
		{name: "an empty parent that was recreated null", path: "/a", steps: []string{"/a/b=1", "/a", "/a=null"}, want: "/a= /a/b=1 []"},
		{name: "a null parent that was recreated with data", path: "/a", steps: []string{"/a=null /a/b=1", "/a", "/a=1"}, want: "bad_version"},
		{name: "a parent with data that was recreated null", path: "/a", steps: []string{"/a=1 /a/b=1", "/a", "/a=null"}, want: "bad_version"},
		{name: "a parent with data that a waiter has recreated", path: "/a", steps: []string{"/a=1 /a/b=1", "/a", "/a/lock="}, want: "/a=1 /a/b=1 /a/lock= []"},
		{name: "a recreated parent that got data", path: "/a", steps: []string{"/a=1 /a/b=1", "/a", "/a/lock=", "/a=2"}, want: "bad_version"},
		{name: "a recreated parent that was emptied", path: "/a", steps: []string{"/a=1 /a/b=1", "/a", "/a/lock=", "/a="}, want: "bad_version"},
		{name: "a recreated parent that had a TTL", path: "/a", steps: []string{"+/a=1", "/a", "/a/lock="}, want: "/a=1 /a/lock= [{/a has_children}]"},
		{name: "an unused parent that had a TTL", path: "/a", steps: []string{"+/a=1", "/a", "/a/lock=", "/a/lock"}, want: "+/a=1 []"},
		{name: "an emptied key that is now null", path: "/a", steps: []string{"/a=1", "/a=", "/a=null"}, want: "bad_version"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			check := func(withoutEvents, partial bool, want string) {
				t.Helper()
				s := newUndoScene(t, largeHistory)
				s.withoutEvents = withoutEvents
				s.play(tt.steps...)
				var got string
				if plan, err := s.undo(RevertRequest{Path: znode.MustPath(tt.path), Transaction: 2, Recursive: true, Partial: partial}); err != nil {
					got = string(ErrorOf(err).Code)
				} else {
					got = fmt.Sprint(s.words(), " ", plan.Skipped)
				}
				if got != want {
					t.Errorf("the undo (without events: %t, partial: %t) gives %q, want %q", withoutEvents, partial, got, want)
				}
			}
			check(false, false, tt.want)
			check(true, false, cmp.Or(tt.wantWithoutEvents, tt.want))
			if tt.wantPartial != "" {
				check(false, true, tt.wantPartial)
			}
		})
	}
}

func TestUndoRefusesAParentThatWasRecreatedWithAnotherACL(t *testing.T) {
	root := znode.MustPath("/a")
	s := newUndoScene(t, largeHistory)
	s.play("/a=null /a/b=1", "/a", "/a=")
	s.Apply(&znode.Txn{Ops: []znode.Op{znode.SetACLOp(root, permissiveACL("ann"))}})
	if _, err := s.undo(RevertRequest{Path: root, Transaction: 2, Recursive: true}); err == nil || ErrorOf(err).Code != "bad_version" {
		t.Errorf("the undo returned %v, want bad_version", err)
	}
}

func TestUndoGivesARecreatedParentItsACLBack(t *testing.T) {
	root := znode.MustPath("/a")
	s := newUndoScene(t, largeHistory)
	s.play("/a/b=1")
	s.Apply(&znode.Txn{Ops: []znode.Op{znode.SetACLOp(root, permissiveACL("ann"))}})
	s.play("/a", "/a/lock=")
	if _, err := s.undo(RevertRequest{Path: root, Transaction: 3, Recursive: true}); err != nil {
		t.Fatalf("the undo returned %v, want nil", err)
	}
	if got := s.State().Tree.Get(root).ACL(); got != permissiveACL("ann") || s.words() != "/a= /a/b=1 /a/lock=" {
		t.Errorf("the undo left %q with the ACL %v, want both children and the earlier ACL", s.words(), got)
	}
}

// A waiter gives its own ACL to the parents that it recreates. An ACL that a person chose for the parent is still a conflict.
func TestUndoRefillsAParentThatAWaiterHasRecreatedWithItsACL(t *testing.T) {
	key, root := znode.SessionKey{1}, znode.MustPath("/a")
	entry := znode.CreateOp(znode.MustPath("/a/lock/entry"), "", znode.Ephemeral)
	entry.Parents = true
	entry.ACL = permissiveACL("waiter")
	parent := znode.CreateOp(root, "", znode.Persistent)
	parent.ACL = entry.ACL
	for byPerson, recreation := range map[bool][]znode.Op{false: {entry}, true: {parent, entry}} {
		s := newUndoScene(t, largeHistory)
		s.play("/a=1 /a/b=1", "/a")
		s.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key, 60_000)}})
		for _, op := range recreation {
			s.Apply(&znode.Txn{Ops: []znode.Op{op}, Session: &key})
		}
		_, err := s.undo(RevertRequest{Path: root, Transaction: 2, Recursive: true})
		if (err != nil) != byPerson || s.State().Tree.Get(root).ACL().IsOpen() == byPerson {
			t.Errorf("with a parent that a person has created: %t, the undo returned %v and left %q", byPerson, err, s.words())
		}
	}
}

func TestUndoOfAParentThatKeptItsNewKindCanBeRepeated(t *testing.T) {
	s := newUndoScene(t, largeHistory)
	s.play("+/a=1", "/a", "/a/lock=")
	for _, want := range []int{1, 0} {
		if plan, err := s.undo(RevertRequest{Path: znode.MustPath("/a"), Transaction: 2, Recursive: true}); err != nil || plan.Changes != want {
			t.Fatalf("the undo returned %+v, %v, want %d changes", plan, err, want)
		}
	}
}

// An ephemeral znode has no timeline, so a change of its ACL does not show that the history has forgotten a write.
func TestUndoIgnoresAChangeOfAnEphemeralsACL(t *testing.T) {
	key, ephemeral := znode.SessionKey{1}, znode.MustPath("/a/e")
	s := newUndoScene(t, largeHistory)
	s.play("/a/job=")
	for _, txn := range []*znode.Txn{
		{Ops: []znode.Op{znode.OpenSessionOp(key, 60_000)}},
		{Ops: []znode.Op{znode.CreateOp(ephemeral, "", znode.Ephemeral)}, Session: &key},
		{Ops: append(parseOps("/a/b=new"), znode.SetACLOp(ephemeral, permissiveACL("ann")))},
	} {
		if r := s.Apply(txn); r.Code != znode.OK {
			t.Fatalf("the transaction %+v returned %v, want ok", txn.Ops, r.Code)
		}
	}
	request := RevertRequest{Path: znode.MustPath("/a"), Transaction: s.State().Zxid, Recursive: true}
	s.play("/a/job", "evict")
	if _, err := s.undo(request); err != nil || s.State().Tree.Get(znode.MustPath("/a/b")) != nil {
		t.Errorf("the undo returned %v, want it to delete /a/b", err)
	}
}

// Each case undoes the second transaction, which wrote /a/b.
func TestUndoBlamesAnEarlierValueOnlyIfThereWasOne(t *testing.T) {
	const lost, unknown = "the earlier value of /a/b", "whether there was already a znode at /a/b"
	for name, tt := range map[string]struct {
		steps         []string
		withoutEvents bool
		want          string
	}{
		"an added key":                 {[]string{"/a/c=", "/a/b=new", "/a/c", "evict"}, true, unknown},
		"an added key that came again": {[]string{"/a=", "/a/b=new", "/a/b", "evict", "/a/b=new"}, false, unknown},
		"a replaced key":               {[]string{"/a/b=old", "/a/b /a/b=new", "evict"}, false, lost},
		"a changed key":                {[]string{"/a/b=old", "/a/b=new", "evict"}, true, lost},
	} {
		s := newUndoScene(t, largeHistory)
		s.withoutEvents = tt.withoutEvents
		s.play(tt.steps...)
		_, err := s.undo(RevertRequest{Path: znode.MustPath("/a/b"), Transaction: 2})
		if err == nil || !strings.Contains(ErrorOf(err).Detail, tt.want) {
			t.Errorf("%s: the undo returned %v, want an error with %q", name, err, tt.want)
		}
	}
}

// A full history evicts its oldest versions, so a recent transaction can still be undone exactly, even if its subtree has
// forgotten both values and children.
func TestARecentWriteCanBeUndoneWithAFullHistory(t *testing.T) {
	const budget = 64 << 10
	root := znode.MustPath("/a")
	for _, withoutEvents := range []bool{false, true} {
		s := newUndoScene(t, budget)
		s.withoutEvents = withoutEvents
		value := strings.Repeat("x", 400)
		churn := func(parent string, n int) {
			for i := range n {
				s.play(fmt.Sprintf("%s/kept%d=%s %[1]s/gone%[2]d=%[3]s", parent, i, value), fmt.Sprintf("%s/kept%d= %[1]s/gone%[2]d", parent, i))
			}
		}
		s.play("/a/changed=first /a/deleted/child=old /a/replaced=old", "/a/changed=old")
		early := s.State().Zxid
		churn("/a", 200)
		if _, err := s.undo(RevertRequest{Path: root, Transaction: early, Recursive: true}); err == nil || ErrorOf(err).Code != HistoryExpired {
			t.Fatalf("the undo of an early write returned %v, want %s from a full history", err, HistoryExpired)
		}

		want := s.model()
		s.play("/a/changed=new /a/deleted /a/replaced /a/replaced=new /a/created/child=new")
		recent := s.State().Zxid
		churn("/other", 5)
		plan, err := s.undo(RevertRequest{Path: root, Transaction: recent, Recursive: true})
		if err != nil || len(plan.Skipped) > 0 {
			t.Fatalf("the undo (without events: %t) returned %+v, %v, want a plan that skips nothing", withoutEvents, plan, err)
		}
		got := s.model()
		for _, znodes := range []map[znode.Path]modelZnode{got, want} {
			for path := range znodes {
				if root.Covers(path) && got[path] != want[path] {
					t.Errorf("after the undo (without events: %t), %s is %+v, want %+v", withoutEvents, path, got[path], want[path])
				}
			}
		}
	}
}

func TestUndoKeepsRestoredItemsBelowTheCounter(t *testing.T) {
	const items = "/q/n-0000000005=a /q/n-0000000007=b"
	for name, tt := range map[string]struct {
		path  string
		steps []string
	}{
		"a recreated parent":       {"/q", []string{items, "/q/n-0000000005 /q/n-0000000007", "/q", "/q="}},
		"a parent above the scope": {"/q/n-0000000007", []string{items, "/q/n-0000000005 /q/n-0000000007", "/q", "/q="}},
		"a replaced parent":        {"/q", []string{items, "/q /q="}},
	} {
		s := newUndoScene(t, largeHistory)
		s.play(tt.steps...)
		if _, err := s.undo(RevertRequest{Path: znode.MustPath(tt.path), Transaction: 2, Recursive: true}); err != nil {
			t.Fatalf("%s: the undo returned %v, want nil", name, err)
		}
		if next := s.State().Tree.Get(znode.MustPath("/q")).Created(); next <= 7 {
			t.Errorf("%s: the next number is %d, want one above 7", name, next)
		}
	}
}

func randomUndoPath(rng *rand.Rand) znode.Path {
	path := znode.Root
	for range 1 + rng.IntN(3) {
		path = path.Child([]string{"a", "b", "c"}[rng.IntN(3)])
	}
	return path
}

// randomUndoOps returns a transaction that may fail. Its values differ in size, so that the history evicts them unevenly.
func randomUndoOps(rng *rand.Rand) (ops []znode.Op) {
	for range 1 + rng.IntN(3) {
		path := randomUndoPath(rng)
		data := strings.Repeat(fmt.Sprint(rng.IntN(3)), []int{0, 1, 1, 400}[rng.IntN(4)])
		if rng.IntN(5) == 0 {
			data = nullWord
		}
		forms := []string{"%s=%s", "%s=%s", "%s=%s", "%[1]s", "%[1]s", "%s %[1]s=%s", "%s +%[1]s=%s"}
		if choice := rng.IntN(len(forms) + 1); choice < len(forms) {
			ops = append(ops, parseOps(fmt.Sprintf(forms[choice], path, data))...)
		} else {
			ops = append(ops, znode.SetACLOp(path, permissiveACL(fmt.Sprint("user", rng.IntN(2)))))
		}
	}
	return ops
}

// permissiveACL returns an ACL that allows everything, and differs for each name.
func permissiveACL(name string) acl.List {
	l, _ := acl.NewList([]acl.Entry{
		{Scheme: acl.World, Name: acl.Anyone, Perms: acl.All},
		{Scheme: acl.User, Name: name, Perms: acl.Read},
	})
	return l
}

// undoneZnode is the naive model of an undo: the parts that the transaction changed return to their earlier state.
func undoneZnode(before, after, current modelZnode) modelZnode {
	switch {
	case before == after:
		return current
	case !before.exists || !current.exists:
		return before
	}
	want := current
	if !after.exists || before.data != after.data {
		want.data = before.data
	}
	if !after.exists || before.acl != after.acl {
		want.acl = before.acl
	}
	isRecreatedParent := !after.exists && before.isBlank() && before.acl == current.acl
	if !isRecreatedParent && (!after.exists || before.ttl != after.ttl) {
		want.ttl = before.ttl
	}
	return want
}

// conflicts is the naive model of a conflict: a part that the transaction changed has changed again. A blank znode that was
// recreated blank with the same ACL is the exception.
func conflicts(before, after, current modelZnode) bool {
	switch {
	case before == after:
		return false
	case !after.exists:
		return current.exists && !(before.isBlank() && current.isBlank() && before.acl == current.acl)
	case !current.exists || current.data != after.data:
		return true
	}
	return before.exists && (before.acl != after.acl && current.acl != after.acl || before.ttl != after.ttl && current.ttl != after.ttl)
}

// modelHistory has every state of a scene, and the paths that each transaction wrote and deleted, by zxid.
type modelHistory struct {
	states  []map[znode.Path]modelZnode
	written [][]znode.Path
	deleted [][]znode.Path
	// aversions has the ACL versions of the last state.
	aversions map[znode.Path]int64
}

// record adds the last transaction of s, unless it has been added already.
func (h *modelHistory) record(s *undoScene) {
	state := s.State()
	if int(state.Zxid) < len(h.states) {
		return
	}
	var written, deleted []znode.Path
	if state.Zxid > 0 {
		records, _ := state.Events.After(state.Zxid - 1)
		for record := range records {
			for _, e := range record.Events {
				if e.Type != znode.NodeChildrenChanged {
					written = append(written, e.Path)
				}
				if e.Type == znode.NodeDeleted {
					deleted = append(deleted, e.Path)
				}
			}
		}
	}
	aversions := make(map[znode.Path]int64) // A change of an ACL has no event.
	for n := range state.Tree.All() {
		aversions[n.Path()] = int64(n.Stat().Aversion)
		if aversions[n.Path()] > h.aversions[n.Path()] {
			written = append(written, n.Path())
		}
	}
	h.aversions = aversions
	h.states = append(h.states, s.model())
	h.written = append(h.written, written)
	h.deleted = append(h.deleted, deleted)
}

// hasCause reports whether the model contains the reason that a refusal gives. Evictions are read from the machine.
func (h *modelHistory) hasCause(s *undoScene, r RevertRequest, refusal *Error) bool {
	z := int(r.Transaction)
	before, after, current := h.states[z-1], h.states[z], h.states[len(h.states)-1]
	path := znode.MustPath(cmp.Or(refusal.Path, r.Path.String()))
	says := func(text string) bool { return strings.Contains(refusal.Detail, text) }
	wrote := func(matches func(znode.Path) bool) bool { return slices.ContainsFunc(h.written[z], matches) }
	inScope := func(p znode.Path) bool { return p == r.Path || r.Recursive && r.Path.Covers(p) }
	isTransient := func(p znode.Path) bool { return !before[p].exists && !after[p].exists }
	isEvicted := func(at, depth int) bool {
		_, err := s.State().Past(path, znode.AtZxid(znode.Zxid(at)), znode.Scope{Depth: depth})
		return err != nil
	}
	hasGap := func(depth int) bool { return isEvicted(z-1, depth) || isEvicted(z, depth) }
	switch {
	case says("changed at zxid"):
		if isEvicted(z, 0) { // Without the value that the transaction wrote, any later write conflicts.
			return inScope(path) && slices.Contains(slices.Concat(h.written[z+1:]...), path)
		}
		isPending := func(p znode.Path) bool { return inScope(p) && before[p] != after[p] && before[p] != current[p] }
		return inScope(path) && conflicts(before[path], after[path], current[path]) && wrote(isPending)
	case says("has been deleted"):
		isRestored := inScope(path) && before[path].exists && !after[path].exists && !isEvicted(z-1, 0)
		needsParent := func(p znode.Path) bool { return inScope(p) && p.Parent() == path && before[p].exists }
		return !current[path].exists && !isRestored && wrote(needsParent)
	case says("as far as the history shows"):
		return !wrote(func(p znode.Path) bool { return inScope(p) && !isTransient(p) }) || hasGap(r.scope().Depth)
	case says("the earlier value of"):
		return before[path].exists && slices.Contains(h.written[z], path) && isEvicted(z-1, 0)
	case says("whether there was already a znode"):
		return hasGap(0)
	case says("a deleted child of"):
		// Without events, the deletion of a znode counts as evidence that it had children.
		isBelow := func(p znode.Path) bool { return path.Covers(p) && (p != path || s.withoutEvents) }
		// A child that the transaction first created and then deleted is in no state, but the history can forget it too.
		isNew := func(p znode.Path) bool { return isBelow(p) && !before[p].exists }
		return wrote(isBelow) && hasGap(AnyDepth) || slices.ContainsFunc(h.deleted[z], isNew)
	case says("is no longer known"):
		return isEvicted(z-1, r.scope().Depth)
	}
	return false
}

// An undo that succeeds gives every znode the state that the model predicts, except at and below the znodes of which it warns.
// An undo that is refused must give a reason that the model confirms.
// The small histories evict constantly. With the large one, no undo may lack a version.
func TestRandomUndosAreExactOrRefuseOrWarn(t *testing.T) {
	var exact, expired, warned int
	seeds := tier.Seeds(t, 100)
	for _, seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		budget := []int64{4 << 10, 8 << 10, 16 << 10, largeHistory}[seed%4]
		s := newUndoScene(t, budget)
		s.withoutEvents = rng.IntN(2) == 0
		var history modelHistory
		for range 150 {
			history.record(s)
			states := history.states
			last := len(states) - 1
			if last == 0 || rng.IntN(2) == 0 {
				s.Apply(&znode.Txn{Ops: randomUndoOps(rng)})
				continue
			}
			z := last - rng.IntN(min(last, 6))
			r := RevertRequest{Path: randomUndoPath(rng).Parent(), Transaction: znode.Zxid(z), Recursive: rng.IntN(4) > 0, Partial: rng.IntN(4) == 0}
			plan, err := s.undo(r)
			isGap := func(skipped Skipped) bool { return skipped.Reason != HasChildren }
			hasExpired := err != nil && ErrorOf(err).Code == HistoryExpired
			switch {
			case budget == largeHistory && (hasExpired || err == nil && slices.ContainsFunc(plan.Skipped, isGap)):
				t.Fatalf("seed %d: the undo %+v returned %+v, %v, want no gap in a history that has evicted nothing", seed, r, plan, err)
			case err != nil && !history.hasCause(s, r, ErrorOf(err)):
				t.Fatalf("seed %d: the undo %+v returned %v, but the model has no such cause", seed, r, err)
			case hasExpired:
				expired++
				continue
			case err != nil:
				continue
			case len(plan.Skipped) > 0:
				warned++
			default:
				exact++
			}
			got := s.model()
			for _, state := range []map[znode.Path]modelZnode{got, states[z-1], states[last]} {
				for path := range state {
					want := states[last][path]
					if path == r.Path || r.Recursive && r.Path.Covers(path) {
						want = undoneZnode(states[z-1][path], states[z][path], want)
					}
					isExcused := slices.ContainsFunc(plan.Skipped, func(skipped Skipped) bool {
						// A warning excuses a znode that is left as it is, but never one that is changed wrongly.
						return skipped.Path.Covers(path) && (got[path] == states[last][path] || skipped.Reason == HasChildren)
					})
					if got[path] != want && !isExcused {
						t.Fatalf("seed %d: after the undo %+v with the warnings %v, %s is %+.8v, want %+.8v", seed, r, plan.Skipped, path, got[path], want)
					}
				}
			}
		}
	}
	if len(seeds) >= 100 && min(exact, expired, warned) < len(seeds) {
		t.Errorf("want at least %d undos with each outcome", len(seeds))
	}
	t.Logf("%d undos were exact, %d expired and %d warned", exact, expired, warned)
}

// An undo that could restore only the data of a replaced znode can be repeated like any other.
func TestUndoOfAReplacedParentCanBeRepeated(t *testing.T) {
	s := newUndoScene(t, largeHistory)
	s.play("+/a=old", "/a /a=new")
	request := RevertRequest{Path: znode.MustPath("/a"), Transaction: s.State().Zxid, Recursive: true}
	s.play("/a/b=")
	for _, want := range []int{1, 0} {
		if plan, err := s.undo(request); err != nil || plan.Changes != want {
			t.Fatalf("the undo returned %+v, %v, want %d changes", plan, err, want)
		}
	}
}
