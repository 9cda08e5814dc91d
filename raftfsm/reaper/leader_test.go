package reaper

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// An expired znode is not deleted while the member is a follower, or a leader whose state is behind. It is deleted once
// the leader has caught up.
func TestOnlyAnUpToDateLeaderReaps(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.set(func() { f.leads = false })
		f.advance(reapDelay)
		f.do(withTTL("/t", ttl))
		f.advance(time.Hour)
		f.wantPaths("/t")
		f.set(func() { f.leads, f.behind = true, true })
		f.advance(time.Hour)
		f.set(func() { f.behind = false })
		f.wantPaths("/t")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// In each new term, the leader waits for LeaderGrace before it deletes expired znodes. The delay lets renewals that were
// waiting for a leader be applied first.
func TestNewLeaderWaitsBeforeReaping(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		const justBefore = 10 * time.Millisecond
		f.do(withTTL("/t", ttl))
		f.set(func() { f.leads = false })
		f.advance(time.Hour - justBefore)
		f.set(func() { f.leads, f.term = true, 8 })
		f.advance(justBefore + LeaderGrace - time.Millisecond)
		f.do(setData("/t"))
		f.advance(ttl - justBefore)
		f.wantPaths("/t")
		f.set(func() { f.term = 9 }) // Leadership was lost and regained between two scans.
		f.advance(justBefore + LeaderGrace - time.Millisecond)
		f.wantPaths("/t")
		f.advance(reapDelay)
		f.wantPaths()
		if n := len(f.proposed()); n != 1 {
			t.Errorf("proposed %d times, want 1", n)
		}
	})
}

// A proposal that fails or times out is retried until the znode is deleted. If the deletion was applied and only its
// response was lost, it is not proposed again.
func TestFailedDeletionIsRetriedUnlessItWasApplied(t *testing.T) {
	for name, err := range map[string]error{"no leader": command.ErrNoLeader, "unknown, not done": command.ErrUnknown, "throttled": command.ErrThrottled} {
		t.Run(name, func(t *testing.T) {
			runReaperTest(t, func(f *fake) {
				f.do(withTTL("/t", ttl))
				f.set(func() { f.failing = err })
				f.advance(ttl + time.Minute)
				f.wantPaths("/t")
				if n := len(f.proposed()); n < 30 || n > 61 {
					t.Errorf("proposed %d times in a minute, want 30 to 61", n)
				}
				f.set(func() { f.failing = nil })
				f.advance(reapDelay)
				f.wantPaths()
			})
		})
	}
	t.Run("unknown, done", func(t *testing.T) {
		runReaperTest(t, func(f *fake) {
			f.do(withTTL("/t", ttl))
			f.set(func() { f.lost = command.ErrUnknown })
			f.advance(ttl + time.Minute)
			f.wantPaths()
			if n := len(f.proposed()); n != 1 {
				t.Errorf("proposed %d times, want 1", n)
			}
		})
	})
	t.Run("no response", func(t *testing.T) {
		runReaperTest(t, func(f *fake) {
			f.do(withTTL("/t", ttl))
			f.set(func() { f.latency = time.Hour })
			f.advance(ttl + reapDelay)
			f.set(func() { f.latency = 0 })
			f.advance(proposeTimeout + failPause + reapDelay)
			f.wantPaths()
		})
	})
}

func TestIdleReaperScansAtMostOnceASecondAndProposesNothing(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", 2*time.Hour))
		f.do(persistent("/p"))
		f.set(func() { f.stateReads = 0 })
		f.advance(time.Hour)
		if batches := f.proposed(); f.stateReads > int(time.Hour/CheckEvery)+1 || len(batches) > 0 {
			t.Errorf("the idle reaper scanned %d times in an hour and proposed %v, want one scan per CheckEvery and no proposal", f.stateReads, batches)
		}
	})
}

// If the leader's clock is behind its predecessor's, the log's time stops until the clock catches up. Linger times and
// TTLs stop with it.
func TestClockSetbackDelaysExpiry(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"), persistent("/c/a"), withTTL("/t", ttl))
		f.set(func() { f.ahead = -time.Hour })
		f.do(remove("/c/a"))
		f.advance(time.Hour)
		f.wantPaths("/c", "/t") // the log's time has stood still
		f.advance(linger - time.Millisecond)
		f.wantPaths("/c", "/t")
		f.advance(reapDelay)
		f.wantPaths("/t")
		f.advance(ttl - linger)
		f.wantPaths()
	})
}

