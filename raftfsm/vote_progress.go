package raftfsm

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/peer"
)

// The library abandons an election after one to two heartbeat timeouts, and the next one needs the same syncs again. On
// a slow disk, no election would ever finish. This file makes the timer back off for as long as the election waits for a
// disk, and keeps other voters from starting a new election in the meantime. Only the timing changes.

// These durations are Config.Heartbeat divided by the constant.
const (
	// quietDivisor gives how long a member neither requests nor grants pre-votes after it took part in an election. The
	// winner's first append arrives in that time, and a candidate that lost does not try again so soon.
	quietDivisor = 2
	// preVoteHoldDivisor gives how long a granted pre-vote holds the timer, so that the library can act on it.
	preVoteHoldDivisor = 10
	// voterPollDivisor gives the interval and the timeout of the checks on a voter that has not responded yet.
	voterPollDivisor = 4
)

// reloadRoundTrips is the number of calls to Raft's main loop after which it has seen a change of its configuration. The
// loop picks one of its pending events at random, so each call at least halves the chance that it has not. That would
// cost one more election.
const reloadRoundTrips = 20

// election tracks this member's part in elections.
type election struct {
	withdrawn atomic.Uint64 // the last term in which this member withdrew its candidacy
	contested atomic.Uint64 // the last term in which a voter denied this member its vote
	slowTerm  atomic.Uint64 // the last term of a candidacy that this member's own disk was slow to store

	// Only Raft's main loop uses these fields.
	predicted     *raft.RequestVoteRequest // the request that the library is about to grant in a new term, or nil
	refuseOwnVote bool                     // the next vote is that of a withdrawn candidate for itself

	mu      sync.Mutex               // guards the fields below
	waits   int                      // the number of waits for a disk, local or remote, that are in progress
	active  time.Time                // when the last wait ended or the last vote request arrived
	request *raft.RequestVoteRequest // the first request of the highest term that has arrived, or nil
}

// begin records that an election waits for a disk until end is called.
func (e *election) begin() (end func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waits++
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.waits--
		e.active = time.Now()
	}
}

// noteRequest records the arrival of a vote request.
func (e *election) noteRequest(req *raft.RequestVoteRequest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.active = time.Now()
	if e.request == nil || req.Term > e.request.Term {
		e.request = req
	}
}

func (e *election) firstRequest() *raft.RequestVoteRequest {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.request
}

// activeWithin reports whether an election is waiting for a disk or has made progress within the last d.
func (e *election) activeWithin(d time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.waits > 0 || time.Since(e.active) < d
}

// electionInProgress reports whether a new election would disrupt one that may still succeed.
func (n *Node) electionInProgress() bool {
	return n.voting.election.activeWithin(n.cfg.Heartbeat / quietDivisor)
}

// refusePreVote denies rpc if it is a pre-vote request and an election is in progress, and reports whether it did.
func (n *Node) refusePreVote(rpc raft.RPC) bool {
	if _, ok := rpc.Command.(*raft.RequestPreVoteRequest); !ok {
		return false
	}
	// A member whose disk hangs could not store the vote that it promises, and the candidate would wait for that vote.
	if !n.electionInProgress() && !n.cfg.Storage.Stall.Stalled(n.cfg.MaxStall) {
		return false
	}
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: n.rpcHeader()}, nil)
	return true
}

// RequestVote asks a member for its vote. If this member has withdrawn, the request is not sent and counts as denied.
func (t retryingTransport) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	n, e := t.node, &t.node.voting.election
	if e.withdrawn.Load() == req.Term {
		return nil
	}
	ctx, cancel := context.WithCancel(n.ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() { n.waitForVoter(ctx, peer.Target{Name: string(id), Addr: parseAddress(at).Addr}, req.Term) })
	err := t.Transport.RequestVote(id, at, req, resp)
	cancel()
	waiting.Wait()
	if err == nil && !resp.Granted && resp.Term == req.Term && e.slowTerm.Load() != req.Term {
		e.contested.Store(req.Term)
	}
	return err
}

// waitForVoter keeps the election in term open until ctx is done, provided that the voter responds to status requests.
// Such a voter is waiting for its disk, unlike a frozen or unreachable one. Once any voter has denied its vote, the
// election may be lost already, so it is prolonged only if this member's own disk is slow and a retry would be too.
func (n *Node) waitForVoter(ctx context.Context, voter peer.Target, term uint64) {
	interval := n.cfg.Heartbeat / voterPollDivisor
	tick := time.NewTicker(interval)
	defer tick.Stop()
	stillWaiting := func() bool {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
		if n.currentTerm() != term || n.raft.State() != raft.Candidate || n.voting.election.contested.Load() == term {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, interval)
		defer cancel()
		_, err := n.dialVoter(ctx, voter)
		return err == nil
	}
	if !stillWaiting() {
		return
	}
	defer n.holdElectionTimer()()
	defer n.voting.election.begin()()
	for stillWaiting() { // Config.RPCTimeout limits the request, and so this loop.
	}
}

// electionTimer holds the state behind the library's reloadable configuration.
type electionTimer struct {
	mu    sync.Mutex // guards holds, and serializes changes to the configuration
	holds int
}

// holdElectionTimer lengthens the election timeout until release is called. After the last release, a candidate's timer
// starts again with the normal timeout. The member must be open.
func (n *Node) holdElectionTimer() (release func()) {
	change := func(by int) {
		n.reloadTimers(func(conf *raft.ReloadableConfig) {
			n.voting.timer.holds += by
			conf.ElectionTimeout = n.cfg.Heartbeat
			if n.voting.timer.holds > 0 {
				conf.ElectionTimeout += 2 * n.cfg.RPCTimeout
			}
		})
	}
	change(+1)
	return func() { change(-1) }
}

// holdTimerForElection holds the timer briefly, and returns once the library has noticed. It is called before the
// library receives a pre-vote that may start an election. The library sets its timer before it stores the new term, and
// does not look at its configuration during that write.
func (n *Node) holdTimerForElection() {
	if n.currentTerm() == 0 {
		return
	}
	release := n.holdElectionTimer()
	for range reloadRoundTrips {
		n.awaitMainLoop()
	}
	time.AfterFunc(n.cfg.Heartbeat/preVoteHoldDivisor, release)
}

// reloadTimers changes the library's configuration and makes its main loop look at it: a follower checks its heartbeat
// timeout, and a candidate restarts its timer if the election timeout has changed. The main loop is notified only when
// the heartbeat timeout is lowered, so it is lowered by a nanosecond and then restored.
func (n *Node) reloadTimers(change func(*raft.ReloadableConfig)) {
	n.reloadConfig(func(conf *raft.ReloadableConfig) {
		change(conf)
		conf.HeartbeatTimeout -= time.Nanosecond
	})
	n.reloadConfig(func(conf *raft.ReloadableConfig) { conf.HeartbeatTimeout = n.cfg.Heartbeat })
}

// reloadConfig changes the library's configuration without losing a concurrent change.
func (n *Node) reloadConfig(change func(*raft.ReloadableConfig)) {
	n.voting.timer.mu.Lock()
	defer n.voting.timer.mu.Unlock()
	conf := n.raft.ReloadableConfig()
	change(&conf)
	if err := n.raft.ReloadConfig(conf); err != nil {
		n.log.Warn("failed to change Raft's configuration", "error", err)
	}
}
