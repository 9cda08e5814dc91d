// Package logthrottle keeps a recurring event from flooding the log. An event is logged as a warning at most once per
// interval, and otherwise at the debug level.
package logthrottle

import (
	"log/slog"
	"sync"
	"time"
)

// Throttle chooses the log level of events. Events with different keys do not affect each other. It never forgets a key,
// so the keys must come from a small set, and never from a client's input.
//
// A Throttle is safe for concurrent use. Set its exported fields before the first call of Record.
type Throttle[K comparable] struct {
	// Interval is the minimum time between two warnings with the same key.
	Interval time.Duration
	// NotBefore, if set, is the earliest time for any warning.
	NotBefore time.Time

	mu   sync.Mutex // guards keys
	keys map[K]history
}

// history describes the events with one key.
type history struct {
	nextWarning time.Time // the earliest time for the next warning
	count       int       // the events since the last warning
}

// Record counts an event and returns the level at which to log it, either slog.LevelWarn or slog.LevelDebug. times is the
// number of events with this key since the last warning, including this one.
func (t *Throttle[K]) Record(key K) (level slog.Level, times int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys = map[K]history{}
	}
	h := t.keys[key]
	h.count++
	now := time.Now()
	if now.Before(h.nextWarning) || now.Before(t.NotBefore) {
		t.keys[key] = h
		return slog.LevelDebug, h.count
	}
	t.keys[key] = history{nextWarning: now.Add(t.Interval)}
	return slog.LevelWarn, h.count
}
