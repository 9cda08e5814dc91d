package guard

import (
	"time"

	"github.com/hashicorp/raft"
)

// heartbeat gives a heartbeat to raft's main loop, like every other RPC (#695). If the main loop does not take it within Patience, because it
// installs a snapshot or waits for the disk, the heartbeat is answered here, again and again if need be: else a leader that needs this
// follower for its quorum would lose its lease for as long as that takes. It runs on the goroutine of the connection.
//
// Nothing of raft is touched here, and the answer is what the main loop would say if it could: "I am in your term". The term is raft's own,
// which only the main loop changes, so that a newer one waits for it. Should the main loop go on to a newer term at this very
// moment, the answer is one that was under way then, which raft expects of any network. And it says nothing of the log, since a heartbeat asks
// nothing of it; what does waits its turn.
func (t *Transport) heartbeat(rpc raft.RPC) {
	rpc.Command = withSenderIdentity(rpc.Command)
	busy := time.NewTicker(t.patience)
	defer busy.Stop()
	for {
		select {
		case t.consumer <- rpc:
			return
		case <-busy.C:
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.confirms(req) {
				rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: req.Term, Success: true}, nil)
				return
			}
		case <-t.closing:
			return
		}
	}
}

// confirms says whether req asks no more than whether this member is in its term, and it is. A member whose disk hangs confirms nothing: it
// would keep a leader in office that can commit nothing with it.
func (t *Transport) confirms(req *raft.AppendEntriesRequest) bool {
	asksOfLog := len(req.Entries) > 0 || req.PrevLogEntry > 0 || req.LeaderCommitIndex > 0
	return !asksOfLog && req.Term > 0 && req.Term == t.term() && !t.stall.Stalled(t.maxStall)
}
