package raftfsm

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
)

// The library replaces a silent leader late, for two reasons. A follower checks its heartbeat timeout only at random
// intervals of one to two timeouts, and it rejects pre-votes until its own check has failed. The randomness is also the
// library's only defense against split votes. This file replaces it with an agreement among the voters:
//
//  1. Shortly before the timeout, a voter holds back its pre-votes and starts to poll the other voters.
//  2. Once a quorum has timed out, each voter makes the library check the timeout, and so becomes a candidate.
//  3. Once a quorum has forgotten the leader, the voter with the longest log releases its pre-votes.
//
// Only the timing changes. The library still checks the timeout itself and holds a pre-vote and an election as usual,
// so a wrong or outdated status cannot depose a leader that a quorum still hears from. If the voters do not reach
// agreement, the library's own timers start the election.

// pollsPerHeartbeat is how many times per Config.Heartbeat a voter polls the others while the leader is silent.
const pollsPerHeartbeat = 100

// electionFlags describes a voter's progress in replacing a silent leader. The leader and members that may not vote
// report no flags.
type electionFlags uint64

const (
	// flagContending means that the voter intends to run for election.
	flagContending electionFlags = 1 << iota
	// flagTimedOut means that the voter has no leader or has not heard from it for a heartbeat timeout.
	flagTimedOut
	// flagLeaderless means that the voter has no leader and a working disk, so it can grant a pre-vote.
	flagLeaderless
)

// electionFlags returns this member's flags.
func (n *Node) electionFlags() (flags electionFlags) {
	r := n.role()
	if r.leads || !n.voting.granted.Load() {
		return 0
	}
	if n.voting.contending.Load() && !n.abstains() && !n.cfg.Storage.Stall.Stalled(n.cfg.Heartbeat) {
		flags |= flagContending
	}
	if r.leader == "" || n.lastContact(false) >= n.cfg.Heartbeat {
		flags |= flagTimedOut
	}
	// A former leader whose disk hangs is the first to be leaderless, but refuses pre-votes. If it counted, the voter whose turn
	// it is would ask the others too early, and the library's random timers would choose the leader.
	if r.leader == "" && !n.cfg.Storage.Stall.Stalled(n.cfg.MaxStall) {
		flags |= flagLeaderless
	}
	return flags
}

// watchLeaderSilence calls replaceSilentLeader once for each silence that lasts three quarters of the heartbeat
// timeout. Heartbeats are at most a fifth of the timeout apart, so every voter is contending before any has timed out.
func (n *Node) watchLeaderSilence() {
	threshold := n.cfg.Heartbeat * 3 / 4
	var handled time.Time // initially the library's value for a member that has never had a leader
	for wait := threshold; n.sleep(wait); {
		contact := n.raft.LastContact()
		if n.leads() || contact.Equal(handled) {
			wait = threshold
		} else if wait = threshold - time.Since(contact); wait <= 0 {
			handled = contact
			n.replaceSilentLeader(contact)
		}
	}
}

// replaceSilentLeader takes part in the agreement until this member hears from a leader or enters a new term. contact
// is the time of the last contact with the leader.
func (n *Node) replaceSilentLeader(contact time.Time) {
	before := n.role()
	// The jitter separates voters that give up and release their pre-votes.
	ctx, cancel := context.WithTimeout(n.ctx, n.cfg.Heartbeat*5/4+rand.N(n.cfg.Heartbeat/2))
	defer cancel()
	silent := func() bool { return n.raft.LastContact().Equal(contact) && n.raft.CurrentTerm() == before.term }
	if voters := n.voters(); n.voting.granted.Load() && indexOf(voters, n.cfg.Name) >= 0 {
		n.contend(ctx, voters, silent)
	}
	for ctx.Err() == nil && silent() {
		n.sleep(n.cfg.Heartbeat / pollsPerHeartbeat)
	}
	if before.leader != "" && n.role() != before {
		// Fail the calls that wait for the old leader, such as read index requests, so that they are retried now.
		n.calls.Drop(before.target())
	}
}

