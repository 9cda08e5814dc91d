package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"holt/internal/base/background"
)

const (
	// maxPendingCloses bounds the sessions that a client closes in the background. Further ones are left to expire.
	maxPendingCloses = 10_000
	// maxConcurrentCloses bounds those of them that send requests at the same time.
	maxConcurrentCloses = 8
	// closeRotationGrace is how long a close outlasts a rejected login, whose file may be about to be replaced.
	closeRotationGrace = time.Minute
)

// pendingCloses holds the sessions whose close has not been answered. They would not simply expire during an outage: the
// next leader grants every session a full timeout, for which its locks would stay blocked.
type pendingCloses struct {
	slots   chan struct{} // holds a value for each close that is sending requests
	running sync.WaitGroup

	mu  sync.Mutex         // guards ids
	ids map[SessionID]bool // nil once the client is closed
}

// isUnanswered reports whether a close has failed without a decision of the cluster.
func isUnanswered(err error) bool {
	canceled := err != nil && CodeOf(err) == ""
	return canceled || IsOutage(err) && CodeOf(err) != SessionExpired
}

// mayBeRotating reports whether err rejects a login that has worked before and that is read from a file.
func (c *Client) mayBeRotating(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && c.credentials.mayRotate(e) && c.credentials.accepted.Load()
}

// closeLater repeats the close of a session in the background, until it is answered or the client is closed.
func (c *Client) closeLater(id SessionID) {
	p := &c.closes
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ids == nil || p.ids[id] || len(p.ids) >= maxPendingCloses {
		return
	}
	p.ids[id] = true
	p.running.Go(func() {
		p.slots <- struct{}{}
		c.closeUntilAnswered(c.lifetime, id)
		<-p.slots
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.ids, id)
	})
}

func (c *Client) closeUntilAnswered(ctx context.Context, id SessionID) {
	var rejected time.Time
	for ctx.Err() == nil {
		switch err := c.endSession(ctx, string(id)); {
		case isUnanswered(err):
		case !c.mayBeRotating(err):
			return
		case rejected.IsZero():
			rejected = time.Now()
		case time.Since(rejected) >= closeRotationGrace:
			return
		}
		background.Sleep(ctx, maxBackoff)
	}
}

// wait refuses further sessions, and waits for the goroutines. The client's lifetime must have ended.
func (p *pendingCloses) wait() {
	p.mu.Lock()
	p.ids = nil
	p.mu.Unlock()
	p.running.Wait()
}
