package raftfsm

import (
	"context"
	"errors"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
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

// AskLeader sends a request to the Sessions of the leader, which must be another member, and returns the response.
// Every error wraps command.ErrNoLeader or ErrShuttingDown. The leader may have processed the request despite an error.
func (n *Node) AskLeader(ctx context.Context, payload []byte) ([]byte, error) {
	if n.ctx.Err() != nil {
		return nil, command.ErrShuttingDown
	}
	r := n.role()
	if r.leads || r.leader == "" {
		return nil, command.ErrNoLeader
	}
	conn, ok := n.calls.Try(r.target())
	if !ok {
		return nil, command.ErrNoLeader
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go n.cancelOnLeaderChange(ctx, r, cancel) // exits when ctx is done
	answer, err := conn.Call(ctx, kindAsk, payload)
	if err != nil {
		return nil, errors.Join(command.ErrNoLeader, err)
	}
	return answer, nil
}

// leaderCheckInterval is the interval between checks for a leader change during a call to the leader.
const leaderCheckInterval = 50 * time.Millisecond

// cancelOnLeaderChange cancels a call to the leader when the leadership changes, because the old leader may never
// respond.
func (n *Node) cancelOnLeaderChange(ctx context.Context, r role, cancel context.CancelFunc) {
	for {
		t := time.NewTimer(leaderCheckInterval)
		select {
		case <-t.C:
			if n.role() != r {
				cancel()
				return
			}
		case <-ctx.Done():
			t.Stop()
			return
		}
	}
}

// onAsk handles another member's AskLeader request.
func (n *Node) onAsk(ctx context.Context, _ peer.Peer, _ byte, payload []byte) ([]byte, error) {
	if n.cfg.Sessions == nil || !n.leads() {
		return nil, errNotReady
	}
	return n.cfg.Sessions.OnAsk(ctx, payload)
}
