package znode

import (
	"bytes"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/tier"
)

// singleEntryACL returns a list that grants p to id.
func singleEntryACL(id acl.ID, p acl.Perms) acl.List {
	l, err := acl.NewList([]acl.Entry{{ID: id, Perms: p}})
	if err != nil {
		panic(err)
	}
	return l
}

// requiredPerms lists the permissions that each op needs on each znode, as in ZooKeeper's PrepRequestProcessor and
// FinalRequestProcessor. The tree contains /p, /p/c and /p/c/leaf.
var requiredPerms = []struct {
	name string
	op   Op
	of   map[string]acl.Perms // by path; no other permission is checked
}{
	{"create", create("/p/new"), map[string]acl.Perms{"/p": acl.Create}},
	{"create of an existing znode", create("/p/c"), map[string]acl.Perms{"/p": acl.Create}},
	{"sequential create", createSequential("/p/n-"), map[string]acl.Perms{"/p": acl.Create}},
	{"create with parents", Op{Kind: Create, Path: path("/p/x/y/z"), Parents: true}, map[string]acl.Perms{"/p": acl.Create}},
	{"put that creates", put("/p/new", "x"), map[string]acl.Perms{"/p": acl.Create}},
	{"put that sets", put("/p/c", "x"), map[string]acl.Perms{"/p/c": acl.Write}},
	{"set", set("/p/c", "x"), map[string]acl.Perms{"/p/c": acl.Write}},
	{"delete", remove("/p/c/leaf"), map[string]acl.Perms{"/p/c": acl.Delete}},
	{"delete of a tree", DeleteTreeOp(path("/p/c")), map[string]acl.Perms{"/p": acl.Delete, "/p/c": acl.Read | acl.Delete}},
	{"check of a version", check("/p/c", version(0)), map[string]acl.Perms{"/p/c": acl.Read}},
	{"check of presence", check("/p/c"), nil}, // Unlike in ZooKeeper, because a denial would reveal the znode's existence anyway.
	{"check of absence", absent("/p/c"), map[string]acl.Perms{"/p/c": acl.Read}},
	{"get", GetOp(path("/p/c")), map[string]acl.Perms{"/p/c": acl.Read}},
	{"children", ChildrenOp(path("/p/c")), map[string]acl.Perms{"/p/c": acl.Read}},
	{"exists", ExistsOp(path("/p/c")), map[string]acl.Perms{"/p/c": acl.Read}},
	{"set ACL", SetACLOp(path("/p/c"), singleEntryACL(acl.ID{Scheme: acl.World, Name: acl.Anyone}, acl.All&^acl.Admin)), map[string]acl.Perms{"/p/c": acl.Admin}},
	{"load that creates", LoadOp(path("/p/new"), "x", Persistent, 0, false), map[string]acl.Perms{"/p": acl.Create}},
	{"load that replaces", LoadOp(path("/p/c"), "x", Persistent, 0, true), map[string]acl.Perms{"/p/c": acl.Read | acl.Write}},
	{"load that keeps the existing znode", LoadOp(path("/p/c"), "x", Persistent, 0, false), map[string]acl.Perms{"/p/c": acl.Read}},
	{"load of an ACL", loadWithACL(path("/p/c"), "", Persistent, 0, acl.List{}, true), map[string]acl.Perms{"/p/c": acl.Read | acl.Admin}},
	{"load that keeps the existing ACL", loadWithACL(path("/p/c"), "", Persistent, 0, acl.List{}, false), map[string]acl.Perms{"/p/c": acl.Read}},
	{"raise", RaiseOp(path("/p/c"), 9), map[string]acl.Perms{"/p/c": acl.Create}},
}

// sampleIdentities pairs a digest, an ip and an x509 identity with a similar one that must not match.
var sampleIdentities = []struct{ is, isNot acl.ID }{
	{acl.DigestOf("bob", "b"), acl.DigestOf("bob", "c")},
	{acl.ID{Scheme: acl.IP, Name: "10.1.2.3"}, acl.ID{Scheme: acl.IP, Name: "10.1.2.4"}},
	{acl.ID{Scheme: acl.X509, Name: "CN=bob"}, acl.ID{Scheme: acl.X509, Name: "CN=bobby"}},
}

