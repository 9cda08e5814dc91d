package raftfsm_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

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
