package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// numbered returns a line that creates a sequential child of /q.
func numbered(id int) wire.PipelineLine {
	return wire.PipelineLine{ID: json.RawMessage(fmt.Sprint(id)), Op: wire.Op{Op: "create", Path: "/q/n-", Mode: "persistent_sequential"}}
}

// connectAndCreateQueue connects a client and creates /q.
func connectAndCreateQueue(t *testing.T, endpoints ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: endpoints, Timeout: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := c.Put(t.Context(), "/q", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	return c
}

// checkResults checks that n numbered lines have created n znodes in order, and returns the number of replayed results.
func checkResults(t *testing.T, p *client.Pipeline, n int) (replayed int) {
	t.Helper()
	for i := range n {
		r, err := p.Receive()
		if err != nil {
			t.Fatalf("Receive() of result %d of %d = %v, want nil", i, n, err)
		}
		res, err := r.Decode()
		if err != nil || r.Code != "ok" || res.Line != uint64(i+1) || string(res.ID) != fmt.Sprint(i) || res.Result.Path != fmt.Sprintf("/q/n-%010d", i) {
			t.Fatalf("result %d is %s (%v), want ok for line %d, with the ID and sequence number %d", i, r.Text, err, i+1, i)
		}
		if res.Replayed {
			replayed++
		}
	}
	return replayed
}

// A pipeline applies 3,000 lines in order and returns their results in order. After CloseSend, Receive ends with EOF
// and Send fails.
func TestPipelineReturnsOneResultPerLine(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	p := connectAndCreateQueue(t, s.URL).Pipeline(t.Context())
	defer p.Close()
	const lines = 3000
	go func() {
		for i := range lines {
			if err := p.Send(numbered(i)); err != nil {
				t.Errorf("Send() of line %d = %v, want nil", i+1, err)
			}
		}
		p.CloseSend()
	}()
	checkResults(t, p, lines)
	if _, err := p.Receive(); err != io.EOF {
		t.Errorf("Receive() after the last result = %v, want EOF", err)
	}
	if err := p.Send(numbered(0)); err == nil {
		t.Error("Send() after CloseSend() succeeded, want an error")
	}
}

// SendText sends raw text as a pipeline line. A line that the server rejects does not end the pipeline, and a line's
// own idempotency key is kept. Text that is blank or has several lines is rejected with bad_arguments.
func TestPipelineSendText(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	c := connectAndCreateQueue(t, s.URL)
	p := c.Pipeline(t.Context())
	defer p.Close()
	for _, tt := range []struct{ line, want string }{
		{`{"id":1,"op":"create","path":"/q"}`, `"code":"node_exists"`},
		{`  {"op":"set","path":"/q","data":"idempotency_key"}`, `"code":"ok"`},
		{`{"idempotency_key":"mine","op":"create","path":"/mine"}`, `"code":"ok"`},
		{` { "op":"create","path":"/mine","idempotency_key":"mine"}`, `"replayed":true`},
		{`{"op":"set","path":"/q","data":"a \"idempotency_key\" of its own"}`, `"code":"ok"`},
		{`{}`, `"code":"bad_arguments"`},
		{`hello`, `"code":"bad_arguments"`},
		{`[{"op":"create","path":"/x"}]`, `"code":"bad_arguments"`},
		{`{"txn":[{"op":"get","path":"/q"}]}`, `"data":"a \"idempotency_key\" of its own"`},
	} {
		if err := p.SendText([]byte(tt.line)); err != nil {
			t.Fatalf("SendText(%s) = %v, want nil", tt.line, err)
		}
		r, err := p.Receive()
		if err != nil || !strings.Contains(string(r.Text), tt.want) {
			t.Errorf("the line %s returned %s, %v, want %s", tt.line, r.Text, err, tt.want)
		}
	}
	for _, line := range []string{"", "  ", "{}\n{}"} {
		if err := p.SendText([]byte(line)); !errors.Is(err, client.BadArguments) {
			t.Errorf("SendText(%q) = %v, want bad_arguments", line, err)
		}
	}
	if c.Zxid() < uint64(s.State().Tree.Get(znode.MustPath("/q")).Stat().Mzxid) {
		t.Errorf("Zxid() = %d, want at least %d, that of the last write", c.Zxid(), s.State().Tree.Get(znode.MustPath("/q")).Stat().Mzxid)
	}
}

// A line that ends in the middle of a JSON value ends the pipeline with bad_arguments. The following lines may belong
// to that value, so they are neither applied nor resent.
func TestPipelineEndsAtAnIncompleteJSONValue(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	c := connectAndCreateQueue(t, s.URL)
	var asked atomic.Int32
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/pipeline" {
			asked.Add(1)
		}
	})
	p := c.Pipeline(t.Context())
	defer p.Close()
	go func() {
		defer p.CloseSend()
		for _, text := range []string{`{"op":"get","path":"/q"}`, `{"txn":[`, `{"op":"create","path":"/x"},`, `{"op":"create","path":"/y"}`, `]}`} {
			if p.SendText([]byte(text)) != nil {
				return // The pipeline may already have ended.
			}
		}
	}()
	for _, want := range []client.Code{"ok", client.BadArguments} {
		if r, err := p.Receive(); err != nil || r.Code != want {
			t.Fatalf("Receive() = %s, %v, want %s", r.Text, err, want)
		}
	}
	r, err := p.Receive()
	if !errors.Is(err, client.BadArguments) || !strings.Contains(err.Error(), "line 2 ") || !strings.Contains(err.Error(), "jq -c .") {
		t.Errorf("Receive() = %s, %v, want bad_arguments that names line 2 and jq -c", r.Text, err)
	}
	if n := s.State().Tree.Get(znode.MustPath("/")).NumChildren(); n != 1 || asked.Load() != 1 {
		t.Errorf("the root has %d children after %d pipeline requests, want only /q after one", n, asked.Load())
	}
}

