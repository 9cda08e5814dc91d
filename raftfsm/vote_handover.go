package raftfsm

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

// holt does not use the library's leadership transfer. That refuses all entries until one of its goroutines has ended, which
// may never happen, not even in later terms (hashicorp/raft #696). The handover in this file takes the same steps, but has no
// state that outlives the call.

const (
	// successorTimeout limits the first search for a reachable voter, so that a stopping member does not wait for one that
	// is down.
	successorTimeout = 200 * time.Millisecond
	// followTimeout limits how long a stopping member waits for the other voters to follow its successor.
	followTimeout = 1500 * time.Millisecond
	// handoverPoll is the interval at which a handover checks its progress.
	handoverPoll = time.Millisecond
	// electionCallRoundTrips is the time that the call for an election and the request for a vote take on new connections.
	electionCallRoundTrips = 7
	// distanceMargin is the difference between two voters' round trips from which the nearer one is the better successor.
	distanceMargin = 3 * time.Millisecond
)

// The steps at which a handover can time out.
var (
	errLeaderBusy      = errors.New("the leader did not finish writing its own log in time")
	errSuccessorBehind = errors.New("it did not receive the whole log in time")
	errNoElection      = errors.New("it did not start an election in time, although it may still do so")
)

// electionPendingError wraps the error of a handover that gave up after its call for an election. The call may have arrived or
// may still arrive, so the successor can win nevertheless.
type electionPendingError struct{ error }

func (e electionPendingError) Unwrap() error { return e.error }

// entryGate keeps a leader's log from growing during a handover, so that the successor can catch up. It is independent of
// the outbox's slots, which a stuck Apply holds.
type entryGate struct {
	closed  atomic.Bool
	passing atomic.Int32 // the calls of submit in progress
}

// submit calls add, which passes an entry to Raft, unless a handover is in progress. Every entry must go through it.
func (n *Node) submit(add func() raft.IndexFuture) raft.IndexFuture {
	// The count rises first, so either this call sees the closed gate or the handover sees this call.
	n.gate.passing.Add(1)
	defer n.gate.passing.Add(-1)
	if n.gate.closed.Load() {
		return refusedEntry{}
	}
	return add()
}

// submitEntry is like submit, for an encoded command.Entry.
func (n *Node) submitEntry(data []byte) raft.IndexFuture {
	return n.submit(func() raft.IndexFuture {
		return n.raft.Apply(data, enqueueTimeout) //nolint:forbidigo // This is the only permitted call.
	})
}

// refusedEntry is the future of an entry that a handover kept from Raft. Its error satisfies notInLog.
type refusedEntry struct{}

func (refusedEntry) Error() error  { return raft.ErrLeadershipTransferInProgress }
func (refusedEntry) Index() uint64 { return 0 }

// HandOver transfers leadership to another voter, if this member is the leader and there is one. Call it before
// stopping a member, so that requests in flight move to the new leader.
func (n *Node) HandOver(ctx context.Context) error {
	if !n.leads() || len(n.voters()) < 2 {
		return nil
	}
	term := n.raft.CurrentTerm()
	if err := n.handOver(ctx, ""); err != nil {
		return err
	}
	n.awaitVotersFollow(ctx, term)
	return nil
}

// awaitVotersFollow waits until the voters that respond have a leader in a later term than the given one. The successor needs
// several round trips to connect to a distant voter. If this member stopped in that time, the successor could lose its quorum,
// and the distant voter would find its leader gone and start an election of its own.
func (n *Node) awaitVotersFollow(ctx context.Context, term uint64) {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	for _, s := range votersOf(n.others()) {
		n.pollHandover(ctx, func() bool {
			conn, connected := n.calls.Try(s.target())
			if !connected {
				return true
			}
			ctx, cancel := context.WithTimeout(ctx, n.cfg.Heartbeat)
			defer cancel()
			status, err := n.askVoter(ctx, conn)
			return err != nil || status.term > term && status.flags&flagLeaderless == 0
		})
	}
}

