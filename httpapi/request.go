package httpapi

import (
	"net/http"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// request is one request and the answer to it, on its way through the API. It is used again for others, so
// nothing may keep it. As a ResponseWriter it notes the status.
type request struct {
	http.ResponseWriter
	r        *http.Request
	api      *API
	at       *endpoint
	path     string // the request's path behind the endpoint's prefix, still escaped
	query    params
	status   int  // 0 until the answer has begun
	head     bool // whether the method is HEAD
	zxid     znode.Zxid
	access   pageAccess
	waited   time.Duration // time spent in a long poll or waiting for a lock
	caller   service.Caller
	key      string // its Idempotency-Key, "" if it has none
	admitted bool   // whether the request holds one unit of pool
	pool     limits.Pool
	id       string  // its X-Request-Id, "" if it has none and needs none
	logged   bool    // whether it is to be logged
	sent     counted // the ResponseWriter, if so

	found *chi.Context // room for looking up the route
}

// deadliner is what both servers of net/http, HTTP/1.1 and HTTP/2, can do.
type deadliner interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// serve takes every request. It is one pass instead of a chain of middlewares, because each link would cost a wrapper
// and an allocation on a path that must stay close to a bare handler.
func (a *API) serve(w http.ResponseWriter, r *http.Request) {
	req := a.requests.Get().(*request)
	req.ResponseWriter, req.r, req.status, req.head = w, r, 0, r.Method == http.MethodHead
	begun := time.Now()
	req.identify()
	req.setWriteDeadline(begun.Add(a.cfg.AnswerTimeout))
	if r.ContentLength != 0 {
		// Also for bodies nobody wants: net/http reads some of them before it takes the next request. Once a body has
		// come, net/http lifts the deadline, so that it does not end the wait for an outcome.
		req.setReadDeadline(begun.Add(a.cfg.BodyTimeout))
	}
	req.at = a.find(req)
	req.at.metrics.Begin()
	defer a.finish(req, begun)
	if err := req.answer(); err != nil {
		req.fail(err)
	}
}

// answer lets the endpoint answer, once the request may come that far.
func (req *request) answer() error {
	a := req.api
	if !req.at.anyHost && !a.hosts.allows(req.r) {
		return refuse(wire.WrongHost, "this server is not known as "+quoted(req.r.Host)+"; see HOLT_ALLOWED_HOSTS")
	}
	if preflight, err := req.checkOrigin(); preflight || err != nil {
		return err
	}
	if err := req.admit(); err != nil {
		return err
	}
	if err := req.checkQuery(); err != nil {
		return err
	}
	if err := req.authenticate(); err != nil {
		return err
	}
	if err := req.checkHeaders(); err != nil {
		return err
	}
	if req.at.superOnly && !(req.at.forMembers && req.caller.Identity.IsMember()) {
		if err := a.service.RequireSuperuser(&req.caller); err != nil {
			return err
		}
	}
	return req.at.handle(req)
}

// admit counts the request against the budget of its endpoint.
func (req *request) admit() error {
	switch {
	case req.at.uncounted:
		return nil
	case req.at.streams:
		return req.moveTo(limits.Streams)
	default:
		return req.moveTo(limits.Requests)
	}
}

// countAsStream moves a request that will last long and do little, such as a long poll, to the budget of streams.
func (req *request) countAsStream() error { return req.moveTo(limits.Streams) }

func (req *request) moveTo(pool limits.Pool) error {
	if req.admitted && req.pool == pool {
		return nil
	}
	if err := req.api.limits.Acquire(pool); err != nil {
		return err
	}
	req.release()
	req.admitted, req.pool = true, pool
	return nil
}

func (req *request) release() {
	if req.admitted {
		req.api.limits.Release(req.pool)
		req.admitted = false
	}
}

// finish ends a request, also one whose handler panicked.
func (a *API) finish(req *request, begun time.Time) {
	trouble := recover()
	if trouble != nil && trouble != http.ErrAbortHandler {
		a.log.Error("request panicked", "route", req.at.route, "method", req.r.Method, "panic", trouble,
			"stack", string(debug.Stack()))
		if req.status == 0 {
			trouble, req.caller.Session = nil, nil // nothing more to wait for
			req.fail(refuse(wire.Internal, ""))
		}
	}
	took := time.Since(begun)
	req.at.metrics.End(req.status, took-req.waited)
	req.logAccess(took)
	req.release()
	req.ResponseWriter, req.r, req.at, req.path, req.key, req.zxid = nil, nil, nil, "", "", 0
	req.id, req.sent, req.caller, req.waited = "", counted{}, service.Caller{}, 0
	req.query.reset()
	if trouble != nil {
		panic(http.ErrAbortHandler) // the answer is cut off, so that nobody takes it for whole
	}
	a.requests.Put(req)
}

// secrets finds what might be the id of a session.
var secrets = regexp.MustCompile("(?i)[0-9a-f]{32,}")

// loggable is the path of a request without what must not be in a log: the id of a session is all it takes to be it, and
// one that is wrong in a letter is nearly that.
func loggable(path string) string {
	const sessions = "/v1/sessions/"
	if rest, ok := strings.CutPrefix(path, sessions); ok {
		name, rest, more := strings.Cut(rest, "/")
		if _, public := znode.ParseOwner(name); !public {
			path = sessions + "…"
			if more {
				path += "/" + rest
			}
		}
	}
	return secrets.ReplaceAllLiteralString(path, "…")
}

// WriteHeader notes the status. An answer to a request of a session begins behind the events it may know of.
func (req *request) WriteHeader(status int) {
	if status >= http.StatusOK && req.status == 0 {
		req.awaitEvents()
		req.status = status
	}
	req.ResponseWriter.WriteHeader(status)
}

// Write begins the response through WriteHeader, so that no handler can bypass the wait for events.
func (req *request) Write(b []byte) (int, error) {
	if req.status == 0 {
		req.WriteHeader(http.StatusOK)
	}
	return req.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (req *request) Unwrap() http.ResponseWriter { return req.ResponseWriter }

func (req *request) setWriteDeadline(t time.Time) {
	if d, ok := req.ResponseWriter.(deadliner); ok {
		_ = d.SetWriteDeadline(t) // fails only on a connection that is gone
	}
}

func (req *request) setReadDeadline(t time.Time) {
	if d, ok := req.ResponseWriter.(deadliner); ok {
		_ = d.SetReadDeadline(t)
	}
}

// setZxid says which state or transaction the answer is of.
func (req *request) setZxid(z znode.Zxid) {
	req.zxid = z
	req.Header()["Holt-Zxid"] = []string{strconv.FormatUint(uint64(z), 10)}
}

// ownZxid is where this member is. Its state is at hand; the whole status would be made for one number.
func (a *API) ownZxid() znode.Zxid {
	if now, err := a.service.Current(nil); err == nil {
		return now.Zxid
	}
	return a.cfg.Cluster.Status().Zxid // before it has caught up
}

// setOwnZxid is setZxid for answers that are not of any one state.
func (req *request) setOwnZxid() {
	req.setZxid(req.api.ownZxid())
}

// writeJSON answers with a body that is known whole.
func (req *request) writeJSON(status int, body []byte) error {
	return req.writeWhole(status, typeJSON, body)
}

func (req *request) writeWhole(status int, contentType []string, body []byte) error {
	h := req.Header()
	h["Content-Type"] = contentType
	h["Cache-Control"] = noStore
	h["X-Content-Type-Options"] = noSniff
	req.setLength(len(body))
	req.WriteHeader(status)
	if req.head {
		return nil
	}
	_, _ = req.ResponseWriter.Write(body) // an error means that nobody is there any more to be told
	return nil
}

// ownLengthBytes is how long an answer is whose length net/http finds out itself, cheaper than by a header.
const ownLengthBytes = 2048

// setLength says how long the answer is.
func (req *request) setLength(n int) {
	if n >= ownLengthBytes || req.head {
		req.Header()["Content-Length"] = []string{strconv.Itoa(n)}
	}
}

// Values of headers, shared by all answers. Nobody changes them: Header.Add would copy.
var (
	typeJSON    = []string{"application/json"}
	typeProblem = []string{"application/problem+json"}
	typeBytes   = []string{"application/octet-stream"}
	typeNDJSON  = []string{"application/x-ndjson"}
	typeYAML    = []string{"application/yaml"}
	noStore     = []string{"no-store, no-transform"}
	noSniff     = []string{"nosniff"}
	sandbox     = []string{"sandbox"}
)
