package znode

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/tests/tier"
)

// wantReplay checks that again is a replay of first, and that the state still equals before.
func (r *rig) wantReplay(first, again *Result, before []byte) {
	r.Helper()
	if !again.Replayed || again.Code != first.Code || again.Failed != first.Failed || again.Zxid != first.Zxid || len(again.Ops) != len(first.Ops) {
		r.Fatalf("the retry returned %+v\nwant a replay of %+v", again, first)
	}
	for i := range first.Ops {
		one, two := &first.Ops[i], &again.Ops[i]
		if first.Code != OK && i != first.Failed {
			continue // The results of the other ops are not stored.
		}
		if one.Code != two.Code || one.Found() != two.Found() || one.Created != two.Created || one.Deleted != two.Deleted || one.Seal != two.Seal {
			r.Errorf("op %d of the replay = %+v, want %+v", i, two, one)
		} else if one.Found() && (one.Where() != two.Where() || one.Stat() != two.Stat()) {
			r.Errorf("op %d of the replay = %s %+v, want %s %+v", i, two.Where(), two.Stat(), one.Where(), one.Stat())
		}
	}
	if !bytes.Equal(before, r.encoded()) {
		r.Error("the replay changed the state")
	}
}

// The retry changes nothing and returns the original result, even after later writes, a reload from a snapshot, or the
// end of its session.
func TestRetryWithAnIdempotencyKeyReplaysTheFirstResult(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	r.do(create("/q"))
	first := r.at(1000).onceInSession("ann", "k", createSequential("/q/n-"), createEphemeral("/e"), set("/q", "x"))
	if first.Code != OK || first.Replayed || first.Zxid != 3 || first.Session == nil || first.Session.Used != 3 {
		t.Fatalf("the first attempt = %+v with the session %+v, want it applied at zxid 3, and the session last used at zxid 3", first, first.Session)
	}
	r.do(set("/q", "y"))
	r.do(create("/q/later"), remove("/q/n-0000000000"))
	before := r.encoded()
	r.wantReplay(first, r.onceInSession("ann", "k", createSequential("/q/n-"), createEphemeral("/e"), set("/q", "x")), before)

	t.Log("the outcome survives a reload and the end of the session")
	r.Machine = FromState(decode(t, before))
	r.wantReplay(first, r.onceInSession("ann", "k", createSequential("/q/n-"), createEphemeral("/e"), set("/q", "x")), before)
	r.do(CloseSessionOp(key("ann")))
	r.wantReplay(first, r.onceInSession("ann", "k", createSequential("/q/n-"), createEphemeral("/e"), set("/q", "x")), r.encoded())
}

// A rejected transaction with an idempotency key uses a zxid but leaves the tree unchanged. A retry replays the
// rejection even if it would now succeed.
func TestRejectionsAreStoredAndReplayed(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	tree := func() []byte { return znodesOf(encodeWithoutOutcomes(r)) }
	before := tree()
	first := r.once("k", createSequential("/n"), create("/a"), create("/b"))
	if first.Code != NodeExists || first.Failed != 1 || first.Zxid != 2 || r.Zxid() != 2 || r.last() != nil {
		t.Fatalf("the first attempt = %+v, and the machine has zxid %d and the record %+v, want NodeExists at op 1, zxid 2 for both, and no record", first, r.Zxid(), r.last())
	}
	if !bytes.Equal(before, tree()) {
		t.Error("the rejected transaction changed the tree")
	}
	r.do(remove("/a"))
	again := r.once("k", createSequential("/n"), create("/a"), create("/b"))
	r.wantReplay(first, again, r.encoded())
	if got := codesOf(again); !slices.Equal(got, []Code{OK, NodeExists, RolledBack}) || again.Ops[1].Path != path("/a") {
		t.Errorf("the replay has the codes %v at %s, want OK, NodeExists and RolledBack at /a", got, again.Ops[1].Path)
	}

	t.Log("rejections for a missing parent and for a missing session are replayed with their paths")
	for _, txn := range []*Txn{transaction([]Op{create("/no/way")}), sessionTxn("ann", create("/x"))} {
		first := r.applyOnce("for "+txn.Ops[0].Path.String(), txn)
		again := r.Apply(txn)
		r.wantReplay(first, again, r.encoded())
		if again.Ops[0].Path != first.Ops[0].Path || again.Code == OK {
			t.Errorf("the replay = %s at %s, want a rejection at %s", again.Code, again.Ops[0].Path, first.Ops[0].Path)
		}
	}
	r.wantNext("/n", "/n0000000001")
}

