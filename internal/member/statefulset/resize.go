package statefulset

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"holt/httpapi/wire"
)

// Cluster changes the membership. *client.Client implements it.
type Cluster interface {
	AddMember(ctx context.Context, m wire.NewMember) (*wire.Cluster, error)
	RemoveMember(ctx context.Context, name string) error
	Transfer(ctx context.Context, to string) (*wire.Cluster, error)
}

// UnsafeError means that the other voters would have no healthy quorum if a pod were removed or restarted.
type UnsafeError struct {
	Pod             string
	Restart         bool
	Healthy, Voters int
	Unhealthy       []string
}

// Error names the voters that need repair.
func (e *UnsafeError) Error() string {
	if e.Restart {
		return fmt.Sprintf("cannot restart the pods: only %d of the %d voters would be healthy while %s restarts; repair %s first, "+
			"or accept the outage and run helm with --no-hooks and unchanged replicas", e.Healthy, e.Voters, e.Pod, strings.Join(e.Unhealthy, ", "))
	}
	return fmt.Sprintf("cannot remove %s: only %d of the %d voters that would remain are healthy; repair %s first",
		e.Pod, e.Healthy, e.Voters, strings.Join(e.Unhealthy, ", "))
}

// A Resizer takes the steps of one resize. Its zero value is ready to use.
type Resizer struct {
	transfers map[string]int // how often each voter was asked to take over
}

// Step makes the next change that brings the membership in the leader's report closer to r, and describes it. It
// returns "" and no error if there is nothing left to change. The caller must fetch a new report for each call.
//
// The names alone decide which members are added and removed. Their health can only delay a removal. Members that
// belong to neither StatefulSet stay. If restart is set, a rolling update follows, and it must be safe too.
func (z *Resizer) Step(ctx context.Context, c Cluster, report *wire.ClusterReport, r Replicas, restart bool) (string, error) {
	model := slices.IndexFunc(report.Members, func(m wire.MemberReport) bool { return r.IsVoter(m.ID) && r.CheckPod(m.Member) == nil })
	if model < 0 {
		return "", fmt.Errorf("the cluster has no member with the name and the host names of a pod of %s", r.Voters.Name)
	}
	for _, pod := range r.Members(report.Members[model].Member) {
		if !slices.ContainsFunc(report.Members, func(m wire.MemberReport) bool { return m.ID == pod.ID }) {
			_, err := c.AddMember(ctx, pod) // It has no vote until it runs and has caught up.
			return "added " + pod.ID, err
		}
	}
	if restart {
		if err := checkRollingUpdate(report.Members, r.Voters); err != nil {
			return "", err
		}
	}
	surplus := slices.Concat(r.Voters.surplus(report.Members), r.Observers.surplus(report.Members))
	if len(surplus) == 0 {
		return "", nil
	}
	next := surplus[0]
	staying := without(report.Members, surplus...)
	if slices.ContainsFunc(surplus, func(m wire.MemberReport) bool { return m.Voter }) {
		// The final voters are checked from the first step on, so that a refusal normally changes nothing. Those that
		// are still joining count as unhealthy.
		final := slices.DeleteFunc(slices.Clone(staying), func(m wire.MemberReport) bool { return m.Observer && !r.IsVoter(m.ID) })
		afterNext := slices.DeleteFunc(without(report.Members, next), func(m wire.MemberReport) bool { return !m.Voter })
		if err := cmp.Or(checkQuorum(next.ID, final), checkQuorum(next.ID, afterNext)); err != nil {
			return "", err
		}
		if !slices.ContainsFunc(staying, func(m wire.MemberReport) bool { return m.ID == report.Leader }) {
			successor := z.nextSuccessor(staying)
			_, err := c.Transfer(ctx, successor)
			return "transferred leadership to " + successor, err
		}
	}
	return "removed " + next.ID, c.RemoveMember(ctx, next.ID)
}

