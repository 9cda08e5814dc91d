package cli

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"
)

const (
	// maxQueuedMessages is the number of messages that can wait for a full standard error. Further ones are dropped.
	maxQueuedMessages = 256
	// messageWait bounds the wait for one message. The wait keeps it in order with the output of a program.
	messageWait = 100 * time.Millisecond
	// lastMessageWait bounds the wait for the queued messages at the end of a subcommand.
	lastMessageWait = time.Second
)

// ProtectFromStderr ensures that a broken or full standard error neither kills nor blocks the subcommand, at the price of
// losing messages. It is for subcommands that run a program, because the program depends on holt.
func (con *Console) ProtectFromStderr() {
	if f, ok := mayBlock(con.Err); ok {
		con.Err = &messageQueue{file: f}
	}
}

// ChildStderr returns the standard error to give to a child process.
func (con *Console) ChildStderr() io.Writer {
	if q, ok := con.Err.(*messageQueue); ok {
		return q.file
	}
	return con.Err
}

// awaitMessages gives the messages that are still queued a last chance to be written.
func (con *Console) awaitMessages() {
	if q, ok := con.Err.(*messageQueue); ok {
		q.await(lastMessageWait)
	}
}

// messageQueue writes messages to a pipe or a terminal in the background, in order.
type messageQueue struct {
	file *os.File

	mu      sync.Mutex    // guards the fields below
	queued  [][]byte      // the messages that drain has not taken yet
	drained chan struct{} // closed when drain returns; nil while it is not running
}

// Write queues a message. It never fails, and waits only if no earlier message is stuck.
func (q *messageQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	if len(q.queued) < maxQueuedMessages {
		q.queued = append(q.queued, bytes.Clone(p))
	}
	idle := q.drained == nil
	if idle {
		q.drained = make(chan struct{})
		go q.drain()
	}
	q.mu.Unlock()
	if idle {
		q.await(messageWait)
	}
	return len(p), nil
}

// drain writes messages until the queue is empty. A write that never returns is abandoned when the process exits.
func (q *messageQueue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.queued) > 0 {
		message := q.queued[0]
		q.queued = q.queued[1:]
		q.mu.Unlock()
		writeWithoutSIGPIPE(q.file, message)
		q.mu.Lock()
	}
	close(q.drained)
	q.drained = nil
}

// await waits until all messages have been written, but no longer than limit.
func (q *messageQueue) await(limit time.Duration) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(limit):
	}
}
