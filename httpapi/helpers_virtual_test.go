package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// virtualServer is a server in virtual time, whose transactions carry that time. A test can act between the steps of a request.
type virtualServer struct {
	*server
	clients *testClients
	other   *service.Service // of another member with the same state

	writeHook atomic.Pointer[func(ops []znode.Op) error]
	readHook  atomic.Pointer[func()]
}

// withVirtualServer is like withClients, for a test that has only one client.
func withVirtualServer(t *testing.T, change func(*apitest.Config), test func(t *testing.T, s *virtualServer)) {
	s := &virtualServer{}
	var cfg service.Config
	configure := func(c *apitest.Config) {
		s.server = &server{Node: c.Reader.(*apitest.Node)}
		c.Proposer = s
		c.Reader = s
		if change != nil {
			change(c)
		}
		cfg = c.ServiceConfig
		cfg.Logger = c.Logger
	}
	withClients(t, configure, func(c *testClients) {
		s.server = c.server
		s.clients = c
		s.addr = "localhost"
		s.client = &http.Client{Transport: s}
		s.SetTime(time.Now().UnixMilli())
		var err error
		if s.other, err = service.New(cfg); err != nil {
			c.t.Fatal(err)
		}
		test(c.t, s)
	})
}

func (s *virtualServer) RoundTrip(sent *http.Request) (*http.Response, error) {
	r := httptest.NewRequestWithContext(s.clients.ctx, sent.Method, sent.URL.String(), sent.Body)
	r.Header = sent.Header
	r.ContentLength = sent.ContentLength
	w := httptest.NewRecorder()
	s.api.Handler().ServeHTTP(w, r)
	return w.Result(), nil
}

func (s *virtualServer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	s.SetTime(time.Now().UnixMilli())
	if hook := s.writeHook.Load(); hook != nil {
		if err := (*hook)(txns[0].Ops); err != nil {
			return nil, err
		}
	}
	return s.Node.ProposeAllUntil(ctx, txns, timeUp)
}

func (s *virtualServer) State() (*znode.State, error) {
	if hook := s.readHook.Load(); hook != nil {
		defer (*hook)()
	}
	return s.Node.State()
}

// beforeWrites calls f before each proposal. An error makes the proposal fail.
func (s *virtualServer) beforeWrites(f func(ops []znode.Op) error) { s.writeHook.Store(&f) }

// beforeNextWrite calls f once, just before the next proposal.
func (s *virtualServer) beforeNextWrite(f func()) {
	s.beforeWrites(func([]znode.Op) error {
		s.writeHook.Store(nil)
		f()
		return nil
	})
}

// delayWrites makes each proposal take the given time.
func (s *virtualServer) delayWrites(d time.Duration) {
	s.beforeWrites(func([]znode.Op) error {
		time.Sleep(d)
		return nil
	})
}

// park sends a request that must wait.
func (s *virtualServer) park(request string) *pendingCall {
	s.t.Helper()
	call := s.clients.flood(modest, 1, request)[0]
	if call.finished() {
		s.t.Fatalf("%s returned %d %s, want it to wait", call.request, call.Code, call.Body)
	}
	return call
}

// promptly returns a response that must arrive without any time passing.
func (s *virtualServer) promptly(call *pendingCall) testResponse {
	s.t.Helper()
	synctest.Wait()
	if !call.finished() {
		s.t.Fatalf("%s is still waiting, want a response", call.request)
	}
	return call.wait()
}

// current returns the local state.
func (s *virtualServer) current() *znode.State {
	s.t.Helper()
	state, err := s.Node.State()
	if err != nil {
		s.t.Fatal(err)
	}
	return state
}

// createMany creates n znodes and their parents. The format gets their numbers.
func (s *virtualServer) createMany(session *znode.SessionKey, n int, format string, mode znode.Mode) {
	s.t.Helper()
	ops := make([]znode.Op, n)
	for i := range ops {
		ops[i] = znode.CreateOp(znode.MustPath(fmt.Sprintf(format, i)), "", mode)
		ops[i].Parents = true
	}
	for batch := range slices.Chunk(ops, 1000) {
		s.applyFor(session, batch...)
	}
}
