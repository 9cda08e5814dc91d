package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

// stragglerWait is how long holt doctor waits for the other endpoints once one has responded.
const stragglerWait = 5 * time.Second

// view is the cluster as one endpoint sees it. A member that is cut off takes the others for dead, so only a comparison of
// the views shows which side has the fault.
type view struct {
	url        string
	discovered bool // the user did not give this URL
	client     *client.Client
	cluster    *wire.Cluster
	findings   []wire.Finding
	err        error // if set, cluster and findings are unknown
}

// askAll fills in the views concurrently.
func askAll(ctx context.Context, views []*view) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for _, v := range views {
		wg.Go(func() {
			if v.err = v.ask(ctx); v.err == nil {
				time.AfterFunc(stragglerWait, cancel)
			}
		})
	}
	wg.Wait()
}

func (v *view) ask(ctx context.Context) error {
	diagnosis, err := v.client.Diagnose(ctx)
	if err != nil {
		return err
	}
	v.findings = diagnosis.Findings
	v.cluster, err = v.client.Cluster(ctx)
	return err
}

// rank is higher for a view that tells more about the cluster. A rejection tells more than silence.
func (v *view) rank() int {
	switch {
	case errors.Is(v.err, client.Unreachable):
		return 0
	case v.err != nil:
		return 1
	case v.find("quorum", v.cluster.Name) >= 0:
		return 2
	case v.find("quorum", "") >= 0:
		return 3
	}
	return 4 + len(v.cluster.Members)
}

// bestView returns the first view of the highest rank.
func bestView(views []*view) *view {
	return slices.MaxFunc(views, func(a, b *view) int { return cmp.Compare(a.rank(), b.rank()) })
}

// find returns the index of a check's first finding about a member, or -1.
func (v *view) find(check, member string) int {
	return slices.IndexFunc(v.findings, func(f wire.Finding) bool { return f.Check == check && f.Member == member })
}

func (v *view) add(check string, severity wire.Severity, member, summary, action string) {
	since := time.Now().UTC().Truncate(time.Second)
	v.findings = append(v.findings, wire.Finding{Check: check, Severity: severity, Member: member, Since: since, Summary: summary, Action: action})
}

// sameCluster reports whether two members belong together. Clusters that began with equal member lists differ only in their
// lineage, but that of a member without a leader may be out of date.
func sameCluster(a, b *wire.Cluster) bool {
	current := a.Leader != "" && b.Leader != "" && a.Lineage != "" && b.Lineage != ""
	return a.ClusterID == b.ClusterID && (!current || a.Lineage == b.Lineage)
}

