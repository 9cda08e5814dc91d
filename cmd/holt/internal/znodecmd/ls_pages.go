package znodecmd

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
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
	// patienceDivisor derives pageReader.patience from the client's timeout. The patience must be less than the first
	// attempt of a read, after which the client would leave the member. It also delays the report of a dead member.
	patienceDivisor = 5
	// windowsPerPatience is the number of full windows that the link should carry within the patience.
	windowsPerPatience = 3
)

// pageReader returns the pages of a listing in the order of the output: each page is followed by those of its children's
// subtrees, and then by the next page of the same znode. It reads ahead, so that the round trips overlap.
//
// Pages that share a slow link could all time out, although each would arrive in time by itself. The reader therefore
// requests only as many children at once as the link has carried quickly. If that is still too much, it abandons the
// requests. A page's failure counts only if the page was requested alone, with the client's whole timeout.
type pageReader struct {
	client    *client.Client
	recursive bool
	patience  time.Duration // how long a request may share the link
	window    int           // the number of children that may share the link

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

	state pageState

	// The result.
	page   *client.Page
	err    error
	window int // the window that its duration justifies
}

type pageState int

const (
	pageKnown pageState = iota
	pageInFlight
	pageAbandoned // It failed while it shared the link, and must be requested alone.
	pageDone
)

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
	front := r.queue.Front()
	first := requestIn(front)
	for first.state != pageDone {
		pages := r.requestable()
		if r.inFlight == 0 && len(pages) <= 1 {
			r.read(ctx, first, first.children)
			r.complete(front)
			break
		}
		for _, e := range pages {
			r.start(ctx, e)
		}
		r.receive(<-r.finished)
	}
	r.queue.Remove(front)
	return first.page, first.err
}

// requestable returns the earliest pages that may join the requests in flight.
func (r *pageReader) requestable() (pages []*list.Element) {
	received := 0
	load := r.childrenInFlight
	e := r.queue.Front()
	for range min(r.queue.Len(), maxPagesAhead) {
		switch request := requestIn(e); {
		case request.state == pageAbandoned || r.inFlight+len(pages) == cap(r.finished) || received >= maxChildrenAhead:
			return pages
		case request.state == pageDone && request.err == nil:
			received += len(request.page.Children)
		case request.state == pageKnown:
			load += request.children
			if load > r.window {
				return pages
			}
			pages = append(pages, e)
		}
		e = e.Next()
	}
	return pages
}

// start requests a page in the background, and gives up after the patience.
func (r *pageReader) start(ctx context.Context, e *list.Element) {
	request := requestIn(e)
	request.state = pageInFlight
	r.inFlight++
	r.childrenInFlight += request.children
	load := min(r.childrenInFlight, r.inFlight*request.children) // Larger pages will have arrived only in part.
	r.requests.Go(func() {
		ctx, abandon := context.WithCancel(ctx) // With a deadline, the client would blame the member.
		defer abandon()
		defer time.AfterFunc(r.patience, abandon).Stop()
		r.read(ctx, request, load)
		r.finished <- e
	})
}

// read sets the result of a request. load is the number of children that the link carries meanwhile.
func (r *pageReader) read(ctx context.Context, request *pageRequest, load int) {
	started := time.Now()
	request.page, request.err = r.client.Children(ctx, request.dir, request.query)
	growth := r.patience.Seconds() / windowsPerPatience / time.Since(started).Seconds()
	request.window = int(math.Ceil(float64(load) * min(growth, maxPageRequests)))
}

// receive handles a request that has finished in the background.
func (r *pageReader) receive(e *list.Element) {
	r.inFlight--
	request := requestIn(e)
	r.childrenInFlight -= request.children
	if request.err == nil || errors.Is(request.err, client.NoNode) || errors.Is(request.err, client.NoAuth) {
		r.complete(e)
		return
	}
	request.state = pageAbandoned
	r.window = 0
}

// complete accepts the result of a request, and queues the pages that it reveals.
func (r *pageReader) complete(e *list.Element) {
	request := requestIn(e)
	request.state = pageDone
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