// flakyProxy is a TCP proxy that closes each connection after a random number of bytes.
type flakyProxy struct {
	net.Listener
	to   string
	mu   sync.Mutex // guards rnd and cuts
	rnd  *rand.Rand
	cuts int
	all  sync.WaitGroup
}

func newFlakyProxy(t *testing.T, to string) *flakyProxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	k := &flakyProxy{Listener: l, to: strings.TrimPrefix(to, "http://"), rnd: rand.New(rand.NewPCG(7, 7))}
	k.all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			k.all.Go(func() { k.relay(c) })
		}
	})
	t.Cleanup(func() { l.Close(); k.all.Wait() })
	return k
}

// relay relays a connection until either direction reaches its byte limit.
func (k *flakyProxy) relay(c net.Conn) {
	defer c.Close()
	up, err := net.Dial("tcp", k.to)
	if err != nil {
		return
	}
	defer up.Close()
	k.mu.Lock()
	requestBytes, responseBytes := 200_000+k.rnd.Int64N(2_000_000), 500+k.rnd.Int64N(200_000)
	k.mu.Unlock()
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.CopyN(up, c, requestBytes); up.Close(); c.Close() })
	both.Go(func() { _, _ = io.CopyN(c, up, responseBytes); up.Close(); c.Close() })
	both.Wait()
	k.mu.Lock()
	k.cuts++
	k.mu.Unlock()
}

// Wherever the connection breaks, each line is applied once, in order, and gets one result.
func TestPipelineOverAConnectionThatBreaks(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	k := newFlakyProxy(t, s.URL)
	c := connectAndCreateQueue(t, "http://"+k.Addr().String())
	const lines = 5000
	p := c.Pipeline(t.Context())
	defer p.Close()
	go func() {
		for i := range lines {
			if err := p.Send(numbered(i)); err != nil {
				t.Errorf("Send() of line %d = %v, want nil", i+1, err)
				return
			}
		}
		p.CloseSend()
	}()
	replayed := checkResults(t, p, lines)
	if _, err := p.Receive(); err != io.EOF {
		t.Errorf("Receive() after the last result = %v, want EOF", err)
	}
	if n := s.State().Tree.Get(znode.MustPath("/q")).Stat().NumChildren; n != lines {
		t.Errorf("the pipeline created %d znodes, want %d", n, lines)
	}
	p.Close()
	c.Close()
	k.mu.Lock()
	if k.cuts < 5 || replayed == 0 {
		t.Errorf("got %d broken connections and %d replays, want at least 5 and 1 for a meaningful test", k.cuts, replayed)
	}
	k.mu.Unlock()
}

