package limits

import "context"

// Work often holds units of Bytes for its requests while it waits for more: for the memory of a response, or for a pool whose
// holders need such memory. If those requests filled the pool, nothing could ever free it. Such work therefore parks its Claim
// while it waits, and a response is admitted if it fits beside the units that are not parked.
//
// Memory stays bounded. The work releases its earlier responses before it parks, so all responses together still fit into the
// limit. Further requests are admitted only while the parked ones do too.

// parking describes the Claims that are parked.
type parking struct {
	bytes     int64     // the units of Bytes that they hold
	responses fairQueue // their tickets for Bytes
}

// BlockParked is like Block, for work that cannot release any units of Bytes until it has got these units. The Claim must not
// hold memory for a response.
func (c *Claim) BlockParked(ctx context.Context, p Pool, n int64) error {
	return c.block(ctx, demand{pool: p, units: n, parks: true})
}

// WaitParked is to Wait as BlockParked is to Block.
func (c *Claim) WaitParked(ctx context.Context, p Pool, n int64) error {
	return c.wait(ctx, demand{pool: p, units: n, parks: true})
}

// TryExtend is like TryAcquire, for a request that needs more units of Bytes than it has taken so far. It also succeeds if no
// other work holds any, because waiting could not help.
func (c *Claim) TryExtend(n int64) bool {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	if held := c.held[Bytes]; held == 0 || held != c.table.pools[Bytes].used {
		return c.tryAcquire(Bytes, n)
	}
	c.take(Bytes, n)
	return true
}

// park adds delta to the number of tickets that park the Claim. table.mu must be held.
func (c *Claim) park(delta int) {
	c.countParked(-c.held[Bytes])
	c.parks += delta
	c.countParked(c.held[Bytes])
}

// countParked records that the Claim holds n more units of Bytes. table.mu must be held.
func (c *Claim) countParked(n int64) {
	if c.parks > 0 {
		c.table.parked.bytes += n
		if cl := c.client.Load(); cl != nil {
			cl.parkedBytes += n
		}
	}
}

// weight returns the units of p that decide the client's place in a queue. Parked bytes do not count, because the client cannot
// release them before it has been served. table.mu must be held.
func (c *client) weight(p Pool) int64 {
	if p == Bytes {
		return c.held[p] - c.parkedBytes
	}
	return c.held[p]
}

// dispatchResponses is dispatch for Bytes, for as long as responses wait. Requests and responses keep their order, so that
// neither starves the other. t.mu must be held.
func (t *Table) dispatchResponses() {
	for t.parked.responses.tickets > 0 {
		next := t.parked.responses.lightest(Bytes)
		if requests := &t.pools[Bytes].queue; requests.tickets > 0 {
			if other := requests.lightest(Bytes); other.precedes(next) && t.admitsRequestsOf(other.client) {
				next = other
			}
		}
		ticket := next.oldest()
		if !t.fitsBeside(t.pools[Bytes].used-t.parked.bytes, Bytes, next.client, ticket.units) {
			return
		}
		next.parent.turns.MoveToBack(next.turn)
		next.parent.remove(ticket)
		ticket.grant()
	}
}

// precedes reports whether the next ticket of q is served before that of another queue for Bytes.
func (q *clientQueue) precedes(other *clientQueue) bool {
	if held, otherHeld := q.client.weight(Bytes), other.client.weight(Bytes); held != otherHeld {
		return held < otherHeld
	}
	return q.oldest().since.Before(other.oldest().since)
}

// admitsRequestsOf reports whether the parked requests leave room for more of a client's. Those of the heaviest client do not
// count against the others. t.mu must be held.
func (t *Table) admitsRequestsOf(c *client) bool {
	parked := t.parked.bytes
	if heaviest := t.heaviest(Bytes); heaviest != nil && heaviest != c {
		parked -= heaviest.held[Bytes]
	}
	return parked <= t.pools[Bytes].limit
}
