package statefulset

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// model is a cluster that makes every requested change, however unsafe.
type model struct {
	wire.ClusterReport
	restart bool     // whether a rolling update follows
	losers  []string // the voters that lose every election to the old leader
}

// newModel returns a healthy cluster with the given replicas and leader.
func newModel(r Replicas, leader string) *model {
	c := &model{Leader: leader}
	for _, pod := range r.Members(member("holt-0")) {
		m := wire.MemberReport{Member: member(pod.ID), Reachable: true, Ready: true}
		m.Voter, m.Observer = *pod.Voter, !*pod.Voter
		c.Members = append(c.Members, m)
	}
	return c
}

func (c *model) AddMember(_ context.Context, m wire.NewMember) (*wire.Cluster, error) {
	c.Members = append(c.Members, wire.MemberReport{ID: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Observer: !*m.Voter})
	return &wire.Cluster{}, nil
}

func (c *model) RemoveMember(_ context.Context, name string) error {
	c.Members = slices.DeleteFunc(c.Members, func(m wire.MemberReport) bool { return m.ID == name })
	return nil
}

func (c *model) Transfer(_ context.Context, to string) (*wire.Cluster, error) {
	if slices.Contains(c.losers, to) {
		return nil, errors.New(to + " has lost")
	}
	c.Leader = to
	return &wire.Cluster{}, nil
}

// resize calls Resize until it is finished or fails, and calls afterStep after each change.
func (c *model) resize(t *testing.T, r Replicas, afterStep func()) (steps []string, err error) {
	t.Helper()
	for range 2 * maxMembers {
		step, err := new(Resizer).Step(t.Context(), c, &c.ClusterReport, r, c.restart)
		if step == "" || err != nil {
			return steps, err
		}
		steps = append(steps, step)
		afterStep()
	}
	t.Fatalf("Resize does not finish: %v", steps)
	return nil, nil
}

