package conformance

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service"
)

// httpRequest is a method, a target and an optional body, separated by spaces. It may contain the placeholders that
// populate describes. A header can precede it, on a line of its own.
type httpRequest string

func (r httpRequest) String() string   { return strings.ReplaceAll(string(r), "\n", " ") }
func (r httpRequest) protocol() string { return "http" }

func (r httpRequest) parts() (header, method, target, body string) {
	rest := string(r)
	if before, after, found := strings.Cut(rest, "\n"); found {
		header, rest = before, after
	}
	method, rest, _ = strings.Cut(rest, " ")
	target, body, _ = strings.Cut(rest, " ")
	return header, method, target, body
}

func (r httpRequest) connect(w *world, user string) func(time.Time) response {
	header, method, target, body := r.parts()
	req, err := http.NewRequest(method, "http://"+httpAddr+w.placeholders.Replace(target), strings.NewReader(w.placeholders.Replace(body)))
	w.check(err)
	if name, value, found := strings.Cut(header, ": "); found {
		req.Header.Set(name, w.placeholders.Replace(value))
	}
	req.Header.Set("Holt-Session", sessionText(ownSession))
	if user != "" {
		req.SetBasicAuth(user, user)
	}
	conn := w.dial(httpAddr)
	return func(until time.Time) response {
		defer conn.Close()
		conn.SetDeadline(until)
		if err := req.Write(conn); err != nil {
			return response{disconnected, err.Error()}
		}
		res, err := http.ReadResponse(bufio.NewReader(conn), req)
		if err != nil {
			return response{disconnected, err.Error()}
		}
		received, _ := io.ReadAll(res.Body) // A stream ends with the deadline.
		return response{httpCode(res, received), fmt.Sprint(string(received), res.Header, res.Trailer)}
	}
}

var codeField = regexp.MustCompile(`"code":"(\w+)"`)

// headCodes gives the codes of the responses to HEAD, which have no body.
var headCodes = map[int]string{http.StatusUnauthorized: "auth_failed", http.StatusForbidden: "no_auth", http.StatusGone: "session_expired"}

// httpCode returns the code of a problem, or of the first line of a pipeline.
func httpCode(res *http.Response, body []byte) string {
	failed := res.StatusCode >= http.StatusBadRequest
	if match := codeField.FindSubmatch(body); match != nil && (failed || res.Request.URL.Path == "/v1/pipeline") {
		return string(match[1])
	}
	if failed {
		return headCodes[res.StatusCode]
	}
	return ok
}

func sessionText(id service.SessionID) string { return hex.EncodeToString(id[:]) }

// serveHTTP starts the HTTP server with all optional routes.
func (w *world) serveHTTP(cfg httpapi.Config) (stop func()) {
	cfg.MetricsHandler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	cfg.UI, cfg.Diagnoser, cfg.Activity = emptyUI{}, apitest.Findings{}, apitest.NoActivity{}
	api, err := httpapi.New(cfg)
	w.check(err)
	srv, listener, stopped := httpapi.NewServer("", api.Handler(), cfg.Logger), w.pools.Listen(w.listen(httpAddr)), make(chan struct{})
	go func() {
		defer close(stopped)
		_ = srv.Serve(listener) // It fails only when it is closed.
	}()
	return func() {
		api.EndStreams()
		_ = srv.Close()
		<-stopped
		time.Sleep(settleTime) // The server lingers on some connections.
	}
}

// emptyUI is a web UI in which every file exists and is empty.
type emptyUI struct{}

func (emptyUI) Serve(w http.ResponseWriter, _ *http.Request, _ string) bool {
	w.WriteHeader(http.StatusOK)
	return true
}
