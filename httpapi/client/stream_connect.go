package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/r3labs/sse/v2"
)

// connect opens the stream at one endpoint and processes its messages until the connection ends. It returns nil only if
// the stream itself has ended.
//
// The r3labs/sse library parses a single connection. The code around it adds what the library lacks: every end of a
// connection is an error, an idle connection times out, a truncated message is recognized, and the library's goroutine
// is waited for.
func (s *stream) connect(ctx context.Context, endpoint string) *Error {
	watching := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer s.monitorEndpoint(endpoint, s.silenceTimeout(s.lease), cancel)()
	began := time.Now()
	result := make(chan error, 1)
	ahead := newReadAhead()
	lib := s.newSSEClient(endpoint, cancel)
	go func() {
		defer ahead.close()
		result <- lib.SubscribeWithContext(ctx, "", func(e *sse.Event) {
			// Once one message is dropped, all later ones must be, or the watch would resume after a gap.
			if ctx.Err() == nil {
				s.heardFrom(endpoint)
				ahead.add(e)
			}
		})
	}()
	defer func() { // This also runs if the caller's loop body panics.
		cancel(nil)
		for ahead.take() != nil {
		}
	}()
	for e := ahead.take(); e != nil; e = ahead.take() {
		if err := watching.Err(); err != nil { // Much of a state may still be queued.
			return noResponseError(s.q, endpoint, true, err)
		}
		if !s.heard && s.first.mode != NoSync {
			s.noteServed(s.q)
			s.moveCalls(endpoint, endpoint, began) // A handler of the events should start at the member that sent them.
		}
		if err := s.handleEvent(e); err != nil {
			err.Endpoint = endpoint
			return err
		}
		if s.done {
			return nil
		}
	}
	return s.connectionError(ctx, endpoint, <-result)
}

// maxReadAhead is the size in bytes of the State messages that may await a slow caller. Beyond it, the connection is read
// at the caller's pace.
const maxReadAhead = 256 << 20

// readAhead lets a connection read a state faster than the caller takes it. A member cuts off a slow reader, and a state
// cannot be resumed, so that caller would never get all of it. Other messages are not queued, because they can be resumed.
type readAhead struct {
	mu      sync.Mutex // guards the other fields
	changed *sync.Cond
	queue   []*sse.Event
	bytes   int  // the size of the data in queue
	inState bool // whether the latest message that was added is a State
	closed  bool
}

func newReadAhead() *readAhead {
	r := &readAhead{}
	r.changed = sync.NewCond(&r.mu)
	return r
}

// add queues an event. During a state, it waits only until the queue fits within maxReadAhead. Otherwise it waits until the
// event has been taken.
func (r *readAhead) add(e *sse.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The library can report a comment as an empty event. It must not end the reading ahead.
	if len(e.Event)+len(e.Data) > 0 {
		r.inState = Kind(e.Event) == State
	}
	r.queue = append(r.queue, e)
	r.bytes += len(e.Data)
	r.changed.Broadcast()
	for len(r.queue) > 0 && (!r.inState || r.bytes > maxReadAhead) {
		r.changed.Wait()
	}
}

// close ends the events and drops those that are still queued. They are the incomplete state of a connection that the client
// has abandoned: if the member ends it, add waits until the truncationMarker has been taken.
func (r *readAhead) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue, r.bytes, r.closed = nil, 0, true
	r.changed.Broadcast()
}

// take waits for the next event. It returns nil once close has been called.
func (r *readAhead) take() *sse.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) == 0 && !r.closed {
		r.changed.Wait()
	}
	if r.closed {
		return nil
	}
	e := r.queue[0]
	r.queue[0] = nil
	r.queue = r.queue[1:]
	r.bytes -= len(e.Data)
	r.changed.Broadcast()
	return e
}

// connectionError returns the reason why a connection ended.
func (s *stream) connectionError(ctx context.Context, endpoint string, err error) *Error {
	var known *Error
	cause := context.Cause(ctx)
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, bufio.ErrTooLong):
		return invalidResponseError(s.q, endpoint, nil, errTooLong)
	case cause != nil:
		err = cause
	case err == nil:
		err = errStreamClosed
	}
	return noResponseError(s.q, endpoint, !isDial(err), withoutURL(err))
}

// truncationMarker is the event name given to the incomplete message at the end of a connection.
const truncationMarker = "holt-cut-short"

// handleEvent processes one event from the library.
func (s *stream) handleEvent(e *sse.Event) *Error {
	if string(e.Event) == truncationMarker {
		return nil
	}
	if ms, err := strconv.ParseUint(string(e.Retry), 10, 31); err == nil {
		s.retry = min(time.Duration(ms)*time.Millisecond, maxReconnectPause)
	}
	if len(e.Data) == 0 {
		return nil // The SSE standard ignores events without data.
	}
	return s.handleMessage(Kind(e.Event), string(e.ID), e.Data)
}

