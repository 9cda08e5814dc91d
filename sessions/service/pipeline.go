package service

import (
	"context"
	"sync"
	"time"

	"holt/raftfsm/znode"
)

// pipelineBatches is the number of batches that a Pipeline has: one is being filled, one is being applied, one waits
// for its responses to be written, and one is being written. When none is free, Add blocks, and with it the client.
const pipelineBatches = 4

// Pipeline applies the writes of one connection in the order in which they were added, without a round trip for each.
// It has one batch in flight and fills the next in the meantime, so the order does not depend on how proposals are
// forwarded or retried. After a batch fails or has an unknown outcome, nothing more is proposed.
//
// Three goroutines use a Pipeline: one calls Add, Flush and Close, one calls Run, and one receives from Done. T is the
// protocol's description of a request, which is handed back with its outcome.
type Pipeline[T any] struct {
	service    *Service
	caller     *Caller
	beforeWait func()

	mu      sync.Mutex // guards filling, closed and reason
	filling *Batch[T]
	closed  bool  // whether Add accepts no more requests
	reason  error // the first reason given for the end

	stopOnce sync.Once
	stopped  chan struct{}  // closed when nothing more may be proposed
	flushed  chan struct{}  // tells Run to take the batch that is being filled
	taken    chan struct{}  // tells Add that there is a new batch to fill
	free     chan *Batch[T] // has room for all batches
	done     chan *Batch[T] // closed by Run
}

// NewPipeline returns a Pipeline for the caller's writes, and renews the caller's session. Add calls beforeWait
// whenever it is about to block.
func NewPipeline[T any](s *Service, c *Caller, beforeWait func()) *Pipeline[T] {
	c.Identity.Who() // Fill the cache before several goroutines share the Caller.
	if c.Session != nil {
		s.touchUnlessRefused(*c.Session)
	}
	p := &Pipeline[T]{
		service: s, caller: c, beforeWait: beforeWait, filling: &Batch[T]{service: s},
		stopped: make(chan struct{}), flushed: make(chan struct{}, 1), taken: make(chan struct{}, 1),
		free: make(chan *Batch[T], pipelineBatches), done: make(chan *Batch[T], 1),
	}
	for range pipelineBatches - 1 {
		p.free <- &Batch[T]{service: s}
	}
	return p
}

// Add appends a request that holds size bytes of memory, and reports whether the pipeline accepted it. ops and key are
// as for Write. A request without ops, such as a malformed one, only keeps its place among the responses.
func (p *Pipeline[T]) Add(request T, size int, key string, ops []znode.Op) bool {
	txn := znode.Txn{Ops: ops}
	if len(ops) > 0 {
		p.caller.bind(&txn, key, nil)
	}
	for {
		p.mu.Lock()
		closed := p.closed
		added := !closed && p.filling.add(request, size, &txn)
		p.mu.Unlock()
		if closed || added {
			return added
		}
		p.Flush()
		p.beforeWait()
		select {
		case <-p.taken:
		case <-p.stopped:
			return false
		}
	}
}

// Flush makes the requests added so far eligible to be proposed. Call it before waiting for more input.
func (p *Pipeline[T]) Flush() { signal(p.flushed) }

// Close ends the input. The requests added so far are still applied. reason is nil if the input ended normally.
func (p *Pipeline[T]) Close(reason error) {
	p.mu.Lock()
	p.closed = true
	if p.reason == nil {
		p.reason = reason
	}
	p.mu.Unlock()
	p.Flush()
}

// Stop is like Close, but drops the requests that have not been proposed yet. Any goroutine may call it.
func (p *Pipeline[T]) Stop(reason error) {
	p.stopOnce.Do(func() {
		close(p.stopped)
		p.Close(reason)
	})
}

// Err returns the first reason that was given for the end of the pipeline, or the error of the batch that failed.
func (p *Pipeline[T]) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reason
}

// Done delivers the finished batches in order, and is closed when Run returns. The receiver must drain it, and pass
// each batch to Release.
func (p *Pipeline[T]) Done() <-chan *Batch[T] { return p.done }

// Release makes a finished batch available for reuse.
func (p *Pipeline[T]) Release(b *Batch[T]) {
	b.reset()
	p.free <- b
}

// Run applies batches until the pipeline is stopped, or closed and empty. It takes no context, because a batch in
// flight cannot be withdrawn.
func (p *Pipeline[T]) Run() {
	defer close(p.done)
	for b := p.next(); b != nil; b = p.next() {
		if len(b.txns) > 0 {
			b.results, b.err = p.service.applyInOrder(p.caller, b.txns, p.stopped)
		}
		if b.err != nil {
			p.Stop(b.err)
		}
		p.done <- b
	}
}

// next waits for the next batch to apply. It returns nil if there will be none.
func (p *Pipeline[T]) next() *Batch[T] {
	var empty *Batch[T]
	select {
	case empty = <-p.free:
	case <-p.stopped:
	}
	for !isClosed(p.stopped) {
		p.mu.Lock()
		b, closed := p.filling, p.closed
		if len(b.requests) > 0 {
			p.filling = empty
			p.mu.Unlock()
			signal(p.taken)
			return b
		}
		p.mu.Unlock()
		if closed {
			break
		}
		<-p.flushed // Stop signals it too.
	}
	return nil
}

// applyInOrder proposes the transactions of one batch, and retries transient errors until stop is closed.
func (s *Service) applyInOrder(c *Caller, txns []znode.Txn, stop <-chan struct{}) (results []*znode.Result, err error) {
	if s.audit != nil {
		defer func() { s.auditBatch(c, txns, results, err) }()
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.settings.WriteWait)
	defer cancel()
	if err := s.prepare(ctx, c, txns, false); err != nil { // Proposing a transaction again would break the order.
		return nil, err
	}
	return s.proposeWithRetries(ctx, c, txns, &retryPolicy{
		firstPause: 5 * time.Millisecond, maxPause: 200 * time.Millisecond, limit: s.settings.WriteWait, stop: stop,
	})
}

// signal sends on a channel of capacity one, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
