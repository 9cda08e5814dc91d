package raftfsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// A machine that starts from a copy of a running member's disk cannot take that member's seat, which is its entry in
// the configuration. The copy gets ErrSeatTaken and does not become ready, and AddMember refuses it. The cluster keeps
// accepting writes without an election.
func TestADiskCopyCannotReplaceARunningMember(t *testing.T) {
	for _, voters := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{Members: voters, NonVoters: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
				c.Converge()
				leader, originals := c.Leader(), c.Len()
				term := c.Node(leader).Stats().Term
				for i := range originals {
					c.Start(c.Copy(i))
				}
				time.Sleep(2 * raftfsm.SeatSilence)
				for i := originals; i < c.Len(); i++ {
					if err := c.Node(i).CheckSeat(); !errors.Is(err, raftfsm.ErrSeatTaken) || c.Node(i).Ready() {
						t.Errorf("the copy of %s: CheckSeat() = %v, Ready() = %v, want ErrSeatTaken and false", c.Name(i), err, c.Node(i).Ready())
					}
					for _, voter := range []bool{true, false} {
						wantRefusal(t, c.Node(leader).AddMember(t.Context(), c.Spec(i, voter)), command.ChangeUnsafe, "still running")
					}
				}
				requireWrite(t, c, leader, heartbeat)
				if got := c.Node(leader).Stats().Term; got != term {
					t.Errorf("the term rose from %d to %d, want no election", term, got)
				}
			})
		})
	}
}

// A machine with a copy of a member's disk and a lagging member would be a quorum by name, although neither has the
// last write. They must not commit anything.
func TestACopyDoesNotFormAQuorumWithALaggingMember(t *testing.T) {
	for _, sameSettings := range []bool{false, true} {
		t.Run(fmt.Sprint("same settings ", sameSettings), func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				c.Converge()
				leader, original, lagging := c.Leader(), c.Followers()[0], c.Followers()[1]
				c.Crash(lagging)
				writeEntries(t, c, leader, 1)
				clone := c.Copy(original)
				if sameSettings {
					c.CopySettings(original, clone)
				}
				mustPropose(t, c, leader, znode.PutOp(path("/lock"), "held"))
				c.Partition([]int{leader, original}, []int{clone, lagging})
				c.Start(lagging)
				c.Start(clone)
				if _, err := propose(t, c, clone, 3*raftfsm.SeatSilence, znode.PutOp(path("/lock"), "stolen")); err == nil {
					t.Fatal("a write through the copy succeeded, want an error")
				}
				c.Crash(clone)
				c.Heal()
				if got := data(c.Converge(), "/lock"); got != "held" {
					t.Errorf("/lock = %q, want the acknowledged value %q", got, "held")
				}
			})
		})
	}
}

// A machine that starts from a copy of a running member's disk gets ErrSeatTaken, even after the original has crashed.
// Once it restarts and has waited for SeatSilence, CheckSeat succeeds.
func TestARefusedCopyStaysRefusedUntilItRestarts(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		original := c.Followers()[0]
		clone := c.Copy(original)
		c.Start(clone)
		time.Sleep(3 * time.Second)
		c.Crash(original)
		time.Sleep(2 * raftfsm.SeatSilence)
		if err := c.Node(clone).CheckSeat(); !errors.Is(err, raftfsm.ErrSeatTaken) {
			t.Errorf("after the original crashed, CheckSeat() = %v, want ErrSeatTaken", err)
		}
		c.Restart(clone)
		start := time.Now()
		c.Eventually("the restarted copy may ask for the seat", func() bool { return c.Node(clone).CheckSeat() == nil })
		if waited := time.Since(start); waited < raftfsm.SeatSilence {
			t.Errorf("the copy waited for %v, want at least %v", waited, raftfsm.SeatSilence)
		}
	})
}

// Two members are added to a cluster of one but never start, so they are not promoted. The only voter still accepts a
// write after a restart.
func TestASoleVoterRestartsAlthoughNoAddedMemberRuns(t *testing.T) {
	withCluster(t, raftfsmtest.Config{Members: 1}, func(t *testing.T, c *raftfsmtest.Cluster) {
		addMember(t, c, 0, c.Spec(c.AddHost(), true))
		addMember(t, c, 0, c.Spec(c.AddHost(), true))
		c.Restart(0)
		requireWrite(t, c, 0, recoveryLimit)
	})
}

// After a member has moved, CheckAddress accepts its new address. It fails for a wrong port, for another member's
// address, and if a firewall blocks the leader or all other voters.
func TestCheckAddressFailsUnlessTheVotersReachTheMemberThere(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		c.Converge()
		leader, moved := c.Leader(), c.Followers()[0]
		c.Crash(moved)
		c.Move(moved, "8000")
		c.Start(moved)
		addr := c.Spec(moved, true).RaftAddr
		check := func(situation, addr string, want bool) {
			if err := c.Node(moved).CheckAddress(t.Context(), addr); (err == nil) != want {
				t.Errorf("%s: CheckAddress() = %v, want success: %v", situation, err, want)
			}
		}
		check("the new address", addr, true)
		check("a mistyped port", strings.Replace(addr, "8000", "8001", 1), false)
		check("another member's address", c.Spec(leader, true).RaftAddr, false)
		c.BlockDials(leader, moved)
		check("a firewall that blocks the leader", addr, false)
		c.Cut(moved, (moved+1)%3)
		c.Cut(moved, (moved+2)%3)
		check("a firewall that blocks everything", addr, false)
	})
}

