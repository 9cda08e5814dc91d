package raftfsm

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
)

const (
	// firstRetryPause is the pause before the first retry of a failed append. It doubles with each further failure.
	firstRetryPause = 10 * time.Millisecond
	// retriesPerHeartbeat limits that pause to a fraction of Config.Heartbeat.
	retriesPerHeartbeat = 2
)

// retryingTransport is the transport that the library uses. It keeps replication failures from the library, which
// would count them and sleep for up to ten seconds before the next attempt. Nothing can interrupt that sleep, so a
// member that returned would receive no entries for that long, even if the quorum depended on it.
//
// Heartbeats are not retried here: the library needs their failures, and limits their backoff to half a heartbeat.
type retryingTransport struct {
	*guard.Transport
	node *Node
	log  func(msg string, args ...any) // the library's logger, which throttles repeated messages
}

// AppendEntries sends an append, and repeats it until the member responds or there is no reason to go on.
func (t retryingTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := t.Transport.AppendEntries(id, at, req, resp)
	if err == nil || isHeartbeat(req) {
		return err
	}
	// One entry is enough to find out whether the member is back. The library continues after the last entry sent.
	req.Entries = req.Entries[:min(len(req.Entries), 1)]
	return t.retry(id, at, req.Term, err, func() error { return t.Transport.AppendEntries(id, at, req, resp) })
}

// InstallSnapshot sends a snapshot. The data can be read only once, so a failed transfer cannot be repeated here.
// Instead, the error is held back until the member answers a heartbeat. The library therefore backs off only from a
// member that is reachable and keeps failing to install snapshots.
func (t retryingTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.Transport.InstallSnapshot(id, at, req, resp, data)
	if err != nil {
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		_ = t.retry(id, at, req.Term, err, func() error {
			return t.Transport.AppendEntries(id, at, heartbeat, &raft.AppendEntriesResponse{})
		})
	}
	return err
}

// retry calls send until it succeeds. It gives up and returns the last error, which is err at first, when this member
// stops or no longer leads in term, when the other member is removed or moves, or when a leadership transfer is pending.
//
// The library passes a transfer to the goroutine that replicates to the target, and refuses all writes until that
// goroutine has taken it. Each failure that is returned for that reason adds to the library's backoff, so at most one
// is returned per heartbeat.
func (t retryingTransport) retry(id raft.ServerID, at raft.ServerAddress, term uint64, err error, send func() error) error {
	n := t.node
	start, refusals := time.Now(), n.transferRefusals.Load()
	for pause := firstRetryPause; n.replicatesTo(id, at, term); pause *= 2 {
		if n.transferRefusals.Load() != refusals && time.Since(start) >= n.cfg.Heartbeat {
			break
		}
		t.log("failed to appendEntries to", "peer", string(id), "error", err)
		if pause = min(pause, n.cfg.Heartbeat/retriesPerHeartbeat); !n.sleep(pause) {
			break
		}
		if err = send(); err == nil {
			break
		}
	}
	return err
}

// replicatesTo reports whether this member leads in term and has the given member at the given address.
func (n *Node) replicatesTo(id raft.ServerID, at raft.ServerAddress, term uint64) bool {
	return n.currentTerm() == term && n.leads() &&
		slices.ContainsFunc(n.servers(), func(s server) bool { return s.Name == string(id) && s.raw == at })
}

// noteTransferRefusal tells retryingTransport if err shows that a leadership transfer is blocking the library.
func (n *Node) noteTransferRefusal(err error) {
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		n.transferRefusals.Add(1)
	}
}
