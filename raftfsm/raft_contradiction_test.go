package raftfsm_test

import (
	"errors"
	"testing"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/tests/tier"
)

// Two members are rolled back to older copies of their disks. The third, the witness, has applied writes that their log
// lacks. When it rejoins them, it must serve no linearizable read, stop with ErrContradicted, and refuse to restart.
func TestAContradictedMemberStops(t *testing.T) {
	tier.Slow(t)
	for name, tt := range map[string]struct {
		snapshotBytes int64
		reusedTerm    bool // the lost writes are in the term that the rolled-back members enter next
		newWrites     int  // before the witness returns
		restart       bool // the witness is restarted before it returns
	}{
		"shorter log":                   {},
		"longer log":                    {newWrites: 400},
		"compacted log":                 {snapshotBytes: 16 << 10},
		"reused term":                   {reusedTerm: true},
		"reused term and longer log":    {reusedTerm: true, newWrites: 400},
		"reused term and compacted log": {reusedTerm: true, snapshotBytes: 16 << 10},
		"restart":                       {restart: true},
		"restart and longer log":        {restart: true, newWrites: 400},
		"restart and reused term":       {restart: true, reusedTerm: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, raftfsmtest.Config{SnapshotBytes: tt.snapshotBytes}, func(t *testing.T, c *raftfsmtest.Cluster) {
				c.Converge()
				a, b, witness := c.Leader(), c.Followers()[0], c.Followers()[1]
				images := map[int]int{a: c.Copy(a), b: c.Copy(b)}
				if tt.reusedTerm {
					if err := transfer(c, a, c.Name(b)); err != nil {
						t.Fatal(err)
					}
				}
				writeEntries(t, c, witness, 300)
				allowSecondHistory(c)
				c.Isolate(witness)
				c.Crash(a)
				c.Crash(b)
				for member, image := range images {
					c.CopyDisk(image, member)
					c.Start(member)
				}
				writeEntries(t, c, a, 1+tt.newWrites)
				if tt.restart {
					if err := c.Node(witness).RecordApplied(); err != nil {
						t.Fatal(err)
					}
					c.Restart(witness)
				}
				node := c.Node(witness)
				c.Heal()
				time.Sleep(10 * time.Second)
				if _, err := node.Linearizable(t.Context()); err == nil {
					t.Error("Linearizable() succeeded on the contradicted witness, want an error")
				}
				if err := c.Fatal(witness); !errors.Is(err, raftfsm.ErrContradicted) {
					t.Fatalf("the witness stopped with %v, want ErrContradicted", err)
				}
				time.Sleep(time.Second)
				if err := c.TryStart(witness); !errors.Is(err, raftfsm.ErrContradicted) {
					t.Errorf("a restart returned %v, want ErrContradicted", err)
				}
			})
		})
	}
}
