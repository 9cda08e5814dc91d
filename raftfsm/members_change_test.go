package raftfsm_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// wantRefusal checks that err is a rejection with the given reason and that its message contains all the given words.
func wantRefusal(t *testing.T, err error, reason command.ChangeReason, words ...string) {
	t.Helper()
	var e *command.ChangeError
	if !errors.As(err, &e) || e.Reason != reason {
		t.Errorf("the change returned %v (%#v), want a ChangeError with reason %d", err, e, reason)
		return
	}
	for _, w := range words {
		if !strings.Contains(e.Detail, w) {
			t.Errorf("the error's detail is %q, want it to contain %q", e.Detail, w)
		}
	}
}

func transfer(c *raftfsmtest.Cluster, via int, to string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return c.Node(via).Transfer(ctx, to)
}

// With one of three voters down, removing or demoting a running voter is refused. The crashed voter can be removed, and
// then the leader, but not the last voter or a member that is already removed.
func TestAVoterThatTheQuorumNeedsIsNotRemoved(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, f := c.Leader(), c.Followers()
		c.Crash(f[0])
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		for _, via := range []int{leader, f[1]} {
			wantRefusal(t, removeMember(t, c, via, f[1]), command.ChangeUnsafe, c.Name(f[0]), "2 of the 2", "1 responded")
			wantRefusal(t, removeMember(t, c, via, leader), command.ChangeUnsafe, c.Name(f[0]))
			observer := c.Spec(f[1], false)
			wantRefusal(t, c.Node(via).AddMember(ctx, observer), command.ChangeUnsafe, c.Name(f[0]))
		}
		mustPropose(t, c, f[1], sequential("x"))
		if m, _ := listedMember(c, f[1]); !m.Voter || m.Observer || len(c.Node(leader).Status().Members) != 3 {
			t.Errorf("after the refused changes, Status() = %+v, want three voters", c.Node(leader).Status())
		}
		// The crashed member can be removed, and then the leader, but not the last voter.
		if err := removeMember(t, c, f[1], f[0]); err != nil {
			t.Fatalf("removing the crashed voter failed: %v, want success", err)
		}
		if err := removeMember(t, c, f[1], leader); err != nil {
			t.Fatalf("removing the leader of two running voters failed: %v, want success", err)
		}
		c.WaitLeader(leader)
		wantRefusal(t, removeMember(t, c, f[1], f[1]), command.ChangeUnsafe, "last voter")
		mustPropose(t, c, f[1], sequential("x"))
		wantRefusal(t, removeMember(t, c, f[1], leader), command.ChangeNoMember, c.Name(leader))
	})
}

// Five members shrink to one by removing the leader each time. Writers on other members are unaffected. The removed
// members learn of their removal and cause no election, and the last member is ready at once after a restart.
func TestTheLeaderIsRemovedUnderLoad(t *testing.T) {
	tier.Race(t)
	withCluster(t, raftfsmtest.Config{Members: 5}, func(t *testing.T, c *raftfsmtest.Cluster) {
		const last = 4
		w := startWritersEvery(c, 20*time.Millisecond, []int{last}, 5, 3*time.Second)
		var gone []int
		for round := range 4 {
			leader := c.WaitLeader(gone...)
			if leader == last {
				if err := transfer(c, last, ""); err != nil {
					t.Fatal(err)
				}
				leader = c.WaitLeader(append(gone, last)...)
			}
			via := leader
			if round%2 == 1 {
				via = last
			}
			if err := removeMember(t, c, via, leader); err != nil {
				t.Fatalf("removing %s through %s failed: %v, want success\n%s", c.Name(leader), c.Name(via), err, c.Describe())
			}
			gone = append(gone, leader)
			c.WaitLeader(gone...)
			time.Sleep(200 * time.Millisecond)
		}
		// The removed members keep running. They learn of their removal and start no elections.
		term := c.Node(last).Stats().Term
		for _, i := range gone {
			c.Eventually(c.Name(i)+" learns of its removal", func() bool { return !c.Node(i).IsMember() })
		}
		time.Sleep(20 * time.Second)
		w.halt()
		if s := c.Node(last).Stats(); !s.Leader || s.Term != term {
			t.Errorf("the leader or the term changed, want the last member to still lead in term %d\n%s", term, c.Describe())
		}
		w.check(t, c.Converge())
		if len(w.errs) > 0 || len(w.done) < 1000 {
			t.Errorf("%d writes succeeded with errors %v, want at least 1000 and no errors", len(w.done), w.errs)
		}
		// A sole member does not wait for an election timeout when it restarts.
		c.Restart(last)
		start := time.Now()
		c.WaitReady()
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("the sole member was ready after %v, want at most 100ms", took)
		}
	})
}

