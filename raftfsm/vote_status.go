package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/peer"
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

// onTerm handles another member's askVoter request. The term is read after the request arrives.
func (n *Node) onTerm(context.Context, peer.Peer, byte, []byte) ([]byte, error) {
	s := n.voterStatus()
	b := binary.AppendUvarint(nil, s.term)
	b = binary.AppendUvarint(b, s.lastIndex)
	never := byte(0)
	if s.neverVoted {
		never = 1
	}
	return binary.AppendUvarint(append(b, never), uint64(s.flags)), nil
}

// askVoter requests the status of the member at the other end of conn.
func askVoter(ctx context.Context, conn *peer.Conn) (s voterStatus, err error) {
	b, err := conn.Call(ctx, kindTerm, nil)
	if err != nil {
		return s, err
	}
	// Older versions send no flags. Assuming that they have timed out makes this member forget a silent leader on time, so
	// that it grants their first pre-vote.
	s.flags = flagTimedOut
	never := uint64(0)
	for i, v := range []*uint64{&s.term, &s.lastIndex, &never, (*uint64)(&s.flags)} {
		num, size := binary.Uvarint(b)
		if size <= 0 {
			if i < 2 { // older versions send only two or three fields
				return s, errors.New("malformed voter status response")
			}
			break
		}
		*v, b = num, b[size:]
	}
	s.neverVoted = never == 1
	return s, nil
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
	return askVoter(ctx, conn)
}

// checkQuorum rejects a change unless a quorum of the resulting voters responds. It queries them now, at their new
// addresses, because earlier responses may be out of date.
func (n *Node) checkQuorum(ctx context.Context, after []server) error {
	answers := n.askVoters(ctx, after)
	needed := len(after)/2 + 1
	if len(answers) >= needed {
		return nil
	}
	var silent []string
	for _, s := range after {
		if _, ok := answers[s.Name]; !ok {
			silent = append(silent, s.Name)
		}
	}
	return command.Refuse(command.ChangeUnsafe, "this change would lose quorum: %d of the %d voters are needed and %d responded (no response from %s)",
		needed, len(after), len(answers), strings.Join(silent, ", "))
}
