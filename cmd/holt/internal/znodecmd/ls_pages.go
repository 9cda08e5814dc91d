package znodecmd

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi/client"
)

const (
	// maxPageRequests limits the requests that a listing has in flight.
	maxPageRequests = 12
	// maxPastPageRequests replaces maxPageRequests with --at. A member admits only 16 reads of the past at once, which
	// several listings must be able to share.
	maxPastPageRequests = 3
	// maxPagesAhead and maxChildrenAhead limit the known pages, and the children in them, that lie between the output and a
	// page that is requested. Memory use therefore grows only with the depth of the tree.
	maxPagesAhead    = 128
	maxChildrenAhead = 4 * client.DefaultPage
	// pastPageSize is large because the member rebuilds the whole list for each page of a past state.
	pastPageSize = 50 * client.DefaultPage
	// patienceDivisor derives pageReader.patience from the client's timeout. Twice the patience must be less than the first
	// attempt of a read, which has half of the timeout.
	patienceDivisor = 5
	// windowsPerPatience is the number of full windows that the link should carry within the patience.
	windowsPerPatience = 3
)

// pageReader returns the pages of a listing in the order of the output: each page is followed by those of its children's
// subtrees, and then by the next page of the same znode. It reads ahead, so that the round trips overlap.
//
// Pages that share a slow link could all time out, although each would arrive in time by itself. The reader therefore
// requests only as many children at once as the link has carried quickly. If that is still too much, it abandons the
// requests that the output does not need yet, so that the second attempt for the next page has the link to itself.
type pageReader struct {
	client    *client.Client
	recursive bool
	patience  time.Duration // how long a request may last before the output needs it
	window    int           // the number of children in flight at which reading ahead pauses

	queue            list.List          // the *pageRequest of each known page that has not been returned, in order
	finished         chan *list.Element // has capacity for all the requests that may be in flight
	inFlight         int
	childrenInFlight int
	requests         sync.WaitGroup
}

// pageRequest is the read of one page. Its goroutine owns the result until it has reported to pageReader.finished.
type pageRequest struct {
	dir      string
	query    client.ChildrenQuery
	children int // the expected number

	started time.Time   // zero until the page is requested
	needed  atomic.Bool // whether the output is waiting for the page
	done    bool

	// The result.
	page      *client.Page
	err       error
	abandoned bool // the request failed or took too long ahead of the output, and must be repeated
	window    int  // the window that its duration justifies
}

func (cmd *Ls) newPageReader(c *client.Client) *pageReader {
	r := &pageReader{client: c, recursive: cmd.Recursive, patience: c.Timeout() / patienceDivisor, window: client.DefaultPage}
	query := client.ChildrenQuery{Consistency: cmd.Consistency, Prefix: cmd.Prefix, WithStat: cmd.Long || cmd.Recursive || cmd.JSON}
	limit := maxPageRequests
	if cmd.At != "" {
		limit = maxPastPageRequests
		query.Limit = pastPageSize
	}
	r.finished = make(chan *list.Element, limit)
	r.queue.PushBack(&pageRequest{dir: cmd.Path, query: query})
	return r
}

// next returns the next page, which must exist according to the earlier ones. It leaves requests in flight that use ctx.
func (r *pageReader) next(ctx context.Context) (*client.Page, error) {
	first := requestIn(r.queue.Front())
	first.needed.Store(true)
	for !first.done {
		if first.started.IsZero() && r.inFlight < cap(r.finished) {
			r.start(ctx, r.queue.Front())
		}
		if time.Since(first.started) < r.patience {
			r.startRequests(ctx)
		}
		r.receive(<-r.finished)
	}
	r.queue.Remove(r.queue.Front())
	return first.page, first.err
}

// startRequests requests the earliest pages that the limits allow.
func (r *pageReader) startRequests(ctx context.Context) {
	children := 0
	e := r.queue.Front()
	for range min(r.queue.Len(), maxPagesAhead) {
		switch request := requestIn(e); {
		case r.inFlight == cap(r.finished) || r.childrenInFlight >= r.window || children >= maxChildrenAhead:
			return
		case request.done && request.err == nil:
			children += len(request.page.Children)
		case request.started.IsZero():
			r.start(ctx, e)
		}
		e = e.Next()
	}
}

func (r *pageReader) start(ctx context.Context, e *list.Element) {
	request := requestIn(e)
	request.started = time.Now()
	r.inFlight++
	r.childrenInFlight += request.children
	load := min(r.childrenInFlight, r.inFlight*request.children) // Larger pages will have arrived only in part.
	r.requests.Go(func() {
		r.read(ctx, request)
		growth := r.patience.Seconds() / windowsPerPatience / time.Since(request.started).Seconds()
		request.window = int(math.Ceil(float64(load) * min(growth, maxPageRequests)))
		r.finished <- e
	})
}

// read requests a page, and gives up if the output does not need it within the patience.
func (r *pageReader) read(ctx context.Context, request *pageRequest) {
	ahead, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(r.patience, func() {
		if !request.needed.Load() {
			cancel()
		}
	}).Stop()
	request.page, request.err = r.client.Children(ahead, request.dir, request.query)
	isFinal := request.err == nil || errors.Is(request.err, client.NoNode) || errors.Is(request.err, client.NoAuth)
	wasAhead := ahead.Err() != nil || !request.needed.Load()
	request.abandoned = wasAhead && !isFinal && ctx.Err() == nil
}

// receive handles a finished request, and queues the pages that its response reveals.
func (r *pageReader) receive(e *list.Element) {
	r.inFlight--
	request := requestIn(e)
	r.childrenInFlight -= request.children
	if request.abandoned {
		request.started = time.Time{}
		r.window = 0
		return
	}
	request.done = true
	if request.err != nil {
		return
	}
	r.window = max(r.window, request.window)
	query := request.query
	if request.page.Next != "" {
		query.After = request.page.Next
		r.queue.InsertAfter(&pageRequest{dir: request.dir, query: query, children: len(request.page.Children)}, e)
	}
	query.Prefix = ""
	query.After = ""
	for _, child := range request.page.Children {
		if r.descendsInto(child) {
			children := min(max(int(child.Stat.NumChildren), 1), cmp.Or(query.Limit, client.DefaultPage))
			e = r.queue.InsertAfter(&pageRequest{dir: childPath(request.dir, child), query: query, children: children}, e)
		}
	}
}

// descendsInto reports whether the listing includes the children of child.
func (r *pageReader) descendsInto(child client.Child) bool {
	return r.recursive && child.Stat != nil && child.Stat.NumChildren != 0 // In the past, it is -1 if it is not known.
}

// wait waits for the requests in flight, whose context the caller should have cancelled.
func (r *pageReader) wait() { r.requests.Wait() }

func requestIn(e *list.Element) *pageRequest { return e.Value.(*pageRequest) }

func childPath(dir string, child client.Child) string {
	return strings.TrimSuffix(dir, "/") + "/" + child.Name
}
