package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm"
	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// memberVersions holds the log version that each member will support at its next start.
type memberVersions []uint8

func (p memberVersions) cluster(every time.Duration) raftfsmtest.Config {
	return raftfsmtest.Config{DigestEvery: every, Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{LogVersion: p[i], OldestVersion: 1}
	}}
}

// wantLogVersion checks that no member's log contains anything newer than the given version.
func wantLogVersion(t *testing.T, c *raftfsmtest.Cluster, want uint8) {
	t.Helper()
	for i := range c.Len() {
		if got := c.LogVersion(i); got > want {
			t.Fatalf("an entry of version %d is in the log of %s, want at most %d\n%s", got, c.Name(i), want, c.Describe())
		}
	}
}

// wantCompared waits until the members have agreed on the current state or a later one.
func wantCompared(t *testing.T, c *raftfsmtest.Cluster, members ...int) {
	t.Helper()
	z := mustPropose(t, c, members[0], znode.PutOp(path("/a"), "x")).Zxid
	c.Eventually(fmt.Sprintf("the members %v agree on a digest of zxid %d or later", members, z), func() bool {
		for _, i := range members {
			if c.Node(i).Stats().DigestZxid < z {
				return false
			}
		}
		return true
	})
}

// Three members are upgraded one by one under load. While any member reads only version 1, no leader writes anything
// newer, and an upgraded member can be downgraded safely. Digest comparisons begin once all are upgraded.
func TestARollingUpgradeKeepsTheOldLogVersionUntilTheLastMemberIsUpgraded(t *testing.T) {
	versions := memberVersions{1, 1, 1}
	withCluster(t, versions.cluster(round), func(t *testing.T, c *raftfsmtest.Cluster) {
		steady := func(load bool) {
			t.Helper()
			if load {
				w := startWriters(c, []int{0, 1, 2}, 1, time.Minute)
				time.Sleep(200 * time.Millisecond)
				w.halt()
			}
			mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
			time.Sleep(3 * round)
			wantLogVersion(t, c, 1)
			wantUp(t, c, 0, 1, 2)
		}
		start := func(i int, version uint8) {
			t.Helper()
			w := startWriters(c, []int{(i + 1) % 3}, 1, time.Minute)
			c.Stop(i)
			versions[i] = version
			time.Sleep(100 * time.Millisecond)
			c.Start(i)
			c.WaitReady()
			w.halt()
			for id := range w.unknown {
				t.Errorf("write %s has an unknown outcome, want a definite one while %s restarts with version %d", id, c.Name(i), version)
			}
		}
		// lead transfers leadership to a member, so that both versions get to write entries.
		lead := func(i int) {
			t.Helper()
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if err := c.Node(i).Transfer(ctx, c.Name(i)); err != nil || c.WaitLeader() != i {
				t.Fatalf("%s did not become the leader; Transfer() = %v", c.Name(i), err)
			}
		}
		steady(true)
		start(0, 2)
		lead(0)
		steady(true)
		lead(1)
		steady(false)
		start(1, 2)
		lead(1)
		steady(false)
		start(1, 1) // A downgrade is still possible, because nothing of version 2 has been written.
		start(1, 2)
		steady(false)
		start(2, 2)
		wantCompared(t, c, 0, 1, 2)
		c.Converge()
	})
}

// A follower that is downgraded to a program that cannot read the log stops with ErrTooOld, while the other members
// continue. It rejoins once it is upgraded again.
func TestAnOlderProgramDoesNotReadANewerLog(t *testing.T) {
	versions := memberVersions{2, 2, 2}
	withCluster(t, versions.cluster(round), func(t *testing.T, c *raftfsmtest.Cluster) {
		wantCompared(t, c, 0, 1, 2)
		old := c.Followers()[0]
		c.Crash(old)
		versions[old] = 1
		c.Start(old)
		c.Eventually("the downgraded member stops", func() bool { return c.Fatal(old) != nil && c.Node(old) == nil })
		if err := c.Fatal(old); !errors.Is(err, raftfsm.ErrTooOld) || !errors.Is(err, command.ErrTooNew) {
			t.Errorf("the downgraded member stopped with %v, want ErrTooOld and ErrTooNew", err)
		}
		others := []int{(old + 1) % 3, (old + 2) % 3}
		wantCompared(t, c, others...)
		wantUp(t, c, others...)

		versions[old] = 2
		c.Start(old)
		c.WaitReady()
		wantCompared(t, c, 0, 1, 2)
	})
}

// A member that emulates version 1 reports no log version, and writes only the commands of version 1.
func TestAVersionOneMemberUsesNoNewerFormats(t *testing.T) {
	withCluster(t, memberVersions{1, 1, 1}.cluster(round), func(t *testing.T, c *raftfsmtest.Cluster) {
		mustPropose(t, c, 0, znode.PutOp(path("/a"), "x"))
		time.Sleep(3 * round)
		c.Converge()
		for i := range 3 {
			if r := c.Node(i).Reports(t.Context())[c.Name(i)]; r.LogVersion != 0 {
				t.Errorf("%s reports log version %d, want none", c.Name(i), r.LogVersion)
			}
			for _, l := range c.Log(i) {
				var e command.Entry
				if l.Type != raft.LogCommand {
					continue
				}
				if err := e.Decode(l.Data); err != nil {
					t.Fatalf("Decode() of entry %d of %s = %v, want nil", l.Index, c.Name(i), err)
				}
				for _, b := range e.Commands {
					if b[0] > 3 {
						t.Errorf("%s has a command of kind %d in its log, want at most kind 3", c.Name(i), b[0])
					}
				}
			}
		}
	})
}
