package guard

import (
	"fmt"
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

// acknowledgeCovered responds to a request to install a snapshot that this member does not need, and reports whether it did.
// The caller holds t.submitting.
//
// The library would install a snapshot even if the log has its last entry. It keeps the later entries, but replaces their
// configuration with the snapshot's, and then counts votes by an outdated membership. Such a snapshot must never reach it.
// The leader continues after the snapshot, and the member applies the entries from its own log.
func (t *Transport) acknowledgeCovered(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok || t.term == nil {
		return false
	}
	if !t.covers(req) {
		// The library may still have to enter the request's term, or to store an earlier append. After that, only a later
		// term can intervene, in which the library rejects the snapshot.
		if err := t.awaitHeartbeat(req); err != nil {
			return true // The Transport is closed, so the request is dropped.
		}
		if !t.covers(req) {
			return false
		}
	}
	_, err := io.Copy(io.Discard, rpc.Reader) // The sender reads the response only after it has written everything.
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: header, Term: req.Term, Success: err == nil}, err)
	return true
}

// covers reports whether this member is in the term of req, and has applied the snapshot's last entry or holds it durably.
// The term is read first, because the leader of an earlier one may replace that entry.
func (t *Transport) covers(req *raft.InstallSnapshotRequest) bool {
	if req.Term != t.term() {
		return false
	}
	return req.LastLogIndex <= t.applied() || t.logs != nil && t.logs.holds(req.LastLogIndex, req.LastLogTerm, t.closing)
}

// awaitHeartbeat passes the library a heartbeat from the sender of req, and waits until its main loop has processed it.
func (t *Transport) awaitHeartbeat(req *raft.InstallSnapshotRequest) error {
	_, err := t.process(raft.RPC{Command: withSenderIdentity(&raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term})})
	return err
}

// failedInstall is an installation that failed after its snapshot had become durable.
type failedInstall struct {
	index uint64 // the snapshot's last index
	err   error
}

// install passes the library a snapshot, and waits until it has been installed or rejected. The caller holds t.submitting.
//
// The next append must be compared with the state that the installation leaves. If skipCompacted or skipBoundaryCheck removed its
// consistency check earlier, the library would store its entries below the new snapshot, and adopt an old configuration among them.
func (t *Transport) install(rpc raft.RPC, index uint64) error {
	isDurable := func() bool { return t.logs != nil && t.logs.snapshotIndex.Load() >= index }
	wasDurable := isDurable()
	result, err := t.process(rpc)
	if err != nil {
		return err
	}
	if resp, ok := result.Response.(*raft.InstallSnapshotResponse); ok && resp.Success {
		t.failedInstall = nil
	} else if result.Error != nil && !wasDurable && isDurable() {
		t.failedInstall = &failedInstall{index, result.Error}
	}
	rpc.Respond(result.Response, result.Error)
	return nil
}

// checkFailedInstall stops the member if a request cannot be served because an installation has failed. The caller holds t.submitting.
//
// The snapshot has then replaced the log on the disk, but not in the library. The leader normally sends it again, which finishes the
// installation. A new leader may instead send an earlier snapshot, which Snaps would refuse forever, or entries, on which the library
// would panic because their predecessors are gone. A restart makes the library read the real state.
func (t *Transport) checkFailedInstall(request any) error {
	failed := t.failedInstall
	if failed == nil || t.term == nil {
		return nil
	}
	var stuck bool
	switch req := request.(type) {
	case *raft.InstallSnapshotRequest:
		stuck = req.Term >= t.term() && req.LastLogIndex < failed.index
	case *raft.AppendEntriesRequest:
		stuck = req.Term >= t.term() && req.PrevLogEntry <= failed.index && (req.PrevLogEntry > 0 || len(req.Entries) > 0)
	}
	if !stuck {
		return nil
	}
	return t.logs.disk.trip(fmt.Errorf("install the snapshot at index %d: %w", failed.index, failed.err))
}

// process passes an RPC to the library and returns the response, which the sender of the RPC does not receive.
func (t *Transport) process(rpc raft.RPC) (raft.RPCResponse, error) {
	processed := make(chan raft.RPCResponse, 1)
	rpc.RespChan = processed
	if err := t.deliver(rpc); err != nil {
		return raft.RPCResponse{}, err
	}
	select {
	case result := <-processed:
		return result, nil
	case <-t.closing:
		return raft.RPCResponse{}, raft.ErrTransportShutdown
	}
}
