package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

const (
	// askVotersTimeout limits the wait for voters' responses before a change that depends on them.
	askVotersTimeout = time.Second
	// maxLag is how many entries a member may lag and still count as caught up.
	maxLag = 64
)

// voterStatus is a member's response to a request for its term.
type voterStatus struct {
	term       uint64 // 0 if the member has not confirmed a term yet; see votingRight
	lastIndex  uint64 // the index of its last log entry, which it may still be syncing
	neverVoted bool   // it is an initial member that has not yet been allowed to vote
	flags      electionFlags
}

// voterStatus returns this member's status.
func (n *Node) voterStatus() (s voterStatus) {
	granted := n.voting.granted.Load()
	if granted || n.voting.confirmed.Load() {
		s.term = n.raft.CurrentTerm()
	}
	s.lastIndex, s.neverVoted = n.lastWrittenIndex(), !granted && !n.cfg.Joined
	s.flags = n.electionFlags()
	return s
}

// lastWrittenIndex returns the index of the last log entry. Unlike Raft's own, it includes an append that is waiting for
// its sync.
func (n *Node) lastWrittenIndex() uint64 {
	written, _ := n.cfg.Storage.Logs.LastIndex() // After a disk error, Raft's index is the best available.
	return max(written, n.raft.LastIndex())
}

// hasLogMarker is the payload of askVoter from a member whose log has entries.
const hasLogMarker = "\x01"

// onTerm handles another member's askVoter request. The term is read after the request arrives.
func (n *Node) onTerm(_ context.Context, from peer.Peer, _ byte, payload []byte) ([]byte, error) {
	if string(payload) == hasLogMarker && !n.voting.granted.Load() {
		n.voting.callerWithLog.Store(new(from.Name))
	}
	s := n.voterStatus()
	b := binary.AppendUvarint(nil, s.term)
	b = binary.AppendUvarint(b, s.lastIndex)
	never := byte(0)
	if s.neverVoted {
		never = 1
	}
	b = binary.AppendUvarint(append(b, never), uint64(s.flags))
	return binary.AppendUvarint(b, uint64(n.lineage())), nil
}

// askVoter requests the status of the member at the other end of conn.
func (n *Node) askVoter(ctx context.Context, conn *peer.Conn) (s voterStatus, err error) {
	var payload []byte
	if n.raft.LastIndex() > emptyLogIndex {
		payload = []byte(hasLogMarker)
	}
	b, err := conn.Call(ctx, kindTerm, payload)
	if err != nil {
		return s, err
	}
	nums, _, ok := uvarints(b, 5)
	if !ok {
		return s, errors.New("malformed voter status response")
	}
	s = voterStatus{term: nums[0], lastIndex: nums[1], neverVoted: nums[2] == 1, flags: electionFlags(nums[3])}
	return s, n.noteLineage(conn.Name(), znode.Lineage(nums[4]))
}

// askVoters returns, by name, the statuses that arrive within askVotersTimeout. This member's status is always included
// if it is in all.
func (n *Node) askVoters(ctx context.Context, all []server) map[string]voterStatus {
	ctx, cancel := context.WithTimeout(ctx, askVotersTimeout)
	defer cancel()
	return askEach(all, func(s server) (voterStatus, error) {
		if s.Name == n.cfg.Name {
			return n.voterStatus(), nil
		}
		return n.dialVoter(ctx, s.target())
	})
}

// dialVoter is like askVoter, but connects to the member first if necessary.
func (n *Node) dialVoter(ctx context.Context, to peer.Target) (voterStatus, error) {
	conn, err := n.calls.Get(ctx, to)
	if err != nil {
		return voterStatus{}, err
	}
	return n.askVoter(ctx, conn)
}
