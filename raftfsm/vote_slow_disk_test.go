package raftfsm_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// leaderFaults are the two ways to lose a leader. Only the first is noticed before the heartbeat timeout.
var leaderFaults = []struct {
	name   string
	inject func(c *raftfsmtest.Cluster, leader int)
}{
	{"killed", (*raftfsmtest.Cluster).Crash},
	{"frozen", (*raftfsmtest.Cluster).Freeze},
}

func slowDown(c *raftfsmtest.Cluster, sync time.Duration) {
	for i := range c.Len() {
		c.Disk(i).Slow(sync)
	}
}

// keepsLeader checks that the members serve requests for a while without another election.
func keepsLeader(t *testing.T, c *raftfsmtest.Cluster, members []int) {
	t.Helper()
	term := c.Node(members[0]).Stats().Term
	for range 3 {
		time.Sleep(raftfsm.DefaultHeartbeat)
		awaitRequests(t, c, members)
	}
	for _, i := range members {
		if got := c.Node(i).Stats().Term; got != term {
			t.Errorf("%s is in term %d, want it to stay in term %d\n%s", c.Name(i), got, term, c.Describe())
		}
	}
}

// All disks become slow just as the leader is killed or frozen. Requests succeed again after exactly one election,
// within two heartbeat timeouts and 12 syncs, and the new leader stays. An election takes four syncs in sequence, and
// the requests that were sent to the old leader up to six more.
func TestOneElectionReplacesTheLeaderOnSlowDisks(t *testing.T) {
	tier.Slow(t)
	for _, fault := range leaderFaults {
		for _, voters := range []int{3, 5} {
			for _, sync := range []time.Duration{60 * time.Millisecond, 250 * time.Millisecond, time.Second} {
				t.Run(fmt.Sprintf("%s, %d voters, %v", fault.name, voters, sync), func(t *testing.T) {
					withCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, c *raftfsmtest.Cluster) {
						old, survivors := c.Leader(), c.Followers()
						awaitRequests(t, c, survivors)
						synctest.Wait() // The voters outside the last quorum finish their appends too. The next test has load.
						term := c.Node(old).Stats().Term
						slowDown(c, sync)
						fault.inject(c, old)
						took, limit := awaitRequests(t, c, survivors), 2*raftfsm.DefaultHeartbeat+12*sync
						terms := c.Node(survivors[0]).Stats().Term - term
						t.Logf("the failover took %v", took)
						if terms != 1 || took > limit {
							t.Errorf("the failover took %d terms and %v, want one term and at most %v", terms, took, limit)
						}
						keepsLeader(t, c, survivors)
					})
				})
			}
		}
	}
}

// Under load, the voters are syncing different appends when the leader is lost, and their logs differ. The election
// must take at most two terms, and no acknowledged write may be lost.
func TestFailoverUnderLoadOnSlowDisks(t *testing.T) {
	tier.Race(t)
	const sync = 250 * time.Millisecond
	for _, fault := range leaderFaults {
		for _, voters := range []int{3, 5} {
			for _, seed := range tier.Seeds(t, 1) {
				t.Run(fmt.Sprintf("%s, %d voters, seed %d", fault.name, voters, seed), func(t *testing.T) {
					withCluster(t, raftfsmtest.Config{Members: voters, Network: raftfsmtest.RandomNetwork(seed)}, func(t *testing.T, c *raftfsmtest.Cluster) {
						random := rand.New(rand.NewPCG(seed, 0))
						old, survivors := c.Leader(), c.Followers()
						for i := range c.Len() {
							c.Disk(i).Slow(sync - time.Duration(random.Int64N(int64(sync/5))))
						}
						w := startWriters(c, survivors, 2, time.Minute)
						time.Sleep(time.Second + time.Duration(random.Int64N(int64(time.Second))))
						term := c.Node(old).Stats().Term
						fault.inject(c, old)
						start := time.Now()
						leader := c.WaitLeader(old)
						took, terms := time.Since(start), c.Node(leader).Stats().Term-term
						t.Logf("the election took %d terms and %v", terms, took)
						// Two candidates can finish their writes at the same moment, which costs a second term.
						if terms > 2 {
							t.Errorf("the election took %d terms, want at most 2", terms)
						}
						w.halt()
						slowDown(c, 0)
						c.Heal()
						w.check(t, c.Converge())
					})
				})
			}
		}
	}
}