// A member that is removed while partitioned cannot learn of the removal from its log, but finds out once the partition
// heals. From then on, even after a restart, it causes no election and writes through it fail.
func TestAMemberRemovedDuringAPartitionLearnsOfItAndCausesNoElection(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		away := c.Followers()[0]
		c.Isolate(away)
		time.Sleep(5 * time.Second)
		if err := removeMember(t, c, c.Leader(), away); err != nil {
			t.Fatalf("removing the isolated member failed: %v, want success", err)
		}
		leader := c.Leader()
		term := c.Node(leader).Stats().Term
		if !c.Node(away).IsMember() {
			t.Error("IsMember() = false during the partition, want true")
		}
		c.Heal()
		c.Eventually("the member learns of its removal", func() bool { return !c.Node(away).IsMember() })
		for restarts := range 2 {
			time.Sleep(time.Minute)
			mustPropose(t, c, leader, sequential("x"))
			if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
				t.Errorf("after %d restarts of the removed member, the leader or the term changed, want %s to still lead in term %d\n%s", restarts, c.Name(leader), term, c.Describe())
			}
			if c.Node(away).IsMember() {
				t.Errorf("after %d restarts, IsMember() = true on the removed member, want false", restarts)
			}
			if _, err := propose(t, c, away, time.Second, sequential("x")); err == nil {
				t.Errorf("after %d restarts, a write through the removed member succeeded, want an error", restarts)
			}
			c.Restart(away)
		}
	})
}

// Each concurrent addition either takes effect as requested, or is refused because another change is in progress. No
// write fails or is lost meanwhile.
func TestConcurrentAdditionsEitherTakeEffectOrAreRefused(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWritersEvery(c, 20*time.Millisecond, []int{0, 1, 2}, 2, 3*time.Second)
		var adding []command.MemberSpec
		for range 6 {
			i := c.AddHost()
			c.Start(i)
			adding = append(adding, c.Spec(i, i%2 == 0))
		}
		var wg sync.WaitGroup
		errs := make([]error, len(adding))
		for i, m := range adding {
			n := c.Node(i % 3)
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				errs[i] = n.AddMember(ctx, m)
			})
		}
		wg.Wait()
		all := c.Node(c.Leader()).Status().Members
		for i, m := range adding {
			at := slices.IndexFunc(all, func(s raftfsm.MemberStatus) bool { return s.Name == m.Name })
			if (errs[i] == nil) != (at >= 0) {
				t.Errorf("AddMember(%s) = %v and its index in the list is %d, want it listed if and only if the call succeeded", m.Name, errs[i], at)
			}
			if errs[i] != nil {
				wantRefusal(t, errs[i], command.ChangeInProgress)
			} else if all[at].Observer == m.Voter {
				t.Errorf("the member added as %+v is listed as %+v, want the requested role", m, all[at])
			}
		}
		for i := 3; i < 9; i++ {
			if m, exists := listedMember(c, i); exists && !m.Observer {
				waitVoter(c, i)
			}
		}
		w.halt()
		w.check(t, c.Converge())
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
	})
}

// The leader crashes or is isolated while a follower forwards an addition or a removal. If the call returns nil, the
// change took effect, and if it returns ErrNoLeader, it did not. The only other allowed result is ErrUnknown. At least
// half of the calls must succeed.
func TestAMembershipChangeIsReportedCorrectlyIfTheLeaderFails(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		r := rand.New(rand.NewPCG(6, 1))
		neverStarted := c.AddHost() // Only its presence in the configuration matters.
		outcomes := map[string]int{}
		for round := range 24 {
			leader := c.WaitReady()
			via := c.Followers()[r.IntN(2)]
			n := c.Node(via)
			_, was := listedMember(c, neverStarted)
			timeout := time.Minute
			if round%3 == 0 {
				timeout = time.Duration(1+r.IntN(1500)) * time.Millisecond
			}
			result := make(chan error, 1)
			go func() {
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				if was {
					result <- n.RemoveMember(ctx, c.Name(neverStarted))
				} else {
					result <- n.AddMember(ctx, c.Spec(neverStarted, false))
				}
			}()
			c.Disk(leader).Slow(time.Duration(r.IntN(3)) * time.Millisecond)
			time.Sleep(time.Duration(r.IntN(8000)) * time.Microsecond)
			if round%2 == 0 {
				c.Crash(leader)
			} else {
				c.Isolate(leader)
			}
			err := <-result
			c.Disk(leader).Slow(0)
			c.Heal()
			if c.Node(leader) == nil {
				c.Start(leader)
			}
			c.Converge()
			_, is := listedMember(c, neverStarted)
			switch {
			case err == nil && is == was:
				t.Errorf("round %d: the change succeeded but had no effect; listed before: %t, after: %t", round, was, is)
			case errors.Is(err, command.ErrNoLeader) && is != was:
				t.Errorf("round %d: the change returned ErrNoLeader but took effect; listed before: %t, after: %t", round, was, is)
			case err == nil:
				outcomes["done"]++
			case errors.Is(err, command.ErrUnknown), errors.Is(err, command.ErrNoLeader):
				outcomes[err.Error()]++
			default:
				t.Errorf("round %d: the change returned %v, want nil, ErrUnknown or ErrNoLeader", round, err)
			}
		}
		if outcomes["done"] < 12 {
			t.Errorf("the outcomes are %v, want at least 12 successes", outcomes)
		}
	})
}