// A line that gets no_leader, shutting_down, an unknown outcome or an internal error is retried and applied once. Its
// result is marked as replayed if the first attempt had been applied.
func TestPipelineRetriesTransientErrorsAndUnknownOutcomes(t *testing.T) {
	for _, fault := range []apitest.Faults{
		{Propose: command.ErrNoLeader}, {Propose: command.ErrShuttingDown}, {Swallow: command.ErrUnknown}, {Swallow: errors.New("a bug")},
	} {
		s := clienttest.New()
		c := connectAndCreateQueue(t, s.URL)
		p := c.Pipeline(t.Context())
		if err := p.Send(numbered(0)); err != nil {
			t.Fatal(err)
		}
		checkResults(t, p, 1)
		s.Node.Fail(fault)
		asked := s.Node.Asked()
		if err := p.Send(numbered(1)); err != nil {
			t.Fatalf("with the fault %+v, Send() = %v, want nil", fault, err)
		}
		eventually(t, "the line is proposed", func() bool { return s.Node.Asked() > asked })
		s.Node.Fail(apitest.Faults{})
		p.CloseSend()
		r, err := p.Receive()
		if err != nil {
			t.Fatalf("with the fault %+v, Receive() = %v, want a result", fault, err)
		}
		if res, err := r.Decode(); err != nil || res.Line != 2 || res.Result.Path != "/q/n-0000000001" || res.Replayed != (fault.Swallow != nil) {
			t.Errorf("with the fault %+v, got %s, %v, want /q/n-0000000001 for line 2, replayed only after a lost result", fault, r.Text, err)
		}
		if n := s.State().Tree.Get(znode.MustPath("/q")).Stat().NumChildren; n != 2 {
			t.Errorf("with the fault %+v, there are %d znodes, want 2", fault, n)
		}
		p.Close()
		s.Close()
	}
}