// merge corrects and extends the findings of v, which is the best of the views.
func (v *view) merge(views []*view) {
	running := map[string]bool{}
	var leader string
	var links []wire.Finding
	var peers []*view // the other views of the same cluster
	for _, other := range views {
		if other.err != nil {
			v.addFailedEndpoint(other, views)
			continue
		}
		if !other.cluster.AwaitingData { // Members that have lost their disks can elect a leader, but it has none of the data.
			leader = cmp.Or(leader, other.cluster.Leader)
		}
		if !sameCluster(v.cluster, other.cluster) {
			v.add("endpoints", wire.Critical, "",
				fmt.Sprintf("the endpoints belong to different clusters, so their clients share neither data nor locks: %s; %s", v.identity(), other.identity()),
				command.CompareAdvice+"; then take the other cluster's endpoints away from the clients; "+
					"if that cluster was founded by accident, stop each of its members, "+command.RejoinAdvice)
			continue
		}
		if other != v {
			peers = append(peers, other)
		}
		if !running[other.cluster.Name] {
			running[other.cluster.Name] = true
			v.addCutOffMember(other)
			links = append(links, v.brokenLinks(other)...)
		}
	}
	v.findings = append(v.findings, links...)
	for _, other := range peers {
		v.addMissedProblems(other)
	}
	if i := v.find("quorum", ""); i >= 0 && v.isQuorum(running) {
		v.findings[i].Action = "a quorum of the voters is running, so follow any other findings; if there are none and this lasts, " +
			"read the members' logs, which 'holt doctor --bundle holt-bundle.tar.gz' collects"
	}
	if leader != "" {
		v.withdrawRecovery(leader)
	}
	order := []wire.Severity{wire.Critical, wire.Warning, wire.Info}
	slices.SortStableFunc(v.findings, func(a, b wire.Finding) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
}

var recoveryClause = regexp.MustCompile(`;?[^;]*holt recover[^;]*`)

// withdrawRecovery removes every suggestion of a recovery. It goes by the text, so that it covers all checks and the errors
// that they quote.
func (v *view) withdrawRecovery(leader string) {
	for i := range v.findings {
		f := &v.findings[i]
		f.Summary = recoveryClause.ReplaceAllString(f.Summary, "")
		if recoveryClause.MatchString(f.Action) {
			f.Action = "an endpoint still has the leader " + leader + ", so keep all data directories; " + checkPeerLinks
		}
	}
}

// runningAdvice is the next step for a member that responds at its endpoint, but not to the other members.
func runningAdvice(name, url string) string {
	return fmt.Sprintf("%s is running and responds at %s, so %s", name, url, checkPeerLinks)
}

const checkPeerLinks = "check the firewall, DNS, HOLT_PEER_SECRET and the peer certificates between the members"

func (v *view) identity() string {
	return fmt.Sprintf("%s is %s of the cluster %s with the lineage %s", v.url, v.cluster.Name, v.cluster.ClusterID, cmp.Or(v.cluster.Lineage, "unknown"))
}

func (v *view) isQuorum(names map[string]bool) bool {
	margin := 0
	for _, m := range v.cluster.Members {
		if m.Voter && names[m.ID] {
			margin++
		} else if m.Voter {
			margin--
		}
	}
	return margin > 0
}

// addCutOffMember adds what another member knows about itself, if v cannot reach it or it has no part in the quorum.
func (v *view) addCutOffMember(other *view) {
	name := other.cluster.Name
	unreachable := v.find("member_unreachable", name)
	if other == v || unreachable < 0 && other.find("quorum", name) < 0 {
		return
	}
	if unreachable >= 0 {
		v.findings[unreachable].Action = runningAdvice(name, other.url)
		if i := other.find("member_unreachable", v.cluster.Name); i >= 0 {
			_, cause, _ := strings.Cut(other.findings[i].Summary, ": ")
			v.findings[unreachable].Summary += fmt.Sprintf("; %s cannot reach %s either: %s", name, v.cluster.Name, cmp.Or(cause, "no response"))
		}
	}
	for _, f := range other.findings {
		if f.Member == name && !slices.ContainsFunc(v.findings, func(known wire.Finding) bool { return known.Summary == f.Summary }) {
			v.findings = append(v.findings, f)
		}
	}
}

// brokenLinks returns the members that respond to v, but not to another member of the quorum. A connection that hangs fails no
// background task, so only the views from its two ends show it.
func (v *view) brokenLinks(other *view) (found []wire.Finding) {
	name := other.cluster.Name
	if v.find("member_unreachable", name) >= 0 || other.find("quorum", name) >= 0 {
		return nil // addCutOffMember has covered it.
	}
	for _, f := range other.findings {
		if f.Check == "member_unreachable" && v.find(f.Check, f.Member) < 0 {
			f.Action = f.Member + " is running, so " + checkPeerLinks
			found = append(found, f)
		}
	}
	return found
}

// addMissedProblems adds the problems that only another endpoint reports, so that the order of the endpoints cannot hide any.
// That endpoint may have the name of another, if it is the old machine of a replaced member. One that cannot reach all members is
// believed only about itself, unless v would otherwise have no problem.
func (v *view) addMissedProblems(other *view) {
	name := other.cluster.Name
	problems := withoutNotes(other.findings)
	isCutOff := slices.ContainsFunc(problems, func(f wire.Finding) bool { return f.Check == "quorum" || f.Check == "member_unreachable" })
	known := withoutNotes(v.findings)
	isExplained := slices.ContainsFunc(known, func(f wire.Finding) bool { return f.Member == name || f.Check == "quorum" && f.Member == "" })
	for _, f := range problems {
		switch {
		case slices.ContainsFunc(known, func(k wire.Finding) bool { return k.Check == f.Check && k.Member == f.Member }):
			continue
		case f.Check == skippedChecks: // v has run those checks, or else has such a finding itself.
			continue
		case f.Check == "quorum" && f.Member == "" && !isExplained:
			f.Member = name
			f.Action = "if that is a former machine of " + name + ", stop it and take it out of HOLT_ENDPOINTS; otherwise " + checkPeerLinks
		case isCutOff && f.Member != name && len(withoutNotes(v.findings)) > 0:
			continue
		case f.Check == "member_unreachable":
			f.Action = "another endpoint has no such finding, so " + checkPeerLinks
		}
		f.Summary = "according to " + other.url + ", " + f.Summary
		v.findings = append(v.findings, f)
	}
}

// sameEndpoint reports whether two URLs differ at most in their spelling.
func sameEndpoint(a, b string) bool { return canonicalEndpoint(a) == canonicalEndpoint(b) }

// canonicalEndpoint returns an endpoint with its scheme and port, in lower case, and with 127.0.0.1 for localhost.
func canonicalEndpoint(endpoint string) string {
	endpoint = strings.ToLower(endpoint)
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	host, defaultPort := u.Hostname(), "80"
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if u.Scheme == "https" {
		defaultPort = "443"
	}
	return u.Scheme + "://" + net.JoinHostPort(host, cmp.Or(u.Port(), defaultPort))
}

// mayServeAMember reports whether an endpoint that no member advertises is likely to be another address of one. That is so if the
// user has given an endpoint for each member, and yet a reachable member has responded at none.
func (v *view) mayServeAMember(views []*view) bool {
	given := slices.DeleteFunc(slices.Clone(views), func(other *view) bool { return other.discovered })
	return len(given) >= len(v.cluster.Members) && slices.ContainsFunc(v.cluster.Members, func(m wire.Member) bool {
		responded := slices.ContainsFunc(given, func(other *view) bool { return other.err == nil && other.cluster.Name == m.ID })
		return !responded && v.find("member_unreachable", m.ID) < 0
	})
}

// addFailedEndpoint keeps the error of an endpoint. Silence is only a note if a finding explains it or if the endpoint seems to be
// no member's, because lists of endpoints often outlive a member. So is any error of a discovered URL, which may work only
// inside the members' network.
func (v *view) addFailedEndpoint(failed *view, views []*view) {
	severity, cause := wire.Warning, failed.err.Error()
	timedOut := errors.Is(failed.err, context.Canceled)
	if timedOut {
		cause = "it did not respond in time"
	}
	var name string
	if i := slices.IndexFunc(v.cluster.Members, func(m wire.Member) bool { return sameEndpoint(m.URL, failed.url) }); i >= 0 {
		name = v.cluster.Members[i].ID
	}
	silent := timedOut || errors.Is(failed.err, client.Unreachable)
	unreachable := v.find("member_unreachable", name)
	if unreachable >= 0 && !silent {
		v.findings[unreachable].Action = runningAdvice(name, failed.url)
	}
	isFormerMember := name == "" && !v.mayServeAMember(views)
	if failed.discovered || silent && (isFormerMember || unreachable >= 0) {
		severity = wire.Info
	}
	v.add("endpoints", severity, name, fmt.Sprintf("%s gave no diagnosis: %s", failed.url, cause),
		"check that endpoint, or take it out of HOLT_ENDPOINTS if it is not a member of this cluster")
}
