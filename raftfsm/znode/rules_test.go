package znode

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
)

// newRigByNewRules is newRig of a machine that goes by the newest rules.
func newRigByNewRules(t testing.TB) *rig {
	r := newRig(t)
	r.SetRules(NewestRules)
	return r
}

// A Put that is to make an ephemeral znode changes one that is its session's. Any other would go with another session, or never: by the first rules
// it was changed all the same, and what is in an old log still does that.
func TestAPutOfAnEphemeralKeepsToItsOwn(t *testing.T) {
	for _, rules := range []Rules{FirstRules, SecondRules} {
		r := newRig(t)
		r.SetRules(rules)
		r.open("ann", "bob")
		r.do(create("/lasting"), CreateOp(path("/box"), "", Container))
		r.by("ann", fleeting("/anns"))
		r.by("bob", fleeting("/bobs"))
		fleetingPut := func(p string) Op { op := put(p, "new"); op.Mode = Ephemeral; return op }
		for p, refused := range map[string]bool{"/lasting": true, "/box": true, "/bobs": true, "/": true, "/anns": false, "/new": false} {
			if !refused || rules == FirstRules {
				r.by("ann", fleetingPut(p))
				continue
			}
			res := r.refusesTo(NodeExists, 0, of("ann", fleetingPut(p)))
			if op := res.Ops[0]; op.Znode != r.tree.Get(path(p)) || op.Path.String() != p {
				t.Errorf("the refusal shows %v at %s, not %s", op.Znode, op.Path, p)
			}
		}
		if got := r.stat("/new").EphemeralOwner; got != r.owner("ann").String() {
			t.Errorf("what was made belongs to %q", got)
		}
		r.by("ann", put("/bobs", "x")) // whoever does not ask for an ephemeral is not surprised by one
	}
}

// A czxid without a version is about the znode that was made then, whatever has become of its data.
func TestTheCzxidAlone(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/b"))
	z := r.Zxid()
	still, other := Tag{AnyVersion, z}, Tag{AnyVersion, z + 1}
	r.do(check("/a", still), set("/a", "x", still), set("/a", "y", version(7), still), remove("/b", still))
	r.refuses(BadVersion, "/a", check("/a", other))
	r.refuses(BadVersion, "/a", set("/a", "x", other, version(7)))
	r.refuses(BadVersion, "/a", remove("/a", Tag{Version: AnyVersion}))
	r.do(remove("/a"))
	r.do(create("/a"))
	r.refuses(BadVersion, "/a", remove("/a", still))
	r.do(remove("/a", Tag{AnyVersion, r.Zxid()}))
	r.do(check("/", Tag{Version: AnyVersion})) // the root is of zxid 0
}

// The rules are in the state and stay: through bytes, a restore and a recovery. As long as they are the first, older programs read it.
func TestTheRulesAreInTheState(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	old := r.State()
	before := r.encoded()
	r.SetRules(SecondRules)
	r.SetRules(FirstRules)
	s := r.State()
	if old.Rules != FirstRules || old.Format() != 3 || s.Rules != SecondRules || s.Format() != 5 || s.Zxid != old.Zxid || s.Digest() != old.Digest() {
		t.Errorf("rules %d in format %d, then %d in %d", old.Rules, old.Format(), s.Rules, s.Format())
	}
	again := decode(t, r.encoded())
	if again.Rules != SecondRules || !bytes.Equal(encode(t, again), r.encoded()) || bytes.Equal(before, r.encoded()) {
		t.Errorf("they are read as %d", again.Rules)
	}
	if lifted := s.Lift(100); lifted.Rules != SecondRules {
		t.Errorf("recovered, they are %d", lifted.Rules)
	}
	plain, one, other := s.Plain(), FromState(s), FromState(s)
	one.Restore(s)
	other.Restore(decode(t, encode(t, plain)))
	if plain.Format() != 3 || !bytes.Equal(encode(t, one.State()), encode(t, other.State())) {
		t.Errorf("plain, it is in format %d, or is restored as another", plain.Format())
	}
	r.Restore(old)
	if got := decode(t, r.encoded()); got.Rules != SecondRules || got.History.Restored() != r.Zxid() {
		t.Errorf("restored from an old backup, they are %d", got.Rules)
	}
	damage(t, r.encoded())
}

func TestEveryKindOfOpHasARowWithItsRules(t *testing.T) {
	// The kinds are numbered in the order of their introduction. These are the first ones of their rules.
	introduced := map[Kind]Rules{Heard: SecondRules, SetACL: FourthRules, SetQuota: SeventhRules, RecordTokenUse: EighthRules, CheckDocument: Version12Rules}
	want := FirstRules
	for kind := Create; kind < kinds; kind++ {
		want = max(want, introduced[kind])
		txn := Txn{Ops: []Op{{Kind: kind}}}
		if got := txn.RequiredRules(); got != want || kind.String() == "" {
			t.Errorf("kind %d has the name %q and requires rules %d, want a name and rules %d", kind, kind, got, want)
		}
	}
}

// A member of cluster version 9 decodes at most 64 identities in 4,112 bytes, including four bytes before each name.
func TestManyIdentitiesRequireVersion10(t *testing.T) {
	for _, c := range []struct {
		count, nameBytes int
		want             Rules
	}{{64, 1, AccountRules}, {65, 1, Version10Rules}, {16, 253, AccountRules}, {9, 453, Version10Rules}} {
		who, err := acl.NewWho(slices.Repeat([]acl.ID{{Scheme: acl.Group, Name: strings.Repeat("g", c.nameBytes)}}, c.count)...)
		txn := Txn{Who: who, Ops: []Op{create("/a")}}
		if got := txn.RequiredRules(); err != nil || got != c.want {
			t.Errorf("%d names of %d bytes: RequiredRules() = %d, %v; want %d", c.count, c.nameBytes, got, err, c.want)
		}
	}
}

func TestABackupThatNamesExternalIdentitiesNeedsTheEighthRules(t *testing.T) {
	super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	for _, id := range []acl.ID{{Scheme: acl.SASL, Name: "kafka"}, {Scheme: acl.Group, Name: "sso:pay"}} {
		l := guard(id, acl.All)
		for _, op := range []Op{{Kind: Put, Path: path("/a"), ACL: l}, SetPolicyOp(path("/a"), l)} {
			r := accountRig(t)
			r.Apply(&Txn{Who: super, Ops: []Op{op}})
			backup := decode(t, encode(t, r.State().Plain()))
			if backup.Rules != EighthRules || !backup.namesExternal() {
				t.Errorf("%s with %s: the backup has rules %d, want %d and the ACL", op.Kind, id, backup.Rules, EighthRules)
			}
		}
	}
}
