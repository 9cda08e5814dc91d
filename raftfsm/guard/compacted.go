package guard

import (
	"io"

	"github.com/hashicorp/raft"
)

// A follower can be ahead of the position that its leader has recorded for it, for example after a lost response. The
// leader then repeats entries, or sends a snapshot, that the follower already has. If the follower has compacted those
// entries, the library rejects the append and the leader walks back through its log without ever finding a match. A
// snapshot that is older than the follower's state is refused, and the leader sends it again for ever.
//
// Both requests are safe to acknowledge. Applied entries are committed, and every leader whose term is not older than
// the follower's has the same entries at those indexes. Requests from older terms are still rejected by the library.

// skipCompacted returns req without the entries that the local snapshot covers. The result has no previous entry for
// the library to look up. An append that starts after the snapshot is returned unchanged.
func (t *Transport) skipCompacted(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	// A snapshot that is on disk but could not be restored covers nothing, hence the applied index.
	covered := min(t.logs.snapshotIndex.Load(), t.applied())
	if covered == 0 || req.PrevLogEntry > covered || req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return req
	}
	rest := *req
	rest.PrevLogEntry, rest.PrevLogTerm = 0, 0
	rest.Entries = req.Entries[min(covered-req.PrevLogEntry, uint64(len(req.Entries))):]
	rest.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	return &rest
}

// acknowledgeApplied responds to a request to install a snapshot that ends at or before the applied index, and reports
// whether it did. A request from any other term than the current one is left to the library, which changes terms.
func (t *Transport) acknowledgeApplied(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok || t.term == nil || req.Term != t.term() || req.LastLogIndex > t.applied() {
		return false
	}
	_, err := io.Copy(io.Discard, rpc.Reader) // The sender reads the response only after it has written everything.
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: header, Term: req.Term, Success: err == nil}, err)
	return true
}
