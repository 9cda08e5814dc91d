package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"holt/httpapi/wire"
)

// LoadOptions holds the options for LoadTree.
type LoadOptions struct {
	// Replace overwrites the data of existing znodes. By default they are left unchanged.
	Replace bool
	// Parents creates the missing parents of the target path.
	Parents bool
	// Preserve keeps the versions and times in each line's stat, and null data. It also lifts the cluster's zxid above
	// those in the lines. It requires the superuser.
	Preserve bool
}

// Loaded is the result of LoadTree.
type Loaded struct {
	wire.TreeLoaded
	// Replayed reports that the whole load had already been applied under the same idempotency key.
	Replayed bool
}

// LoadTree loads a subtree in the format that Tree produces with data. The znode in the first line is placed at path
// and the others below it.
//
// The tree is applied in batches. An interrupted load is resent from the start to the next member with the same
// idempotency key, so no batch is applied twice. LoadTree calls open again for that. If open fails, LoadTree returns
// the error that interrupted the load.
//
// The client's timeout bounds the time without progress, not the whole load. After an error, Problem.Line and
// Problem.Loaded say how far the load got. LoadTree closes every reader that open returns, possibly while a Read is in
// progress.
func (c *Client) LoadTree(ctx context.Context, path string, open func() (io.ReadCloser, error), how LoadOptions) (*Loaded, error) {
	q := &call{method: http.MethodPut, prefix: treePrefix, path: path, query: url.Values{}, write: true, limit: maxProblem,
		header: map[string]string{"Content-Type": ndjson}}
	if how.Replace {
		q.query.Set("replace", "true")
	}
	if how.Parents {
		q.query.Set("parents", "true")
	}
	if how.Preserve {
		q.query.Set("preserve", "true")
	}
	if path == "" || path[0] != '/' {
		return nil, argumentError(q, "the path must begin with /")
	}
	if err := c.assignKey(q); err != nil {
		return nil, err
	}
	l := &treeLoader{Client: c, q: q, open: open, progressAt: time.Now()}
	a, err := l.run(ctx)
	if err != nil {
		return nil, err
	}
	done := &Loaded{Replayed: a.replayed}
	if err := a.decode(q, &done.TreeLoaded); err != nil {
		return nil, err
	}
	return done, nil
}

// treeLoader is the state of one LoadTree call.
type treeLoader struct {
	*Client
	q          *call
	open       func() (io.ReadCloser, error)
	input      io.ReadCloser // an open reader that has not been read; nil if open must be called
	progressAt time.Time     // when the load last made progress
	lines      int64         // number of lines known to be loaded
}

// run sends the tree until it is loaded, is rejected, or stops making progress.
func (l *treeLoader) run(ctx context.Context) (*response, error) {
	defer func() {
		if l.input != nil {
			l.input.Close()
		}
	}()
	endpoints := l.endpoints.list()
	var last *Error
	history := attemptHistory{q: l.q}
	pinned := func() bool { return history.unknown != nil || l.lines > 0 }
	for try := 0; ; try++ {
		if l.input == nil {
			body, err := l.open()
			switch {
			case err != nil && last != nil:
				return nil, history.outcome(last) // The input cannot be reopened for a retry.
			case err != nil:
				return nil, err
			}
			l.input = body
		}
		endpoint := endpoints[try%len(endpoints)]
		l.q.identity = l.credentials.next(l.q.identity, pinned())
		a, err := l.send(ctx, endpoint)
		if err == nil {
			l.endpoints.prefer(endpoint)
			return a, nil
		}
		if !errors.As(err, &last) {
			return nil, err // Reading the input failed.
		}
		last.Key = l.q.publicKey()
		history.record(last, 0)
		if done := last.Problem.Loaded; done != nil && done.Lines > l.lines {
			l.lines, l.progressAt = done.Lines, time.Now()
		}
		retry := last.retryElsewhere || l.credentials.replaced(last, l.q.identity, pinned())
		if !retry || ctx.Err() != nil || time.Since(l.progressAt) > l.timeout {
			return nil, history.outcome(last)
		}
		l.log.Debug("trying another member", "endpoint", last.Endpoint, "code", string(last.Code()), "error", last.Cause)
		if (try+1)%len(endpoints) == 0 && !pause(ctx, try/len(endpoints), last.retryAfter) {
			return nil, history.outcome(last)
		}
	}
}

