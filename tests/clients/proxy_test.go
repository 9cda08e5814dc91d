package clients

import (
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/tests/harness"
)

// fault is the way in which a proxy disturbs requests.
type fault int

const (
	healthy    fault = iota
	lossy            // drops some responses after the member has sent them, and cuts streams at any byte
	dropping         // drops every response after the member has sent it
	swallowing       // forwards every request, but never responds
	silent           // neither forwards nor responds
	sick             // responds with 503, as a member does that cannot make progress
	unrouted         // responds with its own 404, as an ingress does during a deployment
	badGateway       // responds with its own 502, as nginx does while the members are down
	shortURLs        // rejects URLs of more than 8 KiB, as nginx does by default
)

const (
	// lossRate is the number of responses of which a lossy proxy drops one.
	lossRate = 8
	// meanStreamBytes is the average length at which a lossy proxy cuts a stream.
	meanStreamBytes = 2000
)

// proxy stands between one client and one member.
type proxy struct {
	url      string
	dropped  atomic.Int64 // responses that were dropped or cut
	received atomic.Int64 // bytes in the bodies of responses
	script   atomic.Pointer[script]

	forwarder *httputil.ReverseProxy
	mu        sync.Mutex // guards the fields below
	fault     fault
	current   context.Context // canceled when the fault changes
	cancel    context.CancelFunc
}

type proxies []*proxy

func (all proxies) set(f fault) {
	for _, p := range all {
		p.set(f)
	}
}

// A script handles the requests that a proxy would forward. next forwards one.
type script func(w http.ResponseWriter, r *http.Request, next http.Handler)

// intercept installs a script, or removes it if s is nil.
func (all proxies) intercept(s script) {
	for _, p := range all {
		p.script.Store(&s)
	}
}

// respondAfter forwards a request, and holds its response back until delay has returned.
func respondAfter(w http.ResponseWriter, r *http.Request, next http.Handler, delay func()) {
	response := httptest.NewRecorder()
	func() {
		defer delay() // It also runs if the request is aborted.
		next.ServeHTTP(response, r)
	}()
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	w.Write(response.Body.Bytes())
}

func newProxy(t testing.TB, m *harness.Member) *proxy {
	t.Helper()
	target, err := url.Parse(m.URL)
	check(t, err)
	transport := &http.Transport{MaxIdleConnsPerHost: 16}
	p := &proxy{}
	p.current, p.cancel = context.WithCancel(context.Background())
	p.forwarder = &httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport:      transport,
		FlushInterval:  -1,
		ModifyResponse: p.disturb,
		ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:       log.New(io.Discard, "", 0),
	}
	server := httptest.NewServer(p)
	p.url = server.URL
	t.Cleanup(func() {
		p.set(sick)
		server.Close()
		transport.CloseIdleConnections()
	})
	return p
}

// set changes the fault, and closes the connections of all requests in flight.
func (p *proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancel()
	p.fault = f
	p.current, p.cancel = context.WithCancel(context.Background())
}

func (p *proxy) state() (fault, context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fault, p.current
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f, current := p.state()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(current, cancel)()
	if f == shortURLs && len(r.RequestURI) > 8<<10 {
		w.WriteHeader(http.StatusRequestURITooLong)
		return
	}
	switch f {
	case unrouted:
		http.NotFound(w, r)
	case badGateway:
		w.WriteHeader(http.StatusBadGateway)
	case silent:
		<-ctx.Done()
		panic(http.ErrAbortHandler)
	case sick:
		w.Header().Set("Holt-Zxid", "0")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, `{"status":503,"code":"behind","detail":"this member is sick","retryable":true}`)
	default:
		if s := p.script.Load(); s != nil && *s != nil {
			(*s)(w, r.WithContext(ctx), p.forwarder)
			return
		}
		p.forwarder.ServeHTTP(w, r.WithContext(ctx))
	}
}

var errDropped = errors.New("the proxy dropped the response")

// disturb applies the fault to a member's response.
func (p *proxy) disturb(res *http.Response) error {
	res.Body = countedBody{res.Body, &p.received}
	switch f, _ := p.state(); {
	case f == swallowing:
		<-res.Request.Context().Done()
		return errDropped
	case f == dropping, f == lossy && rand.N(lossRate) == 0:
		p.dropped.Add(1)
		return errDropped
	case f == lossy && strings.HasPrefix(res.Header.Get("Content-Type"), "text/event-stream"):
		res.Body = &cutBody{res.Body, rand.N(2 * meanStreamBytes)}
	}
	return nil
}

type countedBody struct {
	io.ReadCloser
	total *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.total.Add(int64(n))
	return n, err
}

// cutBody fails after a number of bytes.
type cutBody struct {
	io.ReadCloser
	left int
}

func (b *cutBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, errDropped
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// streamDelay is how long a streamGate delays each part of a stream.
const streamDelay = 30 * time.Millisecond

// A streamGate delays the streams of watches, and can hold them back without breaking them. It also counts the other requests.
type streamGate struct {
	requests atomic.Int64
	// refusal, if set, responds to GET /v1/changed in place of the member.
	refusal atomic.Pointer[http.HandlerFunc]
	held    atomic.Bool
}

// serve is the gate's script.
func (g *streamGate) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.URL.Path == "/v1/watch" {
		next.ServeHTTP(&gatedStream{w, g, r.Context()}, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, "/v1/") { // A client also checks the health of a member whose stream is silent.
		g.requests.Add(1)
	}
	if refuse := g.refusal.Load(); refuse != nil && strings.HasPrefix(r.URL.Path, "/v1/changed") {
		next = *refuse
	}
	next.ServeHTTP(w, r)
}

type gatedStream struct {
	http.ResponseWriter
	gate *streamGate
	ctx  context.Context
}

func (s *gatedStream) Write(p []byte) (int, error) {
	time.Sleep(streamDelay)
	for s.gate.held.Load() {
		if err := s.ctx.Err(); err != nil {
			return 0, err
		}
		time.Sleep(streamDelay)
	}
	return s.ResponseWriter.Write(p)
}

func (s *gatedStream) Unwrap() http.ResponseWriter { return s.ResponseWriter }
