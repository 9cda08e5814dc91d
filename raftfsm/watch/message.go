package watch

import (
	"sync"
	"sync/atomic"

	"holt/raftfsm/znode"
)

// Message holds the events of one transaction that a subscription selects. It is immutable and is shared by
// subscriptions that want the same events.
type Message struct {
	// Zxid is the zxid of the transaction.
	Zxid znode.Zxid
	// Events are in the order in which they occurred. There is at least one.
	Events []znode.Event

	queues    atomic.Int32   // number of queues that hold the message
	encodings *encodingCache // nil if the message is not shared, which disables caching
	forms     [forms]atomic.Pointer[encoded]
	previous  atomic.Pointer[eventsByPath] // nil until the first call of PreviousEvent
}

// forms is the number of different encodings that a message can cache.
const forms = 2

// Encoded returns the result of encode, cached for all subscribers that share the message and use the same form (0 or
// 1). encode may still run more than once, if calls are concurrent or the cache has evicted the result. The caller must
// not modify the returned bytes.
func (m *Message) Encoded(form int, encode func() []byte) []byte {
	if m.encodings == nil {
		return encode()
	}
	before := m.forms[form].Load()
	if before != nil {
		if b := before.bytes.Load(); b != nil {
			return *b
		}
	}
	b := encode()
	if e := m.encodings.newEntry(len(b)); e != nil {
		e.bytes.Store(&b)
		if m.forms[form].CompareAndSwap(before, e) {
			m.encodings.add(e)
		}
	}
	return b
}

// Cached returns the bytes that Encoded has cached for a form, or nil.
func (m *Message) Cached(form int) []byte {
	if e := m.forms[form].Load(); e != nil {
		if b := e.bytes.Load(); b != nil {
			return *b
		}
	}
	return nil
}

const (
	// maxEventSearch is the number of transactions, or of events in them, after which PreviousEvent gives up.
	maxEventSearch = 512
	// minEventSearch is the number of transactions that PreviousEvent searches, however many events they have.
	minEventSearch = 32
)

type eventsByPath map[znode.Path]znode.Event

// PreviousEvent returns the last event of path before the message, if it is recent. The message must have an event of
// path. One search of buffer serves all paths of the message, and all subscribers that share it.
func (m *Message) PreviousEvent(path znode.Path, buffer *znode.EventBuffer) (e znode.Event, found bool) {
	previous := m.previous.Load()
	if previous == nil {
		previous = new(m.searchPrevious(buffer))
		m.previous.Store(previous)
	}
	e, found = (*previous)[path]
	return e, found
}

// searchPrevious returns the results of PreviousEvent for all paths. Records can only be decoded forward, so the search
// goes back in steps. The first ones are short, because one record can exceed the whole budget.
func (m *Message) searchPrevious(buffer *znode.EventBuffer) eventsByPath {
	missing := make(map[znode.Path]bool, len(m.Events))
	for i := range m.Events {
		missing[m.Events[i].Path] = true
	}
	found := eventsByPath{}
	floor := max(buffer.Floor(), m.Zxid-min(m.Zxid, maxEventSearch))
	upTo, examined := m.Zxid-1, 0
	for step := znode.Zxid(1); upTo > floor && len(missing) > 0; step *= 2 {
		after := upTo - min(upTo-floor, step)
		if examined >= maxEventSearch {
			if after = max(after, m.Zxid-1-min(m.Zxid-1, minEventSearch)); after >= upTo {
				break
			}
		}
		records, _ := buffer.After(after)
		for r := range records {
			if r.Zxid > upTo {
				break
			}
			examined += len(r.Events)
			for i := range r.Events {
				if missing[r.Events[i].Path] {
					e := detached(r.Events[i])
					found[e.Path] = e
				}
			}
		}
		for path := range found {
			delete(missing, path)
		}
		upTo = after
	}
	return found
}

// Approximate memory use of a message and of each of its events.
const (
	messageBytes = 112
	eventBytes   = 48
)

func (m *Message) size() int64 {
	n := messageBytes + eventBytes*len(m.Events)
	for i := range m.Events {
		n += len(m.Events[i].Path.String())
	}
	return int64(n)
}

// detached returns e with a copy of its path, so that it does not keep a chunk of the event buffer in memory.
func detached(e znode.Event) znode.Event {
	if !e.Path.IsRoot() {
		e.Path = e.Path.Parent().Child(e.Path.Name())
	}
	return e
}

// Limits of the cache of encoded messages.
const (
	// MaxEncodedBytes limits the total size of the cache. The oldest entries are evicted first.
	MaxEncodedBytes = 32 << 20
	// maxEncodedEach is the size of the largest encoding that is cached.
	maxEncodedEach = MaxEncodedBytes / 4
	// encodedBytes is the approximate overhead of one cache entry.
	encodedBytes = 96
)

// encodingCache is a FIFO cache of encoded messages. It references the bytes but not the messages.
type encodingCache struct {
	mu    sync.Mutex // guards the fields below
	queue []*encoded // oldest first
	bytes int
}

// encoded is a cache entry. bytes is nil once it has been evicted.
type encoded struct {
	size  int
	bytes atomic.Pointer[[]byte]
}

// newEntry returns an entry for n bytes, or nil if n is too large to cache.
func (c *encodingCache) newEntry(n int) *encoded {
	if n > maxEncodedEach {
		return nil
	}
	return &encoded{size: n + encodedBytes}
}

// add inserts e and evicts the oldest entries until the cache is within its limit.
func (c *encodingCache) add(e *encoded) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, e)
	c.bytes += e.size
	for c.bytes > MaxEncodedBytes {
		oldest := c.queue[0]
		c.queue[0] = nil
		c.queue = c.queue[1:]
		c.bytes -= oldest.size
		oldest.bytes.Store(nil)
	}
}
