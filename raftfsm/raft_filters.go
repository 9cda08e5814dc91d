package raftfsm

import (
	"io"

	"github.com/hashicorp/raft"
)

// filterRPCs passes incoming RPCs to Raft, except those that Raft would handle incorrectly while this member may not
// vote, pre-votes that would disrupt an election, and calls for an election that is over.
//
// Each RPC waits for Raft in a goroutine of its own, so that a vote request is noticed even while Raft is busy. A
// connection carries one RPC at a time, which limits the number of these goroutines.
func (n *Node) filterRPCs(from <-chan raft.RPC) <-chan raft.RPC {
	to := make(chan raft.RPC)
	n.wg.Go(func() {
		for {
			select {
			case rpc := <-from:
				if n.refuseStranger(rpc) {
					continue
				}
				if !n.voting.granted.Load() && (n.refuseVote(rpc) || n.refuseLeader(rpc)) {
					continue
				}
				if n.refusePreVote(rpc) || n.refuseLateCall(rpc) {
					continue
				}
				if req, ok := rpc.Command.(*raft.RequestVoteRequest); ok {
					n.voting.election.noteRequest(req)
				}
				n.wg.Go(func() {
					select {
					case to <- rpc:
					case <-n.stop:
					}
				})
			case <-n.stop:
				return
			}
		}
	})
	return to
}

// discardSnapshot consumes the snapshot data after a request, so that the next request on the connection can be read.
func discardSnapshot(rpc raft.RPC) {
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
}

func (n *Node) rpcHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.Name), Addr: []byte(n.cfg.RaftAdvertise)}
}
