package server

import (
	"errors"
	"io"
	"sync"
	"time"

	"holt/internal/base/socket"
	"holt/internal/service/limits"
)

const (
	// MaxQueuedRequestBytes limits the requests that wait for a connection's executor. At the limit, the connection is
	// not read, which blocks the client.
	MaxQueuedRequestBytes = 64 << 10
	// minQueuedRequestBytes is that limit while limits.Bytes is full. The pings behind a few requests must still be read.
	minQueuedRequestBytes = 4 << 10
	// MaxBacklogBytes limits the further requests that are read while the output is blocked, in order to reach the pings
	// behind them. They must also fit into limits.Bytes.
	MaxBacklogBytes = 16 << 20
	// minPooledQueueBytes is the size from which queued requests get a pooled buffer. They are charged only for their length,
	// so thousands of connections with one small write each must not hold such buffers during an election.
	minPooledQueueBytes = busyBufferBytes / 4
	// maxInlineBytes limits the requests that the reading goroutine executes by itself.
	maxInlineBytes = 4 << 10
)

var inlineBuffers = sync.Pool{New: func() any { return new([maxInlineBytes]byte) }}

// requestGroup is a sequence of complete frames that wait for the executor.
type requestGroup struct {
	frames  []byte
	arrived time.Duration // when the first frame was read
}

// readRequests reads and dispatches requests until the input ends, and then releases the connection. It returns early
// if another goroutine has taken over; see yieldReading.
func (c *conn) readRequests() {
	c.in.dataBytes = c.server.service.Settings().MaxDataBytes
	for {
		frames, err := c.in.next()
		if bad, ok := errors.AsType[badFrameError](err); ok {
			c.warn("closed a ZooKeeper connection because of an invalid request", "error", bad)
		}
		if err != nil {
			break
		}
		now := c.server.now()
		c.heard(now)
		waits, pings := c.countRequests(frames, now)
		if pings > 0 {
			c.notePings(pings)
		}
		if !waits {
			if executed, yielded := c.executeInline(frames, now); yielded {
				return
			} else if executed {
				continue
			}
		}
		if pings > 0 {
			c.letPingsOvertake()
		}
		if !c.enqueue(frames, now) {
			_, _ = io.Copy(io.Discard, c.socket) // The socket is closed, or closeAfterResponse has set a deadline.
			break
		}
	}
	c.server.release(c)
}

// heard records a sign of life from the client.
func (c *conn) heard(now time.Duration) {
	c.lastHeard.Store(int64(now))
	c.requestRenewal(now)
}

// noticeUnreadInput counts input that has newly reached the kernel as a sign of life, while the connection is not being read.
// Input that merely stays there does not count, because a frozen client leaves it behind too. Only Server.sweep calls it.
func (c *conn) noticeUnreadInput(now time.Duration) {
	if !c.unread.Load() {
		return
	}
	if n := socket.Unread(c.out.control); n != c.sweptInput {
		c.sweptInput = n
		c.heard(now)
	}
	c.signalChange() // Nothing else tells enqueue that limits.Bytes has room again.
}

// executeInline executes frames on the reading goroutine, unless they would have to wait for earlier requests or for
// admission. If yielded is true, the calling goroutine is no longer the reading one.
func (c *conn) executeInline(frames []byte, now time.Duration) (executed, yielded bool) {
	if len(frames) > maxInlineBytes {
		return false, false
	}
	counted := needsAdmission(frames)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.executing || counted && !c.claim.TryAcquire(limits.Requests, 1) {
		return false, false
	}
	c.executing = true
	c.mu.Unlock()
	buffer := inlineBuffers.Get().(*[maxInlineBytes]byte)
	frames = append(buffer[:0], frames...) // A new reading goroutine would overwrite the original.
	c.inline.Store(true)
	c.execute(frames, now)
	yielded = !c.inline.Swap(false)
	inlineBuffers.Put(buffer)
	if counted {
		c.claim.Release(limits.Requests, 1)
	}
	c.mu.Lock()
	c.executing = false
	c.changed.Broadcast()
	c.startExecutorLocked()
	return true, yielded
}

