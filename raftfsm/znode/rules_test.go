package znode

import (
	"bytes"
	"testing"
)

func newRigWithNewestRules(t testing.TB) *rig {
	r := newRig(t)
	r.SetRules(NewestRules)
	return r
}

// From Version3Rules on, an ephemeral put fails on a znode that its session does not own, because that znode would not be
// deleted with the session. Under Version2Rules it still succeeds, so that old logs replay unchanged.
func TestEphemeralPutOverwritesOnlyItsSessionsZnode(t *testing.T) {
	for _, rules := range []Rules{Version2Rules, Version3Rules} {
		r := newRig(t)
		r.SetRules(rules)
		r.open("ann", "bob")
		r.do(create("/lasting"), CreateOp(path("/box"), "", Container))
		r.doInSession("ann", createEphemeral("/anns"))
		r.doInSession("bob", createEphemeral("/bobs"))
		ephemeralPut := func(p string) Op { op := put(p, "new"); op.Mode = Ephemeral; return op }
		for p, refused := range map[string]bool{"/lasting": true, "/box": true, "/bobs": true, "/": true, "/anns": false, "/new": false} {
			if !refused || rules == Version2Rules {
				r.doInSession("ann", ephemeralPut(p))
				continue
			}
			res := r.wantTxnRejected(NodeExists, 0, sessionTxn("ann", ephemeralPut(p)))
			if op := res.Ops[0]; op.Znode != r.tree.Get(path(p)) || op.Path.String() != p {
				t.Errorf("the rejection returned %v at %s, want the znode at %s", op.Znode, op.Path, p)
			}
		}
		if got := r.stat("/new").EphemeralOwner; got != r.owner("ann").String() {
			t.Errorf("rules %d: /new belongs to %q, want ann's session %s", rules, got, r.owner("ann"))
		}
		r.doInSession("ann", put("/bobs", "x")) // A plain put may overwrite another session's ephemeral.
	}
}

// A tag with a czxid and AnyVersion matches every version of that znode, but not a recreated znode.
func TestTagWithOnlyACzxid(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/b"))
	z := r.Zxid()
	sameCzxid, other := Tag{AnyVersion, z}, Tag{AnyVersion, z + 1}
	r.do(check("/a", sameCzxid), set("/a", "x", sameCzxid), set("/a", "y", version(7), sameCzxid), remove("/b", sameCzxid))
	r.wantRejected(BadVersion, "/a", check("/a", other))
	r.wantRejected(BadVersion, "/a", set("/a", "x", other, version(7)))
	r.wantRejected(BadVersion, "/a", remove("/a", Tag{Version: AnyVersion}))
	r.do(remove("/a"))
	r.do(create("/a"))
	r.wantRejected(BadVersion, "/a", remove("/a", sameCzxid))
	r.do(remove("/a", Tag{AnyVersion, r.Zxid()}))
	r.do(check("/", Tag{Version: AnyVersion})) // The root's czxid is 0.
}

// The rules are the version of the state machine's behavior. They never decrease, and survive a snapshot, a restore and
// a recovery (Lift). A state with Version2Rules and a backup (Plain) use format 3, which older releases can read.
// Damage to a snapshot that records the rules is detected.
func TestTheRulesAreInTheState(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	old := r.State()
	before := r.encoded()
	r.SetRules(Version3Rules)
	r.SetRules(Version2Rules)
	s := r.State()
	if old.Rules != Version2Rules || old.Format() != 3 || s.Rules != Version3Rules || s.Format() != 5 || s.Zxid != old.Zxid || s.Digest() != old.Digest() {
		t.Errorf("rules %d, format %d, zxid %d and digest %s became %d, %d, %d and %s; want Version2Rules in format 3 to become Version3Rules in format 5, with the same zxid and digest",
			old.Rules, old.Format(), old.Zxid, old.Digest(), s.Rules, s.Format(), s.Zxid, s.Digest())
	}
	again := decode(t, r.encoded())
	if again.Rules != Version3Rules || !bytes.Equal(encode(t, again), r.encoded()) || bytes.Equal(before, r.encoded()) {
		t.Errorf("decoded rules = %d, exact round trip = %t, snapshot changed by SetRules = %t; want Version3Rules, true and true",
			again.Rules, bytes.Equal(encode(t, again), r.encoded()), !bytes.Equal(before, r.encoded()))
	}
	if lifted := s.Lift(100); lifted.Rules != Version3Rules {
		t.Errorf("rules after Lift() = %d, want Version3Rules", lifted.Rules)
	}
	plain, one, other := s.Plain(), FromState(s), FromState(s)
	one.Restore(s)
	other.Restore(decode(t, encode(t, plain)))
	if plain.Format() != s.Format() || !bytes.Equal(encode(t, one.State()), encode(t, other.State())) {
		t.Errorf("Plain() has format %d, and restores to the same state as the original = %t, want that of the state and true",
			plain.Format(), bytes.Equal(encode(t, one.State()), encode(t, other.State())))
	}
	r.Restore(old)
	if got := decode(t, r.encoded()); got.Rules != Version3Rules || got.Events.Restored() != r.Zxid() {
		t.Errorf("after restoring an old backup, rules = %d and Restored() = %d, want Version3Rules and %d", got.Rules, got.Events.Restored(), r.Zxid())
	}
	checkDamageIsDetected(t, r.encoded())
}

func TestEveryKindOfOpHasAName(t *testing.T) {
	for kind := Create; kind < kinds; kind++ {
		if kind.String() == "" {
			t.Errorf("kind %d has no name", kind)
		}
	}
}