// Resize adds members, transfers leadership and removes members in the order that each case lists. It returns an error if a
// removal or the following rolling restart would lose the quorum, or if the cluster belongs to another StatefulSet.
func TestResizeTakesTheExpectedMembershipSteps(t *testing.T) {
	down := func(ordinals ...int) func(*model) {
		return func(c *model) {
			for _, i := range ordinals {
				c.Members[i].Reachable = false
			}
		}
	}
	restartWithDown := func(ordinals ...int) func(*model) {
		return func(c *model) {
			c.restart = true
			down(ordinals...)(c)
		}
	}
	const skip = " first, or accept the outage and run helm with --no-hooks and unchanged replicas"
	for _, tt := range []struct {
		name     string
		from, to Replicas
		leader   string
		prepare  func(*model)
		want     string
	}{
		{"unchanged with a member down", replicas(3, 1), replicas(3, 1), "holt-0", down(2, 3), ""},
		{"grow", replicas(1, 0), replicas(3, 1), "holt-0", down(), "added holt-1, added holt-2, added holt-observer-0"},
		{"shrink", replicas(5, 1), replicas(3, 0), "holt-0", down(), "removed holt-4, removed holt-3, removed holt-observer-0"},
		{"numeric order", replicas(1, 11), replicas(1, 9), "holt-0", down(), "removed holt-observer-10, removed holt-observer-9"},
		{"surplus leader", replicas(5, 0), replicas(3, 0), "holt-3", down(0), "transferred leadership to holt-1, removed holt-4, removed holt-3"},
		{"after kubectl scale", replicas(5, 0), replicas(3, 0), "holt-0", down(3, 4), "removed holt-4, removed holt-3"},
		{"no quorum at the end", replicas(5, 0), replicas(3, 0), "holt-0", down(1, 2), "cannot remove holt-4: only 1 of the 3 voters that would remain are healthy; repair holt-1, holt-2 first"},
		{"no quorum on the way", replicas(5, 0), replicas(3, 0), "holt-0", down(1, 3), "cannot remove holt-4: only 2 of the 4 voters that would remain are healthy; repair holt-1, holt-3 first"},
		{"undoing a failed growth", replicas(1, 0), replicas(1, 0), "holt-0", func(c *model) {
			c.Members = append(c.Members, wire.MemberReport{Member: member("holt-1")})
		}, "removed holt-1"},
		{"other members stay", replicas(3, 1), Replicas{Voters: Set{"holt", 3}}, "holt-0", func(c *model) {
			c.Members = append(c.Members, wire.MemberReport{Member: member("vm-7")})
		}, ""},
		{"restart of the only voter", replicas(1, 1), replicas(1, 1), "holt-0", restartWithDown(1), ""},
		{"restart that begins with the failed pod", replicas(3, 0), replicas(3, 0), "holt-0", restartWithDown(2), ""},
		{"restart with a spare voter", replicas(5, 0), replicas(5, 0), "holt-1", restartWithDown(0, 4), ""},
		{"restart after growing", replicas(3, 0), replicas(5, 0), "holt-1", restartWithDown(0), "added holt-3, added holt-4"},
		{"restart without a spare voter", replicas(3, 0), replicas(3, 0), "holt-1", restartWithDown(0),
			"cannot restart the pods: only 1 of the 3 voters would be healthy while holt-1 restarts; repair holt-0" + skip},
		{"restart after shrinking", replicas(5, 0), replicas(3, 0), "holt-0", restartWithDown(1),
			"cannot restart the pods: only 1 of the 3 voters would be healthy while holt-2 restarts; repair holt-1" + skip},
		{"restart while a lost volume is replaced", replicas(3, 0), replicas(3, 0), "holt-1", func(c *model) { c.restart, c.Members[0].Voter = true, false },
			"cannot restart the pods: only 1 of the 2 voters would be healthy while holt-1 restarts; repair holt-0" + skip},
		{"another cluster", replicas(3, 0), Replicas{Voters: Set{"zk", 1}}, "holt-0", down(), "the cluster has no member with the name and the host names of a pod of zk"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newModel(tt.from, tt.leader)
			tt.prepare(c)
			steps, err := c.resize(t, tt.to, func() {})
			if err != nil {
				steps = append(steps, err.Error())
			}
			if got := strings.Join(steps, ", "); got != tt.want {
				t.Errorf("the resize took the steps %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestResizeTriesEachHealthyVoterThatStaysAfterALostElection(t *testing.T) {
	c := newModel(replicas(5, 0), "holt-4")
	c.Members[1].Ready = false
	c.losers = []string{"holt-0", "holt-2"}
	var resizer Resizer
	for _, want := range []string{"holt-0 has lost", "holt-2 has lost", "holt-0 has lost"} {
		if _, err := resizer.Step(t.Context(), c, &c.ClusterReport, replicas(3, 0), false); err == nil || err.Error() != want {
			t.Fatalf("Step() = %v, want the error %q", err, want)
		}
	}
	c.Leader = "holt-0" // It has won after all, so no transfer is needed.
	if step, err := resizer.Step(t.Context(), c, &c.ClusterReport, replicas(3, 0), false); err != nil || step != "removed holt-4" {
		t.Errorf("Step() = %q, %v, want holt-4 to be removed", step, err)
	}
}

func TestAddedPodsGetTheirOwnAddressesAndRoles(t *testing.T) {
	c := newModel(replicas(1, 0), "holt-0")
	if _, err := c.resize(t, replicas(2, 1), func() {}); err != nil {
		t.Fatalf("growing to two voters and an observer failed: %v, want it to succeed", err)
	}
	observer := member("holt-observer-0")
	observer.Observer = true
	if c.Members[1].Member != member("holt-1") || c.Members[2].Member != observer {
		t.Errorf("got the members %+v, want holt-1 and the observer holt-observer-0 with their own addresses", c.Members)
	}
}

// Five voters shrink to each smaller size, with each healthy member as the leader and each set of faulty members. After
// every step, a healthy quorum and a healthy leader remain. Resize either reaches the size or, if a member is faulty,
// may stop with an UnsafeError.
func TestShrinkingKeepsAHealthyQuorumAndALeader(t *testing.T) {
	faults := []func(*wire.MemberReport){
		func(m *wire.MemberReport) { m.Reachable = false },
		func(m *wire.MemberReport) { m.Ready = false },
		func(m *wire.MemberReport) { m.Unhealthy = "disk_stalled" },
		func(m *wire.MemberReport) { m.Voter, m.Observer = false, true }, // The member is replacing a lost volume.
	}
	for _, fault := range faults {
		for faulty := range 1 << 5 {
			for leader := range 5 {
				for size := 1; size < 5 && faulty>>leader&1 == 0; size++ {
					c := newModel(replicas(5, 0), Set{Name: "holt"}.pod(leader))
					isFaulty := make(map[string]bool)
					for i := range c.Members {
						if faulty>>i&1 == 1 {
							fault(&c.Members[i])
							isFaulty[c.Members[i].ID] = true
						}
					}
					steps, err := c.resize(t, replicas(size, 0), func() {
						voters, healthy, hasLeader := 0, 0, false
						for _, m := range c.Members {
							if m.Voter {
								voters++
							}
							if !isFaulty[m.ID] {
								healthy++
								hasLeader = hasLeader || m.ID == c.Leader
							}
						}
						if healthy <= voters/2 || !hasLeader {
							t.Fatalf("shrinking to %d with %v faulty left %+v, want a healthy quorum and leader", size, isFaulty, c.ClusterReport)
						}
					})
					refused := errors.As(err, new(*UnsafeError)) && faulty != 0
					if !refused && (err != nil || len(c.Members) != size) {
						t.Fatalf("shrinking to %d with the leader holt-%d and %v faulty returned %q, %v and left %+v; want that size, or an UnsafeError because of a faulty member",
							size, leader, isFaulty, steps, err, c.Members)
					}
				}
			}
		}
	}
}
