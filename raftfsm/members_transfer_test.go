package raftfsm_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// winnerLog records the members that win elections, as each of them sees it.
type winnerLog struct {
	mu    sync.Mutex // guards names
	names []string
}

func (w *winnerLog) attach(member int) raftfsmtest.Attachment {
	return raftfsmtest.Attachment{Elected: func(leader string, _ uint64) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if leader == "m"+strconv.Itoa(member) {
			w.names = append(w.names, leader)
		}
	}}
}

// take returns the winners since the previous call.
func (w *winnerLog) take() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	names := w.names
	w.names = nil
	return names
}

// transferRoles are the members through which a test requests a transfer, in the order of transferParties.
var transferRoles = []string{"the leader", "the target", "the third member"}

func transferParties(c *raftfsmtest.Cluster) []int {
	return append([]int{c.Leader()}, c.Followers()...)
}

// On slow networks and disks, any member can win the election after a transfer. A success means that the requested member has
// won, a refusal means that it has not, and the request calls one election at most. Each seed makes six transfers.
func TestATransferReportsTheResultOfItsElection(t *testing.T) {
	tier.Slow(t)
	for _, seed := range tier.Seeds(t, 34) {
		rng := rand.New(rand.NewPCG(seed, 0))
		pick := func(ms ...time.Duration) time.Duration { return ms[rng.IntN(len(ms))] * time.Millisecond }
		for i := range 2 * len(transferRoles) {
			s := transferScenario{via: i / 2, named: i%2 == 0, writers: rng.IntN(2)}
			s.network = raftfsmtest.Network{
				RoundTrip: pick(0, 1, 1, 30, 100), Jitter: time.Millisecond, Distant: rng.IntN(3), DistantRoundTrip: pick(0, 70, 150, 200),
			}
			syncTime := pick(0, 0, 20, 100, 300, 700)
			for j := range s.syncs {
				if rng.IntN(4) > 0 {
					s.syncs[j] = syncTime
				}
			}
			t.Run(fmt.Sprintf("seed %d through %s, named %t", seed, transferRoles[s.via], s.named), s.run)
		}
	}
}

// A transferScenario is one transfer in a new cluster. Its members are numbered like transferRoles.
type transferScenario struct {
	via     int
	named   bool
	writers int
	network raftfsmtest.Network
	syncs   [3]time.Duration
}

func (s transferScenario) run(t *testing.T) {
	var log winnerLog
	withCluster(t, raftfsmtest.Config{Attach: log.attach}, func(t *testing.T, c *raftfsmtest.Cluster) {
		time.Sleep(heartbeat) // The leader opens its connections before the network becomes slow.
		parties := transferParties(c)
		old := c.Name(parties[0])
		to := ""
		if s.named {
			to = c.Name(parties[1])
		}
		network := s.network
		network.Distant = parties[network.Distant]
		c.SetNetwork(network)
		for i, member := range parties {
			c.Disk(member).Slow(s.syncs[i])
		}
		log.take()
		writers := startWritersEvery(c, 100*time.Millisecond, parties[:1], s.writers, time.Second)
		err := transfer(c, parties[s.via], to)
		calls := c.ElectionCalls()
		writers.halt()
		time.Sleep(4 * time.Second) // An election that is still in progress has time to end.
		winners := log.take()
		t.Logf("in %+v, the transfer from %s to %q returned %v, and the winners were %v", s, old, to, err, winners)

		requested := func(name string) bool { return name == to || to == "" && name != old }
		switch {
		case calls > 1:
			t.Errorf("the request called %d elections, want at most one", calls)
		case err == nil:
			if !slices.ContainsFunc(winners, requested) {
				t.Error("the transfer succeeded, but the requested member has not won")
			}
		case errors.Is(err, command.ErrUnknown):
		case calls == 0:
			wantRefusal(t, err, command.ChangeUnsafe)
		default:
			wantRefusal(t, err, command.ChangeUnsafe)
			named := slices.IndexFunc(winners, func(name string) bool { return strings.Contains(err.Error(), strconv.Quote(name)+" won") })
			if named < 0 || slices.ContainsFunc(winners[:named+1], requested) {
				t.Error("the transfer was refused, but the error names no winner, or the requested member had won")
			}
		}
	})
}

// throughEachMember runs a test of a named transfer once for each of transferRoles.
func throughEachMember(t *testing.T, test func(t *testing.T, c *raftfsmtest.Cluster, via, target int)) {
	t.Helper()
	for i, role := range transferRoles {
		t.Run("through "+role, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				c.Converge()
				parties := transferParties(c)
				test(t, c, parties[i], parties[1])
			})
		})
	}
}

// The election takes longer than the old leader holds back its writes. The transfer still waits for the winner.
func TestATransferSucceedsOnSlowDisks(t *testing.T) {
	throughEachMember(t, func(t *testing.T, c *raftfsmtest.Cluster, via, target int) {
		for i := range c.Len() {
			c.Disk(i).Slow(300 * time.Millisecond)
		}
		if err := transfer(c, via, c.Name(target)); err != nil || c.Leader() != target || c.ElectionCalls() != 1 {
			t.Errorf("Transfer() = %v after %d calls for an election, want success after one\n%s", err, c.ElectionCalls(), c.Describe())
		}
	})
}