// The leader is killed or frozen while one follower has a slow disk. The failover takes at most two terms, and the new
// leader stays. Three voters need the slow one for a quorum, and may take nine seconds. Five voters take at most four
// heartbeat timeouts, even if the slow one is the first to run for election or its disk has hung.
func TestFailoverWithOneSlowVoter(t *testing.T) {
	tier.Slow(t)
	tests := []struct {
		voters      int
		sync, limit time.Duration
	}{
		{voters: 3, sync: time.Second, limit: 9 * time.Second},
		{voters: 5, sync: time.Second, limit: 4 * raftfsm.DefaultHeartbeat},
		{voters: 5, sync: time.Minute, limit: 4 * raftfsm.DefaultHeartbeat},
	}
	for _, fault := range leaderFaults {
		for _, tt := range tests {
			for turn := range 2 {
				t.Run(fmt.Sprintf("%s, %d voters, %v, turn %d", fault.name, tt.voters, tt.sync, turn), func(t *testing.T) {
					withCluster(t, raftfsmtest.Config{Members: tt.voters}, func(t *testing.T, c *raftfsmtest.Cluster) {
						old, survivors := c.Leader(), c.Followers()
						awaitRequests(t, c, survivors)
						term, slow := c.Node(old).Stats().Term, survivors[turn]
						fast := slices.Delete(survivors, turn, turn+1)
						c.Disk(slow).Slow(tt.sync)
						fault.inject(c, old)
						took := awaitRequests(t, c, fast)
						terms := c.Node(fast[0]).Stats().Term - term
						t.Logf("the failover took %v", took)
						if terms > 2 || took > tt.limit {
							t.Errorf("the failover took %d terms and %v, want at most 2 terms and %v", terms, took, tt.limit)
						}
						keepsLeader(t, c, fast)
						c.Disk(slow).Slow(0)
					})
				})
			}
		}
	}
}

func TestANewClusterElectsAStableLeaderOnSlowDisks(t *testing.T) {
	tier.Slow(t)
	for _, voters := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := raftfsmtest.NewStopped(t, raftfsmtest.Config{Members: voters})
				slowDown(c, time.Second)
				for i := range c.Len() {
					c.Start(i)
				}
				leader := c.WaitReady()
				keepsLeader(t, c, append(c.Followers(), leader))
			})
		})
	}
}

// Each surviving voter stores its term and its vote in one database transaction, which takes two syncs.
func TestAnElectionTakesTwoSyncsOnEachVoter(t *testing.T) {
	for _, fault := range leaderFaults {
		t.Run(fault.name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				time.Sleep(2 * time.Second) // The journals seal their last appends.
				old, survivors := c.Leader(), c.Followers()
				before := make(map[int]int)
				for _, i := range survivors {
					before[i] = c.Disk(i).Syncs()
					c.Disk(i).SlowAppends(time.Second) // This keeps the new leader's first entry out of the count.
				}
				fault.inject(c, old)
				c.WaitLeader(old)
				for _, i := range survivors {
					if got := c.Disk(i).Syncs() - before[i]; got != 2 {
						t.Errorf("%s synced %d times during the election, want 2", c.Name(i), got)
					}
					c.Disk(i).SlowAppends(0)
				}
			})
		})
	}
}

// storedVote is the election state on a disk.
type storedVote struct {
	term, voteTerm uint64
	candidate      string // the member's name
}

// readVote reads the keys that every version of holt uses for the term and the vote.
func readVote(t *testing.T, d *raftfsmtest.Disk) (v storedVote) {
	t.Helper()
	var err error
	if v.term, err = d.GetUint64([]byte("CurrentTerm")); err != nil {
		t.Fatalf("reading the term: %v", err)
	}
	if record, err := d.Get([]byte("HoltVote")); err == nil {
		v.voteTerm = binary.BigEndian.Uint64(record[1:])
		v.candidate, _, _ = strings.Cut(string(record[9:len(record)-4]), ":")
	}
	return v
}

// The two survivors of a leader's crash lose power at successive moments of their election. Each one's disk must hold
// the term that it reported, a candidate's own vote if the other voted for it, and the winning vote if one already led.
func TestPowerLossDuringAnElectionKeepsTermsAndVotes(t *testing.T) {
	const sync = 100 * time.Millisecond
	sawVote, sawLeader := false, false
	for after := sync / 2; after < 7*sync; after += sync / 2 {
		withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
			old, survivors := c.Leader(), c.Followers()
			awaitRequests(t, c, survivors)
			oldTerm := c.Node(old).Stats().Term
			slowDown(c, sync)
			c.Crash(old)
			time.Sleep(after)
			revealed := make(map[int]raftfsm.Stats)
			for _, i := range survivors {
				revealed[i] = c.Node(i).Stats()
			}
			c.LosePowerTogether(survivors...)
			stored := make(map[string]storedVote)
			for _, i := range survivors {
				stored[c.Name(i)] = readVote(t, c.Disk(i))
			}
			for i, stats := range revealed {
				v := stored[c.Name(i)]
				if v.term < stats.Term || v.term < v.voteTerm {
					t.Errorf("power loss after %v: %s was in term %d but stored %+v, want a term no lower than that or the term of its vote", after, c.Name(i), stats.Term, v)
				}
				if v.voteTerm > oldTerm && v.candidate != c.Name(i) {
					sawVote = true
					if stored[v.candidate] != v {
						t.Errorf("power loss after %v: the disks hold %+v, want the candidate %s to have stored its own vote before it requested another", after, stored, v.candidate)
					}
				}
				sawLeader = sawLeader || stats.Leader
				for name, v := range stored {
					if stats.Leader && v != (storedVote{stats.Term, stats.Term, c.Name(i)}) {
						t.Errorf("power loss after %v: %s led term %d but %s stored %+v, want a vote for that leader in that term", after, c.Name(i), stats.Term, name, v)
					}
				}
			}
			slowDown(c, 0)
			for _, i := range survivors {
				c.Start(i)
			}
			awaitRequests(t, c, survivors)
		})
	}
	if !sawVote || !sawLeader {
		t.Errorf("saw a vote: %t, saw a leader: %t; want the power losses to cover the whole election", sawVote, sawLeader)
	}
}

