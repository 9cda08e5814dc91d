package znode

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"holt/tests/tier"
)

// stateWithNearlyFullEventBuffer returns a state at zxid 200,000 whose event buffer is close to its byte limit or its record limit.
func stateWithNearlyFullEventBuffer(bytes bool) *State {
	s := NewMachine().State()
	s.Zxid = 200_000
	s.Events = EventBuffer{}
	if bytes {
		for z := Zxid(1); s.Events.Bytes() < MaxEventBufferBytes-2*chunkBytes; z++ {
			s.Events.add(wide(z, chunkBytes-LegacyPathBytes), &defaultRetention)
		}
	} else {
		for z := Zxid(1); s.Events.Len() < MaxEventBufferRecords-5; z++ {
			s.Events.add(small(z), &defaultRetention)
		}
	}
	return s
}

// While the event buffer evicts its oldest records, a machine agrees with the naive model and with a second machine that
// is sometimes reloaded from a snapshot.
func TestEventBufferEvictionIsDeterministic(t *testing.T) {
	tier.Slow(t)
	states := map[bool]*State{true: stateWithNearlyFullEventBuffer(true), false: stateWithNearlyFullEventBuffer(false)}
	coverage := tally{}
	property := func(t *rapid.T) {
		byBytes := rapid.IntRange(0, 15).Draw(t, "by bytes") == 7
		begin := states[byBytes]
		m, second, model := FromState(begin), FromState(begin), newNaiveModel()
		model.zxid, model.began = int64(begin.Zxid), int64(begin.Zxid)
		restore := -1 // Reloading is slow, so most runs skip it.
		if rapid.IntRange(0, 3).Draw(t, "whether") == 3 {
			restore = rapid.IntRange(0, 39).Draw(t, "restore")
		}
		for i := range 40 {
			txn := drawTxn(t, model, nil)
			if byBytes && rapid.Bool().Draw(t, "wide") {
				txn = &Txn{}
				for range 16 {
					txn.Ops = append(txn.Ops, create(long(LegacyPathBytes)), remove(long(LegacyPathBytes)))
				}
			}
			compareResult(t, m.Apply(txn), model, txn)
			second.Apply(txn)
			if i == restore {
				second = reread(t, second)
				coverage["restored"]++
			}
		}
		compareState(t, m, model)
		h := m.State().Events
		if !bytes.Equal(rapidEncode(t, m.State()), rapidEncode(t, second.State())) {
			t.Fatal("the reloaded machine diverged from the original")
		}
		if h.Len() > MaxEventBufferRecords || h.Bytes() > MaxEventBufferBytes {
			t.Fatalf("the event buffer has %d records and %d bytes, want at most MaxEventBufferRecords and MaxEventBufferBytes", h.Len(), h.Bytes())
		}
		if m.State().Events.Floor() > begin.Events.Floor() {
			coverage["evicted"]++
		} else {
			coverage["evicted nothing"]++
		}
	}
	coverage.check(t, property, 5, "evicted", "restored")
	for _, s := range states {
		if s.Events.Floor() != 0 {
			t.Errorf("after the evictions, a shared initial state has the floor %d, want 0", s.Events.Floor())
		}
	}
}
