//go:build linux

package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/r3labs/sse/v2"
	"golang.org/x/sys/unix"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

const watched = "/app/config"

// source is a member in memory whose one znode changes.
type source struct {
	*apitest.Node
	b    *testing.B
	path znode.Path
}

func newSource(b *testing.B) *source {
	s := &source{Node: apitest.NewNode(), b: b, path: znode.MustPath(watched)}
	b.Cleanup(s.Close)
	for _, op := range []znode.Op{znode.PutOp(s.path.Parent(), ""), znode.PutOp(s.path, "")} {
		s.propose(op)
	}
	return s
}

func (s *source) propose(op znode.Op) {
	if _, err := s.Propose(context.Background(), &znode.Txn{Ops: []znode.Op{op}}); err != nil {
		s.b.Fatal(err)
	}
}

func (s *source) change() { s.propose(znode.SetOp(s.path, "x")) }

// handler returns the API's handler.
func (s *source) handler() http.Handler {
	cfg := s.Config()
	cfg.Limits.MaxStreams = 100_000
	a, err := cfg.NewAPI()
	if err != nil {
		s.b.Fatal(err)
	}
	s.b.Cleanup(a.EndStreams)
	return a.Handler()
}

// BenchmarkSSE compares the API's streams with an r3labs/sse server on the same hub. That server has one library stream for
// each connection, no replay, shared events, coalesced flushes and the same write deadlines. "pump" forwards events in each
// connection's OnSubscribe goroutine. "direct" uses one goroutine for all, so it can neither resume nor wait for a slow
// client. One operation delivers a burst of changes to 1,000 clients over loopback. cpu-ns/event excludes the clients'
// thread.
func BenchmarkSSE(b *testing.B) {
	const many = 1000
	for _, burst := range []int64{1, 16} {
		for _, server := range []struct {
			name string
			make func(*source) http.Handler
		}{
			{"api", (*source).handler},
			{"r3labs-pump", func(s *source) http.Handler { return newR3labsServer(s, true) }},
			{"r3labs-direct", func(s *source) http.Handler { return newR3labsServer(s, false) }},
		} {
			b.Run(server.name+"/burst="+strconv.FormatInt(burst, 10), func(b *testing.B) {
				s := newSource(b)
				h := server.make(s)
				before := heapInUse()
				c := connectStreamClients(b, h, many, "/v1/watch"+watched)
				idle := heapInUse() - before
				fanOut(b, s, c, many, burst)
				b.ReportMetric(float64(idle)/many, "B/stream")
			})
		}
	}
}

// BenchmarkFanOutHTTP measures the time until one change has reached 5,000 streams. best-ms is the fastest iteration, which
// other load on the machine affects least.
func BenchmarkFanOutHTTP(b *testing.B) {
	const many = 5000
	s := newSource(b)
	h := s.handler()
	before := heapInUse()
	c := connectStreamClients(b, h, many, "/v1/watch"+watched)
	idle := heapInUse() - before
	fanOut(b, s, c, many, 1)
	b.ReportMetric(float64(idle)/many, "B/stream")
}

// BenchmarkLiveDocument measures the member's CPU time for each change of a document of 10 KB that many clients follow. It
// excludes the clients' threads. of-polls is the ratio to 1,000 long polls, and of-tenth is that to a tenth of the streams.
func BenchmarkLiveDocument(b *testing.B) {
	cost := make(map[string]float64)
	for _, tt := range []struct {
		name     string
		clients  int
		polls    bool
		relative string // the earlier case with which this one is compared
		unit     string
	}{
		{"polls=1000", 1000, true, "", ""},
		{"streams=1000", 1000, false, "polls=1000", "of-polls"},
		{"streams=900", 900, false, "", ""}, // Each stream takes two files, and 20,000 is a common limit.
		{"streams=9000", 9000, false, "streams=900", "of-tenth"},
	} {
		b.Run(tt.name, func(b *testing.B) {
			cost[tt.name] = measureLiveDocument(b, tt.clients, tt.polls)
			b.ReportMetric(cost[tt.name]/1e6, "cpu-ms/change")
			if other := cost[tt.relative]; other > 0 {
				b.ReportMetric(cost[tt.name]/other, tt.unit)
			}
		})
	}
}