// yieldReading must be called before the executor waits for the client, for memory or long for a lease. If the executor
// is the reading goroutine, a new goroutine takes over the reading.
func (c *conn) yieldReading() {
	if c.inline.Swap(false) {
		go c.readRequests()
	}
}

// countRequests updates the statistics, and reports whether any of the requests may wait and how many are pings.
func (c *conn) countRequests(frames []byte, now time.Duration) (waits bool, pings int) {
	n, bytes := 0, len(frames)
	for ; len(frames) > 0; n++ {
		var frame []byte
		frame, frames = cutFrame(frames)
		op := opcodeOf(frame)
		waits = waits || op.waits()
		if isPing(frame) {
			pings++
		}
		c.server.stats.requests[op.index()].Add(1)
	}
	if n > pings {
		c.lastRequest.Store(int64(now))
	}
	c.received.Add(int64(n))
	c.claim.Count(n, bytes)
	return waits, pings
}

// enqueue waits for room in the queue and appends frames. It returns false if the connection is closed.
func (c *conn) enqueue(frames []byte, now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.queueAcceptsLocked(frames) && !c.closed {
		if !c.moveQueueToBacklogLocked() {
			c.unread.Store(true)
			c.changed.Wait()
			c.unread.Store(false)
		}
	}
	if c.closed {
		return false
	}
	if c.queue.frames == nil {
		c.queue.arrived = now
		if len(frames) >= minPooledQueueBytes && len(frames) <= busyBufferBytes {
			c.queue.frames = busyBuffers.Get().(*[busyBufferBytes]byte)[:0]
		}
	}
	if c.queue.frames == nil && len(frames) > busyBufferBytes {
		c.queue.frames = frames // The reader does not reuse the buffer of so large a frame.
	} else {
		c.queue.frames = append(c.queue.frames, frames...)
	}
	c.claim.Force(limits.Bytes, int64(len(frames)))
	c.startExecutorLocked()
	return true
}

// queueAcceptsLocked reports whether frames may be appended to the queue.
func (c *conn) queueAcceptsLocked(frames []byte) bool {
	size := len(c.queue.frames) + len(frames)
	return len(c.queue.frames) == 0 || size <= minQueuedRequestBytes || size <= MaxQueuedRequestBytes && hasMemory(&c.claim)
}

// moveQueueToBacklogLocked empties the queue and returns true, if the executor waits for the client and the backlog has
// room. A group in the backlog is charged for its whole buffer.
func (c *conn) moveQueueToBacklogLocked() bool {
	frames := c.queue.frames
	if !c.out.blocked.Load() || c.backlogBytes+cap(frames) > MaxBacklogBytes {
		return false
	}
	if !c.claim.TryAcquire(limits.Bytes, int64(cap(frames))) {
		return false
	}
	c.claim.Release(limits.Bytes, int64(len(frames)))
	c.backlog, c.backlogBytes = append(c.backlog, c.queue), c.backlogBytes+cap(frames)
	c.queue = requestGroup{}
	return true
}

// takeRequestsLocked removes the oldest group of requests, which is empty if there is none. It also returns the units
// of limits.Bytes that the group holds.
func (c *conn) takeRequestsLocked() (group requestGroup, charged int) {
	defer c.changed.Broadcast()
	if len(c.backlog) == 0 {
		group, c.queue = c.queue, requestGroup{}
		return group, len(group.frames)
	}
	group, c.backlog[0] = c.backlog[0], requestGroup{}
	if c.backlog = c.backlog[1:]; len(c.backlog) == 0 {
		c.backlog = nil
	}
	c.backlogBytes -= cap(group.frames)
	return group, cap(group.frames)
}

// acquireForInput is acquire for the reading goroutine.
func (c *conn) acquireForInput(pool limits.Pool, n int64) error {
	c.unread.Store(true)
	defer c.unread.Store(false)
	return c.acquire(pool, n)
}
