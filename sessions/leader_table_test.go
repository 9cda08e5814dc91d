package sessions

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// naive is a model of the lease table that maps each session to its deadline.
type naive map[znode.Owner]time.Duration

// After random operations on the lease table, takeOverdue returns exactly the sessions whose deadlines have passed in a
// simple model. At the end, the table has one lease per session and a bounded number of stale deadline checks.
func TestTableAgreesWithNaive(t *testing.T) {
	for _, seed := range tier.SeedRange(t, 200) {
		r := rand.New(rand.NewPCG(seed, 1))
		table, model := newLeaseTable(znode.NewMachine().State().Sessions, 0), naive{}
		all, taken := map[znode.Owner]*znode.Session{}, map[znode.Owner]*lease{}
		now := time.Duration(0)
		granted := map[znode.Owner]bool{} // sessions that have not been renewed since a grant
		for owner := znode.Owner(1); owner <= 1000; owner++ {
			s := &znode.Session{Key: key(int(owner)), Owner: owner, Timeout: 100 + r.Int64N(3000)}
			all[owner] = s
			timeout := func(s *znode.Session) time.Duration { return time.Duration(s.Timeout) * time.Millisecond }
			switch n := r.IntN(10); {
			case n < 5:
				table.apply([]command.SessionChange{{Session: s, Kind: command.SessionOpened}}, now)
				model[owner] = now + timeout(s)
			case n < 6:
				table.grant(now)
				for o := range model {
					if !granted[o] && model[o] < now+timeout(all[o]) {
						granted[o], model[o] = true, now+timeout(all[o])
					}
				}
			default:
				now += time.Duration(r.IntN(300)) * time.Millisecond
			}
			for o := range model { // some of them, in Go's random order
				switch r.IntN(8) {
				case 0:
					table.apply([]command.SessionChange{{Session: all[o], Kind: command.SessionUsed}}, now)
					model[o] = now + timeout(all[o])
					delete(granted, o)
				case 1:
					table.apply([]command.SessionChange{{Session: all[o], Kind: command.SessionClosed}}, now)
					delete(model, o)
				}
				if r.IntN(4) == 0 {
					break
				}
			}
			for o, l := range taken {
				delete(taken, o)
				if r.IntN(2) == 0 {
					table.remove(l)
				} else {
					table.revive(l, now)
					model[o] = now + timeout(all[o])
					delete(granted, o)
				}
			}
			if r.IntN(3) == 0 {
				takeAll(t, table, model, taken, now)
			}
		}
		if len(table.leases) != len(model)+len(taken) || len(table.checks) > 2*len(model)+2*maxStale {
			t.Fatalf("seed %d: the table has %d leases and %d checks, want %d and at most %d", seed, len(table.leases), len(table.checks), len(model)+len(taken), 2*len(model)+2*maxStale)
		}
	}
}

// takeAll takes all overdue leases and compares them with the model.
func takeAll(t *testing.T, table *leaseTable, model naive, taken map[znode.Owner]*lease, now time.Duration) {
	t.Helper()
	for {
		due, complete := table.due(now, 3)
		batch, all := table.takeOverdue(make([]*lease, 0, 2), now, 1, 1000)
		if complete && due != (len(batch) > 0) {
			t.Fatalf("due() = %v, but takeOverdue() returned %d leases", due, len(batch))
		}
		for _, l := range batch {
			o := l.session.Owner
			if d, held := model[o]; !held || d > now {
				t.Fatalf("takeOverdue() returned %s at %v, want only overdue sessions (in the model = %t, with the deadline %v)", o, now, held, d)
			}
			delete(model, o)
			taken[o] = l
		}
		if all && len(batch) == 0 {
			break
		}
	}
	for o, d := range model {
		if d <= now {
			t.Fatalf("takeOverdue() omitted %s at %v, although its deadline is %v", o, now, d)
		}
	}
}

// Sessions that are closed long before their deadlines leave no leases and only a bounded number of stale checks.
func TestClosedSessionsDoNotAccumulateInTheLeaseTable(t *testing.T) {
	table := newLeaseTable(znode.NewMachine().State().Sessions, 0)
	for i := range 20_000 {
		s := &znode.Session{Key: key(i), Owner: znode.Owner(i + 1), Timeout: 3_600_000}
		for _, kind := range []command.ChangeKind{command.SessionOpened, command.SessionClosed} {
			table.apply([]command.SessionChange{{Session: s, Kind: kind}}, time.Duration(i)*time.Millisecond)
		}
		if len(table.leases) > 0 || len(table.checks) > 4*maxStale {
			t.Fatalf("after session %d: %d leases and %d checks, want 0 and at most %d", i, len(table.leases), len(table.checks), 4*maxStale)
		}
	}
}

// bytesPerLease bounds the leader's memory per session, excluding the state.
const bytesPerLease = 128

func TestMemoryPerLeaseIsBounded(t *testing.T) {
	const n = 100_000
	sessions := make([]*znode.Session, n)
	for i := range sessions {
		sessions[i] = &znode.Session{Key: key(i), Owner: znode.Owner(i + 1), Timeout: int64(1000 + i)}
	}
	inUse := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := inUse()
	table := newLeaseTable(znode.NewMachine().State().Sessions, 0)
	for _, s := range sessions {
		table.apply([]command.SessionChange{{Session: s, Kind: command.SessionOpened}}, 0)
	}
	per := (inUse() - before) / n
	t.Logf("%d bytes a lease", per)
	if per > bytesPerLease || per < 24 {
		t.Errorf("a lease takes %d bytes, want 24 to %d", per, bytesPerLease)
	}
	runtime.KeepAlive(table)
	runtime.KeepAlive(sessions)
}

// The remaining sessions expire on time after thousands of others have been closed. A new leader may learn of a close twice.
func TestSessionsExpireOnTimeAfterManyOthersClosed(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	table := newLeaseTable(znode.NewMachine().State().Sessions, 0)
	model := naive{}
	var closes []command.SessionChange
	for i := range 3 * maxStale {
		s := &znode.Session{Key: key(i), Owner: znode.Owner(i + 1), Timeout: 500 + r.Int64N(500)}
		if shortest := []int64{100, 300, 200}; i < len(shortest) { // The session that is due first is closed.
			s.Timeout = shortest[i]
		}
		table.apply([]command.SessionChange{{Session: s, Kind: command.SessionOpened}}, 0)
		if i%20 == 1 || i%20 == 2 {
			model[s.Owner] = time.Duration(s.Timeout) * time.Millisecond
		} else {
			closes = append(closes, command.SessionChange{Session: s, Kind: command.SessionClosed})
		}
	}
	table.apply(closes, 0)
	table.apply(closes, 0)
	for now := time.Duration(0); now <= time.Second; now += time.Millisecond {
		takeAll(t, table, model, map[znode.Owner]*lease{}, now)
	}
}