// Any member can request a transfer, with or without naming a successor, and no write is lost. A transfer to an
// observer, an unknown member or an unreachable voter is refused without an election.
func TestTransferMovesLeadershipToTheRequestedVoter(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWritersEvery(c, 5*time.Millisecond, []int{0, 1, 2, 3}, 3, 3*time.Second)
		for round := range 9 {
			time.Sleep(50 * time.Millisecond)
			old := c.WaitLeader()
			to := ""
			if round%3 != 0 {
				to = c.Name((old + round%3) % 3)
			}
			if err := transfer(c, round%4, to); err != nil {
				t.Fatalf("round %d: Transfer(%q) = %v, want nil", round, to, err)
			}
			now := c.Leader()
			if now < 0 || now == old || to != "" && c.Name(now) != to {
				t.Errorf("after a transfer from %s to %q, member %d leads, want the requested successor", c.Name(old), to, now)
			}
			if got := c.Node(round % 4).Status().Leader; got != c.Name(now) {
				t.Errorf("round %d: the member that requested the transfer reports leader %s, want %s", round, got, c.Name(now))
			}
		}
		leader := c.Leader()
		term := c.Node(leader).Stats().Term
		if err := transfer(c, 3, c.Name(leader)); err != nil {
			t.Errorf("Transfer() to the current leader = %v, want nil", err)
		}
		wantRefusal(t, transfer(c, 3, "m3"), command.ChangeInvalid, "is not a voter")
		wantRefusal(t, transfer(c, 3, "nobody"), command.ChangeNoMember, "nobody")
		away := c.Followers()[0] // This is a voter, because the observer comes last.
		c.Isolate(away)
		wantRefusal(t, transfer(c, leader, c.Name(away)), command.ChangeUnsafe, "is unreachable")
		if s := c.Node(leader).Stats(); !s.Leader || s.Term != term {
			t.Errorf("a refused transfer caused an election\n%s", c.Describe())
		}
		time.Sleep(time.Second)
		c.Heal()
		w.halt()
		w.check(t, c.Converge())
		delete(w.errs, command.ErrUnknown) // The writers on the isolated member may get these errors.
		delete(w.errs, command.ErrNoLeader)
		if len(w.errs) > 0 {
			t.Errorf("the writers got errors %v, want none", w.errs)
		}
	})
}

// A transfer to a lagging member is refused, because all clients would have to wait for it to catch up. The same
// transfer succeeds once the member has caught up.
func TestLeadershipIsNotSentToAMemberThatLags(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, lags := c.Leader(), c.Followers()[0]
		c.Disk(lags).Slow(time.Second)
		w := startWritersEvery(c, time.Millisecond, []int{leader}, 2, 3*time.Second)
		time.Sleep(3 * time.Second)
		wantRefusal(t, transfer(c, leader, c.Name(lags)), command.ChangeUnsafe, "behind")
		c.Disk(lags).Slow(0)
		w.halt()
		c.Converge()
		if err := transfer(c, leader, c.Name(lags)); err != nil {
			t.Errorf("Transfer() after the member caught up = %v, want nil", err)
		}
	})
}

