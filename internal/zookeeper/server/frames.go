package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

const (
	// MaxFrameBytes limits a request, as ZooKeeper's jute.maxbuffer does by default. A longer one closes the connection.
	// See frameLimit for members with a higher data limit.
	MaxFrameBytes = 1<<20 - 1
	// frameSlackBytes is the room for the longest path and ACL in a request with the largest value.
	frameSlackBytes = 256 << 10

	// prefixBytes is the size of the length that precedes every frame.
	prefixBytes = 4
	// headerBytes is the size of the xid and opcode with which every request begins.
	headerBytes = 8

	// idleBufferBytes is the size of the read buffer that a connection always has.
	idleBufferBytes = 768
	// smallFrameBytes is the size up to which a frame never waits for memory. A connection reads one at a time, so the number of
	// connections bounds their total.
	smallFrameBytes = prefixBytes + limits.FreeBytes
	// busyBufferBytes is the size of the pooled buffers that a connection borrows while it has much input.
	busyBufferBytes = 64 << 10
)

var busyBuffers = sync.Pool{New: func() any { return new([busyBufferBytes]byte) }}

// frameLimit returns the limit on a request for a member that accepts dataBytes in a znode.
func frameLimit(dataBytes int) int {
	if dataBytes <= znode.DefaultDataBytes {
		return MaxFrameBytes
	}
	return dataBytes + frameSlackBytes
}

// badFrameError reports a length prefix that is out of range.
type badFrameError struct{ length, limit int }

func (e badFrameError) Error() string {
	return fmt.Sprintf("a request has the length %d; it must be from %d to %d bytes, a limit that grows with HOLT_MAX_DATA_BYTES",
		e.length, headerBytes, e.limit)
}

// frameReader splits the input of a connection into frames. It waits for the start of a frame only with its idle buffer, so
// an idle connection holds nothing of limits.Bytes.
type frameReader struct {
	src       io.Reader
	hasInput  func() bool                    // reports whether a read of src would return at once; false if that is unknown
	dataBytes int                            // the limit on the data of a znode; see frameLimit
	claim     *limits.Claim                  // is charged for any buffer other than idle
	acquire   func(limits.Pool, int64) error // waits for units of claim

	buf        []byte // idle, a pooled buffer, or one that just holds a single frame
	start, end int    // buf[start:end] has been read but not returned
	lastRead   int    // the size of the latest read
	idle       [idleBufferBytes]byte
}

// next returns one or more complete frames with their prefixes. They are valid until the next call, except that a frame
// of more than busyBufferBytes comes alone, in a buffer that the caller may keep.
func (r *frameReader) next() ([]byte, error) {
	for {
		unread := r.buf[r.start:r.end]
		complete, partial, err := scanFrames(unread, frameLimit(r.dataBytes))
		switch {
		case complete == 0 && err != nil:
			return nil, err
		case complete == 0:
			if err := r.makeRoom(partial); err != nil {
				return nil, err
			}
		case complete == len(unread) || !r.growForBurst():
			r.start += complete
			return unread[:complete], nil
		}
		r.lastRead, err = r.src.Read(r.buf[r.end:])
		r.end += r.lastRead
		if r.lastRead == 0 && err != nil {
			return nil, err
		}
	}
}

// scanFrames returns the total size of the complete frames at the start of b, and the size of the frame that follows
// them if its prefix is there.
func scanFrames(b []byte, limit int) (complete, partial int, err error) {
	for len(b)-complete >= prefixBytes {
		n := int32(binary.BigEndian.Uint32(b[complete:]))
		if n < headerBytes || int(n) > limit {
			return complete, 0, badFrameError{int(n), limit}
		}
		if size := prefixBytes + int(n); size > len(b)-complete {
			return complete, size, nil
		}
		complete += prefixBytes + int(n)
	}
	return complete, 0, nil
}

// growForBurst replaces a full idle buffer if more input has already arrived, and reports whether it did. The requests of a
// burst are then executed together, so that its writes share a log entry.
func (r *frameReader) growForBurst() bool {
	if r.start > 0 || r.end != idleBufferBytes || len(r.buf) != idleBufferBytes || !r.hasInput() {
		return false
	}
	if !r.claim.TryAcquire(limits.Bytes, busyBufferBytes) {
		return false
	}
	r.buf = busyBuffers.Get().(*[busyBufferBytes]byte)[:]
	copy(r.buf, r.idle[:])
	return true
}

// makeRoom moves the unread bytes, which belong to a frame of the given size, to the start of a buffer that suits that
// frame and the recent input. It waits for memory only if the frame exceeds smallFrameBytes.
func (r *frameReader) makeRoom(frame int) error {
	old, unread := r.buf, r.buf[r.start:r.end]
	if frame > idleBufferBytes && frame == len(old) && r.start == 0 {
		return nil // The frame is still arriving in a buffer of its own.
	}
	size := idleBufferBytes
	if frame > idleBufferBytes || r.lastRead >= idleBufferBytes && (len(unread) > 0 || r.hasInput()) {
		size = max(frame, busyBufferBytes)
	}
	if size == len(old) && size == busyBufferBytes && frame <= smallFrameBytes && !hasMemory(r.claim) {
		size = max(frame, idleBufferBytes) // The pool is full, so the busy buffer is released.
	}
	if size != len(old) {
		if len(old) > idleBufferBytes {
			r.claim.Release(limits.Bytes, int64(len(old)))
		}
		var err error
		if r.buf, err = r.newBuffer(size, frame); err != nil {
			return err
		}
	}
	if r.start > 0 || len(r.buf) != len(old) {
		r.start, r.end = 0, copy(r.buf, unread)
	}
	if len(r.buf) != len(old) {
		recycle(old)
	}
	return nil
}

// newBuffer returns a buffer of the given size. If the pool is full, a small frame gets one that just holds it.
func (r *frameReader) newBuffer(size, frame int) ([]byte, error) {
	switch {
	case frame > smallFrameBytes:
		if err := r.acquire(limits.Bytes, int64(size)); err != nil {
			return nil, err
		}
	case size == busyBufferBytes && r.claim.TryAcquire(limits.Bytes, busyBufferBytes):
	case frame <= idleBufferBytes:
		return r.idle[:], nil
	default:
		size = frame
		r.claim.Force(limits.Bytes, int64(size))
	}
	if size == busyBufferBytes {
		return busyBuffers.Get().(*[busyBufferBytes]byte)[:], nil
	}
	return make([]byte, size), nil
}

// recycle returns a buffer to busyBuffers if it has their size.
func recycle(b []byte) {
	if cap(b) == busyBufferBytes {
		busyBuffers.Put((*[busyBufferBytes]byte)(b[:busyBufferBytes]))
	}
}

// cutFrame splits off the first of one or more complete frames, with its prefix.
func cutFrame(frames []byte) (frame, rest []byte) {
	size := prefixBytes + int(binary.BigEndian.Uint32(frames))
	return frames[:size], frames[size:]
}

func xidOf(frame []byte) int32 { return int32(binary.BigEndian.Uint32(frame[prefixBytes:])) }

func opcodeOf(frame []byte) opcode { return opcode(binary.BigEndian.Uint32(frame[prefixBytes+4:])) }
