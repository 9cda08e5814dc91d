package statefulset

import (
	"context"
	"errors"
	"slices"
	"testing"

	"holt/httpapi/wire"
)

// The states of another pod, as the deciding pod finds it.
const (
	isEmpty       = iota
	isUnreachable // It may have data.
	hasStaleDNS   // Its name leads to a different pod, which is empty.
	seesOtherSize // It is empty, but its copy of the ConfigMap differs.
	hasNoLeader
	hasLeader
	podStates
)

// decide runs Decide for the named pod, with the other pods in the given states.
func decide(t *testing.T, self string, r Replicas, states map[string]int, listed bool) (*wire.Cluster, error) {
	t.Helper()
	responses := make(map[string]Response)
	for name, state := range states {
		url, cl := member(name).URL, &wire.Cluster{Name: name}
		if listed {
			cl.Members = []wire.Member{member(self)}
		}
		switch state {
		case isEmpty:
			responses[url] = Response{EmptyMark: EmptyMark(url, r)}
		case hasStaleDNS:
			responses[url] = Response{EmptyMark: EmptyMark(member(self).URL, r)}
		case seesOtherSize:
			responses[url] = Response{EmptyMark: EmptyMark(url, replicas(r.Voters.Count+2, r.Observers.Count))}
		case hasLeader:
			cl.Leader = name
			fallthrough
		case hasNoLeader:
			responses[url] = Response{Cluster: cl}
		}
	}
	return Pod{Self: member(self), Ask: func(_ context.Context, url string) Response { return responses[url] }}.Decide(t.Context(), r)
}

// Decide is called for every pod with every combination of the other pods' states. It bootstraps a cluster only on the
// first pod, and only if all others confirm that they are empty. A pod joins if and only if another pod reports a
// leader.
func TestOnlyTheFirstPodBootstrapsAndOnlyIfAllOthersAreEmpty(t *testing.T) {
	for _, r := range []Replicas{replicas(1, 0), replicas(1, 2), replicas(3, 0), replicas(3, 1), replicas(5, 0)} {
		pods := r.Members(member("holt-0"))
		combinations := 1
		for range pods[1:] {
			combinations *= podStates
		}
		for i, self := range pods {
			others := slices.Delete(slices.Clone(pods), i, i+1)
			for combination := range combinations {
				states, anyLeader := make(map[string]int), false
				rest := combination
				for _, other := range others {
					states[other.ID] = rest % podStates
					anyLeader = anyLeader || rest%podStates == hasLeader
					rest /= podStates
				}
				cl, err := decide(t, self.ID, r, states, true)
				bootstraps, joins := cl == nil && err == nil, cl != nil
				if bootstraps != (i == 0 && combination == 0) || joins != anyLeader {
					t.Fatalf("%s of %s among %v: Decide() = %v, %v; want a bootstrap: %t, a join: %t", self.ID, r, states, cl, err, i == 0 && combination == 0, anyLeader)
				}
			}
		}
	}
}

func TestDecideReturnsErrNotMemberForAPodThatTheClusterDoesNotList(t *testing.T) {
	for _, self := range []string{"holt-0", "holt-2", "holt-4", "holt-observer-0"} {
		if cl, err := decide(t, self, replicas(3, 0), map[string]int{"holt-1": hasLeader}, false); !errors.Is(err, ErrNotMember) {
			t.Errorf("%s: Decide() = %v, %v, want ErrNotMember", self, cl, err)
		}
	}
}

// The first pod does not bootstrap a cluster of three empty voters if holt-4, a pod outside that replica count, has data.
func TestDataOnAVoterBeyondTheReplicasPreventsABootstrap(t *testing.T) {
	states := map[string]int{"holt-1": isEmpty, "holt-2": isEmpty, "holt-4": hasNoLeader}
	if cl, err := decide(t, "holt-0", replicas(3, 0), states, true); err == nil {
		t.Errorf("with data on holt-4, Decide() = %v, nil, want an error", cl)
	}
}
