package bench

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/command"
	"holt/tests/testutil"
)

func TestMain(m *testing.M) {
	testutil.ClearSettings()
	goleak.VerifyTestMain(m)
}

// quickConfig configures a short run against s, with the bare reference server in this process.
func quickConfig(t *testing.T, s *clienttest.Server) Config {
	t.Helper()
	bare := func(context.Context, int) (*Bare, error) {
		b := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("x")) }))
		return &Bare{Addr: b.Listener.Addr().String(), Stop: func() error { b.Close(); return nil }}, nil
	}
	return Config{Endpoints: []string{s.URL}, Works: Works(), Clients: []int{2}, Duration: 20 * time.Millisecond, Size: 100,
		Keys: 7, Mix: 50, Dir: t.TempDir(), Bare: bare, Log: slog.New(slog.DiscardHandler)}
}

// runUntilMeasured repeats the benchmark with growing durations until every row has a result, because a slow machine may
// complete no request in a short run. It also returns the workloads that were passed to Config.Row.
func runUntilMeasured(t *testing.T, cfg Config) (report *Report, reported []Work) {
	t.Helper()
	for ; ; cfg.Duration *= 4 {
		reported = nil
		cfg.Row = func(r Row) { reported = append(reported, r.Work) }
		report, err := Run(t.Context(), cfg)
		if err != nil {
			t.Fatalf("Run() of %v for %v = %v, want a report", cfg.Works, cfg.Duration, err)
		}
		idle := slices.ContainsFunc(report.Rows, func(r Row) bool { return r.Ops+r.Errors == 0 || r.Beside.PerSecond == 0 })
		if !idle || cfg.Duration > maxRunTime {
			return report, reported
		}
	}
}

// sampleUntilNonEmpty calls run with growing durations until the sample contains a request or an error.
func sampleUntilNonEmpty(run func(d time.Duration) sample) (s sample) {
	for d := 20 * time.Millisecond; s.lat.n == 0 && s.errors == 0 && d <= maxRunTime; d *= 4 {
		s = run(d)
	}
	return s
}

// maxRunTime is long enough for any machine to complete a request.
const maxRunTime = 20 * time.Second

// start starts a server with an empty tree.
func start(t *testing.T) *clienttest.Server {
	t.Helper()
	s := clienttest.New()
	t.Cleanup(s.Close)
	return s
}

func TestRunMeasuresEveryWorkloadAndCleansUp(t *testing.T) {
	s := start(t)
	got := map[string]int{}
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if strings.Count(r.URL.Path, "/") == 4 { // a key, below the znode of the run
			got[r.Method+" "+r.URL.RawQuery]++
		}
	})
	cfg := quickConfig(t, s)
	cfg.Clients = []int{1} // one request at a time, so that the map needs no lock
	report, reported := runUntilMeasured(t, cfg)
	if len(report.Rows) != len(Works()) || len(reported) != len(Works()) {
		t.Errorf("the report has %d rows, and Config.Row received %v; want one for each of %v", len(report.Rows), reported, Works())
	}
	for _, r := range report.Rows {
		if r.Ops == 0 || r.Errors != 0 || r.Beside.PerSecond == 0 {
			t.Errorf("got the row %+v, want requests, no errors and a reference rate", r)
		}
	}
	if len(got) != 3 || got["GET "] == 0 || got["GET consistency=linearizable"] == 0 || got["PUT "] == 0 {
		t.Errorf("the server received %v, want only local reads, linearizable reads and writes", got)
	}
	if n := s.State().Tree.Len(); n != 1 {
		t.Errorf("%d znodes are left, want only the root", n)
	}
}

// Rejections, broken connections and responses without a length count as errors, and not as completed requests.
func TestErrorsAreCounted(t *testing.T) {
	for name, c := range map[string]struct {
		before  http.HandlerFunc
		wantErr string
	}{
		"refused": {func(w http.ResponseWriter, r *http.Request) { http.Error(w, "no room", http.StatusInsufficientStorage) }, "status 507: no room"},
		"broken":  {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
		"no length": {func(w http.ResponseWriter, _ *http.Request) {
			w.Write([]byte("x"))
			http.NewResponseController(w).Flush()
		}, "Content-Length"},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			cfg := quickConfig(t, s)
			cfg.Works = []Work{Write}
			s.Before(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut {
					c.before(w, r)
				}
			})
			report, _ := runUntilMeasured(t, cfg)
			if r := report.Rows[0]; r.Ops != 0 || r.Errors == 0 || !strings.Contains(r.FirstError, c.wantErr) {
				t.Errorf("got the row %+v, want only errors, the first with %q", r, c.wantErr)
			}
		})
	}
}

