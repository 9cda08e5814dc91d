package raftfsm

import (
	"context"
	"slices"
	"strings"
	"time"

	"holt/raftfsm/peer"
)

const (
	// bootstrapPause is the interval between checks for whether the cluster already exists.
	bootstrapPause = 50 * time.Millisecond
	// bootstrapGrace is how long a quorum of new members waits for unreachable initial members before bootstrapping
	// without them.
	bootstrapGrace = 10 * time.Second
	// bootstrapLogPause is the interval between warnings while the member waits.
	bootstrapLogPause = 10 * time.Second
	// newFolderText is the warning that a member logs while it may not vote.
	newFolderText = "this member's data directory is new, so it cannot vote until it has caught up, or until all members (or a majority, for ten seconds) report new directories too"
	// emptyLogIndex is the last index of a log that contains only the initial configuration.
	emptyLogIndex = 1
)

// voteAtBootstrap allows an initial member to vote once it knows that the cluster does not exist yet. A new data
// directory does not prove that, because an earlier one with acknowledged writes may have been lost. The member
// therefore queries the other initial members:
//   - If all have empty logs, no write was ever acknowledged, and it may vote.
//   - If any has log entries, it must catch up first (voteOnceCaughtUp).
//   - If some are unreachable but a quorum has never voted, it may vote after bootstrapGrace, so that one machine
//     that is down does not block the bootstrap. A member that has voted counts only if it was seen before it voted,
//     because it may have bootstrapped with the unreachable members.
//
// The last rule is unsafe if one initial member never started, another has lost its directory, and all members with log
// entries are unreachable for the whole grace period.
func (n *Node) voteAtBootstrap() {
	logged := time.Now()
	var quorumSince time.Time     // when m.quorum became true, or zero while it is false
	seen := make(map[string]bool) // members that have appeared in m.fresh
	for !n.cfg.Joined && !n.voting.granted.Load() {
		m := n.askInitialMembers(seen)
		switch {
		case !m.quorum():
			quorumSince = time.Time{}
		case quorumSince.IsZero():
			quorumSince = time.Now()
		}
		switch {
		case len(m.fresh)+len(m.started) == m.count(), m.quorum() && time.Since(quorumSince) >= bootstrapGrace:
			n.grantFirstVote(&m)
		case time.Since(logged) >= bootstrapLogPause:
			logged = time.Now()
			text := newFolderText
			if len(m.older) > 0 && m.count()-len(m.fresh) <= m.count()/2 {
				text += "; too many data directories are new to elect a leader: run holt recover on the member with the highest log index among those listed as older, and have the others join it"
			}
			n.log.Warn(text, "new", strings.Join(m.fresh, ","), "begun", strings.Join(m.started, ","), "silent", strings.Join(m.silent, ","), "older", strings.Join(m.older, ","))
		}
		if !n.sleep(bootstrapPause) {
			return
		}
	}
}

// grantFirstVote allows an initial member to vote in a new cluster.
func (n *Node) grantFirstVote(m *initialMembers) {
	if err := n.voting.grant(&n.cfg, m.term); err != nil {
		return // a disk error stops the member anyway
	}
	if len(m.silent) > 0 {
		n.voting.absentAtBootstrap.Store(&m.silent)
		n.log.Warn("bootstrapping the cluster without its unreachable members: all other members have new data directories", "silent", strings.Join(m.silent, ","))
	}
}

// confirmLeaders determines the current term for a member with a new data directory. It verifies that a quorum is in
// the term of a member that claims to be the leader, excluding members that have not confirmed a term themselves. That
// quorum overlaps every quorum that included this member before it lost its directory, so one of its voters would know
// of any newer term.
func (n *Node) confirmLeaders() {
	for !n.voting.confirmed.Load() {
		select {
		case to := <-n.voting.claims:
			if n.confirmLeader(to) {
				n.voting.confirmed.Store(true)
			}
		case <-n.stop:
			return
		}
	}
}

// confirmLeader reports whether a quorum is in the term of a member that claims to be the leader, and records that
// term. A successful read index request proves this.
func (n *Node) confirmLeader(to peer.Target) bool {
	ctx, cancel := context.WithTimeout(n.ctx, roundTimeout)
	defer cancel()
	conn, err := n.calls.Get(ctx, to)
	if err != nil {
		return false
	}
	before, err := askVoter(ctx, conn)
	if err != nil {
		return false
	}
	if _, err := conn.Call(ctx, kindReadIndex, nil); err != nil {
		return false
	}
	after, err := askVoter(ctx, conn)
	if err != nil || after.term != before.term || after.term == 0 {
		return false
	}
	n.voting.minTerm.Store(after.term)
	return true
}

// initialMembers groups the names of the initial members, including this one, by their status.
type initialMembers struct {
	fresh   []string // empty log, never voted
	started []string // empty log, but may have voted before this member asked
	older   []string // the log has entries
	silent  []string // no response
	term    uint64   // the highest reported term
}

func (m *initialMembers) count() int {
	return len(m.fresh) + len(m.older) + len(m.silent) + len(m.started)
}

// quorum reports whether a majority is fresh and no member is known to have log entries.
func (m *initialMembers) quorum() bool {
	return len(m.older) == 0 && len(m.fresh) > m.count()/2
}

// askInitialMembers queries all initial members concurrently.
func (n *Node) askInitialMembers(seen map[string]bool) (m initialMembers) {
	all := n.servers()
	answers := n.askVoters(n.ctx, all)
	for _, s := range all {
		status, ok := answers[s.Name]
		m.term = max(m.term, status.term)
		switch {
		case !ok:
			m.silent = append(m.silent, s.Name)
		case status.lastIndex > emptyLogIndex:
			m.older = append(m.older, s.Name)
		case !status.neverVoted && !seen[s.Name]:
			m.started = append(m.started, s.Name)
		default:
			seen[s.Name] = true
			m.fresh = append(m.fresh, s.Name)
		}
	}
	for _, names := range [][]string{m.fresh, m.older, m.silent} {
		slices.Sort(names)
	}
	return m
}
