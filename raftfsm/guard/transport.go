package guard

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// MaxAppendBytes is the maximum size of the log data in one append, unless the first entry alone is larger. Raft limits
// only the number of entries. On a slow network, 64 entries of the maximum size would exceed the RPC timeout on every
// attempt.
const MaxAppendBytes = 8 << 20

// The limits up to which Fill extends an append.
const (
	maxFilledEntries = 4096
	maxFilledBytes   = 2 << 20
)

// maxInjected is the number of injected RPCs that may wait for Raft's main loop. One is enough, because a second
// request for an election would be redundant.
const maxInjected = 1

var (
	// ErrStalled is returned for an append or snapshot that was not sent because the local disk is stalled.
	ErrStalled = errors.New("local disk stalled: append withheld")
	// ErrNotStored is returned for an append that matched the follower's log but that the follower could not store.
	ErrNotStored = errors.New("the follower could not store the entries")
	// ErrInjectBusy is returned by Inject while an earlier injected RPC still waits for raft's main loop.
	ErrInjectBusy = errors.New("an injected RPC is already waiting")
)

// Underlying is the interface of the transport that Transport wraps. It requires PreVote because Raft silently disables
// PreVote if the transport lacks it. Both *raft.NetworkTransport and *raft.InmemTransport implement it.
type Underlying interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// TransportConfig configures NewTransport.
type TransportConfig struct {
	// Inner carries the RPCs. The Transport closes it.
	Inner Underlying
	// Stall reports stalls of the local disk. It must be the same value as Config.Stall.
	Stall *Stall
	// MaxStall is how long a store call may run before the leader stops sending appends to its followers, so that
	// they elect another leader. It should be close to the heartbeat
	// timeout and longer than the disk's normal latency spikes. If it is zero, appends are never withheld.
	MaxStall time.Duration
	// Term returns the current term of the local Raft instance, or 0 if it is not known yet. It is called from any
	// goroutine.
	Term func() uint64
	// Logs is the log store of the local Raft instance. If it is nil, the workarounds that depend on the log are
	// disabled.
	Logs *Logs
	// Applied returns the index of the last entry that the local state machine has applied. It is called from any
	// goroutine. If it is nil, no entry counts as applied.
	Applied func() uint64
	// Receiving, if not nil, wraps the data of each incoming snapshot, so that the caller can observe its progress.
	Receiving func(snapshot io.Reader) io.Reader
	// Check, if not nil, sees each intact request other than a heartbeat before Raft does. An error rejects the request.
	Check func(request any) error
	// Patience is how long a heartbeat waits for Raft's main loop before the Transport responds to it directly.
	// Patience plus the heartbeat interval must be well below the leader's lease timeout. If it is zero, heartbeats
	// wait indefinitely and Term is optional.
	Patience time.Duration
}

// Validate returns an error if a required field is missing.
func (c TransportConfig) Validate() error {
	switch {
	case c.Inner == nil:
		return errors.New("guard transport: Inner is required")
	case c.Stall == nil:
		return errors.New("guard transport: Stall is required")
	case c.Patience > 0 && c.Term == nil:
		return errors.New("guard transport: Term is required when Patience is set")
	}
	return nil
}

// Transport is a raft.Transport that works around several bugs in the library.
//
// The library handles a heartbeat on the connection's goroutine (#695). A heartbeat with a newer term then races with
// the main loop, and two members can store different entries at the same index and term. Transport ignores the
// library's handler and queues heartbeats like all other RPCs. Only when the main loop is busy does it respond
// directly, without changing Raft's state; see heartbeat.
//
// A leader whose disk is stalled keeps sending heartbeats and empty appends from other goroutines, so it is never
// replaced (#503). Once a store call has run for longer than MaxStall, Transport withholds every RPC that would reset a
// follower's election timer.
//
// A follower applies the leader's commit index to its whole log, not only to the part that the append has matched. If a
// follower has conflicting entries and its disk fails to delete them, it rejects every append. The leader steps back
// one entry per rejection until it sends only entries from before the conflict, and the follower then commits the
// entries that it should have deleted. Transport caps the commit index of an append at the append's last entry, and it
// keeps the leader from stepping back when a follower fails to store entries.
//
// The library also identifies candidates by address (see withSenderIdentity), ignores those that it does not know (see
// Sponsored), cannot repeat entries that a follower has already compacted (see skipCompacted), and installs snapshots
// that the log covers (see acknowledgeCovered).
//
// Finally, Transport lets a member send RPCs to its own Raft instance; see Inject.
type Transport struct {
	Underlying
	stall     *Stall
	maxStall  time.Duration
	term      func() uint64
	applied   func() uint64
	receiving func(io.Reader) io.Reader // may be nil
	check     func(request any) error   // may be nil
	patience  time.Duration
	logs      *Logs

	submitting     chan struct{}  // held by Submit; guards notifiedCommit and failedInstall
	notifiedCommit uint64         // the highest commit index that Raft received in an empty append
	failedInstall  *failedInstall // nil once a later installation has succeeded
	consumer       chan raft.RPC
	injected       chan raft.RPC // holds at most maxInjected RPCs; Inject fails when it is full
	closing        chan struct{}
	pumpDone       chan struct{}
	closeOnce      sync.Once
	closeErr       error // written once under closeOnce
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
	_ raft.WithPeers   = (*Transport)(nil)
)