// One permission at a time is removed from one znode. Each op must need exactly the permissions in requiredPerms, for
// digest, ip and x509 identities. An anonymous or different identity has none of the ACL's permissions, and the
// superuser is always allowed. A denial reports the path but not the znode.
func TestPermissionMatrix(t *testing.T) {
	perms := []acl.Perms{acl.Read, acl.Write, acl.Create, acl.Delete, acl.Admin}
	for _, tt := range requiredPerms {
		for _, one := range sampleIdentities {
			for _, at := range []string{"/", "/p", "/p/c", "/p/c/leaf"} {
				for _, missing := range append(perms, 0) {
					granted := acl.All &^ missing
					for who, allowed := range map[acl.Who]bool{
						who(one.is):                    tt.of[at]&missing == 0,
						who(one.isNot):                 tt.of[at] == 0,
						"":                             tt.of[at] == 0,
						who(acl.ID{Scheme: acl.Super}): true,
					} {
						r := newRigWithNewestRules(t)
						r.do(create("/p"), create("/p/c"), create("/p/c/leaf"), SetACLOp(path(at), singleEntryACL(one.is, granted)))
						res := r.Apply(&Txn{Who: who, Ops: []Op{tt.op}})
						if (res.Code != NoAuth) != allowed {
							t.Errorf("%s with %s at %s for %s: %s, want allowed = %t for the caller %q", tt.name, granted, at, one.is, res.Code, allowed, who)
						}
						if res.Code == NoAuth && (res.Ops[0].Znode != nil || res.Ops[0].Path.String() != at) {
							t.Errorf("%s was denied at %s with the znode %v, want %s and no znode", tt.name, res.Ops[0].Path, res.Ops[0].Znode, at)
						}
					}
				}
			}
		}
	}
}

// Adding a watch needs read permission. Closing a session deletes its ephemerals regardless of ACLs.
func TestSessionsAndACLs(t *testing.T) {
	r := newRigWithNewestRules(t)
	r.open("ann")
	bob := acl.DigestOf("bob", "b")
	op := createEphemeral("/e")
	op.ACL = singleEntryACL(bob, acl.All)
	r.doInSession("ann", op)
	r.do(SetACLOp(path("/"), singleEntryACL(bob, acl.All)))
	for _, mode := range []WatchMode{DataWatch, ExistsWatch, ChildrenWatch, PersistentWatch, PersistentRecursive} {
		r.wantTxnRejected(NoAuth, 0, sessionTxn("ann", AddWatchOp(path("/e"), mode)))
		txn := sessionTxn("ann", AddWatchOp(path("/e"), mode))
		txn.Who = who(bob)
		if code := r.Apply(txn).Code; code != OK {
			t.Errorf("adding a watch of mode %s with read permission = %s, want ok", mode, code)
		}
	}
	r.do(CloseSessionOp(key("ann")))
	if r.has("/e") {
		t.Error("the ephemeral still exists after its session was closed")
	}
}

// Each op is checked against the ACL at the moment it is applied, including changes earlier in the same transaction.
// SetACL also checks and increments the aversion, and leaves the version, mzxid and pzxid unchanged.
func TestACLIsCheckedWhenEachOpIsApplied(t *testing.T) {
	r := newRigWithNewestRules(t)
	bob := acl.DigestOf("bob", "b")
	r.do(create("/a"))
	restrict := SetACLOp(path("/a"), singleEntryACL(bob, acl.All))
	r.wantRejected(NoAuth, "/a", set("/a", "1"), restrict, set("/a", "2"))
	r.do(set("/a", "1"), restrict)
	r.wantRejected(NoAuth, "/a", SetACLOp(path("/a"), acl.List{}))
	asBob := func(ops ...Op) Code { return r.Apply(&Txn{Who: who(bob), Ops: ops}).Code }
	if code := asBob(SetACLOp(path("/a"), acl.List{}, exactly(0, 1))); code != BadVersion {
		t.Errorf("SetACL with the wrong aversion = %s, want BadVersion", code)
	}
	if code := asBob(SetACLOp(path("/a"), acl.List{}, exactly(1, 1))); code != OK || r.tree.Guarded() {
		t.Errorf("SetACL to the open list = %s with Guarded() = %t, want ok and false", code, r.tree.Guarded())
	}
	if s := r.stat("/a"); s.Aversion != 2 || s.Version != 1 || s.Mzxid != 2 || s.Pzxid != 1 {
		t.Errorf("stat after two ACL changes = %+v, want aversion 2, version 1, mzxid 2 and pzxid 1", s)
	}
}

