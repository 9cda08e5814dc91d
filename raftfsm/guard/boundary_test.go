package guard

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holt/tests/tier"
)

// outcome describes a diverged follower after it has reconnected.
type outcome struct {
	installs int
	caughtUp bool
	stale    int // uncommitted entries that remain in its log at or below the snapshot's index
}

// divergedFollower reproduces hashicorp/raft#697. The leader is partitioned with a long tail of uncommitted entries. The
// others continue, and the new leader takes a snapshot that ends within that tail, or at its last index if exact is set.
// The old leader then reconnects.
func divergedFollower(t *testing.T, guarded, exact bool) (got outcome) {
	synctest.Test(t, func(t *testing.T) {
		all := newCluster(t, 3, func(int) memberOptions { return memberOptions{guarded: guarded, trailing: 20} })
		old := awaitLeader(10*time.Second, all...)
		write(t, old, "common", 5)

		disconnect(old, all)
		for range 60 {
			old.raft.Apply([]byte("lost"), 0)
		}
		rest := without(all, old)
		next := awaitLeader(10*time.Second, rest...)
		write(t, next, "kept", 50)
		tail, err := old.raw.LastIndex()
		noError(t, err)
		for exact && next.raft.LastIndex() < tail {
			write(t, next, "kept", 1)
		}
		noError(t, next.raft.Snapshot().Error())
		boundary := next.raft.LastIndex()
		write(t, next, "after", 30) // more entries than the leader keeps after a snapshot
		if tail < boundary || exact != (tail == boundary) {
			t.Fatalf("the uncommitted tail ends at %d and the snapshot at %d, which is not the intended scenario", tail, boundary)
		}

		connect(old, all)
		want, _ := next.fsm.seen()
		got.caughtUp = eventually(time.Second, func() bool {
			have, _ := old.fsm.seen()
			return slices.Equal(have, want)
		})
		_, got.installs = old.fsm.seen()
		first, err := old.raw.FirstIndex()
		noError(t, err)
		for i := first; i <= boundary && first > 0; i++ {
			var e raft.Log
			if old.raw.GetLog(i, &e) == nil && string(e.Data) == "lost" {
				got.stale++
			}
		}
		if got.caughtUp {
			write(t, next, "more", 3) // The cluster still accepts writes.
		}
		for _, m := range all {
			m.stop(t)
		}
	})
	return got
}

// With the guard, a follower whose log has diverged catches up after exactly one snapshot. The test also checks that
// the unguarded library still installs snapshots repeatedly without catching up.
func TestDivergedFollowerCatchesUpWithOneSnapshot(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, exact := range []bool{false, true} {
		stock := divergedFollower(t, false, exact)
		if stock.caughtUp || stock.installs < 10 || stock.stale == 0 && !exact {
			t.Errorf("exact %t: without the guard, the outcome is %+v, want at least 10 snapshot installations, no catch-up and, unless exact, stale entries; is the guard still needed?", exact, stock)
		}
		if got, want := divergedFollower(t, true, exact), (outcome{installs: 1, caughtUp: true}); got != want {
			t.Errorf("exact %t: with the guard, the outcome is %+v, want %+v", exact, got, want)
		}
	}
}

// entries returns the entries from first to last, all with the given term.
func entries(first, last, term uint64) []*raft.Log {
	var run []*raft.Log
	for i := first; i <= last; i++ {
		run = append(run, &raft.Log{Index: i, Term: term, Data: []byte{byte(i)}})
	}
	return run
}

func newLogs(t *testing.T, raw Raw) *Logs {
	t.Helper()
	logs, _, err := NewStores(Config{Raw: raw, Stall: &Stall{}, Fatal: func(err error) { t.Errorf("unexpected fatal error: %v", err) }})
	noError(t, err)
	return logs
}