// measureLiveDocument returns the member's CPU time for one change, in ns.
func measureLiveDocument(b *testing.B, clients int, polls bool) float64 {
	const marker = "~" // It ends the document. A single byte cannot be split between two reads.
	s := newSource(b)
	for i := range 100 {
		s.propose(znode.PutOp(s.path.Parent().Child(fmt.Sprintf("flag-%03d", i)), strings.Repeat("v", 86)))
	}
	s.propose(znode.PutOp(s.path.Parent().Child("last"), marker))
	target := "/v1/watch/app?document=true"
	if polls {
		target = "/v1/documents/app"
	}
	c := connectCountingClients(b, s.handler(), clients, target, marker)
	c.await(b, 0, int64(clients))
	var sending int64 // the CPU time in which the clients have sent their polls
	cpu := c.serverCPU()
	for b.Loop() {
		if polls {
			sending += sendPolls(s, c)
		}
		time.Sleep(50 * time.Millisecond) // A stream would otherwise pause after its previous read.
		for waiting, _ := s.Hub.Streams(); waiting < clients; waiting, _ = s.Hub.Streams() {
			time.Sleep(time.Millisecond)
		}
		before := c.got.Load()
		s.change()
		c.await(b, before, int64(clients))
	}
	return float64(c.serverCPU()-cpu-sending) / float64(b.N)
}

// BenchmarkBurst measures the member's CPU time for 3,000 writes below a small document that many clients follow, and for the
// change of a key that follows them. It excludes the clients' threads. of-tenth is the ratio to a tenth of the clients, which
// should be at most 12. A write of a key would end the polls, so the burst writes an ephemeral in their case.
func BenchmarkBurst(b *testing.B) {
	for _, kind := range []string{"streams", "polls"} {
		var tenth float64
		for _, clients := range []int{500, 5000} {
			b.Run(kind+"="+strconv.Itoa(clients), func(b *testing.B) {
				cost := measureBurst(b, clients, kind == "polls")
				b.ReportMetric(cost/1e6, "cpu-ms/burst")
				if tenth > 0 {
					b.ReportMetric(cost/tenth, "of-tenth")
				}
				tenth = cost
			})
		}
	}
}

// measureBurst returns the member's CPU time for one burst, in ns.
func measureBurst(b *testing.B, clients int, polls bool) float64 {
	const writes, marker = 3000, "~"
	s := newSource(b)
	s.propose(znode.SetOp(s.path, marker))
	target, written := "/v1/watch/app?document=true", s.path
	if polls {
		target, written = "/v1/documents/app", s.createEphemeral("worker")
	}
	c := connectCountingClients(b, s.handler(), clients, target, marker)
	c.await(b, 0, int64(clients))
	var cpu int64
	for b.Loop() {
		if polls {
			sendPolls(s, c)
		}
		for waiting, _ := s.Hub.Streams(); waiting < clients; waiting, _ = s.Hub.Streams() {
			time.Sleep(time.Millisecond)
		}
		before, began := c.got.Load(), c.serverCPU()
		for range writes {
			s.propose(znode.SetOp(written, "x"))
		}
		c.awaitIdleServer()
		s.propose(znode.SetOp(s.path, marker))
		c.await(b, before, int64(clients))
		c.awaitIdleServer()
		cpu += c.serverCPU() - began
	}
	return float64(cpu) / float64(b.N)
}

// awaitIdleServer waits, for at most a minute, until the server has used next to no CPU time for a while.
func (c *streamClients) awaitIdleServer() {
	const interval = 200 * time.Millisecond
	for range time.Minute / interval {
		before := c.serverCPU()
		time.Sleep(interval)
		if time.Duration(c.serverCPU()-before) < interval/50 {
			return
		}
	}
}

// createEphemeral creates an ephemeral sibling of the source's znode, and returns its path.
func (s *source) createEphemeral(name string) znode.Path {
	key, path := znode.SessionKey{1}, s.path.Parent().Child(name)
	s.propose(znode.OpenSessionOp(key, time.Hour.Milliseconds()))
	op := znode.CreateOp(path, "", znode.Ephemeral)
	if _, err := s.Propose(context.Background(), &znode.Txn{Session: &key, Ops: []znode.Op{op}}); err != nil {
		s.b.Fatal(err)
	}
	return path
}

// sendPolls lets each client poll for the next version of the document /app. It returns its own CPU time in ns.
func sendPolls(s *source, c *streamClients) int64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := cpuTime(unix.RUSAGE_THREAD)
	now, err := s.State()
	if err != nil {
		s.b.Fatal(err)
	}
	var tag znode.DocumentTag
	for n := range now.Tree.Subtree(s.path.Parent()) {
		if n.Owner() == 0 {
			tag.Add(n.Mzxid())
		}
	}
	request := []byte("GET /v1/documents/app?wait=1m HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: " + tag.String() + "\r\n\r\n")
	for _, fd := range c.fds {
		if _, err := unix.Write(fd, request); err != nil {
			s.b.Fatal(err)
		}
	}
	return cpuTime(unix.RUSAGE_THREAD) - began
}