// polledStatus is a voter's status together with its name.
type polledStatus struct {
	name string
	voterStatus
}

// contend runs this voter's part of the agreement for as long as silent returns true and ctx is not done.
func (n *Node) contend(ctx context.Context, voters []server, silent func() bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	release, held := n.voting.preVotes.close(), true
	n.voting.contending.Store(true) // It stays set after the release, so that the other voters keep waiting.
	defer func() {
		n.voting.contending.Store(false)
		if held {
			release()
		}
	}()
	polled := make(chan polledStatus)
	for _, s := range voters {
		n.wg.Go(func() { n.pollVoter(ctx, s, polled) })
	}
	statuses := make(map[string]voterStatus, len(voters))
	for silent() {
		select {
		case p := <-polled:
			statuses[p.name] = p.voterStatus
		case <-ctx.Done():
			return
		}
		mine, quorum := statuses[n.cfg.Name], len(voters)/2+1
		switch {
		case mine.flags&flagTimedOut == 0:
		case n.raft.State() == raft.Follower:
			if countFlag(statuses, flagTimedOut) >= quorum {
				n.checkHeartbeatTimeout()
			}
		case held && !outranked(n.cfg.Name, statuses):
			// Voters that have not forgotten the leader after half a timeout more are not worth waiting for.
			if countFlag(statuses, flagLeaderless) >= quorum || n.lastContact(false) > n.cfg.Heartbeat*3/2 {
				held = false
				release()
			}
		}
	}
}

// pollVoter sends the status of s, which may be this member, to polled at regular intervals until ctx is done. A voter
// that cannot be reached gets an empty status.
func (n *Node) pollVoter(ctx context.Context, s server, polled chan<- polledStatus) {
	for {
		p := polledStatus{name: s.Name}
		if s.Name == n.cfg.Name {
			p.voterStatus = n.voterStatus()
		} else if status, err := n.dialVoter(ctx, s.target()); err == nil {
			p.voterStatus = status
		}
		select {
		case polled <- p:
		case <-ctx.Done():
			return
		}
		n.sleep(n.cfg.Heartbeat / pollsPerHeartbeat)
	}
}

// countFlag returns the number of voters that report flag.
func countFlag(statuses map[string]voterStatus, flag electionFlags) (n int) {
	for _, s := range statuses {
		if s.flags&flag != 0 {
			n++
		}
	}
	return n
}

// outranked reports whether the named voter should leave the election to another one. That is the case if an election
// has already begun in a later term, or if a contending voter has a longer log, or an equally long log and a lower name.
func outranked(name string, statuses map[string]voterStatus) bool {
	mine := statuses[name]
	for other, s := range statuses {
		ahead := s.lastIndex > mine.lastIndex || s.lastIndex == mine.lastIndex && other < name
		if s.term > mine.term || ahead && s.flags&flagContending != 0 {
			return true
		}
	}
	return false
}

// checkHeartbeatTimeout makes the library check its heartbeat timeout now, which it does whenever the timeout is
// lowered. The check runs on the library's main loop, so it follows any append that is still waiting for the disk.
func (n *Node) checkHeartbeatTimeout() { n.reloadTimers(func(*raft.ReloadableConfig) {}) }

// RequestPreVote asks a member whether it would grant its vote, once it is this member's turn. If the candidacy has
// ended by then, or an election is in progress, the request is not sent and counts as denied.
func (t retryingTransport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	n := t.node
	if n.voting.contending.Load() {
		n.voting.preVotes.wait()
		if n.raft.State() != raft.Candidate || n.raft.CurrentTerm() >= req.Term {
			return nil
		}
	}
	if n.electionInProgress() {
		return nil
	}
	err := t.Transport.RequestPreVote(id, at, req, resp)
	if err == nil && resp.Granted {
		n.holdTimerForElection()
	}
	return err
}
