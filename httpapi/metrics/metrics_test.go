package metrics_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"holt/httpapi/apitest"
	"holt/httpapi/metrics"
)

// scrape sends the requests to a new API, and returns the lines of /metrics.
func scrape(t *testing.T, requests ...string) []string {
	t.Helper()
	reg := prometheus.NewRegistry()
	m, err := metrics.New(reg)
	if err != nil {
		t.Fatal(err)
	}
	n := apitest.NewNode()
	t.Cleanup(n.Close)
	cfg := n.Config()
	cfg.Metrics, cfg.MetricsHandler = m, promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
	a, err := cfg.NewAPI()
	if err != nil {
		t.Fatal(err)
	}
	var w *httptest.ResponseRecorder
	for _, request := range append(requests, "GET /metrics") {
		method, target, _ := strings.Cut(request, " ")
		r := httptest.NewRequest(method, target, nil)
		r.Host = "localhost"
		w = httptest.NewRecorder()
		a.Handler().ServeHTTP(w, r)
	}
	if w.Code != http.StatusOK || w.Header().Get("Holt-Zxid") == "" {
		t.Fatalf("/metrics returned %d with %v, want 200 with Holt-Zxid", w.Code, w.Header())
	}
	return strings.Split(w.Body.String(), "\n")
}

// The request metrics are labeled with the method, route pattern and status. A client's path or unknown method appears
// in no label, and an unused route has no series.
func TestRequestsAreCountedByRouteAndNeverByPath(t *testing.T) {
	got := scrape(t, "PUT /v1/znodes/secret", "PUT /v1/znodes/secret", "GET /v1/znodes/secret", "GET /v1/znodes/secret/none",
		"GET /v1/children/secret", "GET /secret", "SECRET /v1/znodes")
	for _, want := range []string{
		`holt_http_requests_total{method="PUT",route="/v1/znodes/*",status="201"} 1`,
		`holt_http_requests_total{method="PUT",route="/v1/znodes/*",status="200"} 1`,
		`holt_http_requests_total{method="GET",route="/v1/znodes/*",status="200"} 1`,
		`holt_http_requests_total{method="GET",route="/v1/znodes/*",status="404"} 1`,
		`holt_http_requests_total{method="GET",route="/v1/children/*",status="200"} 1`,
		`holt_http_requests_total{method="",route="",status="404"} 1`,
		`holt_http_requests_total{method="",route="",status="405"} 1`,
		`holt_http_request_duration_seconds_count{method="PUT",route="/v1/znodes/*"} 2`,
		`holt_http_requests_in_flight 1`, // the scrape itself
	} {
		if !slices.Contains(got, want) {
			t.Errorf("the metrics lack the line %s:\n%s", want, strings.Join(got, "\n"))
		}
	}
	if strings.Contains(strings.Join(got, "\n"), `route="/v1/txn"`) {
		t.Error("the unused route /v1/txn has a series, want none")
	}
	if all := strings.Join(got, "\n"); strings.Contains(strings.ToLower(all), "secret") {
		t.Errorf("the metrics contain \"secret\", want no client's path or unknown method in a label:\n%s", all)
	}
}

func TestTheSameMetricsCannotBeRegisteredTwice(t *testing.T) {
	reg := prometheus.NewRegistry()
	if _, err := metrics.New(reg); err != nil {
		t.Fatal(err)
	}
	if _, err := metrics.New(reg); err == nil {
		t.Error("a second New() with the same registry succeeded, want an error")
	}
}

func TestTheLatencyExcludesTheWaitOfALongPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := scrape(t, "GET /v1/znodes/none?wait=10s")
		if want := `holt_http_request_duration_seconds_sum{method="GET",route="/v1/znodes/*"} 0`; !slices.Contains(got, want) {
			t.Errorf("the metrics lack the line %s:\n%s", want, strings.Join(got, "\n"))
		}
	})
}

// A request that the client abandons is counted with status 499. One that times out on the server is counted with 503 or
// 504.
func TestAbandonedRequestIsNoServerError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		m, err := metrics.New(registry)
		if err != nil {
			t.Fatal(err)
		}
		node := apitest.NewNode()
		defer node.Close()
		cfg := node.Config()
		cfg.Metrics = m
		api, err := cfg.NewAPI()
		if err != nil {
			t.Fatal(err)
		}
		node.Fail(apitest.Faults{Hold: true})
		for _, patience := range []time.Duration{time.Second, time.Hour} {
			for method, path := range map[string]string{http.MethodPost: "/v1/sync", http.MethodPut: "/v1/znodes/a"} {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				api.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, nil))
				cancel()
			}
		}
		scraped := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(scraped, httptest.NewRequest(http.MethodGet, "/", nil))
		for _, want := range []string{`sync",status="499"} 1`, `sync",status="503"} 1`, `znodes/*",status="499"} 1`, `znodes/*",status="504"} 1`} {
			if !strings.Contains(scraped.Body.String(), want) {
				t.Errorf("the metrics lack %s:\n%s", want, scraped.Body)
			}
		}
	})
}
