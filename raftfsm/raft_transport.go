package raftfsm

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/peer"
)

const (
	// maxPooledConns is how many idle Raft connections are kept for each member.
	maxPooledConns = 3
	// stallHeartbeats is for how many heartbeats an incoming Raft request may stall, if that is longer than
	// peer.RequestStallTimeout.
	stallHeartbeats = 2
)

// memberTransport stands between raft, to which a member's address is what its configuration has, and the layer that dials, which needs the
// member's name and host:port. It also keeps a member without a vote from asking for others' votes.
type memberTransport struct {
	*raft.NetworkTransport
	node     *Node
	consumer <-chan raft.RPC
}

// Consumer is where raft takes from what members ask.
func (d memberTransport) Consumer() <-chan raft.RPC { return d.consumer }

// SetHeartbeatHandler has heartbeats handled on the goroutines of their connections, except those that refuseLeader answers.
func (d memberTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	d.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if d.node.voting.granted.Load() || !d.node.refuseLeader(rpc) {
			handle(rpc)
		}
	})
}

func raftAddress(id raft.ServerID, at raft.ServerAddress) raft.ServerAddress {
	return peer.RaftAddress(peer.Target{Name: string(id), Addr: parseAddress(at).Addr})
}

// AppendEntriesPipeline opens a pipeline to a member.
func (d memberTransport) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	return d.NetworkTransport.AppendEntriesPipeline(id, raftAddress(id, at))
}

// AppendEntries asks a member to take entries.
func (d memberTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := d.NetworkTransport.AppendEntries(id, raftAddress(id, at), req, resp)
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
	return skipDeadConns(func() error { return d.NetworkTransport.RequestVote(id, raftAddress(id, at), req, resp) })
}

// RequestPreVote asks a member whether it would vote.
func (d memberTransport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !d.node.voting.granted.Load() {
		return errNoVote
	}
	return skipDeadConns(func() error { return d.NetworkTransport.RequestPreVote(id, raftAddress(id, at), req, resp) })
}

// InstallSnapshot sends a snapshot to a member.
func (d memberTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return d.NetworkTransport.InstallSnapshot(id, raftAddress(id, at), req, resp, data)
}

// TimeoutNow asks a member to take over.
func (d memberTransport) TimeoutNow(id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return skipDeadConns(func() error { return d.NetworkTransport.TimeoutNow(id, raftAddress(id, at), req, resp) })
}

// skipDeadConns repeats a request that failed because its connection was dead. The library does not notice that a pooled
// connection has ended until it uses it, and it sends a request for a vote only once. After a member has restarted,
// each dead connection to it would cost one election.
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

// latchTime is how long the latch is closed before the configuration changes, so that those that have just passed it are through.
const latchTime = time.Millisecond

// latch holds back the answers to appends while raft takes in a configuration with another address for a member. When an append was
// taken, raft reads the member's name without the lock under which it replaces name and address together (hashicorp/raft v1.8.0,
// updateLastAppended). The name stays the same, so this does no harm, but it is a data race. Heartbeats, which keep the leader leading, are
// not held back.
type latch struct {
	shut atomic.Pointer[chan struct{}] // closed when the latch is opened; nil while it is open
}

// wait waits while the latch is closed.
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

// reconfigure has raft take in a new configuration while the latch is closed.
func (n *Node) reconfigure(do func() raft.IndexFuture) raft.IndexFuture {
	open := n.addressLatch.close()
	defer open()
	n.sleep(latchTime)
	f := do()
	// Raft's main loop answers this after the change. An empty configuration is refused, so it does nothing else.
	_ = n.raft.BootstrapCluster(raft.Configuration{}).Error()
	return f
}