// NewTransport wraps c.Inner and starts a goroutine that merges RPCs from peers with injected RPCs. Close stops the
// goroutine.
func NewTransport(c TransportConfig) (*Transport, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if c.Applied == nil {
		c.Applied = func() uint64 { return 0 }
	}
	t := &Transport{
		Underlying: c.Inner,
		stall:      c.Stall,
		maxStall:   c.MaxStall,
		term:       c.Term,
		applied:    c.Applied,
		receiving:  c.Receiving,
		check:      c.Check,
		patience:   c.Patience,
		logs:       c.Logs,
		submitting: make(chan struct{}, 1),
		consumer:   make(chan raft.RPC),
		injected:   make(chan raft.RPC, maxInjected),
		closing:    make(chan struct{}),
		pumpDone:   make(chan struct{}),
	}
	if t.patience > 0 {
		t.Underlying.SetHeartbeatHandler(t.heartbeat)
	}
	go t.pump()
	return t, nil
}

// pump delivers RPCs to Raft one at a time. An RPC that Raft has not accepted by the time of Close is dropped without a
// response. To the peer, that looks like a dead process. An error response is not an option, because the in-memory
// transport cannot handle one.
func (t *Transport) pump() {
	defer close(t.pumpDone)
	inner := t.Underlying.Consumer()
	for {
		var rpc raft.RPC
		select {
		case rpc = <-inner:
		case rpc = <-t.injected:
		case <-t.closing:
			return
		}
		_ = t.Submit(rpc) // A request that fails here is dropped.
	}
}

// Submit delivers an RPC from another member to Raft, and returns once Raft has accepted it or, for a snapshot, has responded.
// It is exported for requests that do not arrive through the inner transport. After an error, the RPC gets no response.
func (t *Transport) Submit(rpc raft.RPC) error {
	select {
	case t.submitting <- struct{}{}:
	case <-t.closing:
		return raft.ErrTransportShutdown
	}
	defer func() { <-t.submitting }()
	if err := t.verify(rpc.Command); err != nil {
		rpc.Respond(&raft.AppendEntriesResponse{}, err)
		return nil
	}
	if t.acknowledgeCovered(rpc) {
		return nil
	}
	if err := t.checkFailedInstall(rpc.Command); err != nil {
		return err
	}
	if rpc.Reader != nil && t.receiving != nil {
		rpc.Reader = t.receiving(rpc.Reader)
	}
	rpc.Command = withSenderIdentity(rpc.Command)
	if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
		return t.install(rpc, req.LastLogIndex)
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.logs != nil {
		if err := t.waitDurable(req); err != nil {
			return err // Raft would acknowledge entries that are not durable.
		}
		adjusted := t.logs.skipBoundaryCheck(t.skipCompacted(req))
		if first := t.commitNotice(adjusted); first != nil {
			if err := t.deliver(raft.RPC{Command: first, RespChan: make(chan raft.RPCResponse, 1)}); err != nil {
				return err
			}
		}
		rpc.Command = adjusted
	}
	return t.deliver(rpc)
}

// verify returns an error if a request is damaged or fails TransportConfig.Check.
func (t *Transport) verify(request any) error {
	if req, ok := request.(*raft.AppendEntriesRequest); ok && t.logs != nil {
		if err := t.logs.verifyIncoming(req); err != nil {
			return err
		}
	}
	if t.check == nil {
		return nil
	}
	return t.check(request)
}

// deliver passes an RPC to Raft, unless the Transport is closed first.
func (t *Transport) deliver(rpc raft.RPC) error {
	select {
	case t.consumer <- rpc:
		return nil
	case <-t.closing:
		return raft.ErrTransportShutdown
	}
}

// commitNotice returns an empty append that carries the commit index of req for the entries that precede req. Raft
// processes a commit index only after it has stored the new entries, so without the notice, callers that wait for the
// earlier entries would wait for an extra sync. It returns nil if req has no entries or commits nothing new.
func (t *Transport) commitNotice(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	committed := min(req.LeaderCommitIndex, req.PrevLogEntry)
	if committed <= t.notifiedCommit {
		return nil
	}
	t.notifiedCommit = committed
	if len(req.Entries) == 0 {
		return nil
	}
	first := *req
	first.Entries, first.LeaderCommitIndex = nil, committed
	return &first
}

// Consumer returns the channel from which Raft receives RPCs from peers and injected RPCs. As in the library's
// transports, the channel is never closed.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// SetHeartbeatHandler ignores Raft's handler (#695). Heartbeats are delivered through Consumer instead.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Inject delivers cmd to the local Raft instance as if a peer had sent it, and discards the response. cmd must be one
// of Raft's request types with its RPCHeader set. Inject never blocks. It returns ErrInjectBusy if an earlier RPC is
// still queued, and raft.ErrTransportShutdown after Close.
func (t *Transport) Inject(cmd any) error {
	rpc := raft.RPC{Command: cmd, RespChan: make(chan raft.RPCResponse, 1)}
	select {
	case <-t.closing:
		return raft.ErrTransportShutdown
	default:
	}
	select {
	case t.injected <- rpc:
		return nil
	default:
		return ErrInjectBusy
	}
}

