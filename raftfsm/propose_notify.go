package raftfsm

import (
	"time"

	"github.com/hashicorp/raft"
)

// The delay between repeated commit notifications doubles from notifyPauseMin to notifyPauseMax.
const (
	notifyPauseMin = 500 * time.Microsecond
	notifyPauseMax = 16 * time.Millisecond
)

// notifyCommits informs followers of a commit immediately. Raft would do so only with the next entry or after
// CommitTimeout, which would delay requests on followers. The notification is the same empty append that Raft sends. It
// states only that an entry was committed in this leader's term, which remains true, so late and duplicate messages are
// harmless. A follower whose log does not match rejects it.
func (n *Node) notifyCommits() {
	for {
		select {
		case <-n.committed:
		case <-n.stop:
			return
		}
		if n.commitToSend(0) == nil {
			continue
		}
		for _, s := range n.others() {
			n.notifyCommit(s)
		}
	}
}

// commitToSend returns the view to announce to a member that knows of the commits up to told. It returns nil if there
// is no newer commit, if this member is not the leader, or if a later entry will carry the commit index.
func (n *Node) commitToSend(told uint64) *view {
	v := n.progress.latest.Load()
	if v.index <= told || !n.leads() || n.raft.CurrentTerm() != v.term || n.raft.LastIndex() != v.index {
		return nil
	}
	return v
}

// notifyCommit sends notifications to a member until it knows the latest commit, using at most one goroutine per
// member. A member outside the quorum may receive the notification before the entry, so it is retried a few times.
func (n *Node) notifyCommit(s server) {
	n.notifyMu.Lock()
	defer n.notifyMu.Unlock()
	if n.notifying[s.Name] {
		return
	}
	n.notifying[s.Name] = true
	n.wg.Go(func() {
		defer func() {
			n.notifyMu.Lock()
			delete(n.notifying, s.Name)
			n.notifyMu.Unlock()
		}()
		told, pause := uint64(0), notifyPauseMin
		for {
			v := n.commitToSend(told)
			if v == nil {
				return
			}
			if n.sendCommit(s, v) {
				told, pause = v.index, notifyPauseMin
				continue
			}
			if pause > notifyPauseMax {
				return // the member is lagging or down, so leave it to Raft
			}
			if !n.sleep(pause) {
				return
			}
			pause *= 2
		}
	})
}

// sendCommit sends one notification and reports whether the member accepted it.
func (n *Node) sendCommit(s server, v *view) bool {
	self := n.trans.EncodePeer(raft.ServerID(n.cfg.Name), n.trans.LocalAddr())
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.Name), Addr: self},
		Term:      v.term, Leader: self,
		PrevLogEntry: v.index, PrevLogTerm: v.term, LeaderCommitIndex: v.index,
	}
	var resp raft.AppendEntriesResponse
	err := n.trans.AppendEntries(raft.ServerID(s.Name), raft.ServerAddress(s.Addr), req, &resp)
	return err == nil && resp.Success
}
