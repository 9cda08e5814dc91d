package limits

import (
	"fmt"
	"iter"
)

// poolNames holds the name of each pool for metrics and reports, and the plural noun for error messages.
var poolNames = [numPools]struct{ name, units string }{
	Requests:          {"requests", "concurrent requests"},
	Streams:           {"streams", "concurrent streams and long polls"},
	Pipelines:         {"pipelines", "concurrent pipelines"},
	TreeReads:         {"tree_reads", "concurrent tree reads"},
	Searches:          {"searches", "concurrent searches"},
	Restores:          {"restores", "concurrent restore"},
	Backups:           {"backups", "concurrent backups"},
	Bytes:             {"bytes", "bytes in flight"},
	Connections:       {"connections", "connections"},
	Compute:           {"compute", "CPUs for large requests and responses"},
	Drains:            {"drains", "rejected bodies that are being discarded"},
	InitialStates:     {"initial_states", "streams that are sending their initial state"},
	StreamPaths:       {"stream_paths", "paths watched by streams"},
	ConnectionWatches: {"connection_watches", "watches of connections"},
	SmallWrites:       {"small_writes", "units of work in pending writes"},
	LargeWrites:       {"large_writes", "units of work in pending large writes"},
	MultiOps:          {"multi_ops", "ops in long multi requests"},
	LiveLeases:        {"live_leases", "pending renewals"},
	UnknownLeases:     {"unknown_leases", "pending renewals of unknown sessions"},
	RenewalLane:       {"renewal_lane", "reserved requests for renewals"},
	BulkRenewalLane:   {"bulk_renewal_lane", "reserved requests for bulk renewals"},
	OperatorLane:      {"operator_lane", "reserved requests for operators"},
	Sessions:          {"sessions", "sessions"},
	Watches:           {"watches", "watches"},
	Reconnections:     {"reconnections", "reconnections in progress"},
}

// String returns the name of the pool, such as "tree_reads".
func (p Pool) String() string { return poolNames[p].name }

// Replicated reports whether the pool is part of the cluster's state, so that the Table does not know its usage.
func (p Pool) Replicated() bool { return p == Sessions || p == Watches }

// Pools yields all pools.
func Pools() iter.Seq[Pool] {
	return func(yield func(Pool) bool) {
		for p := Pool(0); p < numPools && yield(p); p++ {
		}
	}
}

// capacity is the size of a pool.
type capacity struct {
	limit    int64 // the units that are open to every client
	headroom int64 // the further units that are open only to light clients
}

// withHeadroom returns a capacity whose headroom is a quarter of the limit, but no less than least.
func withHeadroom(limit, least int64) capacity { return capacity{limit, max(limit/4, least)} }

// within returns the capacity for a resource that has a hard limit. The last sixteenth is headroom.
func within(total int64) capacity { return capacity{total - total/16, total / 16} }

// admitsToHeadroom reports whether a client that holds held units may take n more, although that exceeds the limit.
//
// A light client holds at most half as much as the heaviest one. That share shrinks in proportion as the headroom
// fills up, so a second heavy client cannot take all of it. A client that holds nothing may take whatever is left.
func (c capacity) admitsToHeadroom(used, heaviest, held, n int64) bool {
	free := min(c.limit+c.headroom-used, c.headroom)
	if n > free || 2*(held+n) > heaviest {
		return false
	}
	return held == 0 || float64(2*(held+n)) <= float64(heaviest)*float64(free)/float64(c.headroom)
}

// pool is the state of one Pool.
type pool struct {
	capacity
	used       int64
	rejections int64
	queue      fairQueue

	// excess is the part of used that was admitted under a higher limit. It does not count against the headroom.
	excess int64

	// No client holds more than peak, and top held that much when peak was set. top is nil if peak is 0.
	top  *client
	peak int64
}

// fits reports whether c may take n more units of p. A request for more than the limit fits into an empty pool, because
// it could never be served otherwise. t.mu must be held.
func (t *Table) fits(p Pool, c *client, n int64) bool { return t.fitsBeside(t.pools[p].used, p, c, n) }

// fitsBeside is like fits, but takes only the given number of units to be in use.
func (t *Table) fitsBeside(used int64, p Pool, c *client, n int64) bool {
	return used+n <= t.pools[p].limit || used == 0 || t.isLight(used, p, c, n)
}

// isLight reports whether c may take n more units of p ahead of heavier clients, if the given number is in use. t.mu must be
// held.
func (t *Table) isLight(used int64, p Pool, c *client, n int64) bool {
	pl := &t.pools[p]
	heaviest := t.heaviest(p)
	return heaviest != nil && pl.admitsToHeadroom(used-pl.excess, heaviest.held[p], c.held[p], n)
}

// heaviest returns a client that holds at least three quarters as much of p as any other, or nil if none holds any. The
// tolerance keeps scans of all clients rare. t.mu must be held.
func (t *Table) heaviest(p Pool) *client {
	pl := &t.pools[p]
	if pl.top != nil && 4*pl.top.held[p] < 3*pl.peak {
		pl.top, pl.peak = nil, 0
		for c := range t.allClients {
			if c.held[p] > pl.peak {
				pl.top, pl.peak = c, c.held[p]
			}
		}
	}
	return pl.top
}

// charge adds n units of p to the holdings of c. t.mu must be held.
func (t *Table) charge(p Pool, c *client, n int64) {
	pl := &t.pools[p]
	pl.used += n
	if c.held[p] += n; c.held[p] > pl.peak {
		pl.top, pl.peak = c, c.held[p]
	}
}

// refund removes n units of p from the holdings of c, and admits the waiters that now fit. t.mu must be held.
func (t *Table) refund(p Pool, c *client, n int64) {
	pl := &t.pools[p]
	pl.used -= n
	pl.excess = max(pl.excess-n, 0) // The oldest work finishes first.
	c.held[p] -= n
	if t.waiting(p) > 0 {
		t.dispatch(p)
	}
}

// Scarce reports whether a replicated pool with the given usage has reached its headroom, so that AdmitReplicated must
// decide. At the hard limit it reports false, because the state machine then rejects every client.
func (t *Table) Scarce(p Pool, used int64) bool {
	c := t.pools[p].capacity // The capacity of a replicated pool never changes.
	return used >= c.limit && used < c.limit+c.headroom
}

// AdmitReplicated returns a *FullError unless the client may add one unit to a replicated pool that is scarce. The
// caller counts the units that are used, that the heaviest client holds, and that this client holds.
func (c *Claim) AdmitReplicated(p Pool, used, heaviest, held int64) error {
	if c.table.pools[p].admitsToHeadroom(used, heaviest, held, 1) {
		return nil
	}
	return c.reject(p, held)
}

// FullError reports that a pool has no room for a client's work.
type FullError struct {
	// Pool is the pool that is exhausted.
	Pool Pool

	limit, held int64
	client      ClientID
}

func (e *FullError) Error() string {
	subject, share := "this member has reached its limit of", ""
	if e.Pool.Replicated() {
		subject = "the cluster keeps the rest of its capacity for other clients once it has"
	}
	if e.held > 0 && e.client != (ClientID{}) {
		share = fmt.Sprintf(", and client %q holds %d", e.client, e.held)
	}
	return fmt.Sprintf("%s %d %s%s; retry later", subject, e.limit, poolNames[e.Pool].units, share)
}