// ElectNow makes the local Raft instance start an election immediately. The election skips PreVote and proceeds even if
// the other voters still recognize a leader. Call it only on a voting follower, and only when the leader's process is
// known to have exited, because the election would force a live leader to step down.
func (t *Transport) ElectNow() error {
	return t.Inject(&raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax})
}

// AppendEntries sends entries or a heartbeat. It returns ErrStalled if the local disk is stalled. It may shorten
// req.Entries, in which case Raft continues after the last entry that was sent.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.stall.Stalled(t.maxStall) {
		return ErrStalled
	}
	limitAppend(req)
	if t.logs != nil {
		if err := t.logs.verifyOutgoing(req); err != nil {
			return err
		}
	}
	if err := t.Underlying.AppendEntries(id, target, req, resp); err != nil {
		return err
	}
	// Raft sets NoRetryBackoff if the logs do not match. Any other rejection in this term is a storage failure.
	if len(req.Entries) > 0 && !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term {
		return ErrNotStored
	}
	if resp.Success {
		return t.waitDurable(req)
	}
	return nil
}

// waitDurable blocks until those entries of req that are in the local log are durable. It returns immediately if req
// has no entries.
func (t *Transport) waitDurable(req *raft.AppendEntriesRequest) error {
	if n := len(req.Entries); n > 0 && t.logs != nil {
		return t.logs.Durable(req.Entries[n-1].Index, t.closing)
	}
	return nil
}

// Fill adds the next entries of the log to an append, as long as its log data stays within maxBytes. Raft then continues after
// the last entry that was sent. By itself, Raft sends a fixed number of entries in each round trip, however small they are.
//
// Only entries up to the append's own commit index are added. They cannot change, even if this member has been deposed since
// Raft prepared the append.
func (t *Transport) Fill(req *raft.AppendEntriesRequest, maxBytes int) {
	if t.logs == nil || len(req.Entries) == 0 {
		return
	}
	room := min(maxBytes, maxFilledBytes) - AppendBytes(req)
	next := req.Entries[len(req.Entries)-1].Index + 1
	for ; next <= req.LeaderCommitIndex && room > 0 && len(req.Entries) < maxFilledEntries; next++ {
		// Logs.GetLog could return the synthetic entry of a boundary. AppendEntries verifies the checksums.
		e := new(raft.Log)
		if t.logs.store.GetLog(next, e) != nil || e.Term > req.Term || entryBytes(e) > room {
			return
		}
		req.Entries = append(req.Entries, e)
		room -= entryBytes(e)
	}
}

// AppendBytes returns the size of the log data in an append.
func AppendBytes(req *raft.AppendEntriesRequest) (bytes int) {
	for _, e := range req.Entries {
		bytes += entryBytes(e)
	}
	return bytes
}

// limitAppend trims an append to MaxAppendBytes. It also caps the commit index at the last index that is known to match
// the follower's log once the follower has accepted the append.
func limitAppend(req *raft.AppendEntriesRequest) {
	last, bytes := req.PrevLogEntry, 0
	for i, e := range req.Entries {
		if bytes += entryBytes(e); bytes > MaxAppendBytes && i > 0 {
			req.Entries = req.Entries[:i]
			break
		}
		last = e.Index
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, last)
}

// InstallSnapshot sends a snapshot. It returns ErrStalled if the local disk is stalled, because a snapshot keeps a
// follower from starting an election, as an append does.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.stall.Stalled(t.maxStall) {
		return ErrStalled
	}
	return t.Underlying.InstallSnapshot(id, target, req, resp, data)
}

// AppendEntriesPipeline always reports that pipelining is not supported; see MaxRPCsInFlight.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// Close stops the Transport's goroutine, waits for it to exit and closes the inner transport. Later calls return the
// result of the first.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() {
		close(t.closing)
		<-t.pumpDone
		t.closeErr = t.Underlying.Close()
	})
	return t.closeErr
}

// Connect makes a peer reachable through an in-memory inner transport. It has no effect on other transports, which find
// peers by address.
func (t *Transport) Connect(peer raft.ServerAddress, other raft.Transport) {
	if o, ok := other.(*Transport); ok {
		other = o.Underlying // An in-memory transport can connect only to another in-memory transport.
	}
	if p, ok := t.Underlying.(raft.WithPeers); ok {
		p.Connect(peer, other)
	}
}

// Disconnect undoes Connect.
func (t *Transport) Disconnect(peer raft.ServerAddress) {
	if p, ok := t.Underlying.(raft.WithPeers); ok {
		p.Disconnect(peer)
	}
}

// DisconnectAll undoes every Connect.
func (t *Transport) DisconnectAll() {
	if p, ok := t.Underlying.(raft.WithPeers); ok {
		p.DisconnectAll()
	}
}