// handOver transfers leadership to the named voter, or to the best successor if to is empty. It returns nil once this
// member has stepped down, although any voter can win the election. Its errors are those of makeChange, possibly inside an
// electionPendingError.
func (n *Node) handOver(ctx context.Context, to string) error {
	r := n.role()
	if !r.leads {
		return errNotReady
	}
	if to == n.cfg.Name {
		return nil
	}
	next, err := n.chooseSuccessor(ctx, to)
	if err != nil {
		return err
	}
	n.log.Info("transferring leadership", "to", next.Name)
	if !n.gate.closed.CompareAndSwap(false, true) {
		return errNotReady
	}
	if err = n.awaitWholeLog(ctx, r, next.server); err == nil {
		err = n.callElection(ctx, r, next)
	}
	n.gate.closed.Store(false)
	pending := errors.As(err, new(electionPendingError))
	switch {
	case err == nil:
		return nil
	case !n.sleep(2 * refusedPause): // The writes that were held back go before another attempt.
		err = command.ErrShuttingDown
	case n.role() != r:
		err = errNotReady
	default:
		err = command.Refuse(command.ChangeUnsafe, "%q did not take over: %v", next.Name, err)
	}
	if pending {
		return electionPendingError{err}
	}
	return err
}

// awaitWholeLog waits up to one heartbeat until next has acknowledged every entry of this member, which leads as r. The gate
// must be closed.
func (n *Node) awaitWholeLog(ctx context.Context, r role, next server) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Heartbeat)
	defer cancel()
	if !n.pollHandover(ctx, func() bool { return n.gate.passing.Load() == 0 }) {
		return errLeaderBusy
	}
	stored := make(chan struct{})
	go func() {
		n.awaitMainLoop() // It may still be storing the last entry that passed the gate.
		close(stored)
	}()
	select {
	case <-stored:
	case <-ctx.Done():
		return errLeaderBusy
	}
	caughtUp := n.pollHandover(ctx, func() bool {
		return n.role() != r || n.followers.acknowledged(next, r.term) >= n.raft.LastIndex()
	})
	if !caughtUp || n.role() != r {
		return errSuccessorBehind
	}
	return nil
}

// callElection tells next to start an election, and waits until this member no longer leads as r: for one heartbeat, and up
// to two more if next is far away. It does not wait for the response, which can take as long as Config.RPCTimeout.
func (n *Node) callElection(ctx context.Context, r role, next successor) error {
	travel := min(electionCallRoundTrips*next.roundTrip, 2*n.cfg.Heartbeat)
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Heartbeat+travel)
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		req := &raft.TimeoutNowRequest{RPCHeader: n.rpcHeader()}
		send := func() error {
			return n.trans.TimeoutNow(raft.ServerID(next.Name), next.raw, req, new(raft.TimeoutNowResponse))
		}
		if err := sendElectionCall(send, func() bool { return ctx.Err() == nil && n.role() == r }); err != nil {
			failed <- err
			cancel()
		}
	}()
	if n.pollHandover(ctx, func() bool { return n.role() != r }) && n.ctx.Err() == nil {
		return nil
	}
	select {
	case err := <-failed:
		return err
	default:
		return electionPendingError{errNoElection}
	}
}

// sendElectionCall calls send, and repeats it on dead connections while the election is still wanted. A connection can also end
// after it has delivered the call. The error is an electionPendingError if any attempt may have had an effect.
func sendElectionCall(send func() error, wanted func() bool) error {
	pending := false
	err := skipDeadConns(func() error {
		if pending && !wanted() {
			return errNoElection
		}
		err := send()
		pending = pending || !rulesOutElection(err)
		return err
	})
	if err != nil && pending {
		return electionPendingError{err}
	}
	return err
}

// rulesOutElection reports whether err means that a call for an election was not sent, or that the successor has declined it.
func rulesOutElection(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "dial"
	}
	// The library passes on only the text of another member's error.
	return err != nil && (err.Error() == errNoVote.Error() || err.Error() == errUnconfirmedLeader.Error())
}

// refuseLateCall rejects rpc if it is a call for an election from a leader that has been replaced, and reports whether it did.
// The call has no term, so the library would obey a delayed or repeated one, even if this member has just won.
func (n *Node) refuseLateCall(rpc raft.RPC) bool {
	call, ok := rpc.Command.(*raft.TimeoutNowRequest)
	if !ok {
		return false
	}
	if leader := n.role().leader; leader == "" || leader == string(call.ID) {
		return false
	}
	rpc.Respond(nil, errors.New("another member has become the leader"))
	return true
}

// pollHandover reports whether done returns true before ctx is done or the member stops.
func (n *Node) pollHandover(ctx context.Context, done func() bool) bool {
	for !done() {
		if ctx.Err() != nil || !n.sleep(handoverPoll) {
			return false
		}
	}
	return true
}

