package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"
)

// routeRecorder is a Metrics that remembers the labels of the last request.
type routeRecorder struct {
	Metrics
	last string
}

func (r *routeRecorder) Route(route, method string) RouteMetrics {
	return recordedRoute{r, strings.TrimSpace(method + " " + route)}
}

type recordedRoute struct {
	recorder *routeRecorder
	labels   string
}

func (r recordedRoute) Begin()               { r.recorder.last = r.labels }
func (recordedRoute) End(int, time.Duration) {}

// newRoutingAPI returns an API in which the handler of every route responds with 204 and the rest of the path.
func newRoutingAPI(t *testing.T) (*API, *routeRecorder) {
	t.Helper()
	cfg := testConfig()
	recorder := &routeRecorder{Metrics: cfg.withDefaults().Metrics}
	cfg.Metrics, cfg.Cluster, cfg.AllowedHosts = recorder, memberless{}, []string{"*"}
	a, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	err = chi.Walk(a.mux, func(_, _ string, h http.Handler, _ ...func(http.Handler) http.Handler) error {
		e := h.(*endpoint)
		e.superOnly, e.uncounted = false, true
		e.handle = func(req *request) error {
			req.Header().Set("Rest", req.path)
			req.WriteHeader(http.StatusNoContent)
			return nil
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return a, recorder
}

// Handler bypasses the chi router for common routes. Both must give the same status, metric labels, path and Allow
// header.
func TestRequestsReachTheSameEndpointWithAndWithoutTheShortcut(t *testing.T) {
	a, recorder := newRoutingAPI(t)
	for _, c := range []struct {
		request string
		route   string // "" if the request matches none
		rest    string // the path that the handler receives
		allow   string // the Allow header of a 405
	}{
		{request: "GET /v1/znodes/a/b", route: znodeRoute, rest: "/a/b"},
		{request: "HEAD /v1/znodes/a", route: znodeRoute, rest: "/a"},
		{request: "GET /v1/znodes", route: znodeRoute},
		{request: "GET /v1/znodes/", route: znodeRoute, rest: "/"},
		{request: "GET /v1/znodes//a/../b/", route: znodeRoute, rest: "//a/../b/"},
		{request: "PUT /v1/znodes/a%2Fb%20%25", route: znodeRoute, rest: "/a%2Fb%20%25"},
		{request: "GET /v1/znodes%2Fa"},
		{request: "GET /v1/%7Anodes/a"},
		{request: "GET /v1/znodesa"},
		{request: "POST /v1/sessions/a%2Fb/keepalive", route: keepaliveRoute, rest: "a%2Fb/keepalive"},
		{request: "POST /v1/sessions/a/b/keepalive"},
		{request: "POST /v1/sessions/a/keepalive/"},
		{request: "POST /v1/keepalive", route: "/v1/keepalive"},
		// net/url escapes this path again, which turns %2F into a slash.
		{request: "POST /v1/sessions/é%2Fkeepalive", route: keepaliveRoute, rest: "%C3%A9/keepalive"},
		{request: "GET /v1/sessions/a/keepalive", allow: "POST"},
		{request: "OPTIONS /v1/znodes/a", allow: "GET, HEAD, PUT, POST, DELETE"},
		{request: "PROPFIND /v1/limits", allow: "GET, HEAD"},
		{request: "PROPFIND /missing"},
		{request: "GET /v1/limits/"},
		{request: "POST /v1/locks", allow: "GET, HEAD"},
		{request: "GET /", route: "/"},
		{request: "GET http://localhost"},
	} {
		method, url, _ := strings.Cut(c.request, " ")
		status, labels := http.StatusNotFound, ""
		switch {
		case c.route != "":
			status, labels = http.StatusNoContent, method+" "+c.route
		case c.allow != "":
			status = http.StatusMethodNotAllowed
		}
		for name, h := range map[string]http.Handler{"Handler": a.Handler(), "chi": a.mux} {
			w := httptest.NewRecorder()
			recorder.last = "not counted"
			h.ServeHTTP(w, httptest.NewRequest(method, url, nil))
			rest, allow := w.Header().Get("Rest"), w.Header().Get("Allow")
			if w.Code != status || recorder.last != labels || rest != c.rest || allow != c.allow {
				t.Errorf("%s through %s: got status %d, labels %q, path %q and Allow %q, want %d, %q, %q and %q",
					c.request, name, w.Code, recorder.last, rest, allow, status, labels, c.rest, c.allow)
			}
		}
	}
}
