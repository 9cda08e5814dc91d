package reaper

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// flood creates znodes with a TTL and their parents, at the paths with the numbers from first on.
func (f *fake) flood(pathOf func(int) string, first, count int, ttl time.Duration) {
	ops := make([]znode.Op, count)
	for i := range ops {
		ops[i] = withTTL(pathOf(first+i), ttl)
		ops[i].Parents = true
	}
	for txn := range slices.Chunk(ops, 250) {
		f.do(txn...)
	}
}

// remaining returns how many of the paths with the first count numbers exist.
func (f *fake) remaining(pathOf func(int) string, count int) (left int) {
	s, _ := f.State()
	for i := range count {
		if s.Tree.Get(znode.MustPath(pathOf(i))) != nil {
			left++
		}
	}
	return left
}

func keyPath(i int) string   { return fmt.Sprintf("/app/seen/k%06d", i) }
func claimPath(i int) string { return fmt.Sprintf("/app/jobs/item-%d/taken", i) }

// A znode (the claim) is deleted within 3 seconds of its deadline although 100,000 expired znodes wait in another subtree,
// also after a change of leader. The backlog is still deleted at the rate MaxPerSecond.
func TestAShortTTLExpiresPromptlyDespiteABacklogInAnotherSubtree(t *testing.T) {
	tier.Slow(t)
	const keys = 100_000
	runReaperTest(t, func(f *fake) {
		f.flood(keyPath, 0, keys, time.Second)
		f.advance(time.Second)
		expired := time.Now()
		for _, newLeader := range []bool{false, true} {
			f.flood(claimPath, 0, 1, 2*time.Second)
			f.advance(2 * time.Second)
			if newLeader {
				f.set(func() { f.term++ })
			}
			f.advance(3 * time.Second)
			if f.remaining(claimPath, 1) != 0 {
				f.Fatalf("the claim exists 3 s after its TTL (new leader: %t), want it deleted", newLeader)
			}
		}
		f.advance(time.Until(expired.Add(keys*time.Second/MaxPerSecond + LeaderGrace + 2*batchPause)))
		if left := f.remaining(keyPath, keys); left != 0 {
			f.Errorf("%d keys are left after the time that MaxPerSecond requires, want 0", left)
		}
	})
}

// A flood of znodes expires twice as fast as the reaper can delete them. Znodes in another subtree are still deleted
// within 3 seconds of their deadline, and the flood's oldest znodes get about half of the deletions or more.
func TestAContinuingFloodStarvesNeitherOtherSubtreesNorItsOldestZnodes(t *testing.T) {
	const claims, perStep, step = 200, 200, 100 * time.Millisecond // The flood expires twice as fast as it is deleted.
	for name, pathOf := range map[string]func(int) string{
		"one parent":            keyPath,
		"beside the queue":      func(i int) string { return fmt.Sprintf("/app/k%d", i) },
		"a parent for each key": func(i int) string { return fmt.Sprintf("/app/seen/%d/k", i) },
		"many shards":           func(i int) string { return fmt.Sprintf("/app/shard-%d/k%d", i%64, i) },
		"IDs beside the queue":  func(i int) string { return fmt.Sprintf("/app/%d/k", i) },
		"IDs below the root":    func(i int) string { return fmt.Sprintf("/%d/k", i) },
		"several subtrees":      func(i int) string { return fmt.Sprintf("/app/shard-%d/k%d", i%3, i) },
	} {
		t.Run(name, func(t *testing.T) {
			runReaperTest(t, func(f *fake) {
				for i := range 100 {
					f.flood(pathOf, i*perStep, perStep, 2*time.Second)
					if i == 50 {
						f.flood(claimPath, 0, claims, 2*time.Second)
					}
					f.advance(step)
				}
				if left := f.remaining(claimPath, claims); left != 0 {
					f.Errorf("%d of %d claims exist 3 s after their TTL, want 0", left, claims)
				}
				if left := f.remaining(pathOf, 7*MaxPerSecond/2); left != 0 {
					f.Errorf("%d of the oldest keys are left, want 0 because they should get half of the deletions", left)
				}
			})
		})
	}
}