// chooseSuccessor returns the named voter if it is able to take over, or the best successor if to is empty.
func (n *Node) chooseSuccessor(ctx context.Context, to string) (next successor, err error) {
	all := n.servers()
	if to == "" {
		return n.findSuccessor(ctx, votersOf(all))
	}
	i := indexOf(all, to)
	switch {
	case i < 0:
		return next, command.Refuse(command.ChangeNoMember, "there is no member %q", to)
	case !all[i].Voter:
		return next, command.Refuse(command.ChangeInvalid, "%q is not a voter, so it cannot be the leader", to)
	}
	commit := n.raft.CommitIndex()
	status, answers := n.askSuccessors(ctx, all[i:i+1], askVotersTimeout)[to]
	switch {
	case !answers:
		return next, command.Refuse(command.ChangeUnsafe, "%q is unreachable", to)
	case status.unfit:
		return next, command.Refuse(command.ChangeUnsafe, "%q is not making progress; see its /readyz", to)
	case status.lastIndex+maxLag < commit:
		return next, command.Refuse(command.ChangeUnsafe, "%q is %d entries behind", to, commit-status.lastIndex)
	}
	return status, nil
}

// findSuccessor returns the best of the reachable voters, excluding this member and those that are unfit to lead.
func (n *Node) findSuccessor(ctx context.Context, voters []server) (best successor, err error) {
	if len(voters) < 2 {
		return best, command.Refuse(command.ChangeInvalid, "there is no other voter")
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(s server) bool { return s.Name == n.cfg.Name })
	for _, timeout := range []time.Duration{successorTimeout, askVotersTimeout} {
		commit := n.raft.CommitIndex()
		answers := n.askSuccessors(ctx, others, timeout)
		var candidates []successor
		for _, s := range others {
			if c, ok := answers[s.Name]; ok && !c.neverVoted && !c.unfit {
				candidates = append(candidates, c)
			}
		}
		if len(candidates) > 0 {
			return *bestSuccessor(candidates, commit), nil
		}
	}
	return best, command.Refuse(command.ChangeUnsafe, "no other voter is reachable and healthy")
}

// successor is the status of a voter that might become the leader.
type successor struct {
	voterStatus
	server
	roundTrip time.Duration // the duration of its quickest response
	unfit     bool
	wasStuck  bool
	diskFull  bool
}

// bestSuccessor returns the candidate that outranks the others, apart from those that are needlessly far away. commit is the
// leader's commit index from before it asked the candidates.
func bestSuccessor(candidates []successor, commit uint64) *successor {
	var best *successor
	for _, c := range candidates {
		distant := slices.ContainsFunc(candidates, func(other successor) bool { return other.isNearerAlternative(&c, commit) })
		if !distant && (best == nil || c.outranks(best)) {
			best = &c
		}
	}
	return best
}

// isNearerAlternative reports whether s is as healthy as other, is current, and is clearly nearer. It does not compare their
// logs, because under load the later response shows the longer log.
func (s *successor) isNearerAlternative(other *successor, commit uint64) bool {
	asHealthy := s.wasStuck == other.wasStuck && s.diskFull == other.diskFull
	current := s.lastIndex+maxLag >= commit
	return asHealthy && current && s.roundTrip+distanceMargin <= other.roundTrip
}

// outranks prefers the longer log. A voter that was stuck as a leader comes last, after those that are short of disk space.
func (s *successor) outranks(other *successor) bool {
	if s.wasStuck != other.wasStuck {
		return other.wasStuck
	}
	if s.diskFull != other.diskFull {
		return other.diskFull
	}
	return s.lastIndex > other.lastIndex
}

// askSuccessors returns, by name, the statuses that arrive within timeout.
func (n *Node) askSuccessors(ctx context.Context, voters []server, timeout time.Duration) map[string]successor {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return askEach(voters, func(s server) (successor, error) {
		n.calls.DialNow(s.target()) // In a rolling restart, the voter may have returned since the last dial.
		conn, err := n.calls.Get(ctx, s.target())
		if err != nil {
			return successor{}, err
		}
		asked := time.Now()
		status, err := n.askVoter(ctx, conn)
		if err != nil {
			return successor{}, err
		}
		candidate := successor{voterStatus: status, server: s, roundTrip: time.Since(asked)}
		// A missing report does not rule out a voter that has just responded.
		asked = time.Now()
		report, err := n.askReport(ctx, s.target())
		if err == nil {
			candidate.roundTrip = min(candidate.roundTrip, time.Since(asked))
		}
		candidate.diskFull = report.DiskFull
		candidate.unfit = report.Health.UnfitToLead
		candidate.wasStuck = report.Health.WasStuckAsLeader
		return candidate, nil
	})
}
