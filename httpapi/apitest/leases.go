package apitest

import (
	"context"
	"math"
	"slices"
	"time"

	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

var _ service.Sessions = (*Node)(nil)

// Keepalive counts a renewal for each live session, and returns the leases. A live session always has its full timeout.
func (n *Node) Keepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	return n.KeepaliveWithin(ctx, keys, 0, nil)
}

// TryKeepalive is the same as Keepalive, because this node decides every renewal at once.
func (n *Node) TryKeepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error) {
	return n.Keepalive(ctx, keys)
}

// KeepaliveWithin is like Keepalive, but also stops waiting when timeUp is closed. Like an idle member, it does not use
// the delay.
func (n *Node) KeepaliveWithin(ctx context.Context, keys []znode.SessionKey, _ time.Duration, timeUp <-chan struct{}) ([]command.Lease, error) {
	return n.collectLeases(ctx, timeUp, len(keys), func(i int) command.Lease {
		l := n.lease(n.state.Sessions.ByKey(keys[i]), n.state.Sessions.EndedByKey(keys[i]))
		if l.Alive {
			n.renewed[keys[i]]++
			delete(n.idle, keys[i])
		}
		return l
	})
}

// Lookup is like Keepalive, but does not count renewals.
func (n *Node) Lookup(ctx context.Context, owners []znode.Owner) ([]command.Lease, error) {
	return n.collectLeases(ctx, nil, len(owners), func(i int) command.Lease {
		return n.lease(n.state.Sessions.Get(owners[i]), n.state.Sessions.Ended(owners[i]))
	})
}

// collectLeases returns count leases, or the injected failure. It calls leaseAt with n.mu held.
func (n *Node) collectLeases(ctx context.Context, timeUp <-chan struct{}, count int, leaseAt func(i int) command.Lease) ([]command.Lease, error) {
	if !n.wait(ctx, timeUp, func() bool { return !n.faults.Hold }) {
		return nil, command.ErrNoLeader
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.faults.Sessions != nil {
		return nil, n.faults.Sessions
	}
	leases := make([]command.Lease, count)
	for i := range leases {
		leases[i] = leaseAt(i)
	}
	return leases, nil
}

func (n *Node) lease(live *znode.Session, ended *znode.Tombstone) command.Lease {
	switch {
	case live != nil:
		return command.Lease{Owner: live.Owner, Alive: true, Timeout: live.Timeout, ExpiresIn: live.Timeout}
	case ended != nil:
		return command.Lease{Owner: ended.Owner, Reason: ended.Reason}
	default:
		return command.Lease{}
	}
}

// Touch counts a renewal of the session.
func (n *Node) Touch(key znode.SessionKey) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.renewed[key]++
	delete(n.idle, key)
}

// Renewed returns the total number of renewals of all sessions.
func (n *Node) Renewed() (times int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, k := range n.renewed {
		times += k
	}
	return times
}

// Expire expires a session. It panics if the session is not alive.
func (n *Node) Expire(o znode.Owner) {
	res, err := n.Propose(context.Background(), &znode.Txn{Ops: []znode.Op{znode.ExpireSessionOp(o, math.MaxInt64, 1)}})
	if err != nil || res.Code != znode.OK {
		panic("apitest: the session did not expire")
	}
}

// Advance moves the clock forward by d, and expires the sessions, TTL znodes and empty containers that are due by then.
// No session is renewed during that time. It panics if d is negative.
func (n *Node) Advance(d time.Duration) {
	if d < 0 {
		panic("apitest: Advance needs a duration that is not negative")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.skipped += d
	n.machine.Advance(n.now(), 1)
	for s := range n.state.Sessions.All(0) {
		n.idle[s.Key] += d
		if n.idle[s.Key].Milliseconds() >= s.Timeout {
			n.machine.Apply(&znode.Txn{Ops: []znode.Op{znode.ExpireSessionOp(s.Owner, math.MaxInt64, 1)}})
		}
	}
	for reaped := true; reaped; { // A deletion can make the parent due.
		reaped = false
		for _, z := range slices.Collect(n.machine.State().Tree.Due(n.now())) {
			op := znode.ReapOp(z.Path(), znode.Tag{Version: z.Version(), Czxid: z.Czxid()})
			if n.machine.Apply(&znode.Txn{Ops: []znode.Op{op}}).Code == znode.OK {
				reaped = true
			}
		}
	}
	n.state = n.machine.State()
	n.Hub.Publish(n.state)
	n.wake()
}
