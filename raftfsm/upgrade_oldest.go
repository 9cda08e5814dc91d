package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
)

// A member replays a log of any cluster version, but serves no client below Config.OldestVersion. An older cluster is
// therefore stopped and started as a whole, and its leader raises the version in the entry that opens its term.

// ErrOldCluster stops a member whose cluster stays at a version at which it does not serve.
var ErrOldCluster = errors.New("this release cannot serve at the cluster's version")

// hasOldRules reports whether this member must not serve its state. Until the log has been replayed, that says nothing about the cluster.
func (n *Node) hasOldRules() bool { return n.ClusterVersion() < n.cfg.OldestVersion }

// refuseOldCluster stops this member, and returns once it has been closed.
func (n *Node) refuseOldCluster(reason string) error {
	n.refuseOnce.Do(func() {
		stopMember(n.log, n.cfg.Fatal, fmt.Errorf("%w, which is below %d, because %s; stop all members, and then start them with this release "+
			"and without HOLT_UPGRADE=manual", ErrOldCluster, n.cfg.OldestVersion, reason))
	})
	<-n.stop
	return command.ErrShuttingDown
}

// raisingCommands returns the commands with which the leader of term raises an old cluster, or none if the replayed log is not old.
// It needs only a quorum, so that a lost member cannot keep the data closed. A member of an old release stops at the raise.
func (n *Node) raisingCommands(term uint64) ([][]byte, error) {
	if _, err := n.proposeLogCommand(term); err != nil || !n.hasOldRules() { // The empty entry waits for the replay.
		return nil, err
	}
	reports := n.Reports(n.ctx)
	var reported, able []server
	for _, s := range n.servers() {
		r, ok := reports[s.Name]
		if !ok {
			continue
		}
		if r.HoldsUpgrade {
			return nil, n.stopHeldCluster(s.Name)
		}
		reported = append(reported, s)
		if r.LogVersion >= n.cfg.LogVersion {
			able = append(able, s)
		}
	}
	switch {
	case n.hasQuorum(able):
		return n.commandsToRaise(term, command.RulesOf(n.cfg.LogVersion), able)
	case n.hasQuorum(reported):
		return nil, n.refuseOldCluster("no quorum runs this release")
	default:
		return nil, errors.New("no quorum has reported which versions it supports")
	}
}

// stopHeldCluster stops the other members and then this one, which is the leader. Only a leader knows that the log ends at an old
// version. If it stopped alone, the last members would wait for a quorum, or raise the version once the holder had stopped.
func (n *Node) stopHeldCluster(holder string) error {
	ctx, cancel := context.WithTimeout(n.ctx, reportTimeout)
	defer cancel()
	askEach(n.others(), func(s server) ([]byte, error) {
		conn, err := n.calls.Get(ctx, s.target())
		if err != nil {
			return nil, err
		}
		return conn.Call(ctx, kindHeld, []byte(holder))
	})
	return n.refuseHeldCluster(holder)
}

// onHeld handles a leader's stopHeldCluster. A late call has no effect once this member has applied a raise.
func (n *Node) onHeld(_ context.Context, _ peer.Peer, _ byte, holder []byte) ([]byte, error) {
	if !n.hasOldRules() {
		return nil, nil
	}
	return nil, n.refuseHeldCluster(string(holder))
}

// refuseUnraisedCluster stops this member after it has caught up to an old version.
func (n *Node) refuseUnraisedCluster() error {
	if n.cfg.HoldUpgrade {
		return n.refuseHeldCluster(n.cfg.Name)
	}
	return n.refuseOldCluster("its leader has not raised it")
}

func (n *Node) refuseHeldCluster(holder string) error {
	return n.refuseOldCluster("member " + holder + " holds it there")
}

// hasQuorum reports whether the members include a quorum of the voters.
func (n *Node) hasQuorum(members []server) bool {
	return len(votersOf(slices.Clone(members))) > len(n.voters())/2
}

// watchForOldQuorum stops this member if a quorum runs an old release. It may never catch up with those members, and as their leader
// it may never commit an entry. Fewer old members only cause a warning, because the others may already have raised the version.
func (n *Node) watchForOldQuorum() {
	warned := make(map[string]bool)
	for n.sleep(reportTimeout) && n.hasOldRules() {
		reports := n.Reports(n.ctx)
		old := slices.DeleteFunc(n.servers(), func(s server) bool {
			r, reported := reports[s.Name]
			return !reported || r.LogVersion >= n.cfg.OldestVersion
		})
		if n.hasQuorum(old) {
			_ = n.refuseOldCluster("a quorum runs an old release")
			return
		}
		for _, s := range old {
			if !warned[s.Name] {
				warned[s.Name] = true
				n.log.Warn("a member runs an old release, which cannot form a quorum with this one; stop it, and start it with this release",
					"peer", s.Name)
			}
		}
	}
}

// awaitServedRules returns nil once this member may propose transactions.
func (n *Node) awaitServedRules(ctx context.Context, timeUp <-chan struct{}) error {
	if !n.hasOldRules() {
		return nil
	}
	select {
	case <-n.caughtUp:
		return nil
	case <-n.Sick():
		return command.ErrSick
	case <-n.stop:
		return command.ErrShuttingDown
	case <-ctx.Done():
	case <-timeUp:
	}
	return command.ErrNoLeader
}
