package raftfsm_test

import (
	"testing"
	"testing/synctest"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// Bootstrap writes the term and then the configuration. Members whose disks hold only the term, as after a crash
// between the two, finish the bootstrap when they start. They accept a write, which survives a restart.
func TestAFirstStartThatDiedHalfwayIsFinishedByTheNext(t *testing.T) {
	for _, members := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := raftfsmtest.NewStopped(t, raftfsmtest.Config{Members: members})
			for i := range c.Len() {
				if err := c.Disk(i).SetUint64([]byte("CurrentTerm"), 1); err != nil {
					t.Fatal(err)
				}
				c.Start(i)
			}
			c.WaitReady()
			mustPropose(t, c, 0, znode.PutOp(path("/a"), "b"))
			c.Restart(0)
			if s := c.Converge(); data(s, "/a") != "b" {
				t.Errorf("with %d members, /a holds %q after a restart, want b", members, data(s, "/a"))
			}
		})
	}
}
