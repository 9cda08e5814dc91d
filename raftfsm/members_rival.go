package raftfsm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/command"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// A member's settings list the members that its cluster began with, its founders. If those lose their data directories, only the
// members that joined later know that the cluster exists. They keep dialing the founders, which gives two rules:
//
//   - A founder listens before it forms a cluster, and forms none if a member outside its list dials it (Config.Listen).
//   - If it has formed one nevertheless, the leader of the older cluster claims it, and it stops serving clients (onClaim).
//
// Neither rule stores or deletes anything, so a restart forgets both.

const (
	// ListenTime is how long a founder listens for other members. It exceeds the pause between two of their attempts to connect.
	ListenTime = 2 * time.Second
	// rivalCheckPause is the interval at which a member contacts those that respond as members of another cluster.
	rivalCheckPause = 500 * time.Millisecond

	// SecondClusterTask is the name of the standing failures that report a second cluster.
	SecondClusterTask = "second_cluster"
)

// secondClusterTask describes a second cluster without judging which of the two is current.
func secondClusterTask(problem string) background.Task {
	return background.Task{
		Name: SecondClusterTask, Problem: problem, Severe: true,
		Action: command.CompareAdvice + "; then stop each member of the outdated cluster, " + command.RejoinAdvice,
	}
}

// foreignCallerTask is only a warning. A member without a quorum cannot claim this one, and may be a stray of an earlier cluster.
var foreignCallerTask = background.Task{
	Name: "lineage", Problem: "a member of another cluster counts this member as its own, so this may be a second cluster",
	Action: command.CompareAdvice + "; if the caller has that data, stop this member, and start the other members of the caller's " +
		"cluster (see docs/runbooks/second-cluster.md); if this member has it, stop the caller, " + command.RejoinAdvice,
	Lapse: 10 * rivalCheckPause,
}

// claim tells a member that another cluster, which has a quorum without it, counts it as a voter. It is encoded as JSON, because
// other versions may have different fields.
type claim struct {
	Cluster string
	Lineage znode.Lineage
	Zxid    znode.Zxid
	Voters  []string
}

// outranks reports whether a cluster with the given voters and zxid is evidently an offshoot of the claimant: the claimant has
// all of its voters and more, and a history that is at least as long. Two clusters therefore never outrank each other. A cluster
// that was restored, recovered or seeded is not outranked by its predecessor either, because its zxids start higher.
func (c *claim) outranks(voters []server, zxid znode.Zxid) bool {
	hasOwnVoter := slices.ContainsFunc(voters, func(s server) bool { return !slices.Contains(c.Voters, s.Name) })
	return !hasOwnVoter && len(voters) < len(c.Voters) && zxid <= c.Zxid
}

// claimReports holds the standing failures of a member that has received a claim.
type claimReports struct {
	yielded, contested *background.Status
}

func (r *claimReports) track(n *Node) {
	r.yielded = background.Track(n.log, background.Task{
		Name: SecondClusterTask, Severe: true, Action: command.SecondClusterAdvice,
		Problem: "member " + n.cfg.Name + " has formed a second cluster beside the one that it belongs to, and serves no clients",
	})
	contested := secondClusterTask("a second cluster with a leader of its own counts member " + n.cfg.Name +
		" as its voter, so both clusters may grant the same lock")
	contested.Lapse = 10 * rivalCheckPause
	r.contested = background.Track(n.log, contested)
}

// outsiders returns the members that have dialed this one, but are not in its configuration.
func (n *Node) outsiders() []string {
	all := n.servers()
	return slices.DeleteFunc(n.mux.Callers(), func(name string) bool { return indexOf(all, name) >= 0 })
}

