package znode

import (
	"bytes"
	"strings"
	"testing"
)

func openWith(l Label) Op {
	op := OpenSessionOp(key("ann"), 10_000)
	op.Session.Label = l
	return op
}

// A session keeps its label through writes and snapshots, and the digest covers the label. The label is the client's
// name and address.
func TestALabelIsPartOfTheState(t *testing.T) {
	digests := map[Digest]bool{}
	labels := []Label{{}, {Name: "::1"}, {From: "::1"}, {"büro 7", "10.0.0.7"}}
	for _, l := range labels {
		r := newRigWithNewestRules(t)
		r.do(openWith(l))
		r.doInSession("ann", createEphemeral("/a"))
		s := decode(t, r.encoded())
		if got := s.Sessions.ByKey(key("ann")).Label; got != l || s.Format() != stateVersion || s.Digest() != r.Digest() {
			t.Errorf("the label %+v is decoded as %+v, in format %d with the digest %s, want the same label, %d and %s", l, got, s.Format(), s.Digest(), stateVersion, r.Digest())
		}
		digests[s.Digest()] = true
		if l.Name != "" && l.From != "" {
			checkDamageIsDetected(t, r.encoded())
		}
	}
	if len(digests) != len(labels) {
		t.Errorf("%d digests of %d states, want a distinct digest for each", len(digests), len(labels))
	}
}

// Under Version6Rules, a session's label (its name and address) changes neither the digest nor the snapshot.
func TestOlderRulesIgnoreLabels(t *testing.T) {
	with, without := newRig(t), newRig(t)
	with.SetRules(Version6Rules)
	without.SetRules(Version6Rules)
	with.do(openWith(Label{"ann", "10.0.0.7"}))
	without.do(openWith(Label{}))
	if with.Digest() != without.Digest() || !bytes.Equal(with.encoded(), without.encoded()) || with.State().Format() != 6 {
		t.Errorf("with a label, the digest is %v, the format is %d and the snapshot is unchanged = %t, want %v, 6 and true",
			with.Digest(), with.State().Format(), bytes.Equal(with.encoded(), without.encoded()), without.Digest())
	}
}

// A label is the name and address of a session's client. Validate rejects a malformed one, and one on a CloseSession op.
func TestInvalidLabelsAreRejected(t *testing.T) {
	closing := CloseSessionOp(key("ann"))
	closing.Session.Label.Name = "ann"
	for _, op := range []Op{closing, openWith(Label{Name: strings.Repeat("x", MaxSessionNameBytes+1)}), openWith(Label{Name: "a\nb"}),
		openWith(Label{Name: "\xff"}), openWith(Label{From: "host"}), openWith(Label{From: "fe80::1%eth0"})} {
		if op.Validate() == nil {
			t.Errorf("Validate() accepted %s with the label %+v", op.Kind, op.Session.Label)
		}
	}
}

// inGeneration returns a transaction of one generation of the named session.
func inGeneration(name string, g Generation, ops ...Op) *Txn {
	txn := sessionTxn(name, ops...)
	txn.Generation = g
	return txn
}

