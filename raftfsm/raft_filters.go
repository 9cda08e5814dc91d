package raftfsm

import (
	"io"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
)

// holt runs hashicorp/raft unmodified, behind the filters below. Each is listed in its order, with the invariant that it keeps.
// A new kind of request, or a new path for one, must pass every filter whose invariant concerns it.
//
// Incoming requests arrive on three paths. Heartbeats pass filters 1, 2 and 7 (memberTransport.SetHeartbeatHandler). Appends
// and commit notices on a line skip filters 3 and 4, which concern only elections (submitAppend). The rest pass all.
//
//  1. refuseStranger: a member of another lineage changes neither the term nor the log.
//  2. refuseVote and refuseLeader: a member with a new data directory grants no vote until it has caught up, and follows only a
//     leader whose term a quorum has confirmed.
//  3. refusePreVote and refuseLateCall: neither a pre-vote nor a late call for an election disrupts an election or its winner.
//  4. sponsor: a voter whose configuration is out of date still takes part in an election.
//  5. guard.Transport.verify and checkLeaderRequest: no damaged entry is stored, and no leader replaces an applied one.
//  6. guard.Transport.acknowledgeCovered: a snapshot replaces neither a later state nor a later configuration.
//     guard.Transport.checkFailedInstall then stops a member whose disk and library disagree after a failed installation.
//  7. guard.withSenderIdentity: votes and leaders are recognized by name, because an address can move.
//  8. guard.Transport.waitDurable: only durable entries are acknowledged.
//  9. guard.Transport.skipCompacted and guard.Logs.skipBoundaryCheck: an append matches wherever a snapshot has replaced the log.
//     They never run during an installation (guard.Transport.install), so no entry is stored below the snapshot.
//  10. guard.Transport.commitNotice: entries that are committed do not wait for the sync of later ones.
//
// Only the library's main loop then handles a request, except for heartbeats while it is busy; see guard.Transport.heartbeat.
//
// Outgoing requests pass these filters. A commit notice on a line passes none; it is true in any later term.
//
//  1. retryingTransport: a member that returns is served at once, and an election lasts as long as its disks need. A request
//     grows only by committed entries, and each repeat passes the remaining filters again.
//  2. guard.Transport: a leader whose disk hangs falls silent, an append commits no entry beyond its own, no damaged entry is
//     sent, and an acknowledgment counts only once the leader's own copy is durable.
//  3. memberTransport: no append or snapshot is sent under a term that this member has left or resigned, a member that may not
//     campaign requests no votes, and each request names the sender's lineage.
//
// The library's writes pass these:
//
//  1. voteStore: a member casts no vote, even for itself, in a term in which it may not.
//  2. guard.Stable: a vote's term and candidate are stored atomically.
//  3. guard.Snaps and guard.Logs: the newest snapshot is never replaced by an older one, and the log does not contradict it.
//  4. guard.disk: after an error that leaves the disk in an unknown state, no call returns before the process has exited.

// filterRPCs applies the first four incoming filters to the requests of the library's transport, and passes on those that remain.
//
// Each RPC waits for Raft in a goroutine of its own, so that a vote request is noticed even while Raft is busy. A
// connection carries one RPC at a time, which limits the number of these goroutines.
func (n *Node) filterRPCs(from <-chan raft.RPC) <-chan raft.RPC {
	to := make(chan raft.RPC)
	n.wg.Go(func() {
		for {
			select {
			case rpc := <-from:
				// This is decided first, so that refuseStranger knows any lineage on which the decision relies.
				admitted := n.sponsor(rpc.Command)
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
				rpc.Command = admitted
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

// sponsor returns request, or wraps it so that the library considers a candidate that is no voter in the local configuration.
//
// A candidate whose log is ahead may have been promoted in entries that this member lacks, and may need this member for a
// quorum. Any other candidate has been removed or demoted, and must not disturb the cluster.
//
// A member without a lineage sponsors no candidate, because it cannot tell its own cluster from an earlier one. Founders that
// have lost their directories would otherwise elect any old member that still runs, although it may lack acknowledged writes.
func (n *Node) sponsor(request any) any {
	var candidate logEnd
	switch req := request.(type) {
	case *raft.RequestVoteRequest:
		candidate = logEnd{req.LastLogTerm, req.LastLogIndex}
	case *raft.RequestPreVoteRequest:
		candidate = logEnd{req.LastLogTerm, req.LastLogIndex}
	default:
		return request
	}
	if n.currentTerm() == 0 || n.lineage() == 0 {
		return request
	}
	voters := n.voters()
	known := indexOf(voters, string(requestHeader(request).ID)) >= 0
	if known || len(voters) == 0 || !candidate.after(n.logEnd()) {
		return request
	}
	return guard.Sponsored{Request: request, Sponsor: raft.ServerID(voters[0].Name)}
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
