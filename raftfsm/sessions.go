package raftfsm

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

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
	if n.cfg.Sessions == nil || !n.servesFollowers() {
		return nil, errNotReady
	}
	return n.cfg.Sessions.OnAsk(ctx, payload)
}

const (
	// applyPatience is how long a renewal waits for Apply before the leader reads the unapplied entries instead.
	applyPatience = 50 * time.Millisecond
	// maxUnappliedEntries limits the entries that are read for that purpose. Behind a longer backlog, renewals wait.
	maxUnappliedEntries = 1024
)

// ConfirmLeases is like Confirm, but does not wait long for Apply, which may be busy with one large transaction for seconds.
// If earlier commits remain unapplied, it returns the sessions that they may affect. Otherwise it returns nil.
func (n *Node) ConfirmLeases(ctx context.Context) (*command.Unapplied, error) {
	index, err := n.leaderRounds.index(ctx)
	if err != nil {
		return nil, n.confirmError(err)
	}
	brief, cancel := context.WithTimeout(ctx, applyPatience)
	defer cancel()
	if n.progress.atIndex(brief, index) != nil {
		return nil, nil
	}
	if ctx.Err() == nil && n.ctx.Err() == nil && !n.isSick() {
		if u := n.unapplied.between(n.cfg.Storage.Logs, n.progress.finished.Load(), index); u != nil {
			return u, nil
		}
	}
	return nil, n.awaitApplied(ctx, index)
}

// ApplyProgress returns the index up to which entries have been applied and reported to Sessions, and the commit index.
func (n *Node) ApplyProgress() (applied, committed uint64) {
	return n.progress.finished.Load(), n.raft.CommitIndex()
}

// unappliedSessions finds the sessions that committed entries affect. Such entries never change, so each is read only once.
type unappliedSessions struct {
	mu    sync.Mutex // guards the fields below
	read  uint64     // the unapplied entries up to this index have been read
	found []affectedSession
}

// affectedSession is a session that the entry at index affects.
type affectedSession struct {
	index   uint64
	session command.SessionRef
}

// between returns the sessions that the entries after applied and up to committed affect, and possibly those of later
// entries. It returns nil if it cannot tell.
func (s *unappliedSessions) between(logs raft.LogStore, applied, committed uint64) *command.Unapplied {
	if committed > applied+maxUnappliedEntries {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.found = slices.DeleteFunc(s.found, func(a affectedSession) bool { return a.index <= applied })
	for s.read = max(s.read, applied); s.read < committed; s.read++ {
		found, ok := sessionsOfEntry(logs, s.read+1)
		if !ok {
			return nil
		}
		s.found = append(s.found, found...)
	}
	u := command.NewUnapplied()
	for _, a := range s.found {
		u.Add(a.session)
	}
	return u
}

// sessionsOfEntry returns the sessions that the entry at index affects. If ok is false, it may affect any session.
func sessionsOfEntry(logs raft.LogStore, index uint64) (found []affectedSession, ok bool) {
	var l raft.Log
	if logs.GetLog(index, &l) != nil {
		return nil, false
	}
	if l.Type != raft.LogCommand {
		return nil, true
	}
	var entry command.Entry
	if entry.Decode(l.Data) != nil {
		return nil, false
	}
	for _, b := range entry.Commands {
		sessions, ok := command.AffectedSessions(b)
		if !ok {
			return nil, false
		}
		for _, session := range sessions {
			found = append(found, affectedSession{index, session})
		}
	}
	return found, true
}