// TakeOver increments a session's generation and sets its timeout. Transactions with any other generation then fail with
// SessionMoved, while those with the current generation or none succeed.
func TestTakeOverRejectsOlderGenerations(t *testing.T) {
	r := newRigWithNewestRules(t)
	owner := r.open("ann")
	if res := r.Apply(r.validated(inGeneration("ann", FirstGeneration, createEphemeral("/a")))); res.Code != OK {
		t.Fatalf("the first generation got %s, want ok", res.Code)
	}
	res := r.Apply(r.validated(inGeneration("ann", FirstGeneration, TakeOverOp(700))))
	if s := res.Session; res.Code != OK || s.Generation() != 2 || s.Timeout != 700 || s.Used != res.Zxid || s != r.sessions.Get(owner) {
		t.Fatalf("the takeover got %s and the session %+v, and the table has %+v; want ok and one session of generation 2 with timeout 700, last used at zxid %d",
			res.Code, s, r.sessions.Get(owner), res.Zxid)
	}

	closing := &Txn{Ops: []Op{CloseSessionOp(key("ann"))}, Generation: FirstGeneration}
	for _, txn := range []*Txn{
		inGeneration("ann", FirstGeneration, createEphemeral("/b")), inGeneration("ann", FirstGeneration, TakeOverOp(900)),
		inGeneration("ann", 3, createEphemeral("/b")), closing,
	} {
		if res := r.wantTxnRejected(SessionMoved, 0, txn); res.Session != nil {
			t.Errorf("a rejected %s of generation %d renewed the session", txn.Ops[0].Kind, txn.Generation)
		}
	}

	r.doInSession("ann", createEphemeral("/without-generation"))
	if res := r.Apply(inGeneration("ann", 2, createEphemeral("/b"))); res.Code != OK || !r.has("/a") {
		t.Errorf("the second generation got %s, and the first one's ephemeral exists = %t, want ok and true", res.Code, r.has("/a"))
	}
	closing.Generation = 2
	if res := r.Apply(closing); res.Code != OK {
		t.Errorf("closing the session in its current generation = %s, want ok", res.Code)
	}
	r.wantTxnRejected(SessionExpired, 0, inGeneration("ann", 2, TakeOverOp(700)))
}

// A client that takes over a session renews it, so an expiry that the leader proposed earlier fails with SessionUsed.
func TestTakeOverCancelsAProposedExpiry(t *testing.T) {
	r := newRigWithNewestRules(t).at(1)
	owner := r.open("ann")
	expiry := ExpireSessionOp(owner, r.sessions.Get(owner).Used, 1)
	r.doInSession("ann", TakeOverOp(700))
	r.wantTxnRejected(SessionUsed, 0, transaction([]Op{expiry}))
}

// A session's generation and its current and longest timeouts survive a snapshot. The digest covers the generation.
func TestGenerationsArePartOfTheState(t *testing.T) {
	r := newRigWithNewestRules(t)
	r.open("bob")
	owner := r.open("ann")
	for _, timeout := range []int64{900_000, 700, 800} {
		r.doInSession("ann", TakeOverOp(timeout))
	}
	s := decode(t, r.encoded())
	got := *s.Sessions.Get(owner)
	if got.Generation() != 4 || got.Timeout != 800 || got.LongestTimeout() != 900_000 || s.Digest() != r.Digest() {
		t.Errorf("decoded generation %d, timeout %d, longest timeout %d and digest %s, want 4, 800, 900000 and %s",
			got.Generation(), got.Timeout, got.LongestTimeout(), s.Digest(), r.Digest())
	}
	checkDamageIsDetected(t, r.encoded())
	got.takeovers++
	s.Sessions.update(&got)
	if s.Digest() == r.Digest() {
		t.Error("the digest does not cover the generation")
	}
}

// A takeover moves a session to a new client and increments its generation. Validate rejects either without a session,
// a generation with an idempotency key, and a takeover with another op or too short a timeout.
func TestValidateRejectsInvalidGenerationsAndTakeovers(t *testing.T) {
	keyed := inGeneration("ann", 1, create("/a"))
	keyed.Once = NewOnce("key", keyed)
	for name, txn := range map[string]*Txn{
		"no session":                 {Ops: []Op{create("/a")}, Generation: 1},
		"idempotency key":            keyed,
		"takeover without a session": transaction([]Op{TakeOverOp(700)}),
		"takeover with another op":   sessionTxn("ann", TakeOverOp(700), create("/a")),
		"timeout too short":          sessionTxn("ann", TakeOverOp(MinSessionTimeout-1)),
	} {
		if txn.Validate() == nil {
			t.Errorf("%s: Validate() = nil, want an error", name)
		}
	}
}
