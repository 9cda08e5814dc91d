package raftfsm_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// distantRoundTrip is the distance to a member on another continent.
const distantRoundTrip = 150 * time.Millisecond

// writeAtRate writes a value of the given size through a member, one write at a time, until stop is called.
func writeAtRate(t *testing.T, c *raftfsmtest.Cluster, member, perSecond, size int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		value := strings.Repeat("x", size)
		for tick := time.Tick(time.Second / time.Duration(perSecond)); ctx.Err() == nil; <-tick {
			if _, err := propose(t, c, member, time.Minute, znode.PutOp(path("/load"), value)); err != nil {
				t.Errorf("a write through %s failed: %v", c.Name(member), err)
				return
			}
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// requireWriteWithout crashes one follower, and fails the test unless the other acknowledges a write within a second.
func requireWriteWithout(t *testing.T, c *raftfsmtest.Cluster, follower int) {
	t.Helper()
	c.Crash(follower)
	if _, err := propose(t, c, c.Leader(), time.Second, znode.PutOp(path("/a"), "x")); err != nil {
		t.Errorf("a write within a second of the crash of %s failed: %v", c.Name(follower), err)
	}
}

// At 800 writes a second, a member with a round trip of 150 ms stays ready and applies each entry within half a second
// of its commit.
func TestADistantMemberKeepsUpWithManySmallEntries(t *testing.T) {
	tier.Slow(t)
	for name, observers := range map[string]int{"voter": 0, "observer": 1} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{NonVoters: observers, JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
				leader, followers := c.Leader(), c.Followers()
				distant := followers[len(followers)-1]
				c.SetNetwork(raftfsmtest.Network{RoundTrip: time.Millisecond, Distant: distant, DistantRoundTrip: distantRoundTrip})
				defer writeAtRate(t, c, leader, 800, 100)()
				for range 24 {
					committed := c.Node(leader).Stats().CommitIndex
					time.Sleep(500 * time.Millisecond)
					if s := c.Node(distant).Stats(); !s.Ready || s.AppliedIndex < committed {
						t.Fatalf("the distant member is not ready, or lacks entry %d half a second after its commit\n%s", committed, c.Describe())
					}
				}
				requireWriteWithout(t, c, followers[0])
			})
		})
	}
}

// A member that missed 4,000 entries (about 700 KB) catches up within 25 round trips on a distant link, and within 40
// seconds at 20 KB/s. It can then form a quorum with the leader.
func TestAMemberCatchesUpInTimeOverADistantOrSlowLink(t *testing.T) {
	tier.Slow(t)
	const entries = 4000 // about 700 KB
	for _, tt := range []struct {
		name    string
		network raftfsmtest.Network
		limit   time.Duration
	}{
		{"a long round trip", raftfsmtest.Network{DistantRoundTrip: distantRoundTrip}, 25 * distantRoundTrip},
		{"20 KB/s", raftfsmtest.Network{DistantBytesPerSecond: 20_000}, 40 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
				leader, lagging := c.Leader(), c.Followers()[0]
				c.Crash(lagging)
				for i := range entries {
					mustPropose(t, c, leader, znode.PutOp(path("/a"), fmt.Sprintf("%100d", i)))
				}
				tt.network.Distant = lagging
				c.SetNetwork(tt.network)
				c.Start(lagging)
				start := time.Now()
				c.Converge()
				t.Logf("catching up took %v", time.Since(start))
				if took := time.Since(start); took > tt.limit {
					t.Errorf("catching up with %d entries took %v, want at most %v", entries, took, tt.limit)
				}
				requireWriteWithout(t, c, c.Followers()[1])
			})
		})
	}
}

// A member is catching up with 4,000 entries when its bandwidth drops to 20 KB/s. The append in flight is too large to
// arrive in time, so the later ones must be smaller. The member serves a linearizable read within 45 seconds, and can
// then form a quorum with the leader.
func TestAMemberCatchesUpAfterItsLinkHasSlowedDown(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, lagging := c.Leader(), c.Followers()[0]
		c.Crash(lagging)
		for i := range 4000 {
			mustPropose(t, c, leader, znode.PutOp(path("/a"), fmt.Sprintf("%100d", i)))
		}
		c.SetNetwork(raftfsmtest.Network{Distant: lagging, DistantRoundTrip: zoneRoundTrip})
		c.Start(lagging)
		c.Eventually("the member has some entries", func() bool { return c.Node(lagging).Stats().LastIndex > 300 })
		c.SetNetwork(raftfsmtest.Network{Distant: lagging, DistantBytesPerSecond: 20_000})
		if _, err := linearizable(t, c, lagging, 45*time.Second); err != nil {
			t.Errorf("a read on the lagging member failed, although its link carries the log in 35s: %v\n%s", err, c.Describe())
		}
		requireWriteWithout(t, c, c.Followers()[1])
	})
}

