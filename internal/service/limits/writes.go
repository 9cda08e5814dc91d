package limits

import (
	"context"
	"time"
)

// The limits of SmallWrites and LargeWrites adapt to the speed of the cluster, like the congestion window of TCP. A limit
// starts at its minimum, grows to MaxWriteWork while writes are fast, and falls back when one is slow. Under overload,
// the excess therefore waits in the fair queue, where it can still be rejected, and not in the log, where it would time
// out with an unknown outcome.
const (
	minSmallWrites = 1024
	minLargeWrites = 4096
	// Large writes must be faster, because the writes and renewals of all other clients wait for them.
	slowSmallWrite = 500 * time.Millisecond
	slowLargeWrite = 200 * time.Millisecond
	// smallWriteWork is the largest work of a write that counts against SmallWrites.
	smallWriteWork = 64
)

// Write is the admission of a write to the backlog.
type Write struct {
	claim  *Claim
	pool   Pool
	work   int64
	waited bool
	begun  time.Time // zero if the backlog was so short that the latency of this write says nothing about it
}

// BeginWrite admits a write that costs the given work, in the unit of MaxWriteWork. It waits like Block if patient is
// set, and otherwise like Wait. After success, Finish must be called once the outcome is known.
func (c *Claim) BeginWrite(ctx context.Context, work int64, patient bool) (w Write, err error) {
	w = Write{claim: c, pool: SmallWrites, work: work}
	if work > smallWriteWork {
		w.pool = LargeWrites
	}
	c.table.mu.Lock()
	admitted := c.tryAcquire(w.pool, work)
	short := c.table.pools[w.pool].used < minSmallWrites/2
	c.table.mu.Unlock()
	switch {
	case admitted && short:
		return w, nil // Most writes need no clock.
	case admitted:
	case patient:
		err = c.Block(ctx, w.pool, work)
	default:
		err = c.Wait(ctx, w.pool, work)
	}
	w.begun = time.Now()
	w.waited = !admitted
	return w, err
}

// Waited reports whether the write had to wait for its admission.
func (w *Write) Waited() bool { return w.waited }

// Finish removes the write from the backlog, and adapts the limit to its latency.
func (w *Write) Finish() {
	t := w.claim.table
	least, slow := int64(minSmallWrites), slowSmallWrite
	if w.pool == LargeWrites {
		least, slow = minLargeWrites, slowLargeWrite
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch pl := &t.pools[w.pool]; {
	case w.begun.IsZero():
	case time.Since(w.begun) > slow:
		if pl.limit > least {
			pl.excess = max(min(pl.used, MaxWriteWork+pl.headroom)-least, 0)
		}
		pl.capacity = withHeadroom(least, 0)
	case 2*pl.used >= pl.limit: // A fast write says nothing about a limit that is mostly unused.
		pl.capacity = withHeadroom(min(pl.limit+w.work, MaxWriteWork), 0)
	}
	w.claim.release(w.pool, w.work)
}
