package peer

import (
	"context"
	"io"
	"runtime"
	"sync"
)

// outbox is the send queue of a connection. It holds encoded frames in one contiguous buffer. The writer takes the
// whole buffer at once, so many small frames cost one system call. The queue holds at most QueueFrames frames and
// QueueBytes bytes, except that an empty queue accepts a frame of any size. When it is full, senders wait in FIFO
// order.
type outbox struct {
	wake chan struct{} // holds a token when there are frames to write
	turn chan struct{} // held by the first sender that is waiting for space
	done chan struct{} // closed when the connection has terminated

	writing chan struct{} // held while frames are written to the connection; guards direct
	direct  []byte        // the buffer of writeIfIdle

	mu      sync.Mutex // guards the fields below
	buf     []byte
	frames  int
	waiting int           // number of senders waiting for their turn or for space
	drained chan struct{} // closed, and replaced, when the writer takes buf
	err     error         // the reason that done was closed
}

// maxIdleBuffer is the capacity in bytes up to which a written buffer is always reused. A larger buffer is reused only if
// it was more than a quarter full.
const maxIdleBuffer = 256 << 10

// maxDirectPayload is the size in bytes of the largest payload that writeIfIdle writes.
const maxDirectPayload = 1 << 10

func newOutbox() *outbox {
	return &outbox{
		wake:    make(chan struct{}, 1),
		turn:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		writing: make(chan struct{}, 1),
		drained: make(chan struct{}),
	}
}

// put copies a frame into the queue. Frames from one goroutine are written in the order in which they were queued. An
// error means that the frame was not queued.
func (o *outbox) put(ctx context.Context, id uint64, kind byte, payload []byte) error {
	if len(payload) > MaxPayload {
		return ErrTooLarge
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	o.mu.Lock()
	if o.err != nil || o.waiting == 0 && o.fits(id, payload) {
		defer o.mu.Unlock()
		return o.add(id, kind, payload)
	}
	o.waiting++
	o.mu.Unlock()
	err := o.putSlow(ctx, id, kind, payload)
	o.mu.Lock()
	o.waiting--
	o.mu.Unlock()
	return err
}

// writeIfIdle writes a small frame on the caller's goroutine if no other frame is queued or being written, which saves
// waking the writer. It reports whether it did, and returns the error of the write.
func (o *outbox) writeIfIdle(w io.Writer, id uint64, kind byte, payload []byte) (bool, error) {
	if len(payload) > maxDirectPayload {
		return false, nil
	}
	select {
	case o.writing <- struct{}{}:
	default:
		return false, nil
	}
	defer func() { <-o.writing }()
	o.mu.Lock()
	idle := o.frames == 0 && o.waiting == 0
	o.mu.Unlock()
	if !idle {
		return false, nil
	}
	o.direct = appendFrame(o.direct[:0], id, kind, payload)
	_, err := w.Write(o.direct)
	return true, err
}

// putSlow waits for the sender's turn and then for space in the queue.
func (o *outbox) putSlow(ctx context.Context, id uint64, kind byte, payload []byte) error {
	select {
	case o.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	case <-o.done:
		return o.cause()
	}
	defer func() { <-o.turn }()
	for {
		o.mu.Lock()
		if o.err != nil || o.fits(id, payload) {
			defer o.mu.Unlock()
			return o.add(id, kind, payload)
		}
		room := o.drained
		o.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return ctx.Err()
		case <-o.done:
		}
	}
}

// fits reports whether the queue has space for the frame. The caller holds mu.
func (o *outbox) fits(id uint64, payload []byte) bool {
	return o.frames == 0 || o.frames < QueueFrames && len(o.buf)+frameSize(id, payload) <= QueueBytes
}

// add encodes a frame into the buffer. The caller holds mu.
func (o *outbox) add(id uint64, kind byte, payload []byte) error {
	if o.err != nil {
		return o.err
	}
	o.buf = appendFrame(o.buf, id, kind, payload)
	o.frames++
	if o.frames == 1 {
		select {
		case o.wake <- struct{}{}:
		default:
		}
	}
	return nil
}

// fail closes the outbox and drops the queued frames. Only the first error is recorded.
func (o *outbox) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
		o.buf, o.frames = nil, 0
		close(o.done)
	}
}

// cause returns the error that closed the outbox, or nil if it is open.
func (o *outbox) cause() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

// run writes queued frames until the outbox or a write fails, and returns that error.
func (o *outbox) run(w io.Writer) error {
	var spare []byte
	for {
		select {
		case <-o.wake:
		case <-o.done:
			return o.cause()
		}
		// Yield so that runnable senders can add their frames first, which results in fewer and larger writes. If no
		// goroutine is runnable, this costs well under a microsecond.
		runtime.Gosched()
		o.writing <- struct{}{}
		o.mu.Lock()
		out := o.buf
		o.buf, o.frames = spare, 0
		if o.waiting > 0 {
			close(o.drained)
			o.drained = make(chan struct{})
		}
		o.mu.Unlock()
		_, err := w.Write(out)
		<-o.writing
		if err != nil {
			return err
		}
		spare = nil
		if cap(out) <= maxIdleBuffer || len(out) > cap(out)/4 {
			spare = out[:0]
		}
	}
}