// Boundary tells the log where a snapshot ends. Unless the log has a matching entry there, the entries up to that index
// are dropped, and GetLog returns a placeholder with the snapshot's term.
func TestBoundaryDropsEntriesThatDoNotMatchTheSnapshot(t *testing.T) {
	const term, index = 2, 10
	for _, c := range []struct {
		name      string
		log       []*raft.Log
		index     uint64
		wantFirst uint64
		wantLast  uint64
		wantTerm  uint64 // the term of the entry at index, or 0 if it is not found
	}{
		{"log agrees", entries(1, 20, 2), 10, 1, 20, 2},
		{"log of another term, longer", entries(1, 20, 1), 10, 11, 20, 2},
		{"log of another term, as long", entries(1, 10, 1), 10, 0, 0, 2},
		{"log too short", entries(1, 5, 1), 10, 0, 0, 2},
		{"log of one entry", entries(5, 5, 1), 10, 0, 0, 2},
		{"log begins after", entries(11, 20, 2), 10, 11, 20, 2},
		{"no log", nil, 10, 0, 0, 2},
		{"the first entry gets no placeholder", nil, 1, 0, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			logs := newLogs(t, raft.NewInmemStore())
			noError(t, logs.StoreLogs(c.log))
			if err := logs.Boundary(c.index, term); err != nil {
				t.Fatalf("Boundary(%d, %d) = %v, want nil", c.index, term, err)
			}
			first, _ := logs.FirstIndex()
			last, _ := logs.LastIndex()
			if first != c.wantFirst || last != c.wantLast {
				t.Errorf("after Boundary(), the log runs from %d to %d, want %d to %d", first, last, c.wantFirst, c.wantLast)
			}
			var e raft.Log
			if err := logs.GetLog(c.index, &e); err != nil {
				e.Term = 0
			}
			if e.Term != c.wantTerm {
				t.Errorf("entry %d has term %d, want %d", c.index, e.Term, c.wantTerm)
			}
		})
	}
}

// Boundary records where a snapshot ends. After a second call with a lower index, GetLog still returns the placeholder
// for the higher index, and none for the lower.
func TestOlderBoundaryDoesNotReplaceNewer(t *testing.T) {
	logs := newLogs(t, raft.NewInmemStore())
	noError(t, logs.Boundary(10, 3))
	noError(t, logs.Boundary(8, 2))
	var e raft.Log
	if err := logs.GetLog(10, &e); err != nil || e.Term != 3 {
		t.Errorf("GetLog(10) = term %d, %v, want term 3", e.Term, err)
	}
	if err := logs.GetLog(8, &e); err != raft.ErrLogNotFound {
		t.Errorf("GetLog(8) = %v, want ErrLogNotFound", err)
	}
}

// Boundary deletes, in several steps, a log that ends before the snapshot. After a crash between those steps, a second
// call leaves an empty log that reports the snapshot's term at its index.
func TestDroppingAStaleLogResumesAfterACrash(t *testing.T) {
	const tail, index, term = 12000, 13000, 2
	for survived := range 4 {
		disk := raft.NewInmemStore()
		noError(t, disk.StoreLogs(entries(1, tail, 1)))
		raw := &faultyStore{InmemStore: disk}
		raw.onDelete = func() {
			if len(raw.deleted) > survived {
				panic("the process dies")
			}
		}
		if err := guardStores(t, Config{Raw: raw}).Boundary(index, term); err == nil {
			t.Fatalf("Boundary() succeeded, want the injected crash after %d deletions", survived)
		}

		again := newLogs(t, disk)
		if err := again.Boundary(index, term); err != nil {
			t.Fatalf("Boundary() after a crash that followed %d deletions = %v, want nil", survived, err)
		}
		first, err := again.FirstIndex()
		noError(t, err)
		var e raft.Log
		if err := again.GetLog(index, &e); first != 0 || err != nil || e.Term != term {
			t.Errorf("crash after %d deletions: log begins at %d, entry %d has term %d, %v; want an empty log and term %d", survived, first, index, e.Term, err, term)
		}
	}
}