// A Load op sets an ACL only if it carries one, and changes an existing znode's ACL only with replace and a matching mode.
// Version5Rules rejects a Load with an ACL.
func TestLoadSetsACLs(t *testing.T) {
	r := newRigWithNewestRules(t)
	l, other := singleEntryACL(acl.DigestOf("bob", "b"), acl.All), singleEntryACL(acl.ID{Scheme: acl.World, Name: acl.Anyone}, acl.All&^acl.Write)
	for _, tt := range []struct {
		name     string
		op       Op
		want     Loaded
		has      acl.List
		aversion int64
	}{
		{"created", loadWithACL(path("/a"), "x", Persistent, 0, other, false), LoadedNew, other, 0},
		{"the same", loadWithACL(path("/a"), "x", Persistent, 0, other, true), LoadedSame, other, 0},
		{"no ACL in the op", LoadOp(path("/a"), "x", Persistent, 0, true), LoadedSame, other, 0},
		{"another", loadWithACL(path("/a"), "x", Persistent, 0, acl.List{}, false), LoadedKept, other, 0},
		{"another mode", loadWithACL(path("/a"), "x", Container, 0, acl.List{}, true), LoadedKept, other, 0},
		{"opened", loadWithACL(path("/a"), "x", Persistent, 0, acl.List{}, true), LoadedOver, acl.List{}, 1},
		{"data and ACL", loadWithACL(path("/a"), "y", Persistent, 0, l, true), LoadedOver, l, 2},
	} {
		res := r.do(tt.op)
		n := r.tree.Get(path("/a"))
		if res.Ops[0].Loaded != tt.want || n.ACL() != tt.has || n.Stat().Aversion != tt.aversion {
			t.Errorf("%s: effect %d, ACL %s, aversion %d, want %d, %s, %d", tt.name, res.Ops[0].Loaded, modelACL(n.ACL()), n.Stat().Aversion, tt.want, modelACL(tt.has), tt.aversion)
		}
	}
	old := newRig(t)
	old.SetRules(Version5Rules)
	old.wantRejected(BadArguments, "/a", loadWithACL(path("/a"), "", Persistent, 0, acl.List{}, false))
}

// Implicitly created parents get the new znode's ACL, even if it denies the caller permission to create children.
func TestParentsHaveTheACL(t *testing.T) {
	r := newRigWithNewestRules(t)
	l := singleEntryACL(acl.DigestOf("bob", "b"), acl.Read)
	r.do(Op{Kind: Create, Path: path("/a/b/c"), Parents: true, ACL: l})
	for _, p := range []string{"/a", "/a/b", "/a/b/c"} {
		if r.tree.Get(path(p)).ACL() != l {
			t.Errorf("%s has the ACL %s, want %s", p, modelACL(r.tree.Get(path(p)).ACL()), modelACL(l))
		}
	}
	r.wantRejected(NoAuth, "/a/b", remove("/a/b/c"))
}

