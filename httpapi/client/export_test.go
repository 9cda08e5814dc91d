package client

import (
	"context"
	"time"

	"github.com/r3labs/sse/v2"
)

// UseNetwork puts the built-in connections of a new client on a simulated network.
func UseNetwork(c *Client, lookup func(context.Context, string) ([]string, error), dial dialFunc) {
	c.credentials.names.lookupHost = lookup
	c.credentials.current().pools.dialAddress = dial
}

// SimulatePause lets the session's lease shrink by d without running any timer, as a pause of the process does.
func SimulatePause(s *Session, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = s.deadline.Add(-d)
}

// NewReadAhead returns the functions with which a connection passes its events to the caller.
func NewReadAhead() (add func(*sse.Event), take func() *sse.Event) {
	r := newReadAhead()
	return r.add, r.take
}
