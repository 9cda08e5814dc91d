package socket

import (
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// nudgeInterval is how often the urgent connections are read while the others are busy.
	nudgeInterval = 20 * time.Millisecond
	// readsPerClockCheck is the mean number of reads after which one checks whether that interval has passed.
	readsPerClockCheck = 16
)

// urgent holds the open connections from WrapUrgent. It is global, like the poller whose queue they share.
var urgent = urgentConns{started: time.Now(), open: map[*conn]struct{}{}}

type urgentConns struct {
	started time.Time
	due     atomic.Int64 // the time of the next nudge, in nanoseconds after started

	mu   sync.Mutex // guards open
	open map[*conn]struct{}
}

// WrapUrgent is like Wrap, for one of a few connections whose input must not wait behind that of the others. The result must
// be closed.
//
// The kernel reports ready sockets in the order in which they became ready, and a busy process collects only 128 of them
// every 10 ms. When 10,000 clients send a request at once, a heartbeat would therefore be noticed almost a second late. So
// the reads of other connections regularly make the urgent ones try theirs again. An idle process does no additional work.
func WrapUrgent(c net.Conn) net.Conn {
	w, ok := Wrap(c).(*conn)
	if !ok {
		return c
	}
	w.urgent = true
	urgent.mu.Lock()
	defer urgent.mu.Unlock()
	urgent.open[w] = struct{}{}
	return w
}

func (u *urgentConns) remove(c *conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.open, c)
}

// nudgeIfDue is called after each read of a connection that is not urgent.
func (u *urgentConns) nudgeIfDue() {
	if rand.Uint32N(readsPerClockCheck) != 0 {
		return
	}
	now, due := time.Since(u.started), u.due.Load()
	if int64(now) < due || !u.due.CompareAndSwap(due, int64(now+nudgeInterval)) {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for c := range u.open {
		c.in.deadline.interrupt()
	}
}
