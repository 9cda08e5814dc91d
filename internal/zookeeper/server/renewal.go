package server

import (
	"errors"
	"sync"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// With a session timeout T, a client believes in its session until it has received nothing for 2T/3. The leader keeps
// the session for T after a renewal. So output may reach the client for T/3 after a confirmed renewal began, and no
// longer. Of that third, the member writes for T/5, the kernel has T/30 to send what was written (output.go), and T/10
// is left for the network. Every request is followed by a renewal, so the session lasts for at least T after the
// client's last request.

const (
	// renewalInterval is how long renewals are collected before they are sent together, unless one is urgent.
	renewalInterval = 250 * time.Millisecond
	// renewalRetryPause follows a renewal that failed.
	renewalRetryPause = 25 * time.Millisecond
	// maxRenewals limits the sessions in one renewal, to leave room in the queue that it shares with HTTP clients.
	maxRenewals = 50_000
)

var errNotRenewed = errors.New("the leader did not confirm the session's renewal in time")

// renewalQueue holds the connections whose sessions need a renewal. Each connection is in it at most once.
type renewalQueue struct {
	filled chan struct{} // capacity 1; signals that the queue is not empty
	urgent chan struct{} // capacity 1; signals that a connection will soon be unable to send

	mu    sync.Mutex // guards conns
	conns []*conn
}

// requestRenewal makes sure that a renewal of the session begins after the call.
func (c *conn) requestRenewal(now time.Duration) {
	q := &c.server.renewals
	if !c.renewalQueued.Load() && !c.renewalQueued.Swap(true) {
		q.mu.Lock()
		q.conns = append(q.conns, c)
		q.mu.Unlock()
		signal(q.filled)
	}
	if time.Duration(c.sendUntil.Load())-now < max(c.timeout/10, renewalInterval) {
		signal(q.urgent)
	}
}

// take removes the connections for the next renewal.
func (q *renewalQueue) take() []*conn {
	q.mu.Lock()
	defer q.mu.Unlock()
	conns := q.conns
	q.conns = nil
	if len(conns) > maxRenewals {
		conns, q.conns = conns[:maxRenewals], conns[maxRenewals:]
		signal(q.filled)
		signal(q.urgent)
	}
	return conns
}

// renewSessions sends the queued renewals in bulk until the server is closed.
func (s *Server) renewSessions() {
	timer := time.NewTimer(renewalInterval)
	defer timer.Stop()
	for {
		select {
		case <-s.renewals.filled:
		case <-s.ctx.Done():
			return
		}
		timer.Reset(renewalInterval)
		select {
		case <-timer.C:
		case <-s.renewals.urgent:
		case <-s.ctx.Done():
			return
		}
		if !s.renew(s.renewals.take()) {
			sleep(s.ctx, renewalRetryPause)
		}
	}
}

// renew renews the sessions of conns and reports whether the leader responded. Connections that are still open and got
// no decision are queued again.
func (s *Server) renew(conns []*conn) bool {
	keys := make([]znode.SessionKey, len(conns))
	for i, c := range conns {
		keys[i] = c.session.Key
		c.renewalQueued.Store(false)
	}
	began := s.now()
	leases, err := s.service.TryRenewAll(s.ctx, keys)
	var confirmed []*conn
	for i, c := range conns {
		switch {
		case err != nil || leases[i].Undecided:
			if c.ctx.Err() == nil {
				c.requestRenewal(s.now())
			}
		case leases[i].Alive:
			c.leaseConfirmed(began, leases[i].Timeout)
			confirmed = append(confirmed, c)
		default:
			c.sessionLost()
		}
	}
	var pacer limits.Pacer
	for _, c := range confirmed { // This comes second, so that no lease runs out during the pauses.
		pacer.Step()
		c.signalChange()
	}
	return err == nil
}

// leaseConfirmed records a renewal that began at the given time. The session's timeout differs from the connection's if
// a newer connection has changed it, which does not shorten an earlier lease.
func (c *conn) leaseConfirmed(began time.Duration, timeoutMs int64) {
	expires := began + time.Duration(timeoutMs)*time.Millisecond
	c.sendUntil.Store(max(c.sendUntil.Load(), int64(expires-4*c.timeout/5)))
}

// deliveryDeadline returns the time by which the client's host must have acknowledged all output.
func (c *conn) deliveryDeadline() time.Duration {
	return time.Duration(c.sendUntil.Load()) + c.timeout/30
}

// heardRecently reports whether the client's last sign of life was at most one timeout ago. Only then may output that
// is not a response cause a renewal, so it cannot keep the session of a dead client alive for long.
func (c *conn) heardRecently(now time.Duration) bool {
	return now-time.Duration(c.lastHeard.Load()) <= c.timeout
}

func (c *conn) signalChange() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed.Broadcast()
}

// awaitLease waits until the connection may send. It gives up 2T/3 after the last confirmed renewal, which leaves the
// client the last third of its timeout to reach another member, but it always allows T/6 for a renewal.
func (c *conn) awaitLease(forResponse bool) error {
	now, until := c.server.now(), time.Duration(c.sendUntil.Load())
	if now < until && !c.lost.Load() {
		return nil
	}
	giveUp := max(until-c.timeout/5+2*c.timeout/3, now+c.timeout/6)
	// Every ping of an idle client waits here. The renewal is normally quick, so no goroutine is started to read meanwhile.
	yieldAt := now + c.timeout/100
	timer := time.AfterFunc(yieldAt-now, c.signalChange)
	defer timer.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch now = c.server.now(); {
		case c.closed:
			return errClosed
		case c.lost.Load():
			return errSessionLost
		case now < time.Duration(c.sendUntil.Load()):
			return nil
		case now >= giveUp:
			return errNotRenewed
		case forResponse || c.heardRecently(now):
			c.requestRenewal(now)
		}
		if now >= yieldAt {
			c.yieldReading()
			timer.Reset(giveUp - now)
		}
		c.changed.Wait()
	}
}
