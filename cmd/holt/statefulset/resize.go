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

// UnsafeError means that the voters that would remain have no healthy quorum.
type UnsafeError struct {
	Remove          string
	Healthy, Voters int
	Unhealthy       []string
}

// Error names the voters that need repair.
func (e *UnsafeError) Error() string {
	return fmt.Sprintf("cannot remove %s: only %d of the %d voters that would remain are healthy; repair %s first",
		e.Remove, e.Healthy, e.Voters, strings.Join(e.Unhealthy, ", "))
}

// Resize makes the next change that brings the membership in the leader's report closer to r, and describes it. It
// returns "" and no error if there is nothing left to change. The caller must fetch a new report for each call.
//
// The names alone decide which members are added and removed. Their health can only delay a removal. Members that
// belong to neither StatefulSet stay.
func Resize(ctx context.Context, c Cluster, report *wire.ClusterReport, r Replicas) (string, error) {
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
			successor := staying[slices.IndexFunc(staying, isHealthyVoter)].ID
			_, err := c.Transfer(ctx, successor)
			return "transferred leadership to " + successor, err
		}
	}
	return "removed " + next.ID, c.RemoveMember(ctx, next.ID)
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
	e := &UnsafeError{Remove: remove, Voters: len(voters)}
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
