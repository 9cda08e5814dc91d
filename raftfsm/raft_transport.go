package raftfsm

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
	"holt/raftfsm/peer"
)

const (
	// maxPooledConns is how many idle Raft connections are kept for each member.
	maxPooledConns = 3
	// stallHeartbeats is for how many heartbeats an incoming Raft request may stall, if that is longer than
	// peer.RequestStallTimeout.
	stallHeartbeats = 2
)

// memberTransport translates the addresses in the Raft configuration into the name and host:port that the dialer needs.
// It also prevents a member that may not vote, or should not lead, from requesting votes, and silences a leader that has
// resigned or been deposed. It adds the lineage to a copy of each request, because the library reuses requests.
type memberTransport struct {
	*raft.NetworkTransport
	node     *Node
	consumer <-chan raft.RPC
}

// Consumer returns the channel from which Raft receives incoming RPCs.
func (d memberTransport) Consumer() <-chan raft.RPC { return d.consumer }

// SetHeartbeatHandler makes handle process heartbeats on the goroutines of their connections, except those that
// refuseStranger or refuseLeader rejects.
func (d memberTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	d.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if d.node.refuseStranger(rpc) {
			return
		}
		if d.node.voting.granted.Load() || !d.node.refuseLeader(rpc) {
			handle(rpc)
		}
	})
}

func raftAddress(id raft.ServerID, at raft.ServerAddress) raft.ServerAddress {
	return peer.RaftAddress(peer.Target{Name: string(id), Addr: parseAddress(at).Addr})
}

// checkTerm returns an error if this member must no longer send appends or snapshots as the leader of term.
//
// The library may build one more request after it has left the term, from a log or a snapshot that the next leader has
// written. The receiver would then hold, and even apply, entries of a later term than its own. The member enters a term before
// it stores any entry of it, so a request that was built before this check passes has none.
func (d memberTransport) checkTerm(term uint64) error {
	switch {
	case d.node.health.leader.isSilentIn(term):
		return errResigned
	case d.node.currentTerm() > term:
		return raft.ErrLeadershipLost
	}
	return nil
}

// AppendEntriesPipeline opens a pipeline to a member.
func (d memberTransport) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	return d.NetworkTransport.AppendEntriesPipeline(id, raftAddress(id, at))
}

// AppendEntries sends log entries to a member.
func (d memberTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := d.checkTerm(req.Term); err != nil {
		return err
	}
	// The library stops a member's heartbeats only once the append to it has returned, which waits for this member's disk. If
	// that hangs, a former leader would keep its follower from voting for another.
	if isHeartbeat(req) && d.node.currentTerm() > 0 && !d.node.leads() {
		return raft.ErrLeadershipLost
	}
	req = new(*req)
	req.RPCHeader = d.node.withLineage(req.RPCHeader)
	err := d.node.follower(id, at).appendEntries(d.NetworkTransport, req, resp)
	if err == nil && (len(req.Entries) > 0 || resp.Term > req.Term) {
		d.node.addressLatch.wait()
	}
	return err
}

// RequestVote asks a member for its vote.
func (d memberTransport) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !d.node.voting.granted.Load() {
		return errNoVote
	}
	if d.node.abstains() {
		return errAbstaining
	}
	req = new(*req)
	req.RPCHeader = d.node.withLineage(req.RPCHeader)
	return skipDeadConns(func() error { return d.NetworkTransport.RequestVote(id, raftAddress(id, at), req, resp) })
}

// RequestPreVote asks a member whether it would grant its vote.
func (d memberTransport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !d.node.voting.granted.Load() {
		return errNoVote
	}
	if d.node.abstains() {
		return errAbstaining
	}
	req = new(*req)
	req.RPCHeader = d.node.withLineage(req.RPCHeader)
	return skipDeadConns(func() error { return d.NetworkTransport.RequestPreVote(id, raftAddress(id, at), req, resp) })
}