// encodeWithoutOutcomes encodes the state without outcomes and with a fixed zxid and time.
func encodeWithoutOutcomes(r *rig) []byte {
	s := *r.State()
	s.Zxid, s.Time, s.Outcomes = 99, 99, Outcomes{}
	return encode(r.TB, &s)
}

// A transaction that reuses an idempotency key with different ops or in a different session fails with
// IdempotencyMismatch, and changes nothing.
func TestReusingAKeyForAnotherTransactionIsRejected(t *testing.T) {
	r := newRig(t)
	r.open("ann", "bob")
	r.once("k", create("/a"))
	before, zxid := r.encoded(), r.Zxid()
	for _, txn := range []*Txn{
		transaction([]Op{create("/b")}), transaction([]Op{create("/a"), create("/b")}), transaction([]Op{put("/a", "")}), sessionTxn("ann", create("/a")),
	} {
		res := r.applyOnce("k", txn)
		if res.Code != IdempotencyMismatch || res.Failed != 0 || res.Replayed || res.Zxid != zxid || len(res.Ops) != len(txn.Ops) {
			t.Errorf("Apply(%v) = %+v, want IdempotencyMismatch at op 0 and the unchanged zxid %d", txn.Ops, res, zxid)
		}
	}
	if !bytes.Equal(before, r.encoded()) {
		t.Error("a mismatched transaction changed the state")
	}
}

// A retry of OpenSession carries a new session ID. It gets the first session and its sealed ID instead of a second session.
func TestSessionIsOpenedOnce(t *testing.T) {
	r := newRig(t)
	ask := func(name string, seal Seal) *Result {
		op := OpenSessionOp(key(name), 10_000)
		op.Session.Seal = seal
		return r.at(1000).once("k", op)
	}
	first := ask("ann", goldenSeal)
	again := ask("another id", Seal{9})
	r.wantReplay(first, again, r.encoded())
	if s := again.Ops[0].Session; again.Ops[0].Seal != goldenSeal || s.Key != key("ann") || s.Owner != 1 || s.Timeout != 10_000 || s.Opened != 1000 {
		t.Errorf("the replay returned the session %+v and the seal %v, want %+v and %v", s, again.Ops[0].Seal, first.Ops[0].Session, goldenSeal)
	}
	if r.sessions.Len() != 1 || r.sessions.ByKey(key("another id")) != nil {
		t.Errorf("there are %d sessions, and the retry's ID maps to %+v, want only the first session", r.sessions.Len(), r.sessions.ByKey(key("another id")))
	}
}

