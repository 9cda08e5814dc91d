package server

import "sync"

// largeBufferClasses is the number of sizes of large buffers. The largest has 7 MiB.
const largeBufferClasses = 20

// largeBuffers holds the buffers for output beyond maxPooledOutputBytes, by class. Allocating and clearing such a buffer
// takes longer than filling it. An executor borrows one only for a response whose memory it has reserved.
var largeBuffers [largeBufferClasses]sync.Pool

// largeBufferBytes returns the size of the buffers in a class. Each class is at most a quarter larger than the last.
func largeBufferBytes(class int) int {
	return (4 + class%4) * (maxPooledOutputBytes / 4) << (class / 4)
}

// borrowedBuffer is a large buffer that stands in for an executor's own until the next flush.
type borrowedBuffer struct {
	buffer *[]byte // nil if none is borrowed
	class  int
	own    []byte // the executor's own buffer
}

// growOutput makes room for n more bytes if that takes a large buffer. Otherwise, it leaves the growth to append.
func (x *executor) growOutput(n int) {
	size := len(x.out) + n
	if size <= max(cap(x.out), maxPooledOutputBytes) || size > largeBufferBytes(largeBufferClasses-1) {
		return
	}
	class := 0
	for largeBufferBytes(class) < size {
		class++
	}
	buffer, _ := largeBuffers[class].Get().(*[]byte)
	if buffer == nil {
		buffer = new(make([]byte, 0, largeBufferBytes(class)))
	}
	out := append(*buffer, x.out...)
	x.resetOutput()
	x.out, x.borrowed = out, borrowedBuffer{buffer, class, x.out}
}

// resetOutput empties the output, and returns a borrowed buffer to its pool.
func (x *executor) resetOutput() {
	if b := x.borrowed; b.buffer != nil {
		largeBuffers[b.class].Put(b.buffer)
		x.out, x.borrowed = b.own, borrowedBuffer{}
	}
	x.out = x.out[:0]
}