// At 300 writes a second, a new member with a round trip of 150 ms becomes a voter within ten seconds.
func TestAMemberOnAnotherContinentIsPromotedUnderWrites(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, distant := c.Leader(), c.AddHost()
		c.SetNetwork(raftfsmtest.Network{RoundTrip: time.Millisecond, Distant: distant, DistantRoundTrip: distantRoundTrip})
		defer writeAtRate(t, c, leader, 300, 100)()
		c.Start(distant)
		if err := c.Node(leader).AddMember(t.Context(), c.Spec(distant, true)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if m, _ := listedMember(c, distant); !m.Voter {
			t.Errorf("%s has no vote ten seconds after it was added, want it to be promoted\n%s", c.Name(distant), c.Describe())
		}
	})
}

// At 400 writes a second, a new member with a round trip of 80 ms becomes a voter within seven seconds. A transfer of
// leadership to that member then succeeds, and no write fails.
func TestADistantMemberIsPromotedAndAcceptsANamedTransferUnderWrites(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{JournalBytes: realJournalBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, distant := c.Leader(), c.AddHost()
		c.SetNetwork(raftfsmtest.Network{RoundTrip: time.Millisecond, Distant: distant, DistantRoundTrip: 80 * time.Millisecond})
		defer writeAtRate(t, c, leader, 400, 100)()
		c.Start(distant)
		if err := c.Node(leader).AddMember(t.Context(), c.Spec(distant, true)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(7 * time.Second) // The promotion needs three checks, which are a second apart.
		if err := c.Node(leader).Transfer(t.Context(), c.Name(distant)); err != nil {
			t.Fatalf("the transfer to the new distant voter failed: %v", err)
		}
		if got := c.WaitLeader(leader); got != distant {
			t.Errorf("%s leads after the transfer, want %s", c.Name(got), c.Name(distant))
		}
	})
}

func TestReplicationReusesItsConnections(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Leader()
		mustPropose(t, c, leader, sequential("before"))
		c.Converge()
		for _, follower := range c.Followers() {
			c.BlockDials(leader, follower)
		}
		if _, err := propose(t, c, leader, 100*time.Millisecond, sequential("after")); err != nil {
			t.Errorf("a write failed while the leader could open no new connection: %v", err)
		}
	})
}

func TestFollowingCountsOnlyTheMembersThatAcceptHeartbeatsAndAppends(t *testing.T) {
	withCluster(t, raftfsmtest.Config{NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		await := func(when string, voters, observers int) {
			t.Helper()
			c.Eventually(fmt.Sprintf("%s, the leader counts %d voters and %d observers", when, voters, observers), func() bool {
				gotVoters, gotObservers := c.Node(c.WaitLeader()).Following()
				return gotVoters == voters && gotObservers == observers
			})
		}
		voter, observer := c.Followers()[0], c.Len()-1
		await("at the start", 2, 1)
		c.Crash(voter)
		await("after the crash of a voter", 1, 1)
		c.Start(voter)
		await("after its restart", 2, 1)
		c.Freeze(voter)
		await("while a voter is frozen", 1, 1)
		c.Thaw(voter)
		await("after its thaw", 2, 1)
		c.Disk(voter).Break(raftfsmtest.ErrNoSpace)
		mustPropose(t, c, c.Leader(), sequential("refused by one disk"))
		await("while a voter's disk is full", 1, 1)
		c.Disk(voter).Break(nil)
		await("once it has space again", 2, 1)
		c.Crash(observer)
		await("after the crash of the observer", 2, 0)
		c.Start(observer)
		leader := c.WaitLeader()
		c.Crash(leader)
		c.WaitLeader(leader)
		await("after the crash of the leader", 1, 1)
	})
}
