package znode

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"
)

// goldenSeal stands in for a session ID that is encrypted with an idempotency key.
var goldenSeal = Seal{1, 2, 3, 31: 4}

// goldenOutcomes builds the state of the golden file for format 3, with expiring znodes and every shape of outcome.
func goldenOutcomes(t testing.TB) *rig {
	r := newRig(t)
	r.at(1000).do(CreateOp(path("/c"), "", Container), CreateOp(path("/d"), "x", Container), create("/d/e"), createWithTTL("/t", 60_000))
	r.once("created", createWith("/a", "é"))
	open := OpenSessionOp(key("ann"), 10_000)
	open.Session.Seal = goldenSeal
	r.once("opened", open)
	r.onceInSession("ann", "numbered", createEphemeralSequential("/a/n-"), createSequential("/a/"), GetOp(path("/a")), ChildrenOp(path("/a")), ExistsOp(path("/b")))
	r.at(4000).once("refused", check("/a"), create("/a"), create("/b"))
	r.once("no parent", create("/no/way"))
	r.once("loaded", LoadOp(path("/l"), "", PersistentWithTTL, 5, false), LoadOp(path("/a"), "o", Persistent, 0, true),
		LoadOp(path("/c"), "", Container, 0, false), LoadOp(path("/d"), "y", Persistent, 0, true), LoadOp(path("/x/y"), "", Persistent, 0, true),
		RaiseOp(path("/l"), 300))
	// The first outcome expires now. Those of ann's live session are extended.
	r.at(603_000).once("deleted", DeleteTreeOp(path("/a")), ExistsOp(path("/l")))
	r.once("ended", CloseSessionOp(key("ann")))
	return r
}

// createWithTTL returns a create op with a TTL in milliseconds.
func createWithTTL(p string, ttl int64) Op {
	op := CreateOp(path(p), "", PersistentWithTTL)
	op.TTL = ttl
	return op
}

// once applies a transaction with an idempotency key. The transaction may fail.
func (r *rig) once(key string, ops ...Op) *Result {
	r.Helper()
	return r.applyOnce(key, transaction(ops))
}

// onceInSession is like once, but within the named session.
func (r *rig) onceInSession(name, key string, ops ...Op) *Result {
	r.Helper()
	return r.applyOnce(key, sessionTxn(name, ops...))
}

func (r *rig) applyOnce(key string, txn *Txn) *Result {
	r.Helper()
	txn.Once = NewOnce(key, txn)
	return r.Apply(r.validated(txn))
}

// A sample state encodes to the golden file of format 3. Decoding that file restores the znode modes, the TTLs and the
// stored outcomes, which are replayed unless they have expired.
func TestStateFormatThreeIsFixed(t *testing.T) {
	want := golden(t, "testdata/state-v3.hex")
	r := goldenOutcomes(t)
	if got := r.encoded(); !bytes.Equal(got, want) {
		t.Errorf("the state is written as\n%s\nand not as in the golden file\n%s", hex.Dump(got), hex.Dump(want))
	}
	s := decode(t, want)
	if s.Zxid != 9 || s.Time != 603_000 || s.Tree.Len() != 6 || s.Tree.NumDue() != 3 || s.Outcomes.Len() != 7 {
		t.Errorf("decoded zxid %d, time %d, %d znodes, %d expiring znodes and %d outcomes, want 9, 603000, 6, 3 and 7",
			s.Zxid, s.Time, s.Tree.Len(), s.Tree.NumDue(), s.Outcomes.Len())
	}
	for p, want := range map[string]Mode{"/c": Container, "/d": Container, "/d/e": Persistent, "/t": PersistentWithTTL} {
		if n := s.Tree.Get(path(p)); n == nil || n.Mode() != want {
			t.Errorf("%s is %v, want the mode %s", p, n, want)
		}
	}
	if l := s.Tree.Get(path("/l")); l.TTL() != 5 || l.Created() != 300 {
		t.Errorf("the decoded /l has a TTL of %d ms and the sequence counter %d, want 5 ms and 300", l.TTL(), l.Created())
	}

	r.Machine = FromState(s)
	res := r.onceInSession("ann", "numbered", createEphemeralSequential("/a/n-"), createSequential("/a/"), GetOp(path("/a")), ChildrenOp(path("/a")), ExistsOp(path("/b")))
	if !res.Replayed || res.Zxid != 4 || res.Code != OK || res.Ops[0].Where() != path("/a/n-0000000000") || res.Ops[2].Data() != "é" ||
		!slices.Equal(slices.Collect(res.Ops[3].Names()), []string{"0000000001", "n-0000000000"}) {
		t.Errorf("repeating a stored transaction returned %+v, want a successful replay at zxid 4 with the original path, data and child names", res)
	}
	if res := r.once("created", createWith("/a", "é")); res.Replayed || res.Code != OK {
		t.Errorf("repeating a transaction whose outcome expired returned %+v, want it to be applied again", res)
	}
	if !bytes.Equal(want, encode(t, s)) {
		t.Error("transactions on a machine modified the decoded state that it started from")
	}
}
