package raftfsm

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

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
