package httpapi

import (
	"slices"
	"sync"

	"holt/internal/service/limits"
)

// fifoBudget is a budget that grants each client's claims in FIFO order. Claims for the same message share one allocation,
// which is charged to the client of the first. The zero value is ready to use.
//
// A client whose streams do not read can fill the budget and its queue. The client that holds the least is therefore served
// first, and a light client may use headroom of a quarter above the limit without waiting.
type fifoBudget struct {
	mu    sync.Mutex // guards the fields below, and granted and share in each claim
	used  int
	held  map[any]*allocation
	queue []*claim // the waiting claims, at most one per stream

	byClient map[limits.ClientID]int // the part of used that each client holds, if it is not 0
}

// allocation is a granted part of the budget, with the encoded bytes that it accounts for.
type allocation struct {
	client  limits.ClientID
	message any // the key in fifoBudget.held, or nil
	size    int
	holders int
	once    sync.Once
	bytes   []byte // set by once
}

// claim is one stream's request for a part of the budget.
type claim struct {
	client  limits.ClientID
	message any // identifies the bytes to send; nil if the claim cannot be shared
	size    int
	granted chan struct{} // closed when the claim is granted; nil if it was granted at once
	share   *allocation   // nil until the claim is granted
}

// acquire claims size units of a budget of limit units. A larger claim takes the whole budget. Every claim must be
// released, even one that has not been granted.
func (r *fifoBudget) acquire(client limits.ClientID, limit, size int, m any) *claim {
	c := &claim{client: client.Key(), message: m, size: min(size, limit)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.grant(c, limit, len(r.queue) == 0) {
		c.granted = make(chan struct{})
		r.queue = append(r.queue, c)
	}
	return c
}

// tryAcquire is like acquire, but returns nil if the claim would have to wait.
func (r *fifoBudget) tryAcquire(client limits.ClientID, limit, size int, m any) *claim {
	c := &claim{client: client.Key(), message: m, size: min(size, limit)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.grant(c, limit, len(r.queue) == 0) {
		return nil
	}
	return c
}

// reassign gives the allocation of a granted claim to the message m, which must not be larger, so that claims for m share
// it. It does nothing if m has an allocation, or if another holder has reassigned this one. The next release grants the rest.
func (r *fifoBudget) reassign(c *claim, size int, m any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := c.share
	if a.message != c.message || r.held[m] != nil {
		return
	}
	delete(r.held, a.message)
	r.held[m] = a
	r.charge(a.client, size-a.size)
	a.message = m
	a.size = size
}

// grant grants c if it can share an existing allocation, if mayTake is set and it fits, or if its client is light.
// r.mu must be held.
func (r *fifoBudget) grant(c *claim, limit int, mayTake bool) bool {
	if held := r.held[c.message]; held != nil {
		c.share = held
	} else if (mayTake && r.used+c.size <= limit) || r.isLight(c, limit) {
		c.share = &allocation{client: c.client, message: c.message, size: c.size}
		r.charge(c.client, c.size)
		if c.message != nil {
			if r.held == nil {
				r.held = make(map[any]*allocation)
			}
			r.held[c.message] = c.share
		}
	} else {
		return false
	}
	c.share.holders++
	return true
}

// isLight reports whether the client of c would hold no more than half of what the others hold, and no more than would
// remain of the budget and its headroom. r.mu must be held.
func (r *fifoBudget) isLight(c *claim, limit int) bool {
	held := r.byClient[c.client]
	return 2*(held+c.size) <= r.used-held && held+c.size <= limit+limit/4-r.used-c.size
}

// charge adds size, which may be negative, to the units that a client holds. r.mu must be held.
func (r *fifoBudget) charge(client limits.ClientID, size int) {
	if r.byClient == nil {
		r.byClient = make(map[limits.ClientID]int)
	}
	r.used += size
	r.byClient[client] += size
	if r.byClient[client] == 0 {
		delete(r.byClient, client)
	}
}

// next returns the position in the queue of the first claim of the client that holds the least. r.mu must be held.
func (r *fifoBudget) next() (at int) {
	least := r.byClient[r.queue[0].client]
	for i, c := range r.queue {
		if least == 0 {
			break
		}
		if c.client != r.queue[at].client && r.byClient[c.client] < least {
			at, least = i, r.byClient[c.client]
		}
	}
	return at
}

// release releases a claim and grants the waiting claims that now fit.
func (r *fifoBudget) release(limit int, c *claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.share != nil {
		if c.share.holders--; c.share.holders == 0 {
			r.charge(c.share.client, -c.share.size)
			delete(r.held, c.share.message)
		}
	}
	if c.share == nil {
		r.queue = slices.DeleteFunc(r.queue, func(other *claim) bool { return other == c })
	}
	for len(r.queue) > 0 {
		at := r.next()
		next := r.queue[at]
		if !r.grant(next, limit, true) {
			return
		}
		r.queue = slices.Delete(r.queue, at, at+1)
		close(next.granted)
		if next.message != nil {
			r.join(limit, next.message)
		}
	}
}

// join grants all waiting claims for a message that has just been allocated. r.mu must be held.
func (r *fifoBudget) join(limit int, m any) {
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