// Run leaves no znodes after a rejected setup or a cleanup with an unknown outcome. If the cleanup keeps failing, its
// error names the remaining subtree.
func TestRunHandlesFailuresDuringSetupAndCleanup(t *testing.T) {
	s := start(t)
	cfg := quickConfig(t, s)
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/txn") && s.State().Tree.Len() == 2 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			io.WriteString(w, `{"code":"too_large"}`)
		}
	})
	report, err := Run(t.Context(), cfg)
	if !errors.Is(err, client.TooLarge) || len(report.Rows) != 0 || s.State().Tree.Len() != 1 {
		t.Errorf("with a rejected setup, Run() returned %v and %+v, and left %d znodes; want too_large, no rows and only the root", err, report, s.State().Tree.Len())
	}

	// If the outcome of the cleanup is unknown, Run checks it.
	s = start(t)
	cfg = quickConfig(t, s)
	cfg.Works = []Work{Read}
	cfg.Row = func(Row) { s.Node.Fail(apitest.Faults{Swallow: command.ErrUnknown}) }
	if _, err = Run(t.Context(), cfg); err != nil || s.State().Tree.Len() != 1 {
		t.Errorf("after a cleanup with an unknown outcome, Run() = %v and left %d znodes, want nil and only the root", err, s.State().Tree.Len())
	}

	// If the cleanup keeps failing, the error names the subtree that remains.
	s = start(t)
	cfg = quickConfig(t, s)
	cfg.Works = []Work{Read}
	cfg.Row = func(Row) { s.Node.Fail(apitest.Faults{Propose: command.ErrDiskFull}) }
	if _, err = Run(t.Context(), cfg); !errors.Is(err, client.DiskFull) || !strings.Contains(err.Error(), "/holt-bench-") {
		t.Errorf("Run() = %v, want disk_full and the path of the remaining subtree", err)
	}
}

func TestRunRejectsAnInvalidConfigWithoutSendingRequests(t *testing.T) {
	s := start(t)
	for name, invalidate := range map[string]func(*Config){
		"no endpoints":      func(c *Config) { c.Endpoints = nil },
		"ftp":               func(c *Config) { c.Endpoints = []string{"ftp://a"} },
		"no work":           func(c *Config) { c.Works = nil },
		"unknown workload":  func(c *Config) { c.Works = []Work{"sleep"} },
		"no clients":        func(c *Config) { c.Clients = []int{0} },
		"many clients":      func(c *Config) { c.Clients = []int{MaxClients + 1} },
		"many cells":        func(c *Config) { c.Works, c.Clients = []Work{Read}, slices.Repeat([]int{1}, MaxCells+1) },
		"zero duration":     func(c *Config) { c.Duration = 0 },
		"duration too long": func(c *Config) { c.Duration = MaxDuration + 1 },
		"warmup too long":   func(c *Config) { c.Warmup = MaxDuration + 1 },
		"value too large":   func(c *Config) { c.Size = MaxSize + 1 },
		"no keys":           func(c *Config) { c.Keys = 0 },
		"many keys":         func(c *Config) { c.Keys = MaxKeys + 1 },
		"mix":               func(c *Config) { c.Mix = 101 },
		"no bare server":    func(c *Config) { c.Bare = nil },
	} {
		cfg := quickConfig(t, s)
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		invalidate(&cfg)
		if _, err := Run(t.Context(), cfg); err == nil {
			t.Errorf("%s: Run() = nil, want an error for the invalid configuration", name)
		}
	}
	if len(s.Requests()) != 0 {
		t.Errorf("Run sent %d requests with invalid configurations, want none", len(s.Requests()))
	}
}

// The bare reference server responds to requests, stops when its input is closed, and rejects a size above the limit.
func TestServeBare(t *testing.T) {
	in, end := io.Pipe()
	out, stdout := io.Pipe()
	done := make(chan error, 1)
	go func() { done <- ServeBare(t.Context(), in, stdout, 256) }()
	var addr [64]byte
	n, err := out.Read(addr[:])
	if err != nil {
		t.Fatalf("reading the output of ServeBare: %v, want its address", err)
	}
	pool := newClientPool(3, []host{{addr: strings.TrimSpace(string(addr[:n]))}}, bareRequest())
	s := sampleUntilNonEmpty(func(d time.Duration) sample { return pool.run(t.Context(), d) })
	pool.close()
	if s.lat.n == 0 || s.errors != 0 {
		t.Errorf("got %d responses and %d errors (first: %v), want responses and no errors", s.lat.n, s.errors, s.firstErr)
	}
	end.Close()
	if err := <-done; err != nil {
		t.Errorf("ServeBare() = %v after its input was closed, want nil", err)
	}
	if err := ServeBare(t.Context(), in, stdout, MaxSize+1); err == nil {
		t.Errorf("ServeBare() with the size %d = nil, want an error", MaxSize+1)
	}
}
