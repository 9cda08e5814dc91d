package watch

import (
	"runtime"
	"sync"
)

const (
	// pushBatch is the number of subscriptions that a worker takes from the queue at a time.
	pushBatch = 64
	// maxPushedEvents is the size of the largest message that a worker delivers. A larger one wakes its subscribers, so
	// that the time that they spend on it does not delay other subscriptions.
	maxPushedEvents = 16
)

// SetPush makes the hub announce new messages by calling push instead of signaling Ready. When thousands of
// subscriptions receive a message, that is much cheaper than waking a goroutine for each.
//
// push runs on a worker that all subscriptions share, so it must never block. It either calls Take and returns true, or
// returns false, in which case Ready is signaled. Ready is also still signaled in unusual cases, such as a subscription
// that is behind. Calls of push may overlap and may follow Close, so the subscriber must synchronize them.
func (s *Subscription) SetPush(push func() (delivered bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.push = push
}

// pushQueue holds the subscriptions whose push functions are due, and runs the workers that call them. Workers exist
// only while the queue is not empty.
type pushQueue struct {
	running sync.WaitGroup

	mu      sync.Mutex      // guards the fields below
	queue   []*Subscription // oldest first; bounded because Subscription.pushDue admits each subscription once
	workers int
}

// add appends subscriptions and starts a worker for each batch. It leaves one CPU free, if there are several, so that
// replication and requests continue during a large fan-out.
func (q *pushQueue) add(due []*Subscription) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = append(q.queue, due...)
	for q.workers*pushBatch < len(q.queue) && (q.workers == 0 || q.workers < runtime.GOMAXPROCS(0)-1) {
		q.workers++
		q.running.Go(q.work)
	}
}

func (q *pushQueue) work() {
	var batch [pushBatch]*Subscription
	for n := q.take(batch[:]); n > 0; n = q.take(batch[:]) {
		for _, s := range batch[:n] {
			s.runPush()
		}
	}
}

// take moves the oldest subscriptions to batch and returns their number. If there are none, the worker must exit.
func (q *pushQueue) take(batch []*Subscription) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := copy(batch, q.queue)
	clear(q.queue[:n])
	q.queue = q.queue[n:]
	if n == 0 {
		q.queue = nil
		q.workers--
	}
	return n
}

func (s *Subscription) runPush() {
	s.mu.Lock()
	push := s.push
	s.pushDue = false
	s.mu.Unlock()
	if !push() {
		signal(s.ready)
	}
}