// watchRivals reports each member that works for another cluster, which makes it a rival. While this member leads, it also claims
// the rivals among its voters. It sends nothing as long as no member responds as a stranger.
func (n *Node) watchRivals() {
	tick := time.NewTicker(rivalCheckPause)
	defer tick.Stop()
	reported := make(map[string]*background.Status)
	foreignCaller := background.Track(n.log, foreignCallerTask)
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		if name := n.mux.TakeForeignCaller(); name != "" && n.Ready() {
			foreignCaller.Report(fmt.Errorf("%s keeps dialing it", name))
		}
		strangers := slices.DeleteFunc(n.others(), func(s server) bool { return !n.respondsAsStranger(s) })
		rivals := askEach(strangers, n.contactRival)
		for name, report := range rivals {
			if reported[name] == nil {
				task := secondClusterTask("member " + name + " belongs to a second cluster, which shares neither data nor locks with this one")
				task.Peer = name
				reported[name] = background.Track(n.log, task)
			}
			own := cmp.Or(n.lineage().String(), "not set")
			reported[name].Report(fmt.Errorf("its lineage is %s, and that of %s is %s", report.Lineage, n.cfg.Name, own))
		}
		for name, status := range reported {
			if _, isRival := rivals[name]; !isRival {
				status.Clear()
				delete(reported, name)
			}
		}
	}
}

// respondsAsStranger reports whether the latest response of a member had another cluster ID or another lineage.
func (n *Node) respondsAsStranger(s server) bool {
	_, otherLineage := n.lineages.strangers.Load(s.Name)
	return otherLineage || n.hasOtherClusterID(s)
}

// hasOtherClusterID reports whether a member has refused the latest connection because its cluster ID differs.
func (n *Node) hasOtherClusterID(s server) bool {
	refused, ok := errors.AsType[*peer.RefusedError](n.calls.DialError(s.target()))
	return ok && refused.Reason == peer.WrongCluster
}

// errNoRival means that a stranger does not work for another cluster, as an old directory without a quorum does not.
var errNoRival = errors.New("the member does not work for another cluster")

// contactRival returns the report of a stranger if it is a rival. If this member leads, it also sends its claim.
func (n *Node) contactRival(s server) (Report, error) {
	ctx, cancel := context.WithTimeout(n.ctx, 2*peer.DialTimeout)
	defer cancel()
	conn, err := n.mux.DialAnyCluster(ctx, s.target())
	if err != nil {
		return Report{}, err
	}
	defer conn.Close()
	report, err := readReport(ctx, conn)
	if err != nil {
		return report, err
	}
	otherLineage := n.noteLineage(s.Name, report.Lineage) != nil
	if !otherLineage && !n.hasOtherClusterID(s) || !report.Ready {
		return report, errNoRival
	}
	if h := report.Health; h.Level >= command.Detached && h.Cause != command.CauseSecondCluster {
		return report, errNoRival
	}
	if s.Voter {
		n.sendClaim(ctx, conn)
	}
	return report, nil
}

// sendClaim sends a claim if a quorum confirms that this member leads.
func (n *Node) sendClaim(ctx context.Context, conn *peer.Conn) {
	if _, err := n.leaderIndex(ctx); err != nil || n.lineages.yielded.Load() {
		return
	}
	c := claim{Cluster: n.mux.Cluster(), Lineage: n.lineage(), Zxid: n.progress.latest.Load().state.Zxid}
	for _, s := range n.voters() {
		c.Voters = append(c.Voters, s.Name)
	}
	payload, _ := json.Marshal(c)             // never fails
	_, _ = conn.Call(ctx, kindClaim, payload) // The next round repeats it.
}

// onClaim makes this member refuse clients if the claimant outranks its cluster, unless the member has a seed. Any other
// claim is only reported.
func (n *Node) onClaim(_ context.Context, from peer.Peer, _ byte, payload []byte) ([]byte, error) {
	var c claim
	if err := json.Unmarshal(payload, &c); err != nil {
		return nil, err
	}
	ready := n.Ready()
	state := n.progress.latest.Load().state
	if !ready || n.AwaitsSeed(state) { // The zxid says nothing yet.
		return nil, errNotReady
	}
	if c.Cluster == n.mux.Cluster() && n.checkLineage(c.Lineage) == nil {
		return nil, nil // This member has rejoined since the claimant asked it.
	}
	evidence := fmt.Errorf("%s leads a cluster with the lineage %s and %d voters", from.Name, c.Lineage, len(c.Voters))
	// A seed takes its zxid from the clock, so a claimant that is ahead of a seeded cluster may be younger and empty.
	outranked := !n.cfg.HasSeed && c.outranks(n.voters(), state.Zxid)
	if outranked || n.lineages.yielded.Load() {
		n.lineages.yielded.Store(true)
		n.claims.yielded.Report(evidence)
	} else {
		n.claims.contested.Report(evidence)
	}
	return nil, nil
}
