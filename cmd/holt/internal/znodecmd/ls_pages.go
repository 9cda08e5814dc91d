package znodecmd

import (
	"container/list"
	"context"
	"strings"
	"sync"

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
)

// pageReader returns the pages of a listing in the order of the output: each page is followed by those of its children's
// subtrees, and then by the next page of the same znode. It reads ahead, so that the round trips overlap.
type pageReader struct {
	client    *client.Client
	recursive bool

	queue    list.List          // the *pageRequest of each known page that has not been returned, in order
	finished chan *list.Element // has capacity for all the requests that may be in flight
	inFlight int
	requests sync.WaitGroup
}

// pageRequest is the read of one page. Its goroutine owns page and err until it has reported to pageReader.finished.
type pageRequest struct {
	dir   string
	query client.ChildrenQuery

	started bool
	done    bool
	page    *client.Page
	err     error
}

func (cmd *Ls) newPageReader(c *client.Client) *pageReader {
	r := &pageReader{client: c, recursive: cmd.Recursive}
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
	for !first.done {
		r.startRequests(ctx)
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
		case r.inFlight == cap(r.finished) || children >= maxChildrenAhead:
			return
		case request.done && request.err == nil:
			children += len(request.page.Children)
		case !request.started:
			r.start(ctx, e)
		}
		e = e.Next()
	}
}

func (r *pageReader) start(ctx context.Context, e *list.Element) {
	request := requestIn(e)
	request.started = true
	r.inFlight++
	r.requests.Go(func() {
		request.page, request.err = r.client.Children(ctx, request.dir, request.query)
		r.finished <- e
	})
}

// receive handles a finished request, and queues the pages that its response reveals.
func (r *pageReader) receive(e *list.Element) {
	r.inFlight--
	request := requestIn(e)
	request.done = true
	if request.err != nil {
		return
	}
	query := request.query
	if request.page.Next != "" {
		query.After = request.page.Next
		r.queue.InsertAfter(&pageRequest{dir: request.dir, query: query}, e)
	}
	query.Prefix = ""
	query.After = ""
	for _, child := range request.page.Children {
		if r.descendsInto(child) {
			e = r.queue.InsertAfter(&pageRequest{dir: childPath(request.dir, child), query: query}, e)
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
