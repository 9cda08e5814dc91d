package sessions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	modelSessions = 12
	faultRounds   = 4
	maxLatency    = 10 * time.Millisecond // the longest network delay
	// recoveryTime is how long the effects of a fault may last after it is healed: a hanging proposal, the pause before its
	// retry, and a pending quorum check.
	recoveryTime = proposeTimeout + retryPause + confirmTimeout
)

// sessionModel bounds when a session may expire, using only the times of its acknowledged and attempted renewals.
type sessionModel struct {
	timeout time.Duration
	// acked is the start of the latest acknowledged renewal. The session must live for its timeout after that.
	acked time.Time
	// tried is the time of the latest attempted renewal. In a healthy cluster, the session expires one timeout later.
	tried time.Time
	// closed reports whether the client has tried to close the session.
	closed bool
}

// chaos runs clients against a fake cluster while it injects faults.
type chaos struct {
	*fake
	seed uint64
	stop chan struct{} // closed to stop the clients
	wg   sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	models [modelSessions]sessionModel
	quiet  [modelSessions]bool // whether its client is silent
	acks   int
}

func (c *chaos) intn(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rng.IntN(n)
}

func (c *chaos) wait(most time.Duration) bool {
	timer := time.NewTimer(time.Duration(1 + c.intn(int(most))))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-c.stop:
		return false
	}
}

func (c *chaos) fail(i int, format string, args ...any) {
	c.Errorf("seed %d, session %d with the timeout %v: %s", c.seed, i, c.models[i].timeout, fmt.Sprintf(format, args...))
}

// ack checks and records an acknowledged renewal, given its start and the remaining time that it reported.
func (c *chaos) ack(i int, begin time.Time, left time.Duration) {
	end := c.endOf(i)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acks++
	w := &c.models[i]
	w.tried = time.Now()
	if begin.After(w.acked) {
		w.acked = begin
	}
	if from := time.Now().Add(left - w.timeout); from.After(w.acked) {
		w.acked = from
	}
	if !end.IsZero() {
		c.checkEnd(i, end)
		if begin.After(end) {
			c.fail(i, "a renewal was acknowledged %v after the session ended", begin.Sub(end))
		}
	}
}

// checkEnd checks that the session did not end too early.
func (c *chaos) checkEnd(i int, end time.Time) {
	if w := &c.models[i]; !w.closed && end.Sub(w.acked) < w.timeout {
		c.fail(i, "the session ended only %v after an acknowledged renewal, want at least its timeout", end.Sub(w.acked))
	}
}

// check verifies that no session has expired early. Unless healthySince is zero, it also verifies that none is overdue.
func (c *chaos) check(healthySince time.Time) {
	for i := range c.models {
		end := c.endOf(i)
		c.mu.Lock()
		w := &c.models[i]
		from := healthySince.Add(recoveryTime)
		if w.tried.After(from) {
			from = w.tried
		}
		switch late := time.Since(from) - w.timeout; {
		case !end.IsZero():
			c.checkEnd(i, end)
		case !healthySince.IsZero() && c.quiet[i] && late > time.Second:
			c.fail(i, "the session is still alive after %v of silence in a healthy cluster, want it to have expired", time.Since(w.tried))
			w.tried = time.Now() // Report it only once.
		}
		c.mu.Unlock()
	}
}

// client uses one session, and sometimes stays silent for longer than its timeout.
func (c *chaos) client(i int) {
	timeout := c.models[i].timeout
	for c.wait(timeout * 2 / 3) {
		m := c.intn(len(c.members))
		begin := time.Now()
		c.tried(i)
		switch n := c.intn(40); {
		case n < 30:
			l, err := c.keepalive(m, i, timeout/4)
			c.tried(i)
			switch {
			case err == nil && l.Alive:
				c.ack(i, begin, time.Duration(l.ExpiresIn)*time.Millisecond)
			case err == nil && c.endOf(i).IsZero():
				c.fail(i, "Keepalive() = %+v, but the session is alive", l)
			case err == nil:
				return
			}
		case n < 33:
			c.members[m].leases.Touch(key(i))
			c.touched(i)
		case n < 36:
			c.write(i, begin)
		case n == 36 && timeout < 2*time.Second:
			c.mu.Lock()
			c.models[i].closed = true
			c.mu.Unlock()
			if _, err := c.apply(&znode.Txn{Ops: []znode.Op{znode.CloseSessionOp(key(i))}}); err == nil {
				return
			}
		case n == 37:
			c.silence(i, true)
			if !c.wait(3 * timeout) {
				return
			}
			c.silence(i, false)
		}
	}
}

func (c *chaos) tried(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.models[i].tried = time.Now()
}

// touched records a touch, which may not be sent until the request in flight has finished.
func (c *chaos) touched(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.models[i].tried = time.Now().Add(2 * requestTimeout)
}

func (c *chaos) silence(i int, quiet bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quiet[i] = quiet
}

// write applies a transaction of the session. It counts as a renewal only if the session had time left, because its
// expiry may otherwise already be in flight.
func (c *chaos) write(i int, begin time.Time) {
	r, err := c.apply(&znode.Txn{Session: new(key(i)), Ops: []znode.Op{znode.CheckOp(znode.Root)}})
	c.mu.Lock()
	left := begin.Sub(c.models[i].acked) < c.models[i].timeout
	c.mu.Unlock()
	if err == nil && r.Code == znode.OK && left {
		c.ack(i, begin, 0)
	}
}

