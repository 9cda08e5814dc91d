package service

import (
	"sync"
	"time"
)

// sharedTimer times many waits of the same length. It is much cheaper than a context with a timeout for each.
type sharedTimer struct {
	mu      sync.Mutex // guards the fields below
	started time.Time
	expired chan struct{}
}

// after returns a channel that is closed after d, or up to 2 % earlier. All calls must pass the same d.
func (t *sharedTimer) after(d time.Duration) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.expired == nil || time.Since(t.started) > d/50 {
		expired := make(chan struct{})
		time.AfterFunc(d, func() { close(expired) })
		t.started, t.expired = time.Now(), expired
	}
	return t.expired
}
