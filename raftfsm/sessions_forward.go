package raftfsm

import (
	"context"
	"errors"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
)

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
	if n.cfg.Sessions == nil || !n.servesFollowers() {
		return nil, errNotReady
	}
	return n.cfg.Sessions.OnAsk(ctx, payload)
}
