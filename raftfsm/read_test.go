package raftfsm

import (
	"context"

	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// QuorumInTerm is exported for the tests that need raftfsmtest, which imports this package.
var QuorumInTerm = (*Node).quorumInTerm

// TermOf returns the current term of a member.
func TermOf(n *Node) uint64 { return n.raft.CurrentTerm() }

// ElectNow makes a member start an election, even if the others still have a leader.
func ElectNow(n *Node) error { return n.trans.ElectNow() }

// A ReadIndexRequest is a request for a read index whose fields a test can change.
type ReadIndexRequest struct {
	Caller  string
	Term    uint64
	Lineage znode.Lineage
	Seat    string
	Older   bool // the request has no payload, like that of an older member
}

// ReadIndexRequestOf returns the request that a member would send now.
func ReadIndexRequestOf(n *Node) ReadIndexRequest {
	seat, _ := n.seat()
	return ReadIndexRequest{Caller: n.cfg.Name, Term: n.voterStatus().term, Lineage: n.lineage(), Seat: seat}
}

// Deliver passes the request to a leader without using the network.
func (r ReadIndexRequest) Deliver(ctx context.Context, leader *Node) error {
	var payload []byte
	if !r.Older {
		payload = encodeConfirmation(r.Term, r.Lineage, r.Seat)
	}
	_, err := leader.onReadIndex(ctx, peer.Peer{Name: r.Caller}, kindReadIndex, payload)
	return err
}
