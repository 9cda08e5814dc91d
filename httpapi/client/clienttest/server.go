// Package clienttest provides an in-memory holt server for testing programs that use the client. It serves the real
// HTTP API, records the requests, and has hooks for injecting failures. It does not replicate or persist anything.
//
// Sessions, TTL znodes and containers never expire by themselves. A test lets time pass with [Server.Advance].
package clienttest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
)

// Server is a single-member cluster.
type Server struct {
	*httptest.Server
	Node *apitest.Node // the member's state; Node.Fail injects the failures of a real member
	api  http.Handler
	end  func() // ends the open streams

	mu       sync.Mutex // guards the fields below
	before   http.Handler
	losing   int
	requests []*http.Request
}

// New starts a server whose tree contains only the root. The caller must close it.
func New() *Server {
	n := apitest.NewNode()
	api, err := n.Config().NewAPI()
	if err != nil {
		panic(err) // The configuration above is constant, so this is a bug.
	}
	s := &Server{Node: n, api: api.Handler(), end: api.EndStreams}
	s.Server = httptest.NewServer(s)
	return s
}

// Close ends the open streams and stops the server.
func (s *Server) Close() {
	s.end()
	s.Server.Close()
	s.Node.Close()
}

// Before installs a handler that sees each request first. If it writes nothing, the server responds as usual. It may
// panic with http.ErrAbortHandler to break the connection. An error status whose body is JSON with a "code" counts as
// a member's response. Any other counts as a proxy's, unless the handler sets the header Holt-Zxid, for example to 0. To send
// a code as a proxy, set that header's slice of values to nil. A nil f removes the handler.
func (s *Server) Before(f http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = nil
	if f != nil {
		s.before = f
	}
}

// Lose makes the server apply the next n writes and then break the connection instead of responding. These requests
// bypass the handler installed with Before.
func (s *Server) Lose(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.losing = n
}

// Requests returns the requests received so far, including the client's health checks. Their bodies have been consumed.
func (s *Server) Requests() []*http.Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*http.Request(nil), s.requests...)
}

// Apply applies ops as one transaction, bypassing HTTP. It panics if they are rejected.
func (s *Server) Apply(ops ...znode.Op) {
	r, err := s.Node.Propose(context.Background(), &znode.Txn{Ops: ops})
	if err != nil || r.Code != znode.OK {
		panic(fmt.Sprintf("ops refused: %+v, %v", r, err))
	}
}

// Advance lets the time d pass at once on the server, as if no client could reach it meanwhile. When it returns, the
// sessions, TTL znodes and empty containers that were due have expired. Node.Expire expires a single session.
func (s *Server) Advance(d time.Duration) { s.Node.Advance(d) }

// State returns the current state.
func (s *Server) State() *znode.State {
	st, err := s.Node.State()
	if err != nil {
		panic(err)
	}
	return st
}

// ServeHTTP runs the handler installed with Before and then responds like a member.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, r)
	before := s.before
	lose := s.losing > 0 && isWrite(r)
	if lose {
		s.losing--
	}
	s.mu.Unlock()
	if lose {
		s.api.ServeHTTP(&discardWriter{ResponseWriter: w, header: http.Header{}}, r)
		panic(http.ErrAbortHandler)
	}
	if before != nil {
		seen := &trackingWriter{ResponseWriter: w}
		before.ServeHTTP(seen, r)
		if seen.wrote {
			seen.sendStatus()
			return
		}
	}
	s.api.ServeHTTP(w, r)
}

// isWrite reports whether a request counts for Lose. Keepalives and syncs do not, because the client sends them by itself.
func isWrite(r *http.Request) bool {
	automatic := strings.HasSuffix(r.URL.Path, "/keepalive") || r.URL.Path == "/v1/sync"
	return r.Method != http.MethodGet && r.Method != http.MethodHead && !automatic
}

// discardWriter discards a response.
type discardWriter struct {
	http.ResponseWriter
	header http.Header
}

func (w *discardWriter) Header() http.Header         { return w.header }
func (w *discardWriter) WriteHeader(int)             {}
func (w *discardWriter) Write(p []byte) (int, error) { return len(p), nil }

// Unwrap supports http.ResponseController.
func (w *discardWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// trackingWriter records whether a handler has written anything, and marks an error with a code as a member's.
type trackingWriter struct {
	http.ResponseWriter
	wrote  bool
	status int // an error status that is held back until the body shows whether it has a code; 0 if there is none
}

func (w *trackingWriter) WriteHeader(status int) {
	if !w.wrote && status >= http.StatusBadRequest {
		w.status = status
	} else if w.status == 0 {
		w.ResponseWriter.WriteHeader(status)
	}
	w.wrote = true
}

// sendStatus sends the status that has been held back, if any.
func (w *trackingWriter) sendStatus() {
	if w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
		w.status = 0
	}
}

func (w *trackingWriter) Write(p []byte) (int, error) {
	w.wrote = true
	var problem struct{ Code string }
	_, chosen := w.Header()["Holt-Zxid"]
	if w.status != 0 && !chosen && json.Unmarshal(p, &problem) == nil && problem.Code != "" {
		w.Header().Set("Holt-Zxid", "0")
	}
	w.sendStatus()
	return w.ResponseWriter.Write(p)
}

// FlushError supports http.ResponseController.
func (w *trackingWriter) FlushError() error {
	w.sendStatus()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap supports http.ResponseController.
func (w *trackingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