// InstallSnapshot sends a snapshot to a member.
func (d memberTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := d.checkTerm(req.Term); err != nil {
		return err
	}
	req = new(*req)
	req.RPCHeader = d.node.withLineage(req.RPCHeader)
	err := d.NetworkTransport.InstallSnapshot(id, raftAddress(id, at), req, resp, data)
	if err == nil && resp.Success {
		// A handover must not have to wait for the next append, which an idle leader sends only after CommitTimeout.
		d.node.follower(id, at).appended(&raft.AppendEntriesRequest{Term: req.Term, PrevLogEntry: req.LastLogIndex}, true)
	}
	return err
}

// TimeoutNow asks a member to start an election immediately. A repeat can start another one, so that is left to callElection.
func (d memberTransport) TimeoutNow(id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	req = new(*req)
	req.RPCHeader = d.node.withLineage(req.RPCHeader)
	return d.NetworkTransport.TimeoutNow(id, raftAddress(id, at), req, resp)
}

// skipDeadConns repeats a request that failed because its connection was dead. The library does not notice that a
// pooled connection has ended until it uses it, and it sends a request for a vote only once. After a member has
// restarted, each dead connection to it would cost one election.
func skipDeadConns(send func() error) error {
	err := send()
	for range maxPooledConns {
		if !connectionEnded(err) && !errors.Is(err, syscall.ETIMEDOUT) {
			break
		}
		err = send()
	}
	return err
}

// latchTime is how long the latch is closed before a configuration change, so that goroutines that have just passed it
// can finish.
const latchTime = time.Millisecond

// latch delays append responses while Raft installs a configuration that changes a member's address. After a successful
// append, Raft reads the member's name without the lock under which it replaces the name and address (hashicorp/raft
// v1.8.0, updateLastAppended). This is harmless because the name does not change, but it is a data race. Heartbeats are
// not delayed, because the leader needs them to keep its lease.
type latch struct {
	shut atomic.Pointer[chan struct{}] // closed when the latch is opened; nil while it is open
}

// wait blocks while the latch is closed.
func (l *latch) wait() {
	if c := l.shut.Load(); c != nil {
		<-*c
	}
}

// close closes the latch until open is called. Only one goroutine at a time may do so.
func (l *latch) close() (open func()) {
	c := make(chan struct{})
	l.shut.Store(&c)
	return func() {
		l.shut.Store(nil)
		close(c)
	}
}

// reconfigure calls do with the latch closed and waits until Raft has installed the new configuration.
func (n *Node) reconfigure(do func() raft.IndexFuture) raft.IndexFuture {
	open := n.addressLatch.close()
	defer open()
	n.sleep(latchTime)
	f := do()
	// Raft's main loop handles this call after the change. It rejects the empty configuration, so the call only
	// synchronizes.
	_ = n.raft.BootstrapCluster(raft.Configuration{}).Error()
	return f
}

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

// AppendEntries sends an append, and repeats it until the member responds or there is no reason to go on. If the member
// lags, the first attempt may carry more entries than the library has put into it.
func (t retryingTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if lags := req.PrevLogEntry+uint64(len(req.Entries)) < req.LeaderCommitIndex; lags {
		t.Fill(req, t.node.follower(id, at).fillBytes(req))
	}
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
//
// After an error, the library waits for CommitTimeout, but it repeats a rejected transfer by itself. A member that was away
// is therefore reported to have rejected the snapshot. Any other member would be sent one snapshot after another.
func (t retryingTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.Transport.InstallSnapshot(id, at, req, resp, data)
	if err == nil {
		return nil
	}
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
	var answer raft.AppendEntriesResponse
	attempts := 0
	unreachable := t.retry(id, at, req.Term, err, func() error {
		attempts++
		return t.Transport.AppendEntries(id, at, heartbeat, &answer)
	})
	if unreachable != nil || !answer.Success || attempts == 1 {
		return err
	}
	*resp = raft.InstallSnapshotResponse{Term: answer.Term, Success: false}
	return nil
}

// retry calls send until it succeeds. It gives up and returns the last error, which is err at first, when this member
// stops or no longer leads in term, or when the other member is removed or moves.
func (t retryingTransport) retry(id raft.ServerID, at raft.ServerAddress, term uint64, err error, send func() error) error {
	n := t.node
	for pause := firstRetryPause; n.replicatesTo(id, at, term); pause *= 2 {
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