// A vote takes two syncs, which is longer than Config.RPCTimeout here. A write must still succeed within the time of 12
// syncs, and within two terms.
func TestAnElectionOutlastsTheTimeoutOfItsRequests(t *testing.T) {
	tier.Slow(t)
	for _, fault := range leaderFaults {
		for _, voters := range []int{3, 5} {
			for _, sync := range []time.Duration{3 * time.Second, 7 * time.Second} {
				t.Run(fmt.Sprintf("%s, %d voters, %v", fault.name, voters, sync), func(t *testing.T) {
					withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, w *faultCluster) {
						old, survivor, term := w.Leader(), w.Followers()[0], w.highestTerm()
						slowDown(w.Cluster, sync)
						fault.inject(w.Cluster, old)
						if !w.succeeds(survivor, 12*sync, sequential("x")) {
							t.Fatalf("no write succeeded within 12 syncs\n%s", w.Describe())
						}
						if terms := w.Node(survivor).Stats().Term - term; terms > 2 {
							t.Errorf("the failover took %d terms, want at most 2", terms)
						}
					})
				})
			}
		}
	}
}

// The leader of three voters crashes, and the candidate waits for the vote of a follower whose disk hangs. When the old
// leader restarts, the candidate must ask for its vote, so that a write succeeds within a second.
func TestACandidateAsksAVoterThatHasReturned(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{}, func(t *testing.T, w *faultCluster) {
		old, fast, hung := w.Leader(), w.Followers()[0], w.Followers()[1]
		w.Disk(hung).Stall(hungSync)
		w.Crash(old)
		time.Sleep(2 * time.Second)
		w.Start(old)
		if !w.succeeds(fast, time.Second, sequential("x")) {
			t.Errorf("no write succeeded within 1s of the third voter's return\n%s", w.Describe())
		}
	})
}

// The leader of five voters is cut off, and one follower's disk hangs. Another follower keeps its connection to the
// leader a little longer, and so denies the candidate's first request. The candidate must ask that follower again, so
// that it wins and a write succeeds.
func TestACandidateAsksAVoterThatStillHeardTheLeader(t *testing.T) {
	withFaultCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, w *faultCluster) {
		old, followers := w.Leader(), w.Followers()
		candidate, hung, late := followers[0], followers[2], followers[3]
		w.Disk(hung).Stall(hungSync)
		for _, i := range followers[:3] {
			w.Cut(old, i)
		}
		time.Sleep(heartbeat * 3 / 4)
		w.Cut(old, late)
		if !w.succeeds(candidate, healthBound, sequential("x")) {
			t.Errorf("no write through the candidate succeeded within %v\n%s", healthBound, w.Describe())
		}
	})
}

// The leader of five voters fails, one follower's disk hangs, and the first candidate cannot reach another follower.
// Writes must resume, because a different voter can still reach a healthy quorum.
func TestACandidateThatWaitsForAHungVoterDoesNotBlockAHealthyMajority(t *testing.T) {
	tier.Slow(t)
	for _, fault := range leaderFaults {
		t.Run(fault.name, func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, w *faultCluster) {
				old, followers := w.Leader(), w.Followers()
				first, middle, far, hung := followers[0], followers[1], followers[2], followers[3]
				w.Cut(first, far)
				w.Disk(hung).Stall(2 * time.Minute)
				fault.inject(w.Cluster, old)
				if !w.succeeds(middle, 4*healthBound, sequential("x")) {
					t.Errorf("no write succeeded within %v of the leader's failure\n%s", 4*healthBound, w.Describe())
				}
			})
		})
	}
}

// A write succeeds within two terms of the leader's crash, although the quorum needs a voter whose syncs take four
// seconds. The candidate's own disk says nothing about how long the voters need.
func TestAFastCandidateWaitsForTheSlowVotersThatItNeeds(t *testing.T) {
	tier.Slow(t)
	const sync = 4 * time.Second
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			withFaultCluster(t, raftfsmtest.Config{Members: voters}, func(t *testing.T, w *faultCluster) {
				old, followers, term := w.Leader(), w.Followers(), w.highestTerm()
				for _, i := range followers[voters/2:] {
					w.Disk(i).Slow(sync)
				}
				w.Crash(old)
				written := w.succeeds(followers[0], 12*sync, sequential("x"))
				if terms := w.highestTerm() - term; !written || terms > 2 {
					t.Errorf("a write succeeded within 12 syncs = %t, and the failover took %d terms; want true and at most 2\n%s", written, terms, w.Describe())
				}
			})
		})
	}
}
