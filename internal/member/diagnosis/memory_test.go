package diagnosis

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/znode"
)

func wantSummaries(t *testing.T, m *Memory, detailed bool, want ...string) {
	t.Helper()
	var got []string
	for _, e := range m.timeline(detailed) {
		got = append(got, e.Summary)
	}
	if !slices.Equal(got, want) {
		t.Errorf("timeline of %s = %q, want %q", m.self, got, want)
	}
}

// transfer copies the records after a cursor as a Collector does, and returns them.
func transfer(t *testing.T, from, to *Memory, after cursor) (r records) {
	t.Helper()
	b, err := json.Marshal(from.recordsAfter(after, func(string) bool { return true }))
	if err = errors.Join(err, json.Unmarshal(b, &r)); err != nil {
		t.Fatal(err)
	}
	to.merge(&r, 0)
	return r
}

// Session expiries that are close in time form one timeline event, which omits closed sessions. Neither a repeated scan
// nor the records of a member that saw only some of them change the count.
func TestABurstOfSessionExpiriesIsOneTimelineEvent(t *testing.T) {
	var tombstones []*znode.Tombstone // newest first
	end := func(second int64, reason znode.Reason, n int) {
		for range n {
			tombstones = slices.Insert(tombstones, 0, &znode.Tombstone{Owner: znode.Owner(len(tombstones) + 1), Reason: reason, Time: 1000 * second})
		}
	}
	m, scanner := NewMemory("a", time.Now), expiryScanner{}
	scan := func() { m.observed(nil, scanner.scan(slices.Values(tombstones))) }
	end(10, znode.Expired, 1)
	end(100, znode.Expired, 500)
	scan()
	end(100, znode.Expired, 2) // These have the same time as the last one that was examined.
	end(110, znode.Closed, 7)
	end(125, znode.Expired, 3)
	scan()
	scan()
	wantSummaries(t, m, false, "505 sessions expired", "1 session expired")

	restarted := NewMemory("b", time.Now) // Its state has only the end of the burst.
	restarted.observed(nil, new(expiryScanner).scan(slices.Values(tombstones[:3])))
	transfer(t, restarted, m, cursor{})
	transfer(t, m, restarted, cursor{})
	wantSummaries(t, m, false, "505 sessions expired", "1 session expired")
	wantSummaries(t, restarted, false, "505 sessions expired", "1 session expired")
}

// Consecutive backups form one timeline event, and so do consecutive failures. Paths and errors appear only in the
// detailed timeline. Events that a peer has fetched are not sent again.
func TestConsecutiveBackupsShareATimelineEventWhosePathsArePrivate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := NewMemory("a", time.Now), NewMemory("b", time.Now)
		var after cursor
		for _, step := range []string{"/b/1", "/b/2", "", "", "/b/3"} {
			time.Sleep(time.Minute)
			if step == "" {
				a.BackupFailed(errors.New("no space"))
			} else {
				a.WroteBackup(step)
			}
			after = transfer(t, a, b, after).Cursor
		}
		wantSummaries(t, b, true, "a wrote 1 scheduled backup: /b/3", "2 backup attempts failed on a: no space", "a wrote 2 scheduled backups: /b/2")
		wantSummaries(t, b, false, "a wrote 1 scheduled backup", "2 backup attempts failed on a", "a wrote 2 scheduled backups")
		if again := transfer(t, a, b, after); len(again.Events) != 0 {
			t.Errorf("the events %+v are sent again", again.Events)
		}
	})
}

