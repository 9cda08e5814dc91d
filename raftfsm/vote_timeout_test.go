package raftfsm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	// failoverLimit is the virtual time within which a cluster must serve requests again after its leader fell silent.
	failoverLimit = raftfsm.DefaultHeartbeat * 13 / 10
	// failoverRoundTrips is the number of round trips that a network may add: for the agreement, the pre-vote, the vote, the first
	// entry and the request, and for the handshakes of their new connections.
	failoverRoundTrips = 18
	// failoverSeeds covers an idle and a loaded cluster, and a frozen and an isolated leader.
	failoverSeeds = 2
)

// awaitRequests sends a write and a linearizable read through each of the members at once, and returns the time until
// the last of them has succeeded.
func awaitRequests(t *testing.T, c *raftfsmtest.Cluster, members []int) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	start := time.Now()
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(func() {
			if _, err := c.Node(m).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/probe"), "x")}}); err != nil {
				t.Errorf("a write through %s returned %v, want nil", c.Name(m), err)
			}
		})
		wg.Go(func() {
			if _, err := c.Node(m).Linearizable(ctx); err != nil {
				t.Errorf("a linearizable read through %s returned %v, want nil", c.Name(m), err)
			}
		})
	}
	wg.Wait()
	return time.Since(start)
}

// After the leader is frozen or isolated, writes and reads through the other voters succeed within failoverLimit plus
// network delays, and the term rises by one. The requests are sent just after the fault, so they go to the old leader
// first.
func TestASilentLeaderIsReplacedInOneElectionAfterTheHeartbeatTimeout(t *testing.T) {
	tests := []struct {
		name    string
		cfg     raftfsmtest.Config
		silent  int           // followers that fall silent together with the leader
		wiped   int           // followers that restart with an empty disk at that moment, and so may not vote
		maxSync time.Duration // each disk gets a random sync time below this
	}{
		{name: "three voters"},
		{name: "three voters with slow disks", maxSync: 8 * time.Millisecond},
		{name: "three voters and two observers", cfg: raftfsmtest.Config{NonVoters: 2}, maxSync: time.Millisecond},
		{name: "five voters", cfg: raftfsmtest.Config{Members: 5}, maxSync: 8 * time.Millisecond},
		{name: "two of five voters", cfg: raftfsmtest.Config{Members: 5}, silent: 1, maxSync: time.Millisecond},
		{name: "five voters, of which one may not vote", cfg: raftfsmtest.Config{Members: 5}, wiped: 1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var times []time.Duration
			var terms uint64
			for _, seed := range tier.Seeds(t, failoverSeeds) {
				tt.cfg.Network = raftfsmtest.RandomNetwork(seed)
				withCluster(t, tt.cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
					random := rand.New(rand.NewPCG(seed, 0))
					old, followers := c.Leader(), c.Followers()
					survivors, term := followers[tt.silent+tt.wiped:], c.Node(old).Stats().Term
					for i := range c.Len() {
						c.Disk(i).Slow(time.Duration(random.Int64N(int64(tt.maxSync) + 1)))
					}
					// Under load, the followers time out together and their logs differ. When idle, they time out
					// at different moments and their logs are equal.
					w := startWritersEvery(c, 20*time.Millisecond, survivors, int(seed%2), time.Minute)
					time.Sleep(100*time.Millisecond + time.Duration(random.Int64N(int64(200*time.Millisecond))))
					for _, i := range append([]int{old}, followers[:tt.silent]...) {
						if seed%4 < 2 {
							c.Freeze(i)
						} else {
							c.Isolate(i)
						}
					}
					for _, i := range followers[:tt.wiped] {
						c.Crash(i)
						c.Wipe(i)
						c.Start(i)
					}
					took := awaitRequests(t, c, survivors)
					if limit := failoverLimit + failoverRoundTrips*c.LongestRoundTrip(); took > limit {
						t.Errorf("seed %d: the failover took %v, want at most %v", seed, took, limit)
					}
					times = append(times, took)
					terms += c.Node(c.WaitLeader(old)).Stats().Term - term
					w.halt()
					c.Heal()
					w.check(t, c.Converge())
					if len(w.errs) > 0 {
						t.Errorf("seed %d: writes during the failover failed with %v, want no errors", seed, w.errs)
					}
				})
			}
			slices.Sort(times)
			t.Logf("%d failovers took %d terms and %v to %v, with a median of %v",
				len(times), terms, times[0], times[len(times)-1], times[len(times)/2])
			if terms != uint64(len(times)) {
				t.Errorf("%d failovers took %d terms, want one each", len(times), terms)
			}
		})
	}
}

