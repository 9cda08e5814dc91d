package limits

import (
	"container/list"
	"math"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// maxIdleClients bounds the clients that are remembered although they hold nothing. Up to twice as many accumulate
	// between two sweeps.
	maxIdleClients = 4096
	// idleClientTime is the time after which a client that holds nothing is no longer reported.
	idleClientTime = 10 * time.Minute
	// rateWindow is the time constant of the moving averages in a report.
	rateWindow = 10 * time.Second
)

// ClientID identifies a client: by its verified user name if it has one, and otherwise by its address.
type ClientID struct {
	User    string
	Address netip.Addr
}

// Key returns the ID without the address of a user, so that the IDs of one client are equal.
func (id ClientID) Key() ClientID {
	if id.User != "" {
		id.Address = netip.Addr{}
	}
	return id
}

// String returns the user name or the address.
func (id ClientID) String() string {
	switch {
	case id.User != "":
		return id.User
	case id.Address.IsValid():
		return id.Address.String()
	default:
		return "unknown"
	}
}

// client is the usage of one client. Table.mu guards all fields except the totals of the meters.
type client struct {
	id    ClientID // for a user, with the latest address
	refs  int      // the open claims and the connections that refer to the client
	held  [numPools]int64
	conns list.List // of *Conn

	requests, bytes, rejections meter

	settled time.Time // when the meters' rates were last updated
	active  time.Time // when a claim was last opened, to within a second
	warned  time.Time // when the client was last reported as throttled

	parkedBytes int64 // the part of held[Bytes] that is parked; guarded by Table.mu
}

// meter counts events and keeps a moving average of their rate.
type meter struct {
	total atomic.Int64
	seen  int64   // the value of total that rate includes
	rate  float64 // per second
}

// settle updates the rates. It treats the events since the last call as spread evenly over that time.
func (c *client) settle(now time.Time) {
	elapsed := max(now.Sub(c.settled), time.Microsecond).Seconds()
	weight := -math.Expm1(-elapsed / rateWindow.Seconds())
	for _, m := range [...]*meter{&c.requests, &c.bytes, &c.rejections} {
		total := m.total.Load()
		m.rate += weight * (float64(total-m.seen)/elapsed - m.rate)
		m.seen = total
	}
	c.settled = now
}

// lookup returns the client with the given ID, and creates it if necessary. t.mu must be held.
func (t *Table) lookup(id ClientID, now time.Time) *client {
	var c *client
	if id.User != "" {
		c = t.users[id.User]
	} else {
		c = t.addresses[id.Address]
	}
	if c == nil {
		return t.addClient(id, now)
	}
	c.id.Address = id.Address
	if now.Sub(c.active) >= time.Second {
		c.settle(now)
		c.active = now
	}
	return c
}

func (t *Table) addClient(id ClientID, now time.Time) *client {
	if len(t.users)+len(t.addresses) >= t.sweepAt {
		t.forgetIdleClients()
	}
	c := &client{id: id, settled: now, active: now}
	if id.User != "" {
		t.users[id.User] = c
	} else {
		t.addresses[id.Address] = c
	}
	return c
}

// allClients yields every client. t.mu must be held.
func (t *Table) allClients(yield func(*client) bool) {
	for _, c := range t.users {
		if !yield(c) {
			return
		}
	}
	for _, c := range t.addresses {
		if !yield(c) {
			return
		}
	}
}

// forgetIdleClients keeps only the maxIdleClients most recently active of the clients that hold nothing.
func (t *Table) forgetIdleClients() {
	var idle []*client
	for c := range t.allClients {
		if c.refs == 0 {
			idle = append(idle, c)
		}
	}
	slices.SortFunc(idle, func(a, b *client) int { return b.active.Compare(a.active) })
	for _, c := range idle[min(len(idle), maxIdleClients):] {
		if c.id.User != "" {
			delete(t.users, c.id.User)
		} else {
			delete(t.addresses, c.id.Address)
		}
	}
	t.sweepAt = len(t.users) + len(t.addresses) + maxIdleClients
}

// Counter is the number of events since the Table first saw a client, and their recent rate.
type Counter struct {
	Total int64
	Rate  float64 // per second, averaged over about ten seconds
}

// ClientUsage describes one client for an operator.
type ClientUsage struct {
	ID ClientID
	// Held is indexed by Pool. The Table leaves it zero for the replicated pools.
	Held                        [numPools]int64
	Requests, Bytes, Rejections Counter
}

// Clients returns, in no particular order, the clients that hold something or were recently active.
func (t *Table) Clients() []ClientUsage {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]ClientUsage, 0, len(t.users)+len(t.addresses))
	for c := range t.allClients {
		if c.refs == 0 && now.Sub(c.active) > idleClientTime {
			continue
		}
		c.settle(now)
		all = append(all, ClientUsage{
			ID: c.id, Held: c.held, Requests: Counter{c.requests.seen, c.requests.rate}, Bytes: Counter{c.bytes.seen, c.bytes.rate},
			Rejections: Counter{c.rejections.seen, c.rejections.rate},
		})
	}
	return all
}

// PoolUsage describes one pool for an operator.
type PoolUsage struct {
	// InUse exceeds Limit while light clients use the headroom. It is zero for a replicated pool.
	InUse, Limit int64
	// Waiting is the number of tickets in the queue.
	Waiting int64
	// Rejections is the number of rejections since the Table was created.
	Rejections int64
}

// Usage returns the current usage of a pool.
func (t *Table) Usage(p Pool) PoolUsage {
	t.mu.Lock()
	defer t.mu.Unlock()
	pl := &t.pools[p]
	return PoolUsage{InUse: pl.used, Limit: pl.limit, Waiting: int64(t.waiting(p)), Rejections: pl.rejections}
}