// A silent server or one that is not holt causes an unknown outcome, and a closed port causes Unreachable. Receive also
// fails after a rejected request and after Close.
func TestPipelineReportsWhyItFailed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s := clienttest.New()
	defer s.Close()
	c, err := client.New(client.Config{Endpoints: []string{s.URL}, Timeout: shortTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "/q", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	t.Run("server accepts lines and never responds", func(t *testing.T) {
		p := c.Pipeline(t.Context())
		defer p.Close()
		s.Node.Fail(apitest.Faults{Hold: true})
		defer s.Node.Fail(apitest.Faults{})
		if err := p.Send(numbered(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Receive(); !errors.Is(err, client.OutcomeUnknown) {
			t.Errorf("Receive() = %v, want an unknown outcome", err)
		}
		if err := p.Send(numbered(1)); !errors.Is(err, client.OutcomeUnknown) {
			t.Errorf("Send() = %v, want an unknown outcome", err)
		}
	})
	t.Run("server rejects the request", func(t *testing.T) {
		s.Before(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusBadRequest) })
		defer s.Before(nil)
		p := c.Pipeline(t.Context())
		defer p.Close()
		if err := p.Send(numbered(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Receive(); err == nil || client.CodeOf(err) == "" {
			t.Errorf("Receive() = %v, want an error with a code", err)
		}
	})
	t.Run("server is not holt", func(t *testing.T) {
		s.Before(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, "hello\n") })
		defer s.Before(nil)
		p := c.Pipeline(t.Context())
		defer p.Close()
		if err := p.Send(numbered(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Receive(); !errors.Is(err, client.OutcomeUnknown) {
			t.Errorf("Receive() = %v, want an unknown outcome", err)
		}
	})
	t.Run("server is unreachable", func(t *testing.T) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		alone, err := client.New(client.Config{Endpoints: []string{l.Addr().String()}, Timeout: 100 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		p := alone.Pipeline(t.Context())
		defer p.Close()
		if err := p.Send(numbered(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Receive(); !errors.Is(err, client.Unreachable) {
			t.Errorf("Receive() = %v, want %v", err, client.Unreachable)
		}
	})
	t.Run("caller closes the pipeline", func(t *testing.T) {
		p := c.Pipeline(t.Context())
		p.Close()
		if _, err := p.Receive(); err == nil || err == io.EOF {
			t.Errorf("Receive() after Close() = %v, want an error other than EOF", err)
		}
	})
}

// A pipeline without idempotency keys stores no outcomes on the server. If its connection breaks, a line in flight has
// an unknown outcome.
func TestKeylessPipelineReportsAnUnknownOutcomeIfItsConnectionBreaks(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	c := connectAndCreateQueue(t, s.URL)
	p := c.Keyless().Pipeline(t.Context())
	defer p.Close()
	if err := p.Send(numbered(0)); err != nil {
		t.Fatal(err)
	}
	checkResults(t, p, 1)
	if s.State().Outcomes.Len() > 1 { // One belongs to the creation of /q.
		t.Errorf("after a keyless line, the server stores %d outcomes, want at most 1", s.State().Outcomes.Len())
	}
	s.Node.Fail(apitest.Faults{Hold: true})
	defer s.Node.Fail(apitest.Faults{})
	asked := s.Node.Asked()
	if err := p.Send(numbered(1)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the line is in flight", func() bool { return s.Node.Asked() > asked })
	s.CloseClientConnections()
	if _, err := p.Receive(); !errors.Is(err, client.OutcomeUnknown) {
		t.Errorf("Receive() = %v, want an unknown outcome", err)
	}
}

func TestPipelineReconnectsAfterAnIdleConnectionCloses(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	c := connectAndCreateQueue(t, s.URL)
	p := c.Pipeline(t.Context())
	defer p.Close()
	for i := range 3 {
		if err := p.Send(numbered(i)); err != nil {
			t.Fatalf("Send() after %d closed connections = %v, want nil", i, err)
		}
		r, err := p.Receive()
		if res, _ := r.Decode(); err != nil || res.Result == nil || res.Result.Path != fmt.Sprintf("/q/n-%010d", i) || res.Line != uint64(i+1) {
			t.Fatalf("Receive() = %s, %v, want sequence number %d for line %d", r.Text, err, i, i+1)
		}
		s.CloseClientConnections()
	}
}

func TestPipelineSendBlocksAtMaxUnanswered(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	c := connectAndCreateQueue(t, s.URL)
	s.Node.Fail(apitest.Faults{Hold: true})
	p := c.Pipeline(t.Context())
	defer p.Close()
	sent := make(chan int, 1)
	go func() {
		i := 0
		for ; i <= client.MaxUnanswered; i++ {
			if p.Send(numbered(i)) != nil {
				break
			}
		}
		p.CloseSend()
		sent <- i
	}()
	select {
	case n := <-sent:
		t.Fatalf("the sender stopped after %d lines without a result, want Send() to block after %d", n, client.MaxUnanswered)
	case <-time.After(100 * time.Millisecond):
	}
	s.Node.Fail(apitest.Faults{})
	checkResults(t, p, client.MaxUnanswered+1)
	if n := <-sent; n != client.MaxUnanswered+1 {
		t.Errorf("Send() accepted %d lines, want %d", n, client.MaxUnanswered+1)
	}
}

// shortTimeout is the timeout of a client that is expected to give up. It exceeds the time of one response even on a slow
// machine.
const shortTimeout = 2 * time.Second

// eventually waits until f is true.
func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}.Require(t, what, f)
}
