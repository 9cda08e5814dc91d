package lockqueue

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// Parse extracts the sequence number, holder and kind from the name of a lock queue entry, and rejects names without a
// valid sequence number.
func TestParseEntryNames(t *testing.T) {
	for name, want := range map[string]Place{
		"s17-lock-0000000042":               {Number: 42},
		"s17.shared-lock-0000000042":        {Number: 42, Kind: Kind{Shared: true}},
		"web-1@s17.shared5-lock-0000000042": {Number: 42, Holder: "web-1", Kind: Kind{Shared: true, Limit: 5}},
		"s17__lock__0000000042":             {Number: 42},
		"_c_8f1f-lock-0000000007":           {Number: 7},              // Curator, go-zookeeper
		"lock-0000000007":                   {Number: 7},              // by hand
		"x@s17.shared05-lock-0000000007":    {Number: 7, Holder: "x"}, // holt writes no leading zero.
		"17.shared-lock-0000000007":         {Number: 7},
		"x@s.shared-lock-0000000007":        {Number: 7},
		"x-10000000000":                     {Number: 1e10},
	} {
		want.Name = name
		if got, ok := Parse(name); !ok || got != want {
			t.Errorf("Parse(%q) = %+v, %v, want %+v", name, got, ok, want)
		}
	}
	for _, name := range []string{"", "config", "lock-7", "lock-000000007", "lock-99999999999999999999"} {
		if got, ok := Parse(name); ok {
			t.Errorf("Parse(%q) = %+v, want it to be rejected", name, got)
		}
	}
}

// Parse recovers the holder, kind and sequence number from the name of a lock queue entry that was built with Prefix.
func TestEntryNamesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := Kind{Shared: rapid.Bool().Draw(t, "shared")}
		if k.Shared {
			k.Limit = rapid.IntRange(0, 1e6).Draw(t, "limit")
		}
		holder := rapid.StringN(0, 20, MaxHolderBytes).Filter(func(s string) bool { return CheckHolder(s) == "" }).Draw(t, "holder")
		mark := rapid.StringN(1, 20, MaxHolderBytes).Filter(func(s string) bool { return CheckMark(s) == "" }).Draw(t, "mark")
		name := Prefix("s17", holder, k, mark) + "0000000003"
		if p, ok := Parse(name); !ok || p != (Place{name, 3, holder, k}) {
			t.Fatalf("Parse(%q) = %+v, %v, want number 3, holder %q and kind %+v", name, p, ok, holder, k)
		}
	})
}

// After random additions and removals, Holders and Ahead agree with a naive model of which queue entries hold a lock. A
// holder never loses the lock because other entries are added or removed.
func TestHoldersMatchANaiveModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := New()
		var entries []Place
		held := map[string]bool{}
		for number := range rapid.IntRange(1, 30).Draw(t, "steps") {
			if len(entries) > 0 && rapid.Bool().Draw(t, "leaves") {
				i := rapid.IntRange(0, len(entries)-1).Draw(t, "who")
				q.Remove(entries[i].Name)
				delete(held, entries[i].Name)
				entries = slices.Delete(entries, i, i+1)
			} else {
				k := rapid.SampledFrom([]Kind{{}, {Shared: true}, {Shared: true, Limit: 2}, {Shared: true, Limit: 3}}).Draw(t, "kind")
				p, _ := Parse(fmt.Sprintf("%s%010d", Prefix("s1", "", k, DefaultMark), number))
				q.Add(p.Name)
				entries = append(entries, p)
			}
			var holders []string
			for p := range q.Holders {
				holders = append(holders, p.Name)
			}
			for i, p := range entries {
				want := mayHold(entries[:i+1])
				if ahead, holds := q.Ahead(p); ahead != i || holds != want || slices.Contains(holders, p.Name) != want {
					t.Fatalf("entry %s of %v: Ahead() = %d, %v with the holders %q, want %d, %v and matching holders", p.Name, entries, ahead, holds, holders, i, want)
				}
				if held[p.Name] && !want {
					t.Fatalf("%s had the lock and lost it: %v", p.Name, entries)
				}
				held[p.Name] = want
			}
		}
	})
}

// mayHold reports whether the last entry holds the lock: either it is the only one, or all are shared and no limit is
// exceeded.
func mayHold(upTo []Place) bool {
	if len(upTo) == 1 {
		return true
	}
	for _, p := range upTo {
		if !p.Shared || p.Limit > 0 && len(upTo) > p.Limit {
			return false
		}
	}
	return true
}

// A caller can stop at the first of several holders, as the observer of an election does.
func TestALoopOverHoldersCanEndEarly(t *testing.T) {
	q := New()
	q.Add("s1.shared-lock-0000000000")
	q.Add("s2.shared-lock-0000000001")
	calls := 0
	q.Holders(func(Place) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("Holders yielded %d entries to a loop that ended at the first, want 1", calls)
	}
}
