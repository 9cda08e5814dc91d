package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"holt/internal/base/background"
)

const (
	errorPause = 20 * time.Millisecond // a client's delay after an error, to avoid flooding a failing server
	drainTime  = 5 * time.Second       // how long to wait for the last responses of a turn
)

// requestFunc appends a random request for host to out.
type requestFunc func(out []byte, host string, rnd *rand.Rand) []byte

// clientPool is a set of clients, each with its own connection that stays open between turns.
type clientPool struct {
	clients []*worker
}

type worker struct {
	conn
	rnd      *rand.Rand
	make     requestFunc
	latency  histogram
	errs     int64
	firstErr error // the first error
}

// newClientPool spreads n clients over hosts. They connect on first use.
func newClientPool(n int, hosts []host, make requestFunc) *clientPool {
	c := &clientPool{}
	for i := range n {
		c.clients = append(c.clients, &worker{host: hosts[i%len(hosts)], make: make,
			rnd: rand.New(rand.NewPCG(uint64(i), 1))})
	}
	return c
}

// run runs all clients for d or until ctx is done, and returns their combined results.
func (c *clientPool) run(ctx context.Context, d time.Duration) sample {
	var all sync.WaitGroup
	began := time.Now()
	end := began.Add(d)
	for _, w := range c.clients {
		all.Go(func() { w.run(ctx, end) })
	}
	all.Wait()
	s := sample{took: time.Since(began)}
	for _, w := range c.clients {
		s.merge(w)
	}
	return s
}

func (c *clientPool) close() {
	for _, w := range c.clients {
		w.close()
	}
}

func (w *worker) run(ctx context.Context, end time.Time) {
	w.latency, w.errs, w.firstErr = histogram{}, 0, nil
	deadline := end.Add(drainTime)
	w.setDeadline(deadline)
	for now := time.Now(); now.Before(end) && ctx.Err() == nil; {
		w.out = w.make(w.out[:0], w.host.headers(), w.rnd)
		err := w.roundTrip(deadline)
		after := time.Now()
		if err == nil {
			w.latency.add(after.Sub(now))
			now = after
			continue
		}
		w.errs++
		if w.firstErr == nil {
			w.firstErr = err
		}
		background.Sleep(ctx, errorPause)
		now = time.Now()
	}
}

// sample holds the results of one or more turns.
type sample struct {
	lat      histogram
	took     time.Duration
	errors   int64
	firstErr error // the first error
}

func (s *sample) merge(w *worker) {
	s.lat.merge(&w.latency)
	s.errors += w.errs
	s.firstErr = preferredError(s.firstErr, w.firstErr)
}

func (s *sample) add(o sample) {
	s.lat.merge(&o.lat)
	s.took += o.took
	s.errors += o.errors
	s.firstErr = preferredError(s.firstErr, o.firstErr)
}

// perSecond returns the rate of successful operations.
func (s *sample) perSecond() float64 {
	if s.took <= 0 {
		return 0
	}
	return float64(s.lat.n) / s.took.Seconds()
}

// preferredError returns the earlier error a, unless a is nil or only b is a statusError, which is more informative
// than a connection error.
func preferredError(a, b error) error {
	var refused *statusError
	if a == nil || !errors.As(a, &refused) && errors.As(b, &refused) {
		return b
	}
	return a
}
