package raftfsm

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxEntriesInFlight limits a leader's outstanding Raft entries: one being replicated, one being written and one
	// waiting for Raft to accept it. A higher limit would only make the entries smaller.
	MaxEntriesInFlight = 3
	// MaxBundles limits the forwarded bundles that wait on the leader. At the limit, the leader stops reading from the
	// senders' connections.
	MaxBundles = 64
	// enqueueTimeout limits how long Raft may take to accept an entry. An entry that times out is certainly not in the
	// log.
	enqueueTimeout = 2 * time.Second
	// refusedPause is the delay before a retry when the leader rejected a command or was unreachable.
	refusedPause = 10 * time.Millisecond
	// drainTimeout limits how long a stopping member waits for its entries in flight.
	drainTimeout = 200 * time.Millisecond
)

// Limits of the queue. MaxProposals and MaxProposalBytes bound the live proposals. Abandoned proposals stay in the
// queue until it reaches these limits.
const (
	maxQueue      = 2 * MaxProposals
	maxQueueBytes = 2 * MaxProposalBytes
)

// outbox queues the commands that are waiting to be proposed. A single goroutine drains it. On the leader, it batches
// the commands into Raft entries (propose_entries.go). On other members, it forwards them to the leader in frames
// (propose_forward.go).
type outbox struct {
	node *Node

	mu          sync.Mutex // guards the next three fields
	queue       []*proposal
	bytes       int       // the total size of the queued commands
	pausedUntil time.Time // the end of the current pause, or zero

	wake            chan struct{} // capacity 1
	bundles         chan *bundle
	bundled         atomic.Int64 // commands in bundles
	pace            lingerPolicy
	barrierRequests chan *barrierRequest
	held            *bundle       // the bundle that did not fit into the last entry
	slots           chan struct{} // a token for each entry in flight
	timer           *time.Timer   // wakes the outbox after a pause
	barriers        barriers      // for this leader's current term
	ownFirst        bool          // bundles filled the last entry, so local proposals go first in the next

	openedTerm atomic.Uint64 // the latest term whose first entry this member proposed
}

func newOutbox() *outbox {
	return &outbox{
		wake: make(chan struct{}, 1), bundles: make(chan *bundle, MaxBundles),
		barrierRequests: make(chan *barrierRequest, MaxBarriers), slots: make(chan struct{}, MaxEntriesInFlight),
	}
}

// add appends a proposal.
func (o *outbox) add(p *proposal) {
	o.mu.Lock()
	if len(o.queue) >= maxQueue || o.bytes+len(p.body) > maxQueueBytes {
		o.queue = o.node.proposals.onlyWaiting(o.queue) // drops abandoned proposals
		o.bytes = sizeOf(o.queue)
	}
	o.queue = append(o.queue, p)
	o.bytes += len(p.body)
	o.mu.Unlock()
	o.signal()
}

// requeue puts proposals at the front of the queue to be retried.
func (o *outbox) requeue(batch []*proposal) {
	if len(batch) == 0 {
		return
	}
	o.mu.Lock()
	o.bytes += sizeOf(batch)
	o.queue = append(batch, o.queue...)
	o.mu.Unlock()
	o.signal()
}

// sizeOf returns the total size of the encoded commands.
func sizeOf(batch []*proposal) (n int) {
	for _, p := range batch {
		n += len(p.body)
	}
	return n
}

// pause suspends the outbox for refusedPause, because the leader is unavailable.
func (o *outbox) pause() {
	o.mu.Lock()
	o.pausedUntil = time.Now().Add(refusedPause)
	o.mu.Unlock()
	o.signal()
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// take dequeues proposals up to the given count and size. The first proposal is exempt from the size limit.
func (o *outbox) take(room, bytes int) []*proposal {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, size := 0, 0
	for n < len(o.queue) && n < room {
		if size += len(o.queue[n].body); size > bytes && n > 0 {
			break
		}
		n++
	}
	batch := o.queue[:n:n]
	o.queue = o.queue[n:]
	o.bytes -= sizeOf(batch)
	return batch
}

func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue) == 0
}

// pauseLeft returns the remaining duration of the current pause.
func (o *outbox) pauseLeft() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pausedUntil.IsZero() {
		return 0
	}
	d := time.Until(o.pausedUntil)
	if d <= 0 {
		o.pausedUntil = time.Time{}
	}
	return d
}

// run drains the outbox until the node stops.
func (o *outbox) run() {
	n := o.node
	o.timer = time.AfterFunc(refusedPause, o.signal)
	defer o.timer.Stop()
	for {
		bundles := o.bundles
		if o.held != nil {
			bundles = nil
		}
		select {
		case <-n.stop:
			return
		case <-o.wake:
		case b := <-bundles:
			o.held = b
		case req := <-o.barrierRequests:
			o.addBarrier(req)
		}
		for o.step() {
		}
	}
}

// step performs one unit of work and reports whether more may be ready.
func (o *outbox) step() bool {
	n := o.node
	select {
	case req := <-o.barrierRequests: // barriers take priority over queued writes
		o.addBarrier(req)
	default:
	}
	r := n.role()
	// Nothing is proposed during a pause, but a member that is not the leader still rejects bundles immediately.
	if d := o.pauseLeft(); d > 0 && (o.held == nil || r.leads) {
		o.timer.Reset(d)
		return false
	}
	if r.leads {
		return o.propose(r.term)
	}
	if o.held != nil {
		b := o.nextBundle()
		b.refuse(reasonNotLeader, b.seqs)
		return true
	}
	if o.empty() {
		return false
	}
	return n.forward(r)
}

// drain acquires slots, which waits for the entries in flight and prevents new ones. It returns the number of slots
// that it could not acquire within drainTimeout.
func (o *outbox) drain(slots int) (left int) {
	limit := time.NewTimer(drainTimeout)
	defer limit.Stop()
	for ; slots > 0; slots-- {
		select {
		case o.slots <- struct{}{}:
		case <-limit.C:
			return slots
		}
	}
	return 0
}
