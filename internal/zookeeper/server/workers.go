package server

import (
	"sync"
)

// maxIdleWorkers limits the goroutines that wait to become an executor. Further ones exit when their work is done.
const maxIdleWorkers = 256

// workerPool provides the goroutines that act as executors. Reusing them saves growing a new stack for each write.
// There is at most one busy worker for each connection.
type workerPool struct {
	wg sync.WaitGroup

	mu      sync.Mutex   // guards the fields below
	idle    []chan *conn // a stack, so that the same few workers are used; each channel has capacity 1
	stopped bool
}

// run calls c.executeQueued on another goroutine. It does not block.
func (p *workerPool) run(c *conn) {
	p.mu.Lock()
	last := len(p.idle) - 1
	if last < 0 {
		p.mu.Unlock()
		p.wg.Go(func() { p.work(c) })
		return
	}
	worker := p.idle[last]
	p.idle = p.idle[:last]
	p.mu.Unlock()
	worker <- c
}

func (p *workerPool) work(c *conn) {
	next := make(chan *conn, 1)
	for ; c != nil; c = <-next {
		c.executeQueued()
		p.mu.Lock()
		if p.stopped || len(p.idle) == maxIdleWorkers {
			close(next)
		} else {
			p.idle = append(p.idle, next)
		}
		p.mu.Unlock()
	}
}

// stop waits for all workers to exit. All connections must have been released.
func (p *workerPool) stop() {
	p.mu.Lock()
	p.stopped = true
	for _, worker := range p.idle {
		close(worker)
	}
	p.idle = nil
	p.mu.Unlock()
	p.wg.Wait()
}
