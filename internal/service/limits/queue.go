package limits

import (
	"container/list"
	"context"
	"time"
)

const (
	// MaxQueueWait bounds the time that Wait spends in the queue.
	MaxQueueWait = 2 * time.Second
	// staleQueue is the age of a client's oldest ticket at which Wait rejects that client at once. A new ticket would
	// probably not be served in time, and an early rejection is cheaper for both sides than a late one.
	staleQueue = MaxQueueWait / 2
	// maxQueuedBytes bounds what one client may wait for in Bytes, as a multiple of the pool's limit. Part of a body that
	// is not being read still sits in the buffers of its connection.
	maxQueuedBytes = 4
	// maxCandidates bounds the clients that are compared to choose the next ticket.
	maxCandidates = 64
)

// fairQueue holds the tickets that wait for one pool. Each client's tickets are served in order. Among the clients, the
// one that holds the least is served first, and clients that hold the same take turns. The callers bound the number of
// tickets, because each of them holds a request, a stream or a connection.
type fairQueue struct {
	tickets  int
	turns    list.List // of *clientQueue, least recently served first
	byClient map[*client]*clientQueue
}

// clientQueue holds the tickets of one client for one pool. It is never empty.
type clientQueue struct {
	parent  *fairQueue
	client  *client
	tickets list.List // of *Ticket, oldest first
	units   int64     // the sum over tickets
	turn    *list.Element
}

// demand describes the resources that a Claim requests.
type demand struct {
	pool       Pool
	units      int64
	parseBytes int64 // the memory that comes with a unit of Compute, or 0; see BeginParse
	parks      bool  // whether the Claim is parked while it waits; see parked.go
}

// Ticket is a place in the queue of a pool.
type Ticket struct {
	demand
	claim   *Claim
	since   time.Time
	granted chan struct{}

	// Guarded by Table.mu. Both are nil once the Ticket has left the queue.
	queue *clientQueue
	place *list.Element
}

// Wait takes n units of a pool, and waits for them for at most MaxQueueWait. It returns a *FullError if that time
// passes, if ctx ends, or at once if the client's earlier work has been waiting for long.
func (c *Claim) Wait(ctx context.Context, p Pool, n int64) error {
	return c.wait(ctx, demand{pool: p, units: n})
}

func (c *Claim) wait(ctx context.Context, d demand) error {
	ticket, shed := c.enqueue(d, true)
	switch {
	case shed:
		return c.Reject(d.pool)
	case ticket == nil:
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, MaxQueueWait)
	defer cancel()
	select {
	case <-ticket.granted:
		return nil
	case <-limited.Done():
	}
	if ticket.waitsForSmallParses() {
		return ticket.await(ctx)
	}
	return ticket.await(limited)
}

// Block is like Wait, but waits until ctx ends. It is for work that is slowed down instead of being rejected.
func (c *Claim) Block(ctx context.Context, p Pool, n int64) error {
	return c.block(ctx, demand{pool: p, units: n})
}

func (c *Claim) block(ctx context.Context, d demand) error {
	if ticket, _ := c.enqueue(d, false); ticket != nil {
		return ticket.await(ctx)
	}
	return nil
}

// Enqueue is like Block, for a caller that has other things to do while it waits. It returns nil if it has taken the
// units at once. Otherwise the caller must receive from Granted or call Cancel.
func (c *Claim) Enqueue(p Pool, n int64) *Ticket {
	ticket, _ := c.enqueue(demand{pool: p, units: n}, false)
	return ticket
}

func (c *Claim) enqueue(d demand, mayShed bool) (ticket *Ticket, shed bool) {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	cl := c.client.Load()
	if cl == nil {
		return nil, true
	}
	if !t.mustStepAside(d) && c.tryAcquire(d.pool, d.units) {
		c.takeParseBytes(d.parseBytes)
		return nil, false
	}
	pl := &t.pools[d.pool]
	queue := &pl.queue
	if d.parks && d.pool == Bytes {
		queue = &t.parked.responses
	}
	now := time.Now()
	if own := queue.byClient[cl]; mayShed && own != nil {
		if now.Sub(own.oldest().since) >= staleQueue || d.pool == Bytes && own.units+d.units > maxQueuedBytes*pl.limit {
			return nil, true
		}
	}
	ticket = &Ticket{demand: d, claim: c, since: now, granted: make(chan struct{})}
	queue.add(cl, ticket)
	t.dispatch(d.pool)
	if d.parks && d.pool != Bytes {
		t.dispatch(Bytes)
	}
	return ticket, false
}

