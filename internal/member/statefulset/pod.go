package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"holt/httpapi/wire"
)

// ErrNotMember explains why a pod that the cluster does not list takes no part in it.
var ErrNotMember = errors.New("this pod is not a member of the cluster; 'helm upgrade' with enough replicas adds it, but 'kubectl scale' does not")

var errOutdated = errors.New("its DNS record, or a copy of the replicas file, is out of date")

// EmptyMark returns the text with which the pod at url tells the others that its volume is empty. It contains the URL,
// because an outdated DNS record can lead to another pod, and the replicas, because the pods see a new number at
// different times.
func EmptyMark(url string, r Replicas) string { return url + " " + r.String() }

// Response is the result of querying one pod.
type Response struct {
	EmptyMark string        // set while the pod waits with an empty volume
	Cluster   *wire.Cluster // the view of a pod that has a data directory
	Err       error         // why the query failed
}

// Pod is a pod whose volume is empty.
type Pod struct {
	Self wire.Member // must pass Replicas.CheckPod
	// Ask queries the pod at a URL within a limited time. It is called concurrently.
	Ask func(ctx context.Context, url string) Response
}

// Decide queries the other pods once. It returns the cluster that lists this pod as a member, or nil if the pod is to
// bootstrap a new one. An error is the reason to wait and try again.
//
// Only the first voter bootstraps, and only if every other pod confirms that its volume is empty. Silence proves
// nothing, however long it lasts.
func (p Pod) Decide(ctx context.Context, r Replicas) (*wire.Cluster, error) {
	var withData, silent []string
	var firstFailure error
	hasLeader := false
	pods := r.Members(p.Self)
	for i, response := range p.askAll(ctx, pods) {
		switch cl := response.Cluster; {
		case pods[i].ID == p.Self.ID:
		case cl != nil:
			if cl.Leader != "" && Find(cl, p.Self.ID) != nil {
				return cl, nil
			}
			hasLeader = hasLeader || cl.Leader != ""
			withData = append(withData, pods[i].ID)
		case response.EmptyMark != EmptyMark(pods[i].URL, r):
			silent = append(silent, pods[i].ID)
			firstFailure = cmp.Or(firstFailure, response.Err, errOutdated)
		}
	}
	switch founder := r.Voters.pod(0); {
	case hasLeader:
		return nil, ErrNotMember
	case len(withData) > 0:
		return nil, noLeaderError(withData)
	case len(silent) > 0:
		return nil, fmt.Errorf("no cluster responds, and a new one cannot start without confirmation of an empty volume from %s: %w", strings.Join(silent, ", "), firstFailure)
	case p.Self.ID != founder:
		return nil, fmt.Errorf("all volumes are empty, so %s will bootstrap the cluster", founder)
	}
	return nil, p.checkUncountedVoters(ctx, r)
}

// checkUncountedVoters returns an error if a voter's pod beyond the number of replicas has data, as after a cluster
// was grown by hand.
func (p Pod) checkUncountedVoters(ctx context.Context, r Replicas) error {
	pods := Replicas{Voters: Set{r.Voters.Name, maxVoters}}.Members(p.Self)[r.Voters.Count:]
	for i, response := range p.askAll(ctx, pods) {
		if response.Cluster != nil {
			return fmt.Errorf("%s has data, but is not among the replicas %s", pods[i].ID, r)
		}
	}
	return ctx.Err()
}

func noLeaderError(withData []string) error {
	return fmt.Errorf("the cluster has data on %s but no leader; start its other pods, or see 'holt recover --help' if half of the voters' volumes or more are lost",
		strings.Join(withData, ", "))
}

// askAll returns the responses in the order of pods. It does not ask this pod.
func (p Pod) askAll(ctx context.Context, pods []wire.NewMember) []Response {
	responses := make([]Response, len(pods))
	var wg sync.WaitGroup
	for i, pod := range pods {
		if pod.ID != p.Self.ID {
			wg.Go(func() { responses[i] = p.Ask(ctx, pod.URL) })
		}
	}
	wg.Wait()
	return responses
}

// Find returns the cluster's record of the named member, or nil.
func Find(cl *wire.Cluster, name string) *wire.Member {
	if i := slices.IndexFunc(cl.Members, func(m wire.Member) bool { return m.ID == name }); i >= 0 {
		return &cl.Members[i]
	}
	return nil
}
