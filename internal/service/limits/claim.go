package limits

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Claim holds the units that one request or one connection has taken, and charges them to its client. Table.Open makes
// the zero value usable, and it can be opened again after Close. An open Claim is safe for concurrent use. It must not be
// copied.
type Claim struct {
	table  *Table
	client atomic.Pointer[client] // nil unless the Claim is open; changed only under table.mu

	// Guarded by table.mu.
	held       [numPools]int64
	pools      uint32 // has a bit for each pool of which the Claim may hold units
	parseBytes int64  // the memory of its parse, which only EndParse returns
	parks      int    // the number of its tickets that park it; see parked.go
}

const _ = uint(32 - numPools) // Claim.pools has a bit for every pool.

// Open binds a Claim to a client and counts one request. If the Claim is already open, as when a connection logs in, its
// units move to that client.
func (t *Table) Open(c *Claim, id ClientID, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	cl := t.lookup(id, now)
	cl.refs++
	cl.requests.total.Add(1)
	c.countParked(-c.held[Bytes])
	old := c.client.Swap(cl)
	c.countParked(c.held[Bytes])
	if old == nil {
		c.table = t
		return
	}
	old.refs--
	for p := range numPools {
		t.move(p, old, cl, c.held[p])
	}
}

// move transfers n units of p between clients. t.mu must be held.
func (t *Table) move(p Pool, from, to *client, n int64) {
	from.held[p] -= n
	t.pools[p].used -= n
	t.charge(p, to, n)
}

// Close releases all units. It does nothing if the Claim is not open.
func (c *Claim) Close() {
	t := c.table
	if t == nil || c.client.Load() == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	cl := c.client.Swap(nil)
	if cl == nil {
		return
	}
	if c.parks > 0 {
		cl.parkedBytes -= c.held[Bytes]
	}
	for ; c.pools != 0; c.pools &= c.pools - 1 {
		p := Pool(bits.TrailingZeros32(c.pools))
		n := c.held[p]
		c.adjust(p, -n)
		t.refund(p, cl, n)
	}
	cl.refs--
}

// Acquire takes n units of a pool without waiting, or returns a *FullError.
func (c *Claim) Acquire(p Pool, n int64) error {
	if c.TryAcquire(p, n) {
		return nil
	}
	return c.Reject(p)
}

// TryAcquire is like Acquire, but a failure does not count as a rejection. It is for callers that have an alternative.
// It does not overtake the work that waits for the pool, unless the client is light.
func (c *Claim) TryAcquire(p Pool, n int64) bool {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	return c.tryAcquire(p, n)
}

func (c *Claim) tryAcquire(p Pool, n int64) bool {
	t, cl := c.table, c.client.Load()
	switch {
	case cl == nil:
		return false
	case t.pools[p].queue.tickets > 0 || p == Bytes && t.parked.responses.tickets > 0:
		if !t.isLight(t.pools[p].used, p, cl, n) {
			return false
		}
	case !t.fits(p, cl, n):
		return false
	}
	c.take(p, n)
	return true
}

// Force takes n units even if they do not fit. It accounts for a resource that is already in use, so that other work is
// rejected instead.
func (c *Claim) Force(p Pool, n int64) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	c.take(p, n)
}

// take adds units to the Claim, unless it has been closed. table.mu must be held.
func (c *Claim) take(p Pool, n int64) {
	if cl := c.client.Load(); cl != nil {
		c.table.charge(p, cl, n)
		c.adjust(p, n)
		c.pools |= 1 << p
	}
}

// adjust adds n, which may be negative, to the units that the Claim holds. table.mu must be held.
func (c *Claim) adjust(p Pool, n int64) {
	c.held[p] += n
	if p == Bytes {
		c.countParked(n)
	}
}

// Release returns n units to a pool, or all that the Claim holds if that is less.
func (c *Claim) Release(p Pool, n int64) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	c.release(p, n)
}

func (c *Claim) release(p Pool, n int64) {
	if n = min(n, c.held[p]); n > 0 {
		c.adjust(p, -n)
		c.table.refund(p, c.client.Load(), n)
	}
}

// Count adds to the number of requests that the client has sent and of bytes that it has sent or received. It takes no
// lock, and does nothing if the Claim is not open.
func (c *Claim) Count(requests, bytes int) {
	cl := c.client.Load()
	if cl != nil && requests != 0 {
		cl.requests.total.Add(int64(requests))
	}
	if cl != nil && bytes != 0 {
		cl.bytes.total.Add(int64(bytes))
	}
}

// CountRejection counts and logs a request that exceeded a limit outside of the Table, such as a quota. It does nothing
// if the Claim is not open.
func (c *Claim) CountRejection() {
	cl := c.client.Load()
	if cl == nil {
		return
	}
	t, rejections := c.table, cl.rejections.total.Add(1)
	t.mu.Lock()
	id, warn := cl.id, t.warnings.allow(cl, time.Now())
	t.mu.Unlock()
	if warn {
		t.log.Warn("client exceeded a quota", "client", id.String(), "rejections", rejections)
	}
}

// Reject counts and logs a rejection by a pool, and returns its *FullError. Only a caller of TryAcquire needs it.
func (c *Claim) Reject(p Pool) error { return c.reject(p, 0) }

// reject is Reject for a client that holds untracked units in addition to those that the Table knows.
func (c *Claim) reject(p Pool, untracked int64) error {
	t := c.table
	t.mu.Lock()
	cl, pl := c.client.Load(), &t.pools[p]
	err := &FullError{Pool: p, limit: pl.limit}
	if cl == nil {
		t.mu.Unlock()
		return err
	}
	err.client, err.held = cl.id, cl.held[p]+untracked
	pl.rejections++
	rejections := cl.rejections.total.Add(1)
	warn := t.warnings.allow(cl, time.Now())
	t.mu.Unlock()
	if warn {
		t.log.Warn("client throttled", "client", err.client.String(), "pool", p.String(), "held", err.held, "limit", err.limit,
			"rejections", rejections)
	}
	return err
}

// In each warningPeriod, at most maxWarnings clients are reported as throttled, each of them once.
const (
	warningPeriod = 10 * time.Second
	maxWarnings   = 10
)

// warningBudget limits the rate of warnings.
type warningBudget struct {
	since time.Time // the start of the current period
	used  int
}

func (w *warningBudget) allow(c *client, now time.Time) bool {
	if now.Sub(w.since) >= warningPeriod {
		*w = warningBudget{since: now}
	}
	if w.used == maxWarnings || now.Sub(c.warned) < warningPeriod {
		return false
	}
	w.used++
	c.warned = now
	return true
}
