package guard

import (
	"time"

	"github.com/hashicorp/raft"
)

// heartbeat passes a heartbeat to Raft's main loop like any other RPC (#695). It runs on the connection's goroutine. If
// the main loop does not accept the heartbeat within Patience, for example because it is installing a snapshot or
// waiting for the disk, heartbeat responds in its place, and does so for every later heartbeat while the loop is busy.
// Otherwise, a leader that needs this follower for its quorum would lose its lease.
//
// The response changes no Raft state and matches the one that the main loop would send: it confirms that the follower
// is in the leader's term. Only the main loop changes the term, so a heartbeat with a newer term keeps waiting. If the
// main loop moves to a newer term at the same moment, the response is equivalent to one delayed by the network, which
// Raft tolerates. The response makes no claim about the log. Requests that concern the log always wait for the main
// loop.
func (t *Transport) heartbeat(rpc raft.RPC) {
	rpc.Command = withSenderIdentity(rpc.Command)
	select {
	case t.consumer <- rpc: // An idle main loop needs no timer, whose start would wake another thread.
		return
	default:
	}
	busy := time.NewTicker(t.patience)
	defer busy.Stop()
	for {
		select {
		case t.consumer <- rpc:
			return
		case <-busy.C:
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.canAcknowledge(req) {
				rpc.Respond(&raft.AppendEntriesResponse{ProtocolVersion: raft.ProtocolVersionMax, Term: req.Term, Success: true}, nil)
				return
			}
		case <-t.closing:
			return
		}
	}
}

// canAcknowledge reports whether req is a pure heartbeat for the current term. It returns false while the local disk is
// stalled, because this member would otherwise sustain a leader that cannot commit anything with it.
func (t *Transport) canAcknowledge(req *raft.AppendEntriesRequest) bool {
	asksOfLog := len(req.Entries) > 0 || req.PrevLogEntry > 0 || req.LeaderCommitIndex > 0
	return !asksOfLog && req.Term > 0 && req.Term == t.term() && !t.stall.Stalled(t.maxStall)
}
