package raftfsm

import (
	"context"
	"errors"

	"holt/raftfsm/command"
)

// LeaderTerm returns the current term and true if this member is the leader and has applied an entry of that term. Its
// state then includes all commits of earlier terms. The member may have been deposed without knowing it; see Confirm.
func (n *Node) LeaderTerm() (term uint64, leads bool) {
	v := n.progress.latest.Load()
	// role reads the term before the leadership state, so read the term again to detect a change in between.
	if r := n.role(); r.leads && r.term == v.term && r.term == n.raft.CurrentTerm() {
		return r.term, true
	}
	return 0, false
}

// Confirm returns nil once a quorum has confirmed this member's leadership after the call began, and all earlier
// commits have been applied and reported to Sessions. It does not retry. The error matches command.ErrNoLeader or
// ErrShuttingDown.
func (n *Node) Confirm(ctx context.Context) error {
	index, err := n.leaderRounds.index(ctx)
	if err != nil {
		return n.confirmError(err)
	}
	return n.awaitApplied(ctx, index)
}

// awaitApplied is the second step of Confirm.
func (n *Node) awaitApplied(ctx context.Context, index uint64) error {
	if n.progress.atIndex(ctx, index) == nil {
		return n.confirmError(errNotReady)
	}
	return nil
}

// confirmError returns the error of a confirmation that failed with err.
func (n *Node) confirmError(err error) error {
	if n.ctx.Err() != nil {
		return command.ErrShuttingDown
	}
	return errors.Join(command.ErrNoLeader, err)
}