// When a transaction is repeated with its idempotency key, a read is checked against the current ACL, but a write returns
// its stored outcome. A NoAuth result is not stored.
func TestReplaysAndACLs(t *testing.T) {
	r := newRigWithNewestRules(t)
	bob := acl.DigestOf("bob", "b")
	r.do(createWith("/a", "secret"))
	keyed := func(w acl.Who, key string, ops ...Op) *Result {
		txn := &Txn{Who: w, Ops: ops}
		txn.Once = NewOnce(key, txn)
		return r.Apply(txn)
	}
	keyed("", "read", check("/"), GetOp(path("/a")))
	keyed("", "write", set("/a", "secret"))
	r.do(SetACLOp(path("/a"), singleEntryACL(bob, acl.All)))
	if res := keyed("", "read", check("/"), GetOp(path("/a"))); res.Code != NoAuth || res.Failed != 1 || res.Ops[1].Found() {
		t.Errorf("replaying a read without permission = %+v, want NoAuth at op 1 and no znode", res)
	}
	if res := keyed(who(bob), "read", check("/"), GetOp(path("/a"))); !res.Replayed || res.Ops[1].Data() != "secret" {
		t.Errorf("replaying the read as bob = %+v, want the stored data", res)
	}
	if res := keyed("", "write", set("/a", "secret")); !res.Replayed || res.Code != OK {
		t.Errorf("replaying the write = %+v, want the stored success", res)
	}
	z := r.Zxid()
	if res := keyed("", "again", set("/a", "x")); res.Code != NoAuth || r.Zxid() != z {
		t.Errorf("a write without permission = %+v at zxid %d, want NoAuth and the unchanged zxid %d", res, r.Zxid(), z)
	}
	if res := keyed(who(bob), "again", set("/a", "x")); res.Code != OK || res.Replayed {
		t.Errorf("the same write with permission = %+v, want it to be applied", res)
	}
}

// goldenACLs returns a rig in which several znodes and their events share an ACL.
func goldenACLs(t testing.TB) *rig {
	r := newRigWithNewestRules(t)
	l := singleEntryACL(acl.ID{Scheme: acl.IP, Name: "10.0.0.0/8"}, acl.Read)
	r.do(Op{Kind: Create, Path: path("/a/b"), Parents: true, ACL: l}, create("/c"))
	r.do(SetACLOp(path("/c"), l))
	return r
}

// A snapshot stores a shared ACL once for all znodes, and keeps the ACLs of events. A restore keeps ACLs too, and
// damage to such a snapshot is detected.
func TestACLsSurviveSnapshotAndRestore(t *testing.T) {
	tier.Slow(t)
	r := newRigWithNewestRules(t)
	long := singleEntryACL(acl.ID{Scheme: acl.X509, Name: "CN=" + strings.Repeat("x", 500)}, acl.All)
	for _, name := range []string{"/a", "/b", "/c", "/d"} {
		op := create(name)
		op.ACL = long
		r.do(op)
	}
	s := r.State()
	s.Events.resetTo(s.Zxid)
	if b := encode(t, s); bytes.Count(b, []byte(long.Encoded())) != 1 {
		t.Errorf("the list is in the state %d times, want 1", bytes.Count(b, []byte(long.Encoded())))
	}
	again := decode(t, r.encoded())
	if again.Format() != stateVersion || again.Digest() != r.Digest() {
		t.Errorf("the decoded state has the format %d and the digest %v, want %d and %v", again.Format(), again.Digest(), stateVersion, r.Digest())
	}
	if got := again.Tree.Get(path("/c")).ACL(); got != long {
		t.Errorf("in the decoded state, /c has the ACL %s, want %s", modelACL(got), modelACL(long))
	}
	if !bytes.Equal(encode(t, again), r.encoded()) {
		t.Error("encoding the decoded state produced different bytes")
	}
	records, _ := again.Events.After(3)
	for rec := range records {
		if rec.Events[0].ACL != long || !rec.Events[1].ACL.IsOpen() {
			t.Errorf("the events of %d are %+v, want the znode's ACL on the first and none on the second", rec.Zxid, rec.Events)
		}
	}
	plain := s.Plain()
	to := newRigWithNewestRules(t)
	to.Restore(decode(t, encode(t, plain)))
	if to.tree.Get(path("/d")).ACL() != long {
		t.Error("/d lost its ACL in a restore")
	}
	checkDamageIsDetected(t, r.encoded())
}

