package znode

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"holt/tests/tier"
)

// tally counts the cases that a random test has covered.
type tally map[string]int

func (n tally) note(m *Machine, r *Result, txn *Txn) {
	n[r.Code.String()]++
	if r.Code != OK {
		if r.Replayed {
			n["replayed refusal"]++
		}
		return
	}
	if r.Replayed {
		n["replayed"]++
		return
	}
	for i, op := range txn.Ops {
		n[op.Kind.String()]++
		if r.Ops[i].Created {
			n[op.Mode.String()]++
		}
		if op.Recursive && r.Ops[i].Deleted > 2 {
			n["tree deleted"]++
		}
		n[fmt.Sprint("loaded ", r.Ops[i].Loaded)]++
	}
	s := m.State()
	records, _ := s.Events.After(s.Zxid - 1)
	for rec := range records {
		n["notifications"] += len(rec.Told)
		for _, e := range rec.Events {
			if e.Cause != 0 && e.Type == NodeDeleted {
				n["ephemerals deleted with their session"]++
			}
		}
	}
}

// maxRounds limits how often a property is rerun to cover missing cases.
const maxRounds = 10

// check runs a property until each named case has occurred the minimum number of times.
func (n tally) check(t *testing.T, property func(*rapid.T), least int, what ...string) {
	t.Helper()
	for round := range maxRounds {
		rapid.Check(t, func(t *rapid.T) {
			for range round { // With RAPID_SEED, every round would otherwise count the same cases again.
				rapid.Bool().Draw(t, "offset")
			}
			property(t)
		})
		if what = slices.DeleteFunc(what, func(w string) bool { return n[w] >= least }); len(what) == 0 {
			return
		}
	}
	t.Errorf("the cases %q occurred too rarely, want each at least %d times; counts: %v", what, least, n)
}

// reread returns a machine loaded from a snapshot of m.
func reread(t *rapid.T, m *Machine) *Machine {
	s, err := DecodeState(bytes.NewReader(rapidEncode(t, m.State())))
	if err != nil {
		t.Fatalf("a state does not decode: %v", err)
	}
	return FromState(s)
}

// The machine and the naive model agree on every result and state, and a published state never changes. A second
// machine, which is sometimes reloaded from the first one's snapshot, ends in an identical state.
func TestMachineAgreesWithNaiveModel(t *testing.T) {
	tier.Slow(t)
	coverage := tally{}
	property := func(t *rapid.T) {
		m, model, second := NewMachine(), newNaiveModel(), NewMachine()
		if model.newestRules = rapid.Bool().Draw(t, "renewed"); model.newestRules {
			m.SetRules(NewestRules)
			second.SetRules(NewestRules)
		}
		type kept struct {
			state *State
			bytes []byte
		}
		var old []kept
		var past []*Txn
		// The real limit on outcomes is too high to reach here. The small values force trimming, and the largest exceeds the
		// number that one transaction expires.
		most := rapid.SampledFrom([]int{2, 5, 12, 40}).Draw(t, "kept at most")
		begin := []*Txn{
			{Ops: []Op{OpenSessionOp(key("ann"), 1000)}}, {Ops: []Op{OpenSessionOp(key("bob"), 1000)}},
			{Ops: []Op{create("/a"), create("/a/b"), create("/a!")}},
		}
		for range rapid.IntRange(10, 60).Draw(t, "transactions") {
			now := drawTime(t, model)
			model.term = uint64(rapid.IntRange(1, 2).Draw(t, "term"))
			model.now = max(model.time, now)
			m.Advance(now, model.term)
			second.Advance(now, model.term)
			txn := drawTxn(t, model, past)
			if len(begin) > 0 {
				txn, begin = begin[0], begin[1:]
			}
			if err := txn.Validate(); err != nil {
				t.Fatalf("the generated transaction is invalid: %v", err)
			}
			res := m.Apply(txn)
			compareResult(t, res, model, txn)
			coverage.note(m, res, txn)
			if m.Digest() != recomputeDigest(m) {
				t.Fatalf("after %+v, the digest is %s, want the recomputed %s", txn, m.Digest(), recomputeDigest(m))
			}
			second.Apply(txn)
			if txn.Once != nil {
				past = append(past, txn)
			}
			for _, m := range []*Machine{m, second} {
				m.outcomes.trim(most, math.MaxInt, func(o outcome) { m.keepKey(o, m.time) })
			}
			model.trimOutcomes(most)
			switch rapid.IntRange(0, 9).Draw(t, "look") {
			case 0, 1, 2:
				compareState(t, m, model)
			case 3:
				s := m.State()
				old = append(old, kept{s, rapidEncode(t, s)})
			case 4:
				m = FromState(m.State())
			case 5:
				m = reread(t, m)
			case 6, 7:
				second = reread(t, m)
			}
		}
		compareState(t, m, model)
		if !bytes.Equal(rapidEncode(t, m.State()), rapidEncode(t, second.State())) {
			t.Fatal("the reloaded machine diverged from the original")
		}
		if m.Digest() != second.Digest() || m.Digest() != reread(t, m).Digest() {
			t.Fatal("a reloaded machine has a different digest from the original")
		}
		for _, k := range old {
			if !bytes.Equal(k.bytes, rapidEncode(t, k.state)) {
				t.Fatalf("the state of zxid %d changed after it was published", k.state.Zxid)
			}
		}
	}
	coverage.check(t, property, 5, "ok", "session_expired", "no_node", "node_exists", "bad_version", "no_children_for_ephemerals", "no_watch", "not_empty", "stale_term", "session_used",
		"open_session", "close_session", "add_watch", "remove_watch", "notifications", "ephemerals deleted with their session",
		"idempotency_mismatch", "outcome_unknown", "replayed", "replayed refusal", "tree deleted", "container", "persistent_with_ttl",
		"persistent_sequential_with_ttl", "ephemeral", "ephemeral_sequential", "get", "children", "exists", "check_session", "raise", "reap",
		"no_auth", "set_acl", "loaded 1", "loaded 2", "loaded 3", "loaded 4", "loaded 5")
}
