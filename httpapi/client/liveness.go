package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/certs"
)

const (
	// DefaultSilenceTimeout is the default of Config.SilenceTimeout. It is a third of the default session timeout.
	DefaultSilenceTimeout = 10 * time.Second
	// minSilenceTimeout keeps very short timeouts from flooding a member with probes.
	minSilenceTimeout = 100 * time.Millisecond
)

// Reasons for which a monitor aborts the requests that wait at its member.
var (
	errUnresponsive = errors.New("the member stopped responding")
	errNotReady     = errors.New("the member is not ready, but another member is") // It is probably cut off from the quorum.
)

var errProbeTimeout = errors.New("a health check timed out")

// monitors tracks the endpoints at which requests are waiting.
//
// A long poll or an idle stream cannot tell a frozen member from one that has nothing to report. Instead of shortening
// every wait, the client probes the member with GET /readyz. All requests that wait at one endpoint with the same
// silence timeout share a monitor, so the cost does not grow with their number.
type monitors struct {
	mu     sync.RWMutex // guards active and the waiters field of its monitors
	active map[monitorKey]*monitor
}

type monitorKey struct {
	endpoint string
	timeout  time.Duration
}

// monitor probes one endpoint for as long as requests wait there.
type monitor struct {
	monitorKey
	waiters int
	heard   atomic.Bool     // whether the endpoint has sent anything since the current probe started
	ctx     context.Context // canceled when the waiters must move, or when the last one has left
	cancel  context.CancelCauseFunc
	stopped chan struct{} // closed when the probing goroutine has exited
}

// silenceTimeout returns how quickly a waiting request of the session must detect a silent member. The session may be nil.
func (c *shared) silenceTimeout(session *sessionRef) time.Duration {
	timeout := c.silence
	if session.isRenewedHere() {
		timeout = min(timeout, session.timeout/3)
	}
	return max(timeout, minSilenceTimeout)
}

// monitorEndpoint calls abort within timeout if the endpoint stops responding, or if it is not ready while another
// member is. The caller must call release when its request has ended.
func (c *shared) monitorEndpoint(endpoint string, timeout time.Duration, abort context.CancelCauseFunc) (release func()) {
	key := monitorKey{endpoint, timeout}
	c.monitors.mu.Lock()
	m := c.monitors.active[key]
	if m == nil || m.ctx.Err() != nil {
		m = &monitor{monitorKey: key, stopped: make(chan struct{})}
		m.ctx, m.cancel = context.WithCancelCause(context.Background())
		c.monitors.active[key] = m
		go c.runMonitor(m)
	}
	m.waiters++
	c.monitors.mu.Unlock()

	stop := context.AfterFunc(m.ctx, func() { abort(context.Cause(m.ctx)) })
	return func() {
		stop()
		c.monitors.mu.Lock()
		m.waiters--
		last := m.waiters == 0
		if last && c.monitors.active[key] == m {
			delete(c.monitors.active, key)
		}
		c.monitors.mu.Unlock()
		if last {
			m.cancel(nil)
			<-m.stopped
		}
	}
}

// heardFrom records that an endpoint has responded. An overloaded member that is slow to answer a probe but still
// serves other requests keeps its waiters: moving them all would only add to the load.
func (c *shared) heardFrom(endpoint string) {
	c.monitors.mu.RLock()
	for _, m := range c.monitors.active {
		if m.endpoint == endpoint {
			m.heard.Store(true)
		}
	}
	c.monitors.mu.RUnlock()
	c.discoverAt(endpoint)
}

// runMonitor probes the endpoint until the monitor is canceled, or cancels it when the waiters must move.
func (c *shared) runMonitor(m *monitor) {
	defer close(m.stopped)
	// A member may freeze right after a probe. The pause and the next probe together must take less than the timeout.
	interval := m.timeout / 20 * 9
	tick := time.NewTicker(interval)
	defer tick.Stop()
	alternative := m.endpoint
	for {
		select {
		case <-tick.C:
		case <-m.ctx.Done():
			return
		}
		m.heard.Store(false)
		sent := time.Now()
		ready, err := c.probe(m.ctx, m.endpoint, interval)
		switch {
		case m.ctx.Err() != nil:
			return
		case err != nil && !m.heard.Load():
			c.avoid(m.endpoint, sent)
			m.cancel(fmt.Errorf("%w: %w", errUnresponsive, err))
			return
		case err == nil && !ready:
			// During an election no member is ready, and moving would gain nothing. Try one other member per interval.
			if alternative = c.endpoints.after(alternative); alternative == m.endpoint {
				alternative = c.endpoints.after(alternative)
			}
			c.discardConnections(m.endpoint, sent, true) // The other member may be behind the same endpoint.
			if ready, _ := c.probe(m.ctx, alternative, interval); ready {
				c.moveCalls(m.endpoint, alternative, sent)
				c.returnIfConfirmed(&call{})
				m.cancel(errNotReady)
				return
			}
		}
	}
}

// probe reports whether an endpoint is ready to serve requests. An error means that it did not respond in time.
func (c *shared) probe(ctx context.Context, endpoint string, timeout time.Duration) (ready bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+"/readyz", nil)
	if err != nil {
		return false, err
	}
	res, err := c.credentials.current().http.Do(req)
	switch {
	case err != nil && certs.Explained(withoutURL(err)):
		return false, nil // The member is alive, and connections established before a certificate rotation still work.
	case errors.Is(err, context.DeadlineExceeded):
		// Do not wrap the error: callers would mistake it for the deadline of their own context.
		return false, fmt.Errorf("%w after %v", errProbeTimeout, timeout)
	case err != nil:
		return false, withoutURL(err)
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, maxProblem)) // so that the connection can be reused
	c.heardFrom(endpoint)
	// A proxy may refuse this route and still forward the others, but a success in place of a member may be a maintenance page.
	return res.StatusCode < http.StatusInternalServerError && !isForeignSuccess(res), nil
}