// injectFault injects or clears one random fault.
func (c *chaos) injectFault() {
	m := c.members[c.intn(len(c.members))]
	c.fake.mu.Lock()
	if c.leader != nil && c.intn(2) == 0 {
		m = c.leader
	}
	c.fake.mu.Unlock()
	switch c.intn(10) {
	case 0, 1:
		c.lead(c.intn(len(c.members)))
	case 2:
		c.depose(false)
		c.lead(c.intn(len(c.members)))
	case 3:
		m.set(func(m *member) { m.cut = !m.cut })
	case 4:
		at := []string{"", "term", "confirm", "confirmed", "propose"}[c.intn(5)]
		m.set(func(m *member) {
			if m.stalled == nil {
				m.stalled, m.stallAt = make(chan struct{}), at
			}
		})
	case 5:
		m.wake()
	case 6:
		how := c.intn(3)
		m.set(func(m *member) {
			m.confirm = func(ctx context.Context) error {
				if how > 0 {
					sleep(ctx, time.Duration(how)*time.Second)
				}
				return command.ErrNoLeader
			}
		})
	case 7:
		m.set(func(m *member) { m.confirm, m.propose = nil, nil })
	case 8:
		m.set(func(m *member) { m.propose = c.unreliablePropose(m) })
	case 9: // The member briefly appears to lose leadership.
		var was uint64
		m.set(func(m *member) { was, m.term = m.term, 0 })
		time.Sleep(2 * tick)
		c.fake.mu.Lock()
		if c.leader == m && c.fake.term == was {
			m.set(func(m *member) { m.term = was })
		}
		c.fake.mu.Unlock()
	}
}

// unreliablePropose returns a Propose function that randomly succeeds, fails, hangs or reports an unknown outcome.
func (c *chaos) unreliablePropose(m *member) func(context.Context, *znode.Txn) (*znode.Result, error) {
	return func(ctx context.Context, txn *znode.Txn) (*znode.Result, error) {
		sleep(ctx, time.Duration(c.intn(int(time.Second))))
		switch c.intn(5) {
		case 0:
			return nil, command.ErrNoLeader
		case 1:
			return nil, command.ErrUnknown
		case 2: // The transaction is applied later.
			late := time.Duration(c.intn(int(3 * time.Second)))
			c.wg.Go(func() { time.Sleep(late); _, _ = c.apply(txn) })
			return nil, command.ErrUnknown
		case 3:
			<-ctx.Done()
			return nil, command.ErrUnknown
		}
		return c.apply(txn)
	}
}

// wake resumes a member if it is stalled.
func (m *member) wake() {
	m.set(func(m *member) {
		if m.stalled != nil {
			close(m.stalled)
			m.stalled = nil
		}
	})
}

// heal clears all faults and elects a leader.
func (c *chaos) heal() {
	c.set(func(m *member) { m.cut, m.confirm, m.propose = false, nil, nil })
	for _, m := range c.members {
		m.wake()
	}
	c.fake.mu.Lock()
	leader := c.leader
	for _, m := range c.members {
		m.set(func(m *member) {
			if m != leader {
				m.term = 0
			}
		})
	}
	c.fake.mu.Unlock()
	c.lead(c.intn(len(c.members)))
}

// Under random faults, no session expires within its timeout of an acknowledged renewal, and keepalives report the true
// status. Once the cluster is healthy, silent sessions expire on time.
func TestLeasesMatchTheModelUnderRandomFaults(t *testing.T) {
	tier.Slow(t)
	acks, ends := 0, 0
	for _, seed := range tier.SeedRange(t, 60) {
		inVirtualTime(t, func(t *testing.T) {
			f := clusterWithLeader(t, 3)
			defer f.close()
			c := &chaos{fake: f, seed: seed, stop: make(chan struct{}), rng: rand.New(rand.NewPCG(seed, 7))}
			f.set(func(m *member) { m.latency = time.Duration(c.intn(int(maxLatency))) })
			for i := range c.models {
				c.models[i] = sessionModel{timeout: 500*time.Millisecond + time.Duration(c.intn(int(5*time.Second))).Truncate(time.Millisecond), acked: time.Now(), tried: time.Now()}
				f.open(i, c.models[i].timeout)
				c.wg.Go(func() { c.client(i); c.silence(i, true) })
			}
			for range faultRounds {
				for range 15 {
					time.Sleep(time.Duration(c.intn(int(time.Second))))
					c.injectFault()
					c.check(time.Time{})
				}
				c.heal()
				for healthySince := time.Now(); time.Since(healthySince) < 12*time.Second; {
					time.Sleep(tick)
					c.check(healthySince)
				}
			}
			close(c.stop)
			c.wg.Wait()
			healthySince := time.Now()
			time.Sleep(recoveryTime + 10*time.Second)
			c.check(healthySince)
			acks += c.acks
			ends += len(f.ended())
		})
	}
	t.Logf("%d renewals acknowledged, %d of %d sessions ended", acks, ends, 60*modelSessions)
}