// The target starts an election, but its requests for votes are lost, so another member wins.
func TestATransferNamesAnotherWinner(t *testing.T) {
	throughEachMember(t, func(t *testing.T, c *raftfsmtest.Cluster, via, target int) {
		c.BlockVoteRequests(target)
		err := transfer(c, via, c.Name(target))
		wantRefusal(t, err, command.ChangeUnsafe, strconv.Quote(c.Name(c.WaitLeader()))+" won")
		if calls := c.ElectionCalls(); calls != 1 {
			t.Errorf("the request called %d elections, want 1", calls)
		}
	})
}

// A call for an election that gets no response may still arrive. It is not repeated, and writes continue while the request waits.
func TestATransferWithoutAWinnerHasAnUnknownOutcome(t *testing.T) {
	throughEachMember(t, func(t *testing.T, c *raftfsmtest.Cluster, via, target int) {
		c.BlockTransfers()
		result := make(chan error, 1)
		go func() { result <- transfer(c, via, c.Name(target)) }()
		time.Sleep(heartbeat / 10)
		requireWrite(t, c, via, heartbeat*11/10)
		if err := <-result; !errors.Is(err, command.ErrUnknown) || c.ElectionCalls() != 1 {
			t.Errorf("Transfer() = %v after %d calls for an election, want ErrUnknown after one", err, c.ElectionCalls())
		}
	})
}

// The connection that has delivered the call for an election ends after that election. A repeated call would start another one.
func TestATransferDoesNotRepeatACallWhoseResponseIsLost(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		target := c.Followers()[0]
		c.BreakAfterElectionCall(c.Leader(), target, heartbeat)
		err := makeLeader(c, target)
		time.Sleep(5 * heartbeat)
		if err != nil || c.ElectionCalls() != 1 {
			t.Errorf("Transfer() = %v, with %d calls for an election, want success with one", err, c.ElectionCalls())
		}
	})
}

// A connection that ends right after the call looks like a dead one, so the leader repeats the call on a new connection. By the
// time that it arrives, the target has won.
func TestATransferTakesOneElectionIfItsCallArrivesTwice(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, target := c.Leader(), c.Followers()[0]
		term := raftfsm.TermOf(c.Node(leader))
		c.SetNetwork(raftfsmtest.Network{DistantRoundTrip: 20 * time.Millisecond, Distant: leader})
		c.BreakAfterElectionCall(leader, target, 11*time.Millisecond)
		err := makeLeader(c, target)
		time.Sleep(2 * heartbeat)
		if elections := raftfsm.TermOf(c.Node(target)) - term; err != nil || elections != 1 || c.ElectionCalls() < 2 {
			t.Errorf("Transfer() = %v, with %d elections after %d calls, want success with one after several", err, elections, c.ElectionCalls())
		}
	})
}

// A target that lacks an entry is not asked to start an election, so the refusal waits for none.
func TestARefusalBeforeAnElectionWaitsForNoWinner(t *testing.T) {
	throughEachMember(t, func(t *testing.T, c *raftfsmtest.Cluster, via, target int) {
		c.Disk(target).Stall(4 * heartbeat)
		writeEntries(t, c, c.Leader(), 1)
		start := time.Now()
		wantRefusal(t, transfer(c, via, c.Name(target)), command.ChangeUnsafe, "did not receive the whole log")
		if took := time.Since(start); took > heartbeat*11/10 {
			t.Errorf("the refusal took %v, want about one heartbeat", took)
		}
	})
}

// A member that still follows a dead leader does not report that it leads.
func TestATransferToADeadLeaderDoesNotSucceed(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		parties := transferParties(c)
		c.Isolate(parties[0])
		c.HangUp(parties[0], parties[1])
		wantRefusal(t, transfer(c, parties[1], c.Name(parties[0])), command.ChangeUnsafe, "is unreachable")
	})
}

// A request that is delayed until after its result has been reported calls no election, even if the same member leads again.
func TestALateRequestForATransferCallsNoElection(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		parties := transferParties(c)
		leader, other, target := parties[0], parties[1], parties[2]
		c.SlowLink(target, leader, heartbeat)
		result := make(chan error, 1)
		go func() { result <- transfer(c, target, c.Name(target)) }()
		time.Sleep(time.Millisecond)
		for _, next := range []int{other, leader} {
			if err := makeLeader(c, next); err != nil {
				t.Fatalf("the transfer to %s failed: %v", c.Name(next), err)
			}
		}
		term := raftfsm.TermOf(c.Node(leader))
		wantRefusal(t, <-result, command.ChangeUnsafe, "won the election")
		c.SlowLink(target, leader, 0)
		time.Sleep(4 * heartbeat)
		if now := raftfsm.TermOf(c.Node(leader)); now != term {
			t.Errorf("the term rose from %d to %d after the refusal, want no election", term, now)
		}
	})
}