// A member restarts with a new network address and port, but with the same name and disk. After AddMember records the
// address, the member regains its vote and can lead. The addresses survive a restart of all members.
func TestAMemberChangesItsAddress(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		w := startWritersEvery(c, 20*time.Millisecond, []int{0, 1, 2}, 2, time.Minute)
		for round, moves := range []int{c.Followers()[0], c.Leader(), 1} {
			port := []string{"8", "9", "10"}[round]
			c.Crash(moves)
			c.Move(moves, port)
			c.WaitLeader(moves)
			c.Start(moves)
			via := (moves + 1) % 3
			if round == 1 {
				via = c.Leader()
			}
			addMember(t, c, via, c.Spec(moves, true))
			if m, _ := listedMember(c, moves); m.Voter || m.RaftAddr != c.Name(moves)+":"+port {
				t.Errorf("the member is %+v, want a non-voter at port %s", m, port)
			}
			waitVoter(c, moves)
			c.Converge()
			// The moved member can lead, and the others follow it and forward writes to it.
			if err := transfer(c, via, c.Name(moves)); err != nil {
				t.Errorf("Transfer() to the moved member = %v, want nil\n%s", err, c.Describe())
			}
			mustPropose(t, c, via, sequential("moved "+port))
			w.mu.Lock()
			w.done["moved "+port] = true
			w.mu.Unlock()
		}
		// The new addresses survive a restart of all members.
		for i := range 3 {
			c.Crash(i)
		}
		for i := range 3 {
			c.Start(i)
		}
		mustPropose(t, c, 0, znode.PutOp(path("/after"), "x"))
		w.halt()
		w.check(t, c.Converge())
	})
}

// When one of two members moves, the other cannot reach it, but it can still reach the other. The moved member
// therefore becomes the leader and records its new address. Before the move, AddMember refuses an unreachable address
// and the address of the other member.
func TestOneOfTwoMembersChangesItsAddress(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 2}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader, moves := c.Leader(), c.Followers()[0]
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		wrong := c.Spec(moves, true)
		wrong.RaftAddr = "nowhere:7"
		wantRefusal(t, c.Node(leader).AddMember(ctx, wrong), command.ChangeUnsafe, c.Name(moves))
		taken := c.Spec(moves, true)
		taken.RaftAddr = c.Spec(leader, true).RaftAddr
		wantRefusal(t, c.Node(leader).AddMember(ctx, taken), command.ChangeInvalid, c.Name(leader))
		c.Crash(moves)
		c.Move(moves, "8")
		c.Start(moves)
		if l := c.WaitLeader(leader); l != moves {
			t.Fatalf("member %d leads, want the moved member %d", l, moves)
		}
		addMember(t, c, moves, c.Spec(moves, true))
		c.Restart(leader)
		mustPropose(t, c, leader, sequential("x"))
		c.Converge()
	})
}

// A leader whose disk is full when it appends a membership change stops with the disk's error. The other members then
// accept a write.
func TestALeaderThatCannotStoreItsConfigurationStops(t *testing.T) {
	withCluster(t, raftfsmtest.Config{NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Leader()
		c.Disk(leader).Break(raftfsmtest.ErrNoSpace)
		// The request ends before an election, whose term would not fit on the disk either.
		ctx, cancel := context.WithTimeout(t.Context(), heartbeat/10)
		defer cancel()
		_ = c.Node(leader).RemoveMember(ctx, c.Name(3))
		if err := c.Fatal(leader); !errors.Is(err, raftfsmtest.ErrNoSpace) {
			t.Errorf("the leader's fatal error = %v, want %v", err, raftfsmtest.ErrNoSpace)
		}
		requireWrite(t, c, (leader+1)%3, recoveryLimit)
	})
}

// A follower whose disk is full during a membership change keeps running and still lists the old members. It catches up
// once the disk has space again.
func TestAFollowerThatCannotStoreAConfigurationKeepsRunning(t *testing.T) {
	withCluster(t, raftfsmtest.Config{NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		c.Converge()
		leader := c.Leader()
		full := (leader + 1) % 3
		c.Disk(full).Break(raftfsmtest.ErrNoSpace)
		if err := c.Node(leader).RemoveMember(t.Context(), c.Name(3)); err != nil {
			t.Fatalf("RemoveMember() = %v, want nil", err)
		}
		time.Sleep(recoveryLimit)
		if err := c.Fatal(full); err != nil {
			t.Fatalf("the follower stopped with %v, want it to keep running", err)
		}
		if got := len(c.Node(full).Status().Members); got != 4 {
			t.Errorf("the follower lists %d members, want the 4 that it has stored", got)
		}
		c.Disk(full).Break(nil)
		requireCatchUp(t, c, full, leader, heartbeat)
	})
}

// A caller can read its change from the member that accepted it, even if the quorum was faster than that member.
func TestAChangeOfMembersIsVisibleOnTheMemberThatAcceptedIt(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 4}, func(t *testing.T, c *raftfsmtest.Cluster) {
		f := c.Followers()
		c.Disk(f[0]).SlowAppends(100 * time.Millisecond)
		if err := removeMember(t, c, f[0], f[1]); err != nil {
			t.Fatal(err)
		}
		if members := c.Node(f[0]).Status().Members; len(members) != 3 {
			t.Errorf("after the removal of %s, the members are %+v, want the other three", c.Name(f[1]), members)
		}
	})
}
