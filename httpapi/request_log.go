package httpapi

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/audit"
	"holt/internal/service/limits"
	"holt/internal/service/login"
)

// AccessLogMessage is the message of each line of the access log.
const AccessLogMessage = "request"

// MaxRequestIDBytes bounds an X-Request-Id.
const MaxRequestIDBytes = 64

// The access log has one line per request. A line never contains data, the query, a session ID or an idempotency key,
// because reading the log must not grant the access that these allow.

// accessLevel returns the level of the access log.
func (c *Config) accessLevel() slog.Level {
	if c.AccessLog {
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// assignRequestID adopts and echoes the client's X-Request-Id. If there is none and the request will be logged, it generates
// one.
func (req *request) assignRequestID() {
	ids := req.r.Header["X-Request-Id"]
	req.logged = req.api.log.Enabled(req.r.Context(), req.api.accessLevel)
	switch {
	case len(ids) == 1 && isRequestID(ids[0]):
		req.id = ids[0]
		req.Header()["X-Request-Id"] = ids
	case req.logged:
		req.id = newRequestID()
	}
	if req.logged || req.r.ProtoMajor > 1 {
		req.sent = countingWriter{ResponseWriter: req.ResponseWriter, conn: req.conn}
		req.ResponseWriter = &req.sent
	}
}

// isRequestID reports whether id is safe to log. Other IDs are ignored rather than rejected, because a proxy may have
// added them.
func isRequestID(id string) bool {
	if len(id) == 0 || len(id) > MaxRequestIDBytes {
		return false
	}
	for i := range len(id) {
		switch c := id[i]; {
		case 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-':
		default:
			return false
		}
	}
	return true
}

func newRequestID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// logAccess writes the request's line to the access log.
func (req *request) logAccess(took time.Duration) {
	if !req.logged {
		return
	}
	attrs := make([]slog.Attr, 0, 10)
	attrs = append(attrs, slog.String("method", req.r.Method), slog.String("route", req.endpoint.route), slog.String("path", loggable(req.r.URL.Path)),
		slog.Int("status", req.status), slog.Float64("took_ms", float64(took.Microseconds())/1000), slog.Int64("bytes", req.sent.bytes))
	if req.zxid != 0 {
		attrs = append(attrs, slog.Uint64("zxid", uint64(req.zxid)))
	}
	attrs = append(attrs, slog.String("request_id", req.id), slog.String("remote", req.r.RemoteAddr))
	if client := req.api.forwardedFor(req.r); client.IsValid() {
		attrs = append(attrs, slog.String("client", client.String()))
	}
	attrs = req.appendCaller(attrs)
	req.api.log.LogAttrs(req.r.Context(), req.api.accessLevel, AccessLogMessage, attrs...)
}

// countingWriter is a ResponseWriter that counts the bytes of the body. It also tells the connection while it is sending,
// because a shutdown could not otherwise see that the flow control of HTTP/2 has stalled the response.
type countingWriter struct {
	http.ResponseWriter
	conn  *limits.Conn
	bytes int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	c.conn.BeginSend()
	defer c.conn.EndSend()
	n, err := c.ResponseWriter.Write(b)
	c.bytes += int64(n)
	return n, err
}

// WriteString saves io.WriteString a copy, like the ResponseWriter of net/http.
func (c *countingWriter) WriteString(s string) (n int, err error) {
	c.conn.BeginSend()
	defer c.conn.EndSend()
	n, err = io.WriteString(c.ResponseWriter, s)
	c.bytes += int64(n)
	return n, err
}

// FlushError supports http.ResponseController.
func (c *countingWriter) FlushError() error {
	c.conn.BeginSend()
	defer c.conn.EndSend()
	return http.NewResponseController(c.ResponseWriter).Flush()
}

func (c *countingWriter) SetReadDeadline(t time.Time) error {
	if d, ok := c.ResponseWriter.(deadliner); ok {
		return d.SetReadDeadline(t)
	}
	return http.ErrNotSupported
}

func (c *countingWriter) SetWriteDeadline(t time.Time) error {
	if d, ok := c.ResponseWriter.(deadliner); ok {
		return d.SetWriteDeadline(t)
	}
	return http.ErrNotSupported
}

// Unwrap supports http.ResponseController.
func (c *countingWriter) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// administrativeOps gives the names in the audit log of the actions that are not transactions. The service records
// transactions by itself.
var administrativeOps = map[target]string{
	{"GET", "/v1/snapshot"}:                "save_snapshot",
	{"GET", "/v1/diagnosis/bundle"}:        "save_bundle",
	{"PUT", "/v1/snapshot"}:                "restore_snapshot",
	{"POST", "/v1/cluster/members"}:        "add_member",
	{"DELETE", "/v1/cluster/members/{id}"}: "remove_member",
	{"POST", "/v1/cluster/leader"}:         "transfer_leadership",
	{"POST", "/v1/cluster/upgrade"}:        "upgrade_cluster",
}

// audit records a finished request if it was a failed login, an administrative action or a denial. aborted means that
// the handler panicked or the response was cut off.
func (req *request) audit(aborted bool) {
	svc := req.api.service
	if !svc.Auditing() {
		return
	}
	cause := req.failure
	if p, ok := errors.AsType[*problem](cause); ok {
		cause = p.cause
	}
	op, administrative := administrativeOps[target{req.r.Method, req.endpoint.route}]
	failed, isLogin := errors.AsType[*login.Error](cause)
	accountChanged := isLogin && failed.Transient && req.caller.Identity.Verified() // This is not a failed login.
	if administrative && (!isLogin || accountChanged) {
		svc.Audit(&req.caller, audit.Record{Op: op, Target: req.auditTarget, Change: req.auditChange, Result: req.auditResult(aborted), Zxid: uint64(req.zxid)})
		return
	}
	req.auditFailure(cause)
}

// auditFailure records an error of the service if it is a denial or a failed login.
func (req *request) auditFailure(err error) {
	if err == nil {
		return
	}
	described := service.Request{Writes: !req.isRead()}
	if req.endpoint.route != "" { // The method of an unknown route is arbitrary text.
		described.Name = req.r.Method + " " + req.endpoint.route
	}
	req.api.service.AuditFailure(&req.caller, described, err)
}

// auditResult returns the result of an administrative action.
func (req *request) auditResult(aborted bool) string {
	switch failed := req.failure != nil; {
	case failed && req.status != http.StatusOK:
		return string(problemOf(req.failure).Code)
	case failed || aborted:
		return string(wire.OutcomeUnknown) // The response was cut off, so the client may have a part of it.
	}
	return audit.ResultOK
}

// appendCaller adds the caller's names to a line of the access log.
func (req *request) appendCaller(attrs []slog.Attr) []slog.Attr {
	names := req.caller.Identity.Names()
	for _, name := range [...][2]string{{"user", names.User}, {"unverified_user", names.UnverifiedUser}, {"certificate", names.Certificate}} {
		if name[1] != "" {
			attrs = append(attrs, slog.String(name[0], name[1]))
		}
	}
	return attrs
}