func fanOut(b *testing.B, s *source, c *streamClients, many, burst int64) {
	s.change() // Warm up the buffers.
	c.await(b, 0, many)
	cpu, best := c.serverCPU(), time.Hour
	for b.Loop() {
		before, begun := c.got.Load(), time.Now()
		for range burst {
			s.change()
		}
		c.await(b, before, many*burst)
		best = min(best, time.Since(begun))
	}
	b.ReportMetric(float64(best.Microseconds())/1000, "best-ms")
	b.ReportMetric(float64(c.serverCPU()-cpu)/float64(int64(b.N)*many*burst), "cpu-ns/event")
}

// r3labsServer serves the hub's messages with r3labs/sse.
type r3labsServer struct {
	*source
	srv   *sse.Server
	pump  bool
	ids   atomic.Uint64
	conns sync.Map // of *conn, by the id of the library's stream
	last  atomic.Pointer[shared]
}

// conn is one connection and its r3labs stream.
type conn struct {
	id      string
	ctx     context.Context
	sub     *watch.Subscription
	pending atomic.Int64 // events published and not flushed
}

// shared caches the r3labs event for a message.
type shared struct {
	of    *watch.Message
	event *sse.Event
}

func newR3labsServer(s *source, pump bool) *r3labsServer {
	l := &r3labsServer{source: s, pump: pump}
	l.srv = sse.NewWithCallback(l.subscribed, func(id string, _ *sse.Subscriber) { l.srv.RemoveStream(id) })
	l.srv.AutoReplay, l.srv.AutoStream, l.srv.BufferSize = false, false, 64
	l.srv.Headers["X-Accel-Buffering"] = "no"
	if !pump {
		sub, ended := l.subscribe(), make(chan struct{})
		go func() { defer close(ended); l.broadcast(sub) }()
		s.b.Cleanup(func() { s.Hub.Close(); <-ended })
	}
	return l
}

func (l *r3labsServer) subscribe() *watch.Subscription {
	now, err := l.State()
	if err != nil {
		panic(err)
	}
	sub, err := l.Hub.Subscribe(watch.Filter{Paths: []znode.Path{l.path}, Data: true, Children: true}, now.Zxid)
	if err != nil {
		panic(err)
	}
	return sub
}

func (l *r3labsServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &conn{id: strconv.FormatUint(l.ids.Add(1), 36), ctx: r.Context()}
	if l.pump {
		c.sub = l.subscribe()
		defer c.sub.Close()
	}
	c.pending.Store(1) // the flush of the header
	l.conns.Store(c.id, c)
	defer l.conns.Delete(c.id)
	l.srv.CreateStream(c.id)
	to := r.Clone(r.Context())
	to.URL.RawQuery = "stream=" + c.id
	l.srv.ServeHTTP(&coalescing{w, http.NewResponseController(w), c}, to)
}

// event converts a message to an r3labs event, and caches the result.
func (l *r3labsServer) event(m *watch.Message) *sse.Event {
	if last := l.last.Load(); last != nil && last.of == m {
		return last.event
	}
	data := m.Encoded(0, func() []byte {
		b := strconv.AppendUint([]byte(`{"zxid":`), uint64(m.Zxid), 10)
		return append(b, `,"events":[{"type":"`+m.Events[0].Type.String()+`","path":"`+m.Events[0].Path.String()+`"}]}`...)
	})
	e := &sse.Event{ID: strconv.AppendUint(nil, uint64(m.Zxid), 10), Data: data}
	l.last.Store(&shared{m, e})
	return e
}

// subscribed runs in a goroutine that r3labs/sse starts.
func (l *r3labsServer) subscribed(id string, _ *sse.Subscriber) {
	v, ok := l.conns.Load(id)
	if !ok || !l.pump {
		return
	}
	c := v.(*conn)
	var batch [32]*watch.Message
	for {
		select {
		case <-c.sub.Ready():
			n, _, _ := c.sub.Take(batch[:])
			c.pending.Add(int64(n))
			for _, m := range batch[:n] {
				l.srv.Publish(id, l.event(m))
			}
		case <-c.ctx.Done():
			return
		}
	}
}

// broadcast publishes each message to every connection.
func (l *r3labsServer) broadcast(sub *watch.Subscription) {
	var batch [32]*watch.Message
	for {
		select {
		case <-sub.Ready():
			n, _, _ := sub.Take(batch[:])
			l.conns.Range(func(id, v any) bool {
				v.(*conn).pending.Add(int64(n))
				for _, m := range batch[:n] {
					l.srv.Publish(id.(string), l.event(m))
				}
				return true
			})
		case <-sub.Done():
			return
		}
	}
}

// coalescing is a ResponseWriter that flushes, with a deadline, only when no more events are queued.
type coalescing struct {
	http.ResponseWriter
	control *http.ResponseController
	c       *conn
}

func (w *coalescing) Flush() {
	if w.c.pending.Add(-1) > 0 {
		return
	}
	_ = w.control.SetWriteDeadline(time.Now().Add(httpapi.DefaultStreamWriteTimeout))
	_ = w.control.Flush()
}