// A voter is down while another moves. Later, only these two of three voters run, and the moved one has restarted. The other dials
// its old address, but it must still be able to campaign.
func TestAMovedMemberCampaignsBesideAVoterThatMissedItsMove(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		leader, followers := c.Leader(), c.Followers()
		away, moved := followers[0], followers[1]
		helpers := []int{join(t, c, leader, true), join(t, c, leader, true)}
		for _, i := range helpers {
			waitVoter(c, i)
		}
		c.Converge()
		c.Crash(away)
		c.Crash(moved)
		c.Move(moved, "8")
		c.Start(moved)
		addMember(t, c, leader, c.Spec(moved, true))
		waitVoter(c, moved)
		for _, i := range helpers {
			if err := removeMember(t, c, leader, i); err != nil {
				t.Fatal(err)
			}
			c.Crash(i)
		}
		c.Crash(leader)
		c.Restart(moved)
		c.Start(away)
		requireWrite(t, c, moved, recoveryLimit)
	})
}

// replaceMachine moves a follower to a copy of its machine, and returns both. The old machine is down and keeps its disk.
func replaceMachine(t *testing.T, c *raftfsmtest.Cluster) (old, replacement int) {
	t.Helper()
	awaitRules(c)
	c.Converge()
	old = c.Followers()[0]
	c.Crash(old)
	replacement = c.Copy(old)
	c.Start(replacement)
	addMember(t, c, c.Leader(), c.Spec(replacement, true))
	waitVoter(c, replacement)
	c.Converge()
	return old, replacement
}

// A machine that has been replaced starts again while the cluster has no leader. It must not gain its former seat then, because it
// would never find out that another process holds it.
func TestAReplacedMachineThatStartsDuringAnOutageGetsNoSeat(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old, replacement := replaceMachine(t, c)
		down := []int{replacement, (old + 1) % 3}
		c.LosePowerTogether(down...)
		time.Sleep(2 * time.Second)
		c.Start(old)
		time.Sleep(5 * time.Second)
		for _, i := range down {
			c.Start(i)
		}
		time.Sleep(10 * time.Second)
		if err := c.Node(old).CheckSeat(); !errors.Is(err, raftfsm.ErrSeatTaken) {
			t.Errorf("on the old machine, CheckSeat() = %v, want ErrSeatTaken", err)
		}
	})
}

// A founder has moved, and restarts after the three original machines have been wiped. They know its name as a voter and would
// elect it, although it may lack acknowledged writes. It therefore must not gain its seat from them.
func TestEmptyFoundersDoNotDialAMemberThatHasMoved(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		_, replacement := replaceMachine(t, c)
		c.LosePowerTogether(0, 1, 2, replacement)
		allowSecondHistory(c)
		for i := range 3 {
			c.Empty(i)
			c.Start(i)
		}
		c.Start(replacement)
		time.Sleep(5 * time.Second)
		if err := c.Node(replacement).CheckSeat(); err == nil {
			t.Errorf("the moved member holds its seat among the empty founders\n%s", c.Describe())
		}
	})
}

// A founder has moved, and the three original machines have been wiped. A voter that joined later has kept its data, but has missed the
// move. The moved member must not invite that voter to dial it, because only the empty founders could complete its quorum.
func TestAMovedMemberSeeksItsSeatOnlyBesideAQuorumOfItsLineage(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		leader, old := c.Leader(), c.Followers()[0]
		survivor, fifth := join(t, c, leader, true), join(t, c, leader, true)
		waitVoter(c, survivor)
		waitVoter(c, fifth)
		c.Converge()
		c.LosePowerTogether(survivor, old)
		moved := c.Copy(old)
		c.Start(moved)
		addMember(t, c, leader, c.Spec(moved, true))
		waitVoter(c, moved)
		c.Converge()
		c.LosePowerTogether((old+1)%3, (old+2)%3, fifth, moved)

		allowSecondHistory(c)
		c.Start(survivor)
		c.Start(moved)
		for i := range 3 {
			c.Empty(i)
			c.Start(i)
		}
		time.Sleep(5 * time.Second)
		if err := c.Node(moved).CheckSeat(); err == nil {
			t.Errorf("the moved member holds its seat among the empty founders\n%s", c.Describe())
		}
	})
}

// A read index request can confirm the leader's term, but a copy of a member is no voter. Its request must not make a quorum with
// a leader that is cut off, because the real member may be electing another one.
func TestACopyDoesNotConfirmAnIsolatedLeader(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		c.Converge()
		leader, original := c.Leader(), c.Followers()[0]
		clone := c.Copy(original)
		c.CopySettings(original, clone)
		c.Start(clone)
		time.Sleep(time.Second)
		c.Isolate(leader)
		if err := raftfsm.RequestReadIndex(t.Context(), c.Node(original), c.Node(leader)); err != nil {
			t.Fatalf("the request of the member itself failed: %v", err)
		}
		if err := raftfsm.RequestReadIndex(t.Context(), c.Node(clone), c.Node(leader)); err == nil {
			t.Error("the isolated leader gave the copy a read index, want an error")
		}
	})
}
