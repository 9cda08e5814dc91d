package raftfsm_test

import (
	"context"
	"fmt"
	"io/fs"
	"syscall"
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// full is the error of a full disk. The write has no effect, and the member keeps running.
var full = &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC}

// A partitioned leader has a write that no other member has. When it returns, a full disk keeps it from truncating its
// log for 20 minutes. It must not apply that write, either then or after its disk has space again.
func TestADeposedLeaderWithAFullDiskDoesNotCommitReplacedEntries(t *testing.T) {
	tier.Slow(t)
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		old := c.Leader()
		for i := range 100 {
			mustPropose(t, c, old, znode.PutOp(path("/a"), fmt.Sprint(i)))
		}
		c.Converge()
		c.Isolate(old)
		outcome := make(chan error, 1)
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			_, err := c.Node(old).Propose(ctx, &znode.Txn{Ops: []znode.Op{znode.PutOp(path("/lost"), "x")}})
			outcome <- err
		}()
		c.WaitLeader(old)
		for i := range 200 {
			mustPropose(t, c, c.Leader(), znode.PutOp(path("/a"), fmt.Sprint("new ", i)))
		}
		c.Disk(old).Break(full)
		c.Heal()
		for range 20 {
			time.Sleep(time.Minute)
			if s, err := c.Node(old).State(); err == nil && data(s, "/lost") != "" {
				t.Fatalf("the deposed leader applied its uncommitted write; Propose() returned %v\n%s", <-outcome, c.Describe())
			}
		}
		c.Disk(old).Break(nil)
		cancel()
		<-outcome
		if s := c.Converge(); data(s, "/lost") != "" {
			t.Errorf("the deposed leader's uncommitted write is in the final state")
		}
	})
}
