package raftfsm

import (
	"context"
	"encoding/binary"

	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
)

// QuorumInTerm is exported for the tests that need raftfsmtest, which imports this package.
var QuorumInTerm = (*Node).quorumInTerm

// Sponsor is exported for the same reason.
var Sponsor = (*Node).sponsor

// TermOf returns the current term of a member.
func TermOf(n *Node) uint64 { return n.raft.CurrentTerm() }

// VotersOf returns the names of the voters in a member's latest configuration.
func VotersOf(n *Node) (names []string) {
	for _, s := range n.voters() {
		names = append(names, s.Name)
	}
	return names
}

// ElectNow makes a member start an election, even if the others still have a leader.
func ElectNow(n *Node) error { return n.trans.ElectNow() }

// RequestReadIndex passes a member's own request for a read index to a leader, without using the network.
func RequestReadIndex(ctx context.Context, from, leader *Node) error {
	_, err := leader.onReadIndex(ctx, peer.Peer{Name: from.cfg.Name}, kindReadIndex, from.ownConfirmation())
	return err
}

// RequestBarrier asks a leader for a barrier in the given term, as a member does that has lost its first connection.
func RequestBarrier(ctx context.Context, leader *Node, term uint64) error {
	const conn, origin = 1, 7
	_, err := leader.onBarrier(ctx, peer.Peer{}, kindBarrier, append(binary.AppendUvarint(nil, term), conn, origin))
	return err
}

// A ReadIndexRequest is a request for a read index whose fields a test can change.
type ReadIndexRequest struct {
	Caller  string
	Term    uint64
	Lineage znode.Lineage
	Seat    string
}

// ReadIndexRequestOf returns the request that a member would send now.
func ReadIndexRequestOf(n *Node) ReadIndexRequest {
	seat, _ := n.seat()
	return ReadIndexRequest{Caller: n.cfg.Name, Term: n.voterStatus().term, Lineage: n.lineage(), Seat: seat}
}

// Deliver passes the request to a leader without using the network.
func (r ReadIndexRequest) Deliver(ctx context.Context, leader *Node) error {
	payload := encodeConfirmation(r.Term, r.Lineage, r.Seat)
	_, err := leader.onReadIndex(ctx, peer.Peer{Name: r.Caller}, kindReadIndex, payload)
	return err
}
