package raftfsm_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// zoneRoundTrip is the distance between the members in the tests that count round trips.
const zoneRoundTrip = 10 * time.Millisecond

// realJournalBytes is the size of a real member's journal.
const realJournalBytes = 8 << 20

// meanRoundTrips starts a number of calls, each after the next pause, and returns their mean duration in units of zoneRoundTrip.
func meanRoundTrips(calls int, pause func() time.Duration, call func()) float64 {
	var callers sync.WaitGroup
	var total atomic.Int64
	for range calls {
		time.Sleep(pause())
		callers.Go(func() {
			start := time.Now()
			call()
			total.Add(int64(time.Since(start)))
		})
	}
	callers.Wait()
	return float64(total.Load()) / float64(calls) / float64(zoneRoundTrip)
}

// randomPauses returns the pauses between the requests of unrelated clients.
func randomPauses(mean time.Duration) func() time.Duration {
	random := rand.New(rand.NewPCG(1, uint64(mean)))
	return func() time.Duration { return time.Duration(random.ExpFloat64() * float64(mean)) }
}

// roundTrips holds the mean durations of the requests to one member, in round trips.
type roundTrips struct{ read, busyRead, readBesideWrites, write, busyWrite float64 }

// countRoundTrips measures the requests to one member.
func countRoundTrips(t *testing.T, c *raftfsmtest.Cluster, member int) (counts roundTrips) {
	read := func() {
		if _, err := linearizable(t, c, member, time.Minute); err != nil {
			t.Errorf("a read on %s failed: %v", c.Name(member), err)
		}
	}
	write := func() {
		if _, err := propose(t, c, member, time.Minute, znode.PutOp(path("/a"), "x")); err != nil {
			t.Errorf("a write through %s failed: %v", c.Name(member), err)
		}
	}
	longPause := func() time.Duration { return 10 * zoneRoundTrip }
	counts.read = meanRoundTrips(10, longPause, read)
	counts.busyRead = meanRoundTrips(500, randomPauses(zoneRoundTrip/50), read)
	counts.write = meanRoundTrips(20, longPause, write)
	var writers sync.WaitGroup
	writers.Go(func() { counts.busyWrite = meanRoundTrips(300, randomPauses(zoneRoundTrip/3), write) })
	counts.readBesideWrites = meanRoundTrips(200, randomPauses(zoneRoundTrip/2), read)
	writers.Wait()
	return counts
}

// The mean latency of linearizable reads and of writes, counted in network round trips, is at most 10% above the
// table's value for each cluster layout. It is measured at the leader and at another member, for single requests and
// for many overlapping ("busy") ones. Time is virtual, so the counts depend on the protocol alone.
func TestReadsAndWritesTakeFewRoundTrips(t *testing.T) {
	tier.Slow(t)
	atLeader := roundTrips{read: 1, busyRead: 1, readBesideWrites: 1, write: 1, busyWrite: 1.7}
	atVoterOfThree := roundTrips{read: 1, busyRead: 1, readBesideWrites: 1, write: 2, busyWrite: 2.7}
	elsewhere := roundTrips{read: 2, busyRead: 2, readBesideWrites: 2, write: 2, busyWrite: 2.7}
	for _, tt := range []struct {
		name              string
		voters, observers int
		down              bool          // a follower other than the measured one is down
		sync              time.Duration // the duration of a sync on every disk
		leader, other     roundTrips    // at the leader, and at the observer or else a follower
	}{
		{name: "three voters", voters: 3, leader: atLeader, other: atVoterOfThree},
		{name: "one of three voters is down", voters: 3, down: true, leader: atLeader, other: atVoterOfThree},
		{name: "an observer", voters: 3, observers: 1, leader: atLeader, other: elsewhere},
		{name: "five voters", voters: 5, leader: atLeader, other: elsewhere},
		{name: "one of five voters is down", voters: 5, down: true, leader: atLeader, other: elsewhere},
		{
			name: "slow disks", voters: 3, sync: 2 * zoneRoundTrip,
			leader: roundTrips{read: 1, busyRead: 1, readBesideWrites: 1, write: 3.25, busyWrite: 5.05},
			other:  roundTrips{read: 1, busyRead: 1, readBesideWrites: 1, write: 4.25, busyWrite: 5.85},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := raftfsmtest.Config{
				Members: tt.voters, NonVoters: tt.observers, JournalBytes: realJournalBytes,
				Network: raftfsmtest.Network{RoundTrip: zoneRoundTrip},
			}
			withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
				followers := c.Followers()
				if tt.down {
					c.Crash(followers[0])
				}
				slowDown(c, tt.sync)
				time.Sleep(2 * time.Second) // All connections open in this time.
				checkRoundTrips(t, "the leader", countRoundTrips(t, c, c.Leader()), tt.leader)
				checkRoundTrips(t, "another member", countRoundTrips(t, c, followers[len(followers)-1]), tt.other)
			})
		})
	}
}

func checkRoundTrips(t *testing.T, place string, got, want roundTrips) {
	t.Helper()
	t.Logf("round trips at %s: %.2f", place, got)
	check := func(request string, got, want float64) {
		// A read may wait for its round to begin, and a write for an empty append, which Raft sends at random times.
		if got > 1.1*want {
			t.Errorf("%s at %s took %.2f round trips, want at most 10%% more than %.2f", request, place, got, want)
		}
	}
	check("a single read", got.read, want.read)
	check("a read among readers", got.busyRead, want.busyRead)
	check("a read beside writers", got.readBesideWrites, want.readBesideWrites)
	check("a single write", got.write, want.write)
	check("a write among writers", got.busyWrite, want.busyWrite)
}
