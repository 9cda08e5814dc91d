package httpapi

import (
	"slices"
	"sync"

	"holt/sessions/service"
)

// fifoBudget is a budget whose claims are granted in FIFO order. Claims for the same message share one allocation. The zero
// value is ready to use.
type fifoBudget struct {
	mu    sync.Mutex // guards the fields below, and granted and share in each claim
	used  int
	held  map[*service.Message]*allocation
	queue []*claim // the waiting claims, at most one per stream
}

// allocation is a granted part of the budget, with the encoded bytes that it accounts for.
type allocation struct {
	size    int
	holders int
	once    sync.Once
	bytes   []byte // set by once
}

// claim is one stream's request for a part of the budget.
type claim struct {
	message *service.Message // nil if the claim cannot be shared
	size    int
	granted chan struct{} // closed when the claim is granted; nil if it was granted at once
	share   *allocation   // nil until the claim is granted
}

// acquire claims size units of a budget of limit units. A larger claim takes the whole budget. Every claim must be
// released, even one that has not been granted.
func (r *fifoBudget) acquire(limit, size int, m *service.Message) *claim {
	c := &claim{message: m, size: min(size, limit)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.grant(c, limit, len(r.queue) == 0) {
		c.granted = make(chan struct{})
		r.queue = append(r.queue, c)
	}
	return c
}

// grant grants c if it can share an existing allocation, or if mayTake is set and it fits. r.mu must be held.
func (r *fifoBudget) grant(c *claim, limit int, mayTake bool) bool {
	if held := r.held[c.message]; held != nil {
		c.share = held
	} else if mayTake && r.used+c.size <= limit {
		c.share = &allocation{size: c.size}
		r.used += c.size
		if c.message != nil {
			if r.held == nil {
				r.held = make(map[*service.Message]*allocation)
			}
			r.held[c.message] = c.share
		}
	} else {
		return false
	}
	c.share.holders++
	return true
}

// release releases a claim and grants the waiting claims that now fit.
func (r *fifoBudget) release(limit int, c *claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.share != nil {
		if c.share.holders--; c.share.holders == 0 {
			r.used -= c.share.size
			delete(r.held, c.message)
		}
	}
	if c.share == nil {
		r.queue = slices.DeleteFunc(r.queue, func(other *claim) bool { return other == c })
	}
	for len(r.queue) > 0 && r.grant(r.queue[0], limit, true) {
		next := r.queue[0]
		r.queue[0], r.queue = nil, r.queue[1:]
		close(next.granted)
		if next.message != nil {
			r.join(limit, next.message)
		}
	}
}

// join grants all waiting claims for a message that has just been allocated. r.mu must be held.
func (r *fifoBudget) join(limit int, m *service.Message) {
	r.queue = slices.DeleteFunc(r.queue, func(c *claim) bool {
		if c.message != m {
			return false
		}
		r.grant(c, limit, false)
		close(c.granted)
		return true
	})
}

// encoded returns the shared bytes, which the first caller builds.
func (s *allocation) encoded(make func() []byte) []byte {
	s.once.Do(func() { s.bytes = make() })
	return s.bytes
}