// For up to three heartbeat timeouts, a minority of the voters is frozen, cut off from the leader or blocked on its
// disks, or all followers have slow disks. A quorum still responds to the leader, so the leader and its term must not
// change.
func TestFollowersThatMissHeartbeatsDoNotDeposeAHealthyLeader(t *testing.T) {
	faults := []struct {
		name   string
		inject func(c *raftfsmtest.Cluster, minority []int, d time.Duration)
	}{
		{"frozen", func(c *raftfsmtest.Cluster, minority []int, _ time.Duration) {
			for _, f := range minority {
				c.Freeze(f)
			}
		}},
		{"cut off from the leader only", func(c *raftfsmtest.Cluster, minority []int, _ time.Duration) {
			for _, f := range minority {
				c.Cut(f, c.Leader())
			}
		}},
		{"blocked on the disk", func(c *raftfsmtest.Cluster, minority []int, d time.Duration) {
			for _, f := range minority {
				c.Disk(f).SlowAppends(d)
			}
		}},
		{"all blocked on their disks", func(c *raftfsmtest.Cluster, _ []int, d time.Duration) {
			for _, f := range c.Followers() {
				c.Disk(f).SlowAppends(min(d, 900*time.Millisecond)) // After MaxStall, followers stop responding.
			}
		}},
	}
	for _, fault := range faults {
		for _, voters := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s, %d voters", fault.name, voters), func(t *testing.T) {
				withCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, c *raftfsmtest.Cluster) {
					leader, followers := c.Leader(), c.Followers()
					term, preVotes := c.Node(leader).Stats().Term, countElections(c)
					for _, seed := range tier.Seeds(t, failoverSeeds) {
						random := rand.New(rand.NewPCG(seed, 0))
						c.SetNetwork(raftfsmtest.RandomNetwork(seed))
						random.Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
						d := raftfsm.DefaultHeartbeat + time.Duration(random.Int64N(int64(2*raftfsm.DefaultHeartbeat)))
						fault.inject(c, followers[:voters/2], d)
						mustPropose(t, c, leader, sequential("x"))
						time.Sleep(d)
						c.Heal()
						for _, f := range followers {
							c.Disk(f).SlowAppends(0)
						}
						c.Converge()
					}
					t.Logf("the faults caused %d pre-votes", countElections(c)-preVotes)
					if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
						t.Errorf("after the faults, the leader of term %d is in term %d (leads: %t), want it to lead in the same term\n%s", term, s.Term, s.Leader, c.Describe())
					}
				})
			})
		}
	}
}

// countElections returns how often the members have become candidates.
func countElections(c *raftfsmtest.Cluster) (n uint64) {
	for i := range c.Len() {
		n += c.Node(i).Stats().Counts.Elections
	}
	return n
}

// The leader of five voters hangs in a disk sync. The followers have equal logs, so the one whose name sorts first must
// become the leader, even though two others receive the old leader's messages late and so time out later.
func TestTheFollowerWithTheLowestNameReplacesALeaderWhoseDiskHangs(t *testing.T) {
	tier.Slow(t)
	for range 20 { // The order in which the voters time out is random.
		withFaultCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, w *faultCluster) {
			old, first := w.Leader(), w.Followers()[0]
			for _, late := range w.Followers()[2:] {
				w.SlowLink(old, late, heartbeat/5)
			}
			time.Sleep(time.Second)
			w.Disk(old).Stall(hungSync)
			_, _ = w.proposeOp(old, time.Millisecond, sequential("x"))
			if got := w.WaitLeader(old); got != first {
				t.Errorf("%s leads, want %s, which has the lowest name among equal logs", w.Name(got), w.Name(first))
			}
		})
	}
}