// Granted is closed when the units have been added to the Claim.
func (k *Ticket) Granted() <-chan struct{} { return k.granted }

// Cancel leaves the queue. It returns false if it is too late, because the units have been added to the Claim.
func (k *Ticket) Cancel() bool {
	t := k.claim.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if k.queue == nil {
		return false
	}
	k.queue.parent.remove(k)
	t.dispatch(k.pool) // This ticket may have held up smaller ones.
	return true
}

func (k *Ticket) await(ctx context.Context) error {
	select {
	case <-k.granted:
	case <-ctx.Done():
		if !k.Cancel() {
			return nil
		}
		if ctx.Err() == context.Canceled { // The caller has left, so the pool has not rejected it.
			return &FullError{Pool: k.pool, limit: k.claim.table.Limit(k.pool)}
		}
		return k.claim.Reject(k.pool)
	}
	return nil
}

// dispatch grants tickets until the next one does not fit. It does not skip that ticket, or a stream of small requests
// could starve a large one. t.mu must be held.
func (t *Table) dispatch(p Pool) {
	if p == Compute {
		t.resumeParses(&t.largeParses)
		t.resumeParses(&t.smallParses)
	}
	if p == Bytes {
		if t.dispatchResponses(); t.parked.responses.tickets > 0 {
			return
		}
	}
	for q := &t.pools[p].queue; q.tickets > 0; {
		next := q.lightest(p)
		ticket := next.oldest()
		if !t.fits(p, next.client, ticket.units) {
			return
		}
		q.turns.MoveToBack(next.turn)
		q.remove(ticket)
		if t.mustStepAside(ticket.demand) {
			t.budgetFor(ticket.parseBytes).aside.add(next.client, ticket)
		} else {
			ticket.grant()
		}
	}
}

// grant meets the demand of a ticket that has left its queue. Table.mu must be held.
func (k *Ticket) grant() {
	k.claim.take(k.pool, k.units)
	k.claim.takeParseBytes(k.parseBytes)
	close(k.granted)
}

// waiting returns the number of tickets for a pool. t.mu must be held.
func (t *Table) waiting(p Pool) int {
	tickets := t.pools[p].queue.tickets
	switch p {
	case Compute:
		tickets += t.smallParses.aside.tickets + t.largeParses.aside.tickets
	case Bytes:
		tickets += t.parked.responses.tickets
	}
	return tickets
}

// lightest returns the queue of the client that is to be served next. There must be a ticket.
func (q *fairQueue) lightest(p Pool) *clientQueue {
	best := q.turns.Front().Value.(*clientQueue)
	for e, seen := q.turns.Front(), 0; e != nil && seen < maxCandidates && best.client.weight(p) > 0; e, seen = e.Next(), seen+1 {
		if other := e.Value.(*clientQueue); other.client.weight(p) < best.client.weight(p) {
			best = other
		}
	}
	return best
}

func (q *clientQueue) oldest() *Ticket { return q.tickets.Front().Value.(*Ticket) }

func (q *fairQueue) add(c *client, k *Ticket) {
	own := q.byClient[c]
	if own == nil {
		if q.byClient == nil {
			q.byClient = map[*client]*clientQueue{}
		}
		own = &clientQueue{parent: q, client: c}
		own.turn = q.turns.PushBack(own)
		q.byClient[c] = own
	}
	k.queue, k.place = own, own.tickets.PushBack(k)
	own.units += k.units
	q.tickets++
	if k.parks {
		k.claim.park(1)
	}
}

func (q *fairQueue) remove(k *Ticket) {
	own := k.queue
	own.tickets.Remove(k.place)
	k.queue, k.place = nil, nil
	own.units -= k.units
	q.tickets--
	if k.parks {
		k.claim.park(-1)
	}
	if own.tickets.Len() == 0 {
		q.turns.Remove(own.turn)
		delete(q.byClient, own.client)
	}
}
