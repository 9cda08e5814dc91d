package raftfsm_test

import (
	"errors"
	"strings"
	"testing"
	"unsafe"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// A bit flips in the znode data in a follower's memory. The periodic scan of the state, or the writing of a snapshot,
// detects it. Only that member stops, with ErrDamagedState, and a restart restores the data.
func TestAMemberWithDamagedMemoryStops(t *testing.T) {
	for name, cfg := range map[string]raftfsmtest.Config{
		"found by the scan":     {DigestEvery: round},
		"found by the snapshot": {SnapshotBytes: 64 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
				leader := c.WaitLeader()
				damaged, other := (leader+1)%3, (leader+2)%3
				mustPropose(t, c, leader, znode.PutOp(path("/db"), "primary=db1"))
				c.Converge()
				value := data(c.States()[damaged], "/db")
				unsafe.Slice(unsafe.StringData(value), len(value))[0] ^= 2
				for range 3 {
					mustPropose(t, c, leader, znode.PutOp(path("/filler"), strings.Repeat("x", 64<<10)))
				}
				c.Eventually("the member stops", func() bool { return c.Node(damaged) == nil })
				if err := c.Fatal(damaged); !errors.Is(err, znode.ErrDamagedState) {
					t.Fatalf("the member stopped with %v, want %v", err, znode.ErrDamagedState)
				}
				wantUp(t, c, leader, other)
				c.Start(damaged) // The damage has not reached its disk.
				c.WaitReady()
				if got := data(c.Converge(), "/db"); got != "primary=db1" {
					t.Errorf("after the restart, /db holds %q, want primary=db1", got)
				}
			})
		})
	}
}