// send performs one HTTP request.
func (l *treeLoader) send(ctx context.Context, endpoint string) (*response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var tracker sendTracker
	body := newLoadBody(l.input, func() { cancel(fmt.Errorf("the member accepted no data for %s", transferIdleTimeout)) })
	defer func() {
		if body.finish() { // Otherwise the input is unread, and the next attempt can use it.
			l.input = nil
		}
	}()
	req, err := http.NewRequestWithContext(tracker.trace(ctx), l.q.method, endpoint+l.q.target(), body)
	if err != nil {
		return nil, noResponseError(l.q, endpoint, false, err)
	}
	for k, v := range l.q.header {
		req.Header.Set(k, v)
	}
	if l.session != nil {
		req.Header.Set(sessionHeader, string(l.session.id))
	}
	if z := l.seen.Load(); z > 0 {
		req.Header.Set(zxidHeader, strconv.FormatUint(z, 10))
	}
	if l.q.key != "" {
		req.Header.Set(keyHeader, l.q.key)
	}
	res, err := l.q.identity.http.Do(req)
	if failed := body.failed(); failed != nil {
		if err == nil {
			res.Body.Close()
		}
		return nil, fmt.Errorf("reading the tree: %w (earlier lines may have been loaded)", failed)
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return nil, noResponseError(l.q, endpoint, tracker.mayHaveArrived(err), withoutURL(err))
	}
	defer res.Body.Close()
	a := &response{endpoint: endpoint, status: res.StatusCode, header: res.Header, replayed: res.Header.Get(replayedHeader) == "true"}
	a.zxid, _ = strconv.ParseUint(res.Header.Get(zxidHeader), 10, 64)
	l.Seen(a.zxid)
	a.body, err = readAll(res, l.q.limit)
	switch {
	case res.StatusCode != http.StatusOK:
		return nil, responseError(l.q, endpoint, res, a.body)
	case err != nil:
		return nil, noResponseError(l.q, endpoint, true, err)
	}
	return a, nil
}

// loadBody is the request body of a load. It records whether the input has been read and whether reading failed. It
// also reports a member that accepts no data, or does not respond after the last byte, for transferIdleTimeout.
type loadBody struct {
	idleTimer *time.Timer

	mu       sync.Mutex // guards the fields below; not held while reading
	r        io.ReadCloser
	finished bool // whether the request has ended
	began    bool
	err      error // the error from r, other than io.EOF
}

func newLoadBody(r io.ReadCloser, stalled func()) *loadBody {
	return &loadBody{r: r, idleTimer: time.AfterFunc(transferIdleTimeout, stalled)}
}

func (b *loadBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	b.began = true
	over := b.finished
	b.mu.Unlock()
	if over {
		return 0, io.ErrClosedPipe
	}
	b.idleTimer.Stop() // Waiting for the input is not the member's fault.
	n, err := b.r.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.finished {
		return 0, io.ErrClosedPipe
	}
	if err != nil && err != io.EOF {
		b.err = err
	}
	b.idleTimer.Reset(transferIdleTimeout)
	return n, err
}

// Close is called by the transport, which may be waiting for a Read to return. An unread input stays open for the next
// attempt.
func (b *loadBody) Close() error {
	b.mu.Lock()
	began := b.began
	b.mu.Unlock()
	if began {
		return b.r.Close()
	}
	return nil
}

// failed returns the error from reading the input, if any.
func (b *loadBody) failed() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

// finish ends the request and reports whether the input has been read. If so, it closes the input.
func (b *loadBody) finish() bool {
	b.mu.Lock()
	b.finished = true
	began := b.began
	b.mu.Unlock()
	b.idleTimer.Stop()
	if began {
		b.r.Close()
	}
	return began
}