// The timeline limits each kind of event separately. After 1000 elections, it holds the newest maxEventsOfKind of them
// and still has the older event for the member's start.
func TestTheTimelineKeepsOnlyTheNewestElectionsAndDropsNoOtherEventForThem(t *testing.T) {
	m := NewMemory("a", time.Now)
	m.RecordStart(Start{Time: time.Now(), Version: "v1"})
	for term := range uint64(1000) {
		m.Elected("a", term+1)
	}
	all := m.timeline(true)
	if len(all) != maxEventsOfKind+1 || all[0].Summary != "a became the leader in term 1000" || all[maxEventsOfKind].Summary != "a started, with holt v1" {
		t.Errorf("the timeline has %d entries, from %q to %q; want the newest %d elections and the start",
			len(all), all[0].Summary, all[len(all)-1].Summary, maxEventsOfKind)
	}
}

// A membership change that lacks the previous member list, as after a snapshot, is described by comparing it with the
// last list that Memory has observed. If there is none, it gives no timeline event.
func TestTheFirstChangeAfterASnapshotIsComparedWithTheObservedMembers(t *testing.T) {
	a, b := raftfsm.MemberStatus{Name: "a", Voter: true}, raftfsm.MemberStatus{Name: "b", Observer: true}
	m := NewMemory("a", time.Now)
	m.Reconfigured(raftfsm.Reconfiguration{Index: 5, After: []raftfsm.MemberStatus{a}})
	m.observed([]raftfsm.MemberStatus{a}, nil)
	m.Reconfigured(raftfsm.Reconfiguration{Index: 9, After: []raftfsm.MemberStatus{a, b}})
	wantSummaries(t, m, true, "b joined the cluster as an observer")
}

// newSample computes rates and latency percentiles from the difference between two sets of counters. It omits the
// transaction rate if the member was catching up, and gives zeros for an idle interval.
func TestASampleHasTheRatesAndPercentilesOfItsInterval(t *testing.T) {
	before := Counters{Transactions: 50, HTTP: Traffic{Requests: 1000, Errors: 5, Timed: 1000, Buckets: map[float64]uint64{0.001: 0, 0.002: 0, 1: 1000}}}
	after := Counters{Transactions: 90, Current: true, HTTP: Traffic{Requests: 1100, Errors: 15, Timed: 1100, Buckets: map[float64]uint64{0.001: 40, 0.002: 60, 1: 1090}}}
	s := newSample(1, &before, &after, 5*time.Second)
	if want := (rates{Requests: 20, Errors: 2, P50Ms: 1.5, P99Ms: 1000}); s.HTTP != want {
		t.Errorf("rates = %+v, want %+v", s.HTTP, want)
	}
	if s.Transactions != nil {
		t.Errorf("a member that was catching up reports %v transactions per second, want no rate", *s.Transactions)
	}
	if idle := newSample(2, &after, &after, 5*time.Second); idle.HTTP != (rates{}) || idle.Transactions == nil || *idle.Transactions != 0 {
		text, _ := json.Marshal(idle) // Unlike %+v, JSON shows the value behind the pointer.
		t.Errorf("an idle interval has the sample %s, want HTTP and transaction rates of zero", text)
	}
}

func TestSamplesAndFormerMembersAreForgottenAfterFifteenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, removed := NewMemory("a", time.Now), NewMemory("removed", time.Now)
		removed.sampled(sample{Slot: slotAt(time.Now())})
		transfer(t, removed, a, cursor{})
		for i := 1; i <= 2*keptSamples; i++ {
			time.Sleep(SampleInterval)
			a.sampled(sample{Slot: slotAt(time.Now()), HTTP: rates{Requests: float64(i)}})
			if kept := len(a.series([]string{"a"}).Members) == 2; kept != (i < keptSamples) {
				t.Fatalf("after %d intervals, the removed member is listed: %v; want %v", i, kept, !kept)
			}
		}
		got := a.series([]string{"a"}).Members[0].HTTP.Requests
		if len(got) != keptSamples || *got[0] != keptSamples+1 || *got[keptSamples-1] != 2*keptSamples {
			t.Errorf("there are %d samples, from %v to %v; want the newest %d, from %d to %d",
				len(got), *got[0], *got[len(got)-1], keptSamples, keptSamples+1, 2*keptSamples)
		}
	})
}
