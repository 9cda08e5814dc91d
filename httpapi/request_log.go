package httpapi

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"net/http"
	"time"
)

// MaxRequestIDBytes bounds the X-Request-Id that a request may have.
const MaxRequestIDBytes = 64

// Each request is one line of the log, if the log takes lines of its level: info where Config.AccessLog asks for it, else debug. The line
// says neither data nor query, nor the id of a session nor an Idempotency-Key: whoever may read the log may not do what those allow.

// accessLevel is that level.
func (c *Config) accessLevel() slog.Level {
	if c.AccessLog {
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// identify takes over the id that the client gave the request, and says it back; a request that is to be logged and has none is given one.
func (req *request) identify() {
	ids := req.r.Header["X-Request-Id"]
	req.logged = req.api.log.Enabled(req.r.Context(), req.api.accessLevel)
	switch {
	case len(ids) == 1 && isRequestID(ids[0]):
		req.id = ids[0]
		req.Header()["X-Request-Id"] = ids
	case req.logged:
		req.id = newRequestID()
	}
	if req.logged {
		req.sent = counted{ResponseWriter: req.ResponseWriter}
		req.ResponseWriter = &req.sent
	}
}

// isRequestID says whether an id is fit for a log: others are passed over, not refused, since who sends them may be a proxy.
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
	_, _ = rand.Read(b[:]) // which never fails
	return hex.EncodeToString(b[:])
}

// logAccess writes the line.
func (req *request) logAccess(took time.Duration) {
	if !req.logged {
		return
	}
	attrs := make([]slog.Attr, 0, 10)
	attrs = append(attrs, slog.String("method", req.r.Method), slog.String("route", req.at.route), slog.String("path", loggable(req.r.URL.Path)),
		slog.Int("status", req.status), slog.Float64("took_ms", float64(took.Microseconds())/1000), slog.Int64("bytes", req.sent.bytes))
	if req.zxid != 0 {
		attrs = append(attrs, slog.Uint64("zxid", uint64(req.zxid)))
	}
	attrs = append(attrs, slog.String("request_id", req.id), slog.String("remote", req.r.RemoteAddr))
	if client := req.api.forwardedFor(req.r); client.IsValid() {
		attrs = append(attrs, slog.String("client", client.String()))
	}
	req.api.log.LogAttrs(req.r.Context(), req.api.accessLevel, "request", attrs...)
}

// counted counts the bytes of an answer's body.
type counted struct {
	http.ResponseWriter
	bytes int64
}

// Write is the ResponseWriter's.
func (c *counted) Write(b []byte) (int, error) {
	n, err := c.ResponseWriter.Write(b)
	c.bytes += int64(n)
	return n, err
}

// WriteString spares io.WriteString a copy, as net/http's own does.
func (c *counted) WriteString(s string) (n int, err error) {
	if w, ok := c.ResponseWriter.(interface{ WriteString(string) (int, error) }); ok {
		n, err = w.WriteString(s)
	} else {
		n, err = c.ResponseWriter.Write([]byte(s))
	}
	c.bytes += int64(n)
	return n, err
}

// SetReadDeadline is a deadliner's.
func (c *counted) SetReadDeadline(t time.Time) error {
	if d, ok := c.ResponseWriter.(deadliner); ok {
		return d.SetReadDeadline(t)
	}
	return http.ErrNotSupported
}

// SetWriteDeadline is a deadliner's.
func (c *counted) SetWriteDeadline(t time.Time) error {
	if d, ok := c.ResponseWriter.(deadliner); ok {
		return d.SetWriteDeadline(t)
	}
	return http.ErrNotSupported
}

// Unwrap is for http.ResponseController.
func (c *counted) Unwrap() http.ResponseWriter { return c.ResponseWriter }
