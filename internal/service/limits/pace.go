package limits

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"time"
)

const (
	// wakeCost and handshakeCost are the approximate CPU time for serving a client that was woken, and for a TLS handshake.
	wakeCost      = 30 * time.Microsecond
	handshakeCost = 2 * time.Millisecond
	// minTurn is the work that a loop may always start before it lets that work run. It amounts to fewer than 61 goroutines,
	// because a goroutine that yields may get its next turn after that many others.
	minTurn = 32 * wakeCost
	// maxTurn limits that work on a busy member. It is a tenth of the time that a leader may go without contact by default.
	maxTurn = 40 * time.Millisecond
)

// Pacer slows down a loop that wakes or starts a goroutine for each of many clients. The zero value is ready to use. It is
// not safe for concurrent use.
//
// Go's scheduler has no priorities. If thousands of goroutines became runnable at once, Raft's heartbeats would wait behind
// them until the cluster replaced its leader. So the loop yields regularly. On a busy member that takes long, and a fixed
// number of clients per turn would leave the rest waiting until their sessions expired. The loop may therefore start as
// much work as others have done during its last pause.
type Pacer struct {
	paused  time.Duration // how long others have worked during the last pause
	started time.Duration // the cost of the work that was started since then
}

// Step must be called in each iteration of the loop. The caller must hold no lock that the clients need.
func (p *Pacer) Step() { p.spend(wakeCost) }

func (p *Pacer) spend(cost time.Duration) {
	if p.started += cost; p.started < min(max(p.paused, minTurn), maxTurn) {
		return
	}
	runtime.Gosched() // The loop's own work runs first. If it counted, each turn would make the next one longer.
	begun := time.Now()
	runtime.Gosched()
	p.paused, p.started = time.Since(begun), 0
}

// Turnstile paces goroutines that are woken by the network instead of a loop, such as TLS handshakes. They sleep until
// the scheduler has run those ahead of them. Nothing is held afterwards, so a slow client delays no other.
type Turnstile struct {
	passing chan struct{} // capacity 1; guards pacer, and serves in the order of arrival
	pacer   Pacer
}

// NewTurnstile returns a Turnstile at which nobody waits.
func NewTurnstile() *Turnstile { return &Turnstile{passing: make(chan struct{}, 1)} }

// Pass waits for the caller's turn, or returns the error of ctx.
func (t *Turnstile) Pass(ctx context.Context) error {
	select {
	case t.passing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	t.pacer.spend(handshakeCost)
	<-t.passing
	return nil
}

const (
	// pacedRejectionsPerRequest bounds the rejections that wait for their turn, as a multiple of the limit of Requests.
	pacedRejectionsPerRequest = 5
	// maxRejectionWait bounds that wait. Half of it is jitter, so that the rejections of a burst do not all end at once.
	maxRejectionWait = 10 * time.Second
)

// RejectPaced is like Reject, but lets admitted work run first if the client holds at least half of the pool. Otherwise
// thousands of its callers that retry at once would keep the CPUs busy, and other clients' renewals would wait for them.
func (c *Claim) RejectPaced(ctx context.Context, p Pool) error {
	t, err := c.table, c.Reject(p)
	if full, _ := errors.AsType[*FullError](err); 2*full.held < full.limit {
		return err
	}
	defer t.pacedRejections.Add(-1)
	if t.pacedRejections.Add(1) > pacedRejectionsPerRequest*t.Limit(Requests) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, maxRejectionWait-rand.N(maxRejectionWait/2))
	defer cancel()
	_ = t.rejections.Pass(ctx) // The request is rejected either way.
	return err
}
