package watch

import (
	"errors"
	"sync"
	"sync/atomic"

	"holt/raftfsm/znode"
)

// Limits of a hub.
const (
	// DefaultMaxSubscriptions is the default for Config.MaxSubscriptions.
	DefaultMaxSubscriptions = 20_000
	// MaxPaths limits the paths of one subscription.
	MaxPaths = 1024
	// MaxAllPaths limits the total paths of all subscriptions, because each takes at least a hundred bytes in the
	// index. Subscriptions with at most FewPaths paths are exempt.
	MaxAllPaths = 1 << 20
	FewPaths    = 16
	// MaxPending limits the messages in one subscription's queue. When the queue is full, the subscriber reads further
	// messages from the event buffer.
	MaxPending = 64
	// MaxPendingBytes limits the total size of queued messages, counting a shared message once. Beyond this limit new
	// messages are not queued, and their subscribers read them from the event buffer.
	MaxPendingBytes = 64 << 20
	// MaxScan limits the number of records plus events in the event buffer that one Take examines.
	MaxScan = 8192
)

// Errors returned by Subscribe and Flushed.
var (
	ErrTooMany = errors.New("too many subscriptions, or too many paths in one subscription")
	ErrClosed  = errors.New("the hub is closed")
)

// Config configures a Hub.
type Config struct {
	// MaxSubscriptions limits the concurrent subscriptions. The default is DefaultMaxSubscriptions.
	MaxSubscriptions int
}

// Hub distributes the events of a member's state to its subscribers.
type Hub struct {
	max       int
	latest    atomic.Pointer[znode.State] // the newest state; its zxid never decreases
	published chan struct{}               // signaled when latest has not been dispatched yet
	done      chan struct{}               // closed by Close
	ended     chan struct{}               // closed when the goroutine exits
	once      sync.Once

	dispatched atomic.Uint64 // zxid up to which all messages have been offered; written only by the goroutine
	pending    atomic.Int64  // total size of the queued messages
	encodings  encodingCache
	flushes    flushWaiters
	pushes     pushQueue

	mu       sync.Mutex // guards the fields below and Subscription.slot
	closed   bool
	index    index
	matching matching            // scratch space for the record being dispatched
	changed  map[string]struct{} // the paths of index.batched that the state being dispatched has changed
}

// NewHub returns a hub that has no state yet. Its goroutine runs until Close is called.
func NewHub(cfg Config) *Hub {
	h := &Hub{
		max: cfg.MaxSubscriptions, published: make(chan struct{}, 1), done: make(chan struct{}), ended: make(chan struct{}),
		index: newIndex(), matching: newMatching(), changed: make(map[string]struct{}),
	}
	if h.max <= 0 {
		h.max = DefaultMaxSubscriptions
	}
	go h.run()
	return h
}

// Publish announces a new state, which must already be visible to readers. Calls must be in zxid order and must not be
// concurrent. Publish never blocks, and states may be skipped. After a snapshot is installed, the event buffer of s may not
// reach back to the previous state; every subscription then reports the gap as lost.
func (h *Hub) Publish(s *znode.State) {
	h.latest.Store(s)
	signal(h.published)
}

// Close ends all subscriptions and waits for the hub's goroutines to exit. Subscribers can still take their remaining
// messages.
func (h *Hub) Close() {
	h.once.Do(func() {
		h.mu.Lock()
		h.closed = true
		h.mu.Unlock()
		close(h.done)
	})
	<-h.ended
	h.pushes.running.Wait()
}

// Streams returns the number of subscriptions and the number of distinct sessions that have one.
func (h *Hub) Streams() (subscriptions, sessions int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.index.n, len(h.index.session)
}

// Subscribe returns a subscription to the events that f selects in all transactions after the given zxid. Past
// transactions are read from the event buffer, and the zxid may also be ahead of the current state. The error is ErrTooMany
// or ErrClosed.
func (h *Hub) Subscribe(f Filter, after znode.Zxid) (*Subscription, error) {
	if len(f.Paths) > MaxPaths {
		return nil, ErrTooMany
	}
	s := &Subscription{hub: h, ready: make(chan struct{}, 1), filter: f.normalize(), from: after, position: after}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
		return nil, ErrClosed
	case h.index.n >= h.max:
		return nil, ErrTooMany
	case len(s.filter.Paths) > FewPaths && h.index.paths+len(s.filter.Paths) > MaxAllPaths:
		return nil, ErrTooMany
	}
	h.index.add(s)
	// Load the state only after adding s to the index. Anything dispatched before that is in this state, so if the
	// state is not beyond after, s has missed nothing.
	if now := h.latest.Load(); now != nil && now.Zxid > after {
		s.behind = true
		signal(s.ready)
	}
	return s, nil
}

func (h *Hub) run() {
	defer close(h.ended)
	for {
		select {
		case <-h.published:
			h.dispatch(h.latest.Load())
		case <-h.done:
			return
		}
	}
}

// dispatch offers the new records of s to all subscriptions.
func (h *Hub) dispatch(s *znode.State) {
	last := h.upTo()
	if s.Zxid <= last {
		return
	}
	// Skipping the records is safe: a later subscriber sees s or a newer state, and reads them from its event buffer.
	if n, _ := h.Streams(); n > 0 {
		records, whole := s.Events.After(last)
		if !whole {
			h.skip(last, s.Zxid)
		} else {
			for r := range records {
				if h.isClosed() {
					return
				}
				h.offer(r)
			}
			h.notifyBatched(last, s.Zxid)
		}
	}
	h.dispatched.Store(uint64(s.Zxid))
	h.flushes.dispatched(s.Zxid)
}

// offer delivers a record to the subscriptions that it matches.
func (h *Hub) offer(r *znode.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.index.noteBatched(r, h.changed)
	h.index.match(r, &h.matching)
	if len(h.matching.found) > 0 {
		h.matching.deliver(r, &h.encodings, &h.pushes)
	}
}

// notifyBatched tells the batched subscriptions of the changes that offer has noted between last and z.
func (h *Hub) notifyBatched(last, z znode.Zxid) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for path := range h.changed {
		for _, s := range h.index.batched[path] {
			s.skip(last, z)
		}
	}
	clear(h.changed)
}

// skip notifies all subscriptions that the event buffer lacks some of the transactions between last and z.
func (h *Hub) skip(last, z znode.Zxid) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.index.each(func(s *Subscription) { s.skip(last, z) })
}

// upTo returns the zxid up to which all messages have been offered.
func (h *Hub) upTo() znode.Zxid { return znode.Zxid(h.dispatched.Load()) }

func (h *Hub) isClosed() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// enqueue accounts for m being added to one more queue. It returns false if that would exceed MaxPendingBytes.
func (h *Hub) enqueue(m *Message) bool {
	if m.queues.Add(1) > 1 {
		return true
	}
	if size := m.size(); h.pending.Add(size) > MaxPendingBytes {
		h.dequeue(m)
		return false
	}
	return true
}

// dequeue reverses enqueue.
func (h *Hub) dequeue(m *Message) {
	if m.queues.Add(-1) == 0 {
		h.pending.Add(-m.size())
	}
}

// signal sends on a channel of capacity one, unless a signal is already pending.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
