package raftfsm_test

import (
	"errors"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
)

// loseCluster takes a cluster to a late term, and then stops its members and empties their disks. It returns a machine that keeps
// the disk of the first member.
func loseCluster(t *testing.T, c *raftfsmtest.Cluster, members int) (oldVolume int) {
	t.Helper()
	c.WaitReady()
	awaitClusterVersion(c, command.LogVersion)
	for range 20 {
		leader := c.WaitLeader()
		mustPropose(t, c, leader, plainPut("/old"))
		if err := transfer(c, leader, c.Name((leader+1)%members)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
	oldVolume = c.Copy(0)
	for i := range members {
		c.Crash(i)
		c.Empty(i)
	}
	c.ForgetHistory()
	return oldVolume
}

// A member starts with a disk from before the cluster was rebuilt. The others keep accepting writes. That member keeps
// its log, refuses reads with ErrOtherCluster, and rejoins once its disk is emptied.
func TestAnOldVolumeDoesNotDisturbARebuiltCluster(t *testing.T) {
	for name, disturb := range map[string]func(*raftfsmtest.Cluster){
		"beside a leader":    func(*raftfsmtest.Cluster) {},
		"during an election": func(c *raftfsmtest.Cluster) { c.Restart(c.WaitLeader()) },
		"after a power loss": func(c *raftfsmtest.Cluster) {
			c.LosePowerTogether(1, 2)
			c.Start(1)
			time.Sleep(5 * time.Second)
			c.Start(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
				oldVolume := loseCluster(t, c, 3)
				for i := range 3 {
					c.Start(i)
				}
				c.WaitReady()
				awaitClusterVersion(c, command.LogVersion)
				mustPropose(t, c, 1, plainPut("/new"))
				time.Sleep(time.Second)
				c.Stop(0)
				c.CopyDisk(oldVolume, 0)
				entries := len(c.Log(oldVolume))
				c.Start(0)
				disturb(c)
				time.Sleep(10 * time.Second)

				if err := errors.Join(c.Fatal(0), c.Fatal(1), c.Fatal(2)); err != nil {
					t.Fatalf("a member stopped with %v, want all to keep running", err)
				}
				mustPropose(t, c, 1, plainPut("/new/child"))
				if _, err := c.Node(0).State(); !errors.Is(err, command.ErrOtherCluster) || !c.Logged("move its data directory aside") {
					t.Errorf("on the member with the old volume, State() = %v and the advice is logged = %t, want ErrOtherCluster and true", err, c.Logged("move its data directory aside"))
				}
				if got := len(c.Log(0)); got != entries {
					t.Errorf("the old volume's log has %d entries, want its own %d", got, entries)
				}

				c.Crash(0)
				c.Empty(0)
				c.Start(0)
				c.WaitReady()
				c.Converge()
			})
		})
	}
}

// After all voters restart with empty disks and form a new cluster, an observer with the old data refuses local reads
// with ErrOtherCluster, until the old voters return. If the voters are merely down, or only one voter of the new
// cluster runs, the observer reports that in its health but keeps serving local reads.
func TestAnObserverThatOutlivesAWipeRefusesClients(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		observer := join(t, c, 0, false)
		c.WaitReady()
		awaitClusterVersion(c, command.LogVersion)
		mustPropose(t, c, observer, plainPut("/old"))
		expect := func(situation string, want error, cause command.HealthCause) {
			t.Helper()
			time.Sleep(20 * time.Second)
			n := c.Node(observer)
			_, err := n.State()
			_, errAt := n.StateAt(t.Context(), 1)
			if !errors.Is(err, want) || !errors.Is(errAt, want) || n.Health().Cause != cause {
				t.Fatalf("%s: State() = %v, StateAt() = %v and Health() = %v, want the error %v from both and the cause %q", situation, err, errAt, n.Health(), want, cause)
			}
			if !n.IsMember() {
				t.Errorf("%s: the observer considers itself removed, although its own cluster never removed it", situation)
			}
		}
		crashVoters := func() (volumes []int) {
			for i := range 3 {
				volumes = append(volumes, c.Copy(i))
				c.Crash(i)
			}
			return volumes
		}
		startVoters := func(volumes ...int) {
			for i, volume := range volumes {
				c.CopyDisk(volume, i)
				c.Start(i)
			}
		}

		allowSecondHistory(c)
		oldVolumes := crashVoters()
		expect("during an outage", nil, command.CauseNoQuorum)
		for i := range 3 {
			c.Empty(i)
			c.Start(i)
		}
		expect("after a wipe", command.ErrOtherCluster, command.CauseOtherCluster)
		newVolumes := crashVoters()
		expect("while the new voters are down", command.ErrOtherCluster, command.CauseOtherCluster)
		startVoters(oldVolumes...)
		expect("after the old voters have returned", nil, "")
		crashVoters()
		startVoters(newVolumes[0])
		expect("beside one new voter", nil, command.CauseLineageMismatch)
	})
}