// nextSuccessor returns the healthy voters among members in turn, because one that has lost an election, such as a distant
// one, is likely to lose again. There must be at least one.
func (z *Resizer) nextSuccessor(members []wire.MemberReport) string {
	healthy := slices.DeleteFunc(slices.Clone(members), func(m wire.MemberReport) bool { return !isHealthyVoter(m) })
	next := slices.MinFunc(healthy, func(a, b wire.MemberReport) int { return cmp.Compare(z.transfers[a.ID], z.transfers[b.ID]) })
	if z.transfers == nil {
		z.transfers = make(map[string]int)
	}
	z.transfers[next.ID]++
	return next.ID
}

// CheckRestart returns an *UnsafeError if a rolling update of the voters would lose the quorum. It judges the pods only by their
// readiness, which includes their votes. If none is ready, there is no quorum to lose.
func CheckRestart(voters Set, ready func(ordinal int) bool) error {
	members := make([]wire.MemberReport, voters.Count)
	for i := range members {
		members[i] = wire.MemberReport{ID: voters.pod(i), Voter: true, Reachable: true, Ready: ready(i)}
	}
	return checkRollingUpdate(members, voters)
}

// checkRollingUpdate returns an *UnsafeError if a rolling update would lose the quorum because a pod needs repair.
//
// Kubernetes restarts the pods from the highest number down. Before each restart it waits for the pods with higher numbers
// to be ready, but it ignores those with lower numbers. Every pod of s must be among the members.
func checkRollingUpdate(members []wire.MemberReport, s Set) error {
	var needRepair []string
	healthyBelow, votersBelow := 0, 0
	for ordinal := range s.Count {
		m := members[slices.IndexFunc(members, func(m wire.MemberReport) bool { return m.ID == s.pod(ordinal) })]
		above := s.Count - 1 - ordinal
		healthy, voters := healthyBelow+above, votersBelow+1+above
		switch {
		case !isHealthyVoter(m):
			needRepair = append(needRepair, m.ID)
		case len(needRepair) > 0 && healthy <= voters/2:
			return &UnsafeError{Pod: m.ID, Restart: true, Healthy: healthy, Voters: voters, Unhealthy: needRepair}
		default:
			healthyBelow++
		}
		if m.Voter {
			votersBelow++
		}
	}
	return nil
}

// surplus returns the members that are pods of s beyond its size, highest first.
func (s Set) surplus(members []wire.MemberReport) []wire.MemberReport {
	ordinal := func(m wire.MemberReport) int {
		if n, ok := s.ordinal(m.ID); ok {
			return n
		}
		return -1
	}
	surplus := slices.DeleteFunc(slices.Clone(members), func(m wire.MemberReport) bool { return ordinal(m) < s.Count })
	slices.SortFunc(surplus, func(a, b wire.MemberReport) int { return cmp.Compare(ordinal(b), ordinal(a)) })
	return surplus
}

// without returns a copy of members that lacks the given ones.
func without(members []wire.MemberReport, omitted ...wire.MemberReport) []wire.MemberReport {
	return slices.DeleteFunc(slices.Clone(members), func(m wire.MemberReport) bool {
		return slices.ContainsFunc(omitted, func(o wire.MemberReport) bool { return o.ID == m.ID })
	})
}

func isHealthyVoter(m wire.MemberReport) bool {
	return m.Voter && m.Reachable && m.Ready && m.Unhealthy == ""
}

// checkQuorum returns an *UnsafeError unless a majority of voters is healthy.
func checkQuorum(remove string, voters []wire.MemberReport) error {
	e := &UnsafeError{Pod: remove, Voters: len(voters)}
	for _, m := range voters {
		if isHealthyVoter(m) {
			e.Healthy++
		} else {
			e.Unhealthy = append(e.Unhealthy, m.ID)
		}
	}
	if e.Healthy > e.Voters/2 {
		return nil
	}
	return e
}