// guarded appends the index of the znode's ACL, followed by the list itself if this is its first use.
func (r raw) guarded(number uint64, list ...string) raw {
	r[0] |= flagACL
	r = appendNums(r, number)
	for _, l := range list {
		r = appendString(r, l)
	}
	return r
}

// The decoder accepts valid ACL encodings, and rejects invalid ones even if the checksum is correct.
func TestTheDecoderValidatesACLs(t *testing.T) {
	one, other := singleEntryACL(acl.DigestOf("bob", "b"), acl.All).Encoded(), singleEntryACL(acl.ID{Scheme: acl.IP, Name: "10.0.0.0/8"}, acl.Read).Encoded()
	open := "\x01\x1f\x00\x06anyone"
	nodes := func(all ...raw) parts { return parts{nodes: all} }
	event := func(acls ...string) parts {
		var events []byte
		for _, l := range acls {
			events = appendString(append(events, rawEvent(byte(NodeCreated)|eventACL, "/a")...), l)
		}
		return parts{floor: 3, chunks: [][]byte{part(3, 5, 1, record(2, uint64(len(acls)), events))}}
	}
	a := func() raw { return leaf("=", "a", "", 5) }
	b := func() raw { return leaf("=", "b", "", 5) }
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"a list", true, nodes(a().guarded(0, one), b().guarded(0)).in(6)},
		{"two lists", true, nodes(a().guarded(0, one), b().guarded(1, other)).in(6)},
		{"a list in a format without ACLs", false, nodes(a().guarded(0, one), b().guarded(0)).in(5)},
		{"an index out of range", false, nodes(a().guarded(1, one)).in(6)},
		{"a list that is open", false, nodes(a().guarded(0, open)).in(6)},
		{"no list", false, nodes(a().guarded(0, "")).in(6)},
		{"a list cut short", false, nodes(a().guarded(0, one[:len(one)-1])).in(6)},
		{"events with a list", true, event(one, "", other, "").in(6)},
		{"an event with a list in a format without ACLs", false, event(one).in(5)},
		{"a first event that refers to the previous list", false, event("").in(6)},
		{"an event with a list that is open", false, event(open).in(6)},
		{"an ACL that changed", true, parts{floor: 3, chunks: [][]byte{part(3, 5, 1, record(2, 1, rawEvent(byte(NodeACLChanged), "/a")))}}.in(6)},
		{"an ACL change in a format without ACLs", false, parts{floor: 3, chunks: [][]byte{part(3, 5, 1, record(2, 1, rawEvent(byte(NodeACLChanged), "/a")))}}.in(5)},
	} {
		if tt.ok {
			if s := decode(t, tt.bytes); !bytes.Equal(encode(t, decode(t, encode(t, s))), encode(t, s)) {
				t.Errorf("%s: the state changed in a round trip", tt.name)
			}
			continue
		}
		wantCorrupt(t, tt.bytes, "%s", tt.name)
	}
}

func BenchmarkSetBelowACLs(b *testing.B) {
	bob := acl.DigestOf("bob", "b")
	for name, guarded := range map[string]bool{"open": false, "three ACLs deep": true} {
		b.Run(name, func(b *testing.B) {
			m := NewMachine()
			m.SetRules(NewestRules)
			txn := &Txn{Ops: []Op{set("/a/b/c", strings.Repeat("x", 256))}}
			l := acl.List{}
			if guarded {
				l, txn.Who = singleEntryACL(bob, acl.All), who(acl.ID{Scheme: acl.IP, Name: "10.1.2.3"}, bob, acl.OldDigestOf("bob", "b"))
			}
			m.Apply(&Txn{Ops: []Op{{Kind: Create, Path: path("/a/b/c"), Parents: true, ACL: l}}})
			for b.Loop() {
				if r := m.Apply(txn); r.Code != OK {
					b.Fatalf("Apply() = %s, want ok", r.Code)
				}
			}
		})
	}
}

// loadWithACL is like LoadOp, but also imports the ACL.
func loadWithACL(p Path, data string, m Mode, ttl int64, l acl.List, replace bool) Op {
	op := LoadOp(p, data, m, ttl, replace)
	op.ACL, op.WithACL = l, true
	return op
}
