package sessions

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// sessionLoad renews many sessions, some of which stop renewing.
type sessionLoad struct {
	*fake
	rng      *rand.Rand
	timeout  []time.Duration
	next     []time.Time // when each session is next renewed
	silent   []time.Time // when each session stops renewing, or zero for never
	wg       sync.WaitGroup
	mu       sync.Mutex  // guards the fields below
	from, to []time.Time // when the last renewal was sent and acknowledged
}

func (c *sessionLoad) step(now time.Time) {
	due := make([][]int, len(c.members))
	for i := range c.next {
		if now.Before(c.next[i]) || !c.silent[i].IsZero() && now.After(c.silent[i]) {
			continue
		}
		m := c.rng.IntN(len(due))
		due[m] = append(due[m], i)
		c.next[i] = now.Add(c.timeout[i]/8 + time.Duration(c.rng.Int64N(int64(c.timeout[i]*5/8))))
	}
	for m, sessions := range due {
		for len(sessions) > 0 {
			n := min(len(sessions), 1+c.rng.IntN(400))
			batch := sessions[:n]
			c.wg.Go(func() { c.renew(m, batch) })
			sessions = sessions[n:]
		}
	}
}

func (c *sessionLoad) renew(m int, sessions []int) {
	keys := make([]znode.SessionKey, len(sessions))
	for at, i := range sessions {
		keys[at] = key(i)
	}
	begin := time.Now()
	leases, err := c.members[m].leases.Keepalive(c.Context(), keys)
	if err != nil {
		c.Errorf("Keepalive() of %d sessions on member %d = %v, want nil", len(keys), m, err)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, i := range sessions {
		if !leases[at].Alive {
			c.Errorf("session %d with timeout %v has ended, although it was renewed %v ago", i, c.timeout[i], begin.Sub(c.from[i]))
			continue
		}
		c.from[i], c.to[i] = begin, time.Now()
	}
}

// Renewed sessions stay alive and silent ones expire on time. Each member sends the leader at most one request per batchGap.
func TestHundredThousandSessions(t *testing.T) {
	tier.Long(t)
	const sessions, period = 100_000, 20 * time.Second
	inVirtualTime(t, func(t *testing.T) {
		f := clusterWithLeader(t, 3)
		defer f.close()
		f.set(func(m *member) { m.latency = 2 * time.Millisecond })
		c := &sessionLoad{fake: f, rng: rand.New(rand.NewPCG(1, 2))}
		for i := range sessions {
			c.timeout = append(c.timeout, 8*time.Second+time.Duration(c.rng.Int64N(int64(12*time.Second))))
			f.open(i, c.timeout[i])
			c.next = append(c.next, time.Now().Add(time.Duration(c.rng.Int64N(int64(c.timeout[i]/2)))))
			c.from, c.to, c.silent = append(c.from, time.Now()), append(c.to, time.Now()), append(c.silent, time.Time{})
			if i%3 == 0 {
				c.silent[i] = time.Now().Add(time.Duration(c.rng.Int64N(int64(period))))
			}
		}
		begin := time.Now()
		for time.Since(begin) < period+21*time.Second {
			time.Sleep(tick)
			c.step(time.Now())
		}
		c.wg.Wait()
		for i := range sessions {
			switch at := f.endOf(i); {
			case c.silent[i].IsZero() && !at.IsZero():
				t.Fatalf("session %d ended although its client kept renewing it", i)
			case c.silent[i].IsZero():
			case at.Sub(c.from[i]) < c.timeout[i] || at.Sub(c.to[i]) > c.timeout[i]+time.Second:
				t.Fatalf("session %d with the timeout %v ended = %t, %v after its renewal was sent and %v after it was acknowledged, want it to end within a second after its timeout",
					i, c.timeout[i], !at.IsZero(), at.Sub(c.from[i]), at.Sub(c.to[i]))
			}
		}
		f.checkRequests(begin)
	})
}

func (f *fake) set(change func(m *member)) {
	for _, m := range f.members {
		m.set(change)
	}
}

// checkRequests checks the size and the spacing of each member's requests.
func (f *fake) checkRequests(since time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last, keys := make(map[*member]time.Time), 0
	for _, a := range f.requests {
		if a.keys > MaxBatch {
			f.Errorf("a request from member %s had %d sessions, want at most %d", a.from.name, a.keys, MaxBatch)
		}
		// Requests are recorded on arrival, and all have the same latency.
		if gap := a.at.Sub(last[a.from]); gap < batchGap {
			f.Errorf("two requests from member %s were %v apart, want at least %v", a.from.name, gap, batchGap)
		}
		last[a.from] = a.at
		keys += a.keys
	}
	f.Logf("%d requests for %d sessions in %v", len(f.requests), keys, time.Since(since))
}