// An outcome is the stored result of a write with an idempotency key. It is replayed for ten minutes of log time, or
// while its session is alive. An expired outcome is ignored even if it is still stored.
func TestOutcomesExpireUnlessTheirSessionIsAlive(t *testing.T) {
	r := newRig(t)
	r.at(1000).once("nobody's", create("/a"))
	r.open("ann")
	r.onceInSession("ann", "ann's", create("/b"))
	open := OpenSessionOp(key("bob"), 10_000)
	open.Session.Seal = goldenSeal
	r.once("bob", open)

	r.at(1000 + OutcomeTime)
	if !r.once("nobody's", create("/a")).Replayed {
		t.Error("the outcome expired before OutcomeTime had passed")
	}
	r.at(1000 + OutcomeTime + 1)
	if r.State().Outcomes.Len() != 3 {
		t.Fatalf("%d outcomes are stored, want all 3 until a new one evicts the expired one", r.State().Outcomes.Len())
	}
	if res := r.once("nobody's", create("/a")); res.Replayed || res.Code != NodeExists {
		t.Errorf("a retry after the expiry = %+v, want NodeExists without a replay", res)
	}
	if got := r.State().Outcomes.Len(); got != 3 {
		t.Errorf("%d outcomes are stored, want 3: two of live sessions and the new one", got)
	}

	const later = 3_600_000
	for now := int64(2 * OutcomeTime); now < later; now += 1000 {
		r.at(now).once(fmt.Sprint(now), check("/"))
	}
	if write, opening := r.onceInSession("ann", "ann's", create("/b")).Replayed, r.once("bob", open).Replayed; !write || !opening {
		t.Errorf("after an hour, Replayed = %t for a write in a live session and %t for the opening of one, want true for both", write, opening)
	}
	if got := r.State().Outcomes.Len(); got != OutcomeTime/1000+1+2 {
		t.Errorf("%d outcomes are kept, want %d", got, OutcomeTime/1000+3)
	}

	t.Log("after its session ends, an outcome expires at the end of its current extension")
	r.do(CloseSessionOp(key("ann")))
	for now := int64(later); now <= later+2*OutcomeTime; now += 1000 {
		r.at(now).once(fmt.Sprint(now), check("/"))
	}
	if res := r.onceInSession("ann", "ann's", create("/b")); res.Replayed || res.Code != SessionExpired {
		t.Errorf("a retry long after the session ended = %+v, want SessionExpired without a replay", res)
	}
	if !r.once("bob", open).Replayed {
		t.Error("the outcome of bob's live session expired")
	}
}

// An outcome is the stored result of a write with an idempotency key. Storing a new one evicts at most
// evictionsPerOutcome expired ones.
func TestExpiredOutcomesAreEvictedGradually(t *testing.T) {
	r := newRig(t)
	const backlog = 3*evictionsPerOutcome + 5
	for i := range backlog {
		r.at(0).once(fmt.Sprint(i), check("/"))
	}
	r.at(OutcomeTime + 1)
	for i, want := range []int{backlog - 15, backlog - 30, backlog - 45, 4, 5} {
		r.once(fmt.Sprint("later ", i), check("/"))
		if got := r.State().Outcomes.Len(); got != want {
			t.Errorf("after %d new outcomes, %d are stored, want %d", i+1, got, want)
		}
	}
}

// An outcome is the stored result of a write with an idempotency key. Storing one more than MaxOutcomes evicts the
// oldest, even if its session is alive, so a retry of that write is no longer replayed.
func TestTheOldestOutcomeIsEvictedBeyondMaxOutcomes(t *testing.T) {
	tier.Slow(t)
	r := newRig(t)
	open := OpenSessionOp(key("ann"), 10_000)
	r.once("ann's", open)
	txn := transaction([]Op{check("/")})
	txn.Once = NewOnce("", txn)
	keyFor := func(i int) (key [16]byte) {
		copy(key[:], fmt.Sprintf("%016d", i))
		return key
	}
	again := func(i int) *Result {
		txn.Once.Key = keyFor(i)
		return r.Apply(txn)
	}
	again(0)
	one, _ := r.outcomes.find(keyFor(0))
	for i := 1; i < MaxOutcomes-1; i++ { // Storing them directly is faster than Apply.
		one.key = keyFor(i)
		r.outcomes.store(noClient, one)
	}
	n := r.State().Outcomes.Len()
	if oldest, second := r.once("ann's", open).Replayed, again(0).Replayed; n != MaxOutcomes || !oldest || !second {
		t.Errorf("at the limit, %d outcomes are stored, and Replayed = %t and %t for the two oldest, want %d, true and true", n, oldest, second, MaxOutcomes)
	}
	again(MaxOutcomes)
	n = r.State().Outcomes.Len()
	if oldest := r.once("ann's", open).Replayed; n != MaxOutcomes || oldest {
		t.Errorf("beyond the limit, %d outcomes are stored, and Replayed = %t for the oldest, want %d and false", n, oldest, MaxOutcomes)
	}
	for i := range 3 {
		if again(i+3).Replayed != true {
			t.Errorf("outcome %d was evicted, want a replay", i+3)
		}
	}
	if got := decode(t, r.encoded()).Outcomes.Len(); got != MaxOutcomes {
		t.Errorf("the snapshot has %d outcomes, want MaxOutcomes", got)
	}
}

