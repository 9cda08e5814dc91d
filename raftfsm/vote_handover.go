package raftfsm

import (
	"context"
	"errors"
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
	// handoverPoll is the interval at which a handover checks its progress.
	handoverPoll = time.Millisecond
)

// The steps at which a handover can time out.
var (
	errLeaderBusy      = errors.New("the leader did not finish writing its own log in time")
	errSuccessorBehind = errors.New("it did not receive the whole log in time")
	errNoElection      = errors.New("it did not start an election in time, although it may still do so")
)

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
	return n.handOver(ctx, "")
}

// handOver transfers leadership to the named voter, or to the most up-to-date voter if to is empty. It returns the same
// errors as makeChange.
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
	if err = n.awaitWholeLog(ctx, r, next); err == nil {
		err = n.callElection(ctx, r, next)
	}
	n.gate.closed.Store(false)
	switch {
	case err == nil:
		return nil
	case !n.sleep(2 * refusedPause): // The writes that were held back go before another attempt.
		return command.ErrShuttingDown
	case n.role() != r:
		return errNotReady
	}
	return command.Refuse(command.ChangeUnsafe, "%q did not take over: %v", next.Name, err)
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

// callElection tells next to start an election, and waits up to one heartbeat until this member no longer leads as r. It does
// not wait for the response, which can take as long as Config.RPCTimeout.
func (n *Node) callElection(ctx context.Context, r role, next server) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Heartbeat)
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		req := &raft.TimeoutNowRequest{RPCHeader: n.rpcHeader()}
		if err := n.trans.TimeoutNow(raft.ServerID(next.Name), next.raw, req, new(raft.TimeoutNowResponse)); err != nil {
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
		return errNoElection
	}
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

// chooseSuccessor returns the named voter if it is able to take over, or the most up-to-date voter if to is empty.
func (n *Node) chooseSuccessor(ctx context.Context, to string) (next server, err error) {
	all := n.servers()
	if to == "" {
		return n.mostUpToDate(ctx, votersOf(all))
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
	return all[i], nil
}

// mostUpToDate returns the reachable voter with the longest log, excluding this member and those that are unfit to lead. A
// voter that was stuck as a leader comes last, after those that are short of disk space.
func (n *Node) mostUpToDate(ctx context.Context, voters []server) (best server, err error) {
	if len(voters) < 2 {
		return best, command.Refuse(command.ChangeInvalid, "there is no other voter")
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(s server) bool { return s.Name == n.cfg.Name })
	for _, timeout := range []time.Duration{successorTimeout, askVotersTimeout} {
		answers := n.askSuccessors(ctx, others, timeout)
		var leading *successor
		for _, s := range others {
			c, ok := answers[s.Name]
			if ok && !c.neverVoted && !c.unfit && (leading == nil || c.outranks(leading)) {
				best, leading = s, &c
			}
		}
		if leading != nil {
			return best, nil
		}
	}
	return best, command.Refuse(command.ChangeUnsafe, "no other voter is reachable and healthy")
}

// successor is the status of a voter that might become the leader.
type successor struct {
	voterStatus
	unfit    bool
	wasStuck bool
	diskFull bool
}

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
		status, err := n.dialVoter(ctx, s.target())
		if err != nil {
			return successor{}, err
		}
		// A missing report does not rule out a voter that has just responded.
		report, _ := n.askReport(ctx, s.target())
		candidate := successor{voterStatus: status, diskFull: report.DiskFull}
		if h := report.Health; h != nil {
			candidate.unfit = h.UnfitToLead
			candidate.wasStuck = h.WasStuckAsLeader
		}
		return candidate, nil
	})
}
