package raftfsm_test

import (
	"errors"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// On an isolated leader, a write that was sent ends with ErrUnknown, and a later one that was never sent ends with
// ErrNoLeader. Both return exactly at their timeout.
func TestATimedOutProposalIsUnknownUnlessItWasNeverSent(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		leader := c.Leader()
		c.Isolate(leader)
		for _, want := range []error{command.ErrUnknown, command.ErrNoLeader} { // The leader steps down during the first wait.
			const wait = 5 * time.Second
			start, timeUp := time.Now(), make(chan struct{})
			time.AfterFunc(wait, func() { close(timeUp) })
			_, err := c.Node(leader).ProposeAllUntil(t.Context(), []znode.Txn{{Ops: []znode.Op{sequential("x")}}}, timeUp)
			if took := time.Since(start); !errors.Is(err, want) || took != wait {
				t.Errorf("ProposeAllUntil() = %v after %v, want %v after %v", err, took, want, wait)
			}
		}
		c.Heal()
		c.Converge()
	})
}