// A znode whose TTL has passed by the time its create is applied is deleted promptly, ahead of a large backlog of
// expired znodes.
func TestAZnodeThatExpiresBeforeItsWriteIsAppliedOvertakesAFlood(t *testing.T) {
	const perStep, step = 200, 100 * time.Millisecond
	runReaperTest(t, func(f *fake) {
		f.flood(keyPath, 0, 5*MaxPerSecond, time.Millisecond)
		f.advance(time.Second)
		f.set(func() { f.late = 3 * step }) // Each entry is applied this long after its timestamp.
		for i := range 40 {
			f.flood(keyPath, 5*MaxPerSecond+i*perStep, perStep, time.Second)
			if i == 20 {
				f.flood(claimPath, 0, 1, 10*time.Millisecond)
			}
			f.advance(step)
		}
		if f.remaining(claimPath, 1) != 0 {
			f.Error("the znode exists 2 s after its TTL, want it deleted ahead of the backlog")
		}
	})
}

// The deletion of a newly expired znode goes ahead of the backlog, but is rejected. It must not be retried in every batch.
func TestARejectedZnodeThatOvertookIsRetriedOnlyAfterRetryAfter(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.set(func() { f.stuck = func(p znode.Path) bool { return p.String() == claimPath(0) } })
		f.flood(keyPath, 0, 3*MaxPerSecond, time.Second)
		f.flood(claimPath, 0, 1, 2*time.Second)
		f.advance(RetryAfter + 5*time.Second)
		var attempts []time.Time
		for _, b := range f.proposed() {
			if slices.Contains(b.paths, claimPath(0)) {
				attempts = append(attempts, b.at)
			}
		}
		if len(attempts) != 2 || attempts[1].Sub(attempts[0]) < RetryAfter {
			f.Errorf("the deletion was proposed at %v, want twice and %v apart", attempts, RetryAfter)
		}
	})
}

// Znodes with a short TTL get extra time after a clock jump. During that time, they are neither deleted ahead of the
// backlog nor counted in it.
func TestAZnodeWithExtraTimeAfterAClockJumpIsNeitherDeletedNorCountedAsBacklog(t *testing.T) {
	runReaperTest(t, func(f *fake) {
		f.flood(keyPath, 0, 3*MaxPerSecond, 2*time.Minute)
		f.advance(110 * time.Second)
		f.flood(claimPath, 0, 100, 30*time.Second)
		f.set(func() { f.ahead = time.Hour })
		f.advance(10 * time.Second)
		if left, backlog := f.remaining(claimPath, 100), f.reaper.Backlog(); left != 100 || backlog != 0 {
			f.Errorf("%d claims are left and Backlog() = %d, want 100 and 0", left, backlog)
		}
	})
}

// Backlog counts the expired znodes that still exist. A count above maxBacklog is recorded as a failure that names one of
// them. Both are cleared when the member loses leadership.
func TestTheLeaderReportsItsBacklog(t *testing.T) {
	const keys = maxBacklog + 3*MaxPerSecond
	runReaperTest(t, func(f *fake) {
		f.flood(keyPath, 0, keys, time.Second)
		f.flood(claimPath, 0, 500, time.Hour)
		f.advance(2 * time.Second)
		if got, want := f.reaper.Backlog(), f.remaining(keyPath, keys); got != want {
			f.Errorf("Backlog() = %d, want %d", got, want)
		}
		if failures := f.tasks.Failures(); len(failures) != 1 || !strings.Contains(failures[0].Error, "/app/seen/") {
			f.Errorf("the failures are %v, want one that names a key", failures)
		}
		f.set(func() { f.leads = false })
		f.advance(CheckEvery)
		if got, failures := f.reaper.Backlog(), f.tasks.Failures(); got != 0 || len(failures) != 0 {
			f.Errorf("a follower has the backlog %d and the failures %v, want none", got, failures)
		}
	})
}