// If the leader's clock jumps ahead, an empty container is deleted before ContainerLinger (the linger time) has really
// passed. A container with a child stays, and gets the full linger time once it is emptied.
func TestAClockThatIsAheadCutsTheLingerShort(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(container("/c"), persistent("/c/a"), container("/used"), persistent("/used/a"))
		f.do(remove("/c/a"))
		f.advance(linger / 2)
		f.set(func() { f.ahead = linger / 4 })
		f.advance(linger/4 - time.Millisecond)
		f.wantPaths("/c", "/used", "/used/a")
		f.set(func() { f.ahead = time.Hour })
		f.advance(reapDelay)
		f.wantPaths("/used", "/used/a")
		f.do(remove("/used/a"))
		f.advance(linger - time.Millisecond) // A container that is emptied after the jump gets its full linger time.
		f.wantPaths("/used")
		f.advance(reapDelay)
		f.wantPaths()
	})
}

// The znode has expired by the reaper's clock but not by the log's, so its deletion is rejected. The reaper proposes it
// at most eight times in a minute, and deletes the znode once the log's clock has caught up.
func TestRejectedDeletionIsRetriedAfterADelay(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/t", ttl))
		f.set(func() { f.late = 10 * time.Minute })
		f.advance(ttl + time.Minute)
		f.wantPaths("/t")
		if n := len(f.proposed()); n == 0 || n > 8 {
			t.Errorf("proposed %d times in a minute, want 1 to 8", n)
		}
		f.set(func() { f.late = 0 })
		f.advance(RetryAfter + reapDelay)
		f.wantPaths()
	})
}

// Thousands of deletions are rejected repeatedly. Znodes with earlier and with later deadlines are still deleted.
func TestRejectedDeletionsDoNotStarveOthers(t *testing.T) {
	tier.Slow(t)
	const n = 15 * MaxPerSecond
	runReaperTest(t, func(f *fake) {
		f.do(withTTL("/c", ttl), persistent("/c/a"))
		f.advance(time.Second)
		stuck := numbered("/s", n, func(p string) znode.Op { return withTTL(p, ttl) })
		for len(stuck) > 0 {
			f.do(stuck[:1000]...)
			stuck = stuck[1000:]
		}
		f.advance(time.Second)
		f.do(withTTL("/t", ttl))
		f.set(func() { f.stuck = func(p znode.Path) bool { return strings.HasPrefix(p.String(), "/s") } })
		f.advance(ttl + n*time.Second/MaxPerSecond + reapDelay)
		if f.state.Tree.Get(znode.MustPath("/t")) != nil {
			t.Error("/t, whose deadline follows those of the rejected znodes, was not deleted")
		}
		f.do(remove("/c/a"))
		f.advance(n*time.Second/MaxPerSecond + RetryAfter + reapDelay)
		if f.state.Tree.Get(znode.MustPath("/c")) != nil {
			t.Error("/c, whose deadline precedes those of the rejected znodes, was not deleted")
		}
		f.set(func() { f.stuck = nil })
		f.advance(2*n*time.Second/MaxPerSecond + RetryAfter + reapDelay)
		f.wantPaths()
	})
}

// Tree.Due yields the znodes that can expire in strictly increasing order of dueKey, the reaper's own sort key.
func TestDueKeyOrderMatchesTreeDue(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	m := znode.NewMachine()
	dirs := []string{"", "/a", "/b", "/ab", "/a/b", "/a-b", "/a0"}
	for _, d := range dirs[1:] {
		op := persistent(d)
		m.Apply(&znode.Txn{Ops: []znode.Op{op}})
	}
	for i := range 1000 {
		m.Advance(1000+int64(i/200), 1)
		name := fmt.Sprintf("%s/%c%d", dirs[rng.IntN(len(dirs))], "-.09az"[rng.IntN(6)], rng.IntN(500))
		m.Apply(&znode.Txn{Ops: []znode.Op{withTTL(name, time.Duration(1+rng.IntN(3))*time.Millisecond)}})
	}
	var last dueKey
	n := 0
	for z := range m.State().Tree.Due(1 << 60) {
		p := dueKeyOf(z)
		if !last.before(p) || p.before(last) {
			t.Fatalf("Due() yielded %+v and then %+v, want strictly increasing keys", last, p)
		}
		last = p
		n++
	}
	if n < 500 {
		t.Errorf("only %d znodes were compared, want at least 500", n)
	}
}