// newSSEClient configures the library for one connection, which the abort function ends.
func (s *stream) newSSEClient(endpoint string, abort context.CancelCauseFunc) *sse.Client {
	lib := sse.NewClient(endpoint+s.q.target(), sse.ClientMaxBufferSize(maxMessage))
	lib.ReconnectStrategy = noReconnect{}
	lib.Headers = s.resumeHeaders()
	maps.Copy(lib.Headers, s.q.header)
	own := *s.q.identity.http
	own.Timeout = 0 // A stream has no overall time limit.
	own.Transport = &idleTimeoutTransport{next: own.Transport, headerTimeout: s.timeout / 2, abort: abort, state: &s.connectionState}
	lib.Connection = &own
	lib.ResponseValidator = func(_ *sse.Client, res *http.Response) error {
		s.nextLineage = res.Header.Get(lineageHeader)
		if z, err := strconv.ParseUint(res.Header.Get(zxidHeader), 10, 64); err == nil && res.StatusCode != http.StatusOK {
			s.Seen(z)
		}
		kind, _, _ := mime.ParseMediaType(res.Header.Get("Content-Type"))
		switch {
		case isForeignSuccess(res):
			res.Body.Close()
			return s.foreignSuccessError(s.q, endpoint, res)
		case res.StatusCode != http.StatusOK:
			body, _ := io.ReadAll(io.LimitReader(res.Body, maxProblem))
			res.Body.Close()
			return responseError(s.q, endpoint, res, body)
		case kind != "text/event-stream":
			res.Body.Close()
			return invalidResponseError(s.q, endpoint, res.Header, errors.New("content type "+strconv.Quote(kind)))
		}
		return nil
	}
	return lib
}

// noReconnect disables the library's own reconnection.
type noReconnect struct{}

func (noReconnect) NextBackOff() time.Duration { return -1 }
func (noReconnect) Reset()                     {}

// connectionState is what the member has said about itself on the current connection.
type connectionState struct {
	hasLeader atomic.Bool            // whether the latest Open or Bookmark named a leader
	waiting   atomic.Pointer[string] // the latest line, if it is a comment that says what the stream waits for
}

// maxWaitingBytes bounds the end of the input in which noteWaiting looks for a comment.
const maxWaitingBytes = 128

// noteWaiting examines the input that has just been read.
func (c *connectionState) noteWaiting(input []byte) {
	end := bytes.TrimRight(input[max(0, len(input)-maxWaitingBytes):], "\n")
	switch line := end[bytes.LastIndexByte(end, '\n')+1:]; {
	case len(end) == 0:
	case bytes.HasPrefix(line, []byte(": waiting ")):
		c.waiting.Store(new(string(line[len(": "):])))
	default:
		c.waiting.Store(nil)
	}
}

// waitingError returns the reason why the member has sent nothing more, or nil if it has given none.
func (c *connectionState) waitingError() error {
	if reason := c.waiting.Load(); reason != nil {
		return fmt.Errorf("the member last reported %q", *reason)
	}
	return nil
}

// idleTimeoutTransport aborts a stream whose response headers or body stall.
type idleTimeoutTransport struct {
	next          http.RoundTripper
	headerTimeout time.Duration // time limit for the response headers
	abort         context.CancelCauseFunc
	state         *connectionState
}

func (t *idleTimeoutTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	timer := time.AfterFunc(t.headerTimeout, func() { t.abort(errStreamIdle) })
	defer timer.Stop()
	res, err := t.next.RoundTrip(r)
	if err == nil && res.StatusCode == http.StatusOK {
		res.Body = &streamBody{ReadCloser: res.Body, abort: t.abort, connectionState: t.state}
	}
	return res, err
}

// streamBody enforces the idle timeout on a stream and appends truncationMarker at its end. Without the marker, the
// library would deliver an incomplete last message as if it were complete.
type streamBody struct {
	io.ReadCloser
	*connectionState
	abort context.CancelCauseFunc
	mark  *bytes.Reader // the unread part of the marker; nil until the body has ended
	err   error         // the error that ended the body
}

// readToLineEnd reads until p contains a newline or is full. The library searches the whole incomplete message after
// each read, so passing on every packet of a long line would take quadratic time.
func (b *streamBody) readToLineEnd(p []byte) (n int, err error) {
	for {
		timer := time.AfterFunc(streamIdleTimeout, func() { b.abort(errStreamIdle) })
		early := time.AfterFunc(leaderlessIdleTimeout, func() {
			if !b.hasLeader.Load() {
				b.abort(cmp.Or(b.waitingError(), errLeaderless))
			}
		})
		more, err := b.ReadCloser.Read(p[n:])
		early.Stop()
		timer.Stop()
		ended := bytes.IndexByte(p[n:n+more], '\n') >= 0
		if n += more; ended || n == len(p) || err != nil {
			return n, err
		}
	}
}

func (b *streamBody) Read(p []byte) (int, error) {
	if b.mark == nil {
		n, err := b.readToLineEnd(p)
		b.noteWaiting(p[:n])
		if err == nil {
			return n, nil
		}
		b.err, b.mark = err, bytes.NewReader([]byte("\nevent: "+truncationMarker+"\n\n"))
		if n > 0 {
			return n, nil
		}
	}
	if b.mark.Len() > 0 {
		return b.mark.Read(p)
	}
	return 0, b.err
}