// When the stored results of transactions with idempotency keys exceed MaxOutcomeBytes, a retry of the oldest is no
// longer replayed. A retry of the newest still returns the data that it read.
func TestTheOldestOutcomesAreEvictedBeyondMaxOutcomeBytes(t *testing.T) {
	r := newRig(t)
	r.do(createWith("/a", strings.Repeat("x", MaxKeptReadBytes-1000)))
	read := func(i int) *Result { return r.once(fmt.Sprint(i), GetOp(path("/a"))) }
	read(0)
	one := r.State().Outcomes.Bytes()
	n := MaxOutcomeBytes/one + 1
	for i := range n {
		read(i)
	}
	o := r.State().Outcomes
	if o.Bytes() > MaxOutcomeBytes || o.Bytes() < MaxOutcomeBytes-one || o.Len() >= n {
		t.Errorf("%d outcomes of %d bytes are kept, want fewer than %d, of %d to %d bytes", o.Len(), o.Bytes(), n, MaxOutcomeBytes-one, MaxOutcomeBytes)
	}
	if res := read(n - 1); !res.Replayed || len(res.Ops[0].Data()) != MaxKeptReadBytes-1000 {
		t.Error("the newest outcome was not replayed with its data")
	}
	if read(0).Replayed {
		t.Error("the oldest outcome was not evicted")
	}
}

// DecodeState accepts a snapshot whose stored idempotent results (outcomes) just fit in MaxOutcomeBytes, and returns
// ErrCorruptState for one more.
func TestSnapshotBeyondMaxOutcomeBytesIsRejected(t *testing.T) {
	tier.Slow(t)
	b := rawReadOutcome(t, strings.Repeat("x", DefaultDataBytes))
	most := MaxOutcomeBytes / (len(b) - 3) // The length prefix does not count.
	p := parts{outcomes: slices.Repeat([][]byte{b}, most)}
	decode(t, p.bytes())
	p.outcomes = append(p.outcomes, b)
	wantCorrupt(t, p.bytes(), "more bytes of outcomes than are kept")
}

// rawReadOutcome encodes the outcome of a read that returned data.
func rawReadOutcome(t *testing.T, data string) []byte {
	t.Helper()
	stat := nums(1, 0, 0, 7, 0, 0, 0, 0, 0, uint64(len(data)), 0, 1)
	return rawOutcome(5, OutcomeTime+50, 0, successBody(1, rawOpResult(keptFound|keptData, 0, stat, text(data))))
}

// Machines that start from the same state each replay their own writes with idempotency keys, but not each other's. The
// shared state does not change.
func TestMachinesFromOneStateHaveIndependentOutcomes(t *testing.T) {
	r := newRig(t)
	for i := range 10 {
		r.once(fmt.Sprint(i), createWith(fmt.Sprint("/", i), "x"))
	}
	s := r.State()
	before := encode(t, s)
	one, two := &rig{t, FromState(s)}, &rig{t, FromState(s)}
	for _, r := range []*rig{r, one, two} {
		r.once("next", create("/next"))
	}
	two.once("other", create("/other"))
	one.once("more", create("/more"))
	if first, second := one.once("more", create("/more")).Replayed, two.once("other", create("/other")).Replayed; !first || !second {
		t.Errorf("Replayed = %t and %t when two machines retry their own writes, want true for both", first, second)
	}
	if two.once("more", create("/more")).Replayed {
		t.Error("a machine replayed the outcome of another machine's write")
	}
	if !r.once("next", create("/next")).Replayed {
		t.Error("the original machine did not replay its own write")
	}
	if !bytes.Equal(before, encode(t, s)) {
		t.Error("writes on the machines changed their shared initial state")
	}
}
