//go:build unix

package member

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/raftfsm/znode"
)

const (
	// benchSlice is the number of requests that one member serves before the other takes its turn.
	benchSlice = 1024
	// benchClients is the number of concurrent requests.
	benchClients = 64
	// benchWarmUp is the number of overwrites that fills the default budget of the history twice.
	benchWarmUp = 160_000
	// benchZnodesVariable passes the number of znodes to a member process, and marks the process as one.
	benchZnodesVariable = "TEST_BENCH_ZNODES"
)

// BenchmarkHistoryCPU compares the CPU time of a request with and without the history. A request passes through a whole
// member, from the HTTP handler to the disk, but not through a socket. The budget of the history is full, so writes
// also pay for evictions.
//
// The two members take turns in short slices, so that changes in the machine's speed affect both. Each has a process of
// its own, whose whole CPU time counts, including garbage collection and snapshots. One iteration is one slice for each
// member, and a member takes a snapshot about every 200 slices of writes.
func BenchmarkHistoryCPU(b *testing.B) {
	if znodes := os.Getenv(benchZnodesVariable); znodes != "" {
		serveSlices(b, znodes)
		return
	}
	for _, znodes := range []int{1, 1000, 100_000} {
		b.Run(fmt.Sprint("znodes=", znodes), func(b *testing.B) {
			off, on := startBenchMember(b, "0", znodes), startBenchMember(b, "32MiB", znodes)
			for _, method := range []string{http.MethodPut, http.MethodGet} {
				b.Run(method, func(b *testing.B) {
					var offStart, onStart, offEnd, onEnd time.Duration
					for range 32 { // The heap grows to its final size.
						offStart, onStart = off.runSlice(b, method), on.runSlice(b, method)
					}
					for b.Loop() {
						offEnd, onEnd = off.runSlice(b, method), on.runSlice(b, method)
					}
					without, with := float64(offEnd-offStart), float64(onEnd-onStart)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(without/float64(b.N*benchSlice), "cpu-ns/request-off")
					b.ReportMetric(with/float64(b.N*benchSlice), "cpu-ns/request-on")
					b.ReportMetric(100*(with-without)/without, "%more")
				})
			}
		})
	}
}

// benchMember is a process that runs serveSlices.
type benchMember struct {
	methods io.Writer
	output  *bufio.Scanner
}

func startBenchMember(b *testing.B, historyBytes string, znodes int) *benchMember {
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkHistoryCPU$", "-test.benchtime=1x")
	cmd.Env = append(os.Environ(), fmt.Sprint(benchZnodesVariable, "=", znodes), "HOLT_HISTORY_BYTES="+historyBytes,
		"HOLT_DATA_DIR="+b.TempDir(), "HOLT_HTTP_ADDR=127.0.0.1:0", "HOLT_RAFT_ADDR=127.0.0.1:0")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = stdin.Close() // The process exits at the end of its input.
		if err := cmd.Wait(); err != nil {
			b.Errorf("the member process failed: %v", err)
		}
	})
	return &benchMember{stdin, bufio.NewScanner(stdout)}
}

// runSlice makes the member serve one slice of requests, and returns the CPU time that it has used since it started.
func (m *benchMember) runSlice(b *testing.B, method string) (used time.Duration) {
	if _, err := fmt.Fprintln(m.methods, method); err != nil {
		b.Fatal(err)
	}
	var other []string
	for m.output.Scan() {
		if _, err := fmt.Sscanf(m.output.Text(), "cpu %d", &used); err == nil {
			return used
		}
		other = append(other, m.output.Text())
	}
	b.Fatalf("the member exited:\n%s", strings.Join(other, "\n"))
	return 0
}

// serveSlices runs a member. For each HTTP method on standard input, it serves one slice of requests and prints the CPU
// time of the process.
func serveSlices(b *testing.B, znodeCount string) {
	var znodes int64
	if _, err := fmt.Sscan(znodeCount, &znodes); err != nil {
		b.Fatal(err)
	}
	var next atomic.Int64
	nextPath := func() string { return fmt.Sprint("/", next.Add(1)*7919%znodes) }
	value := strings.Repeat("x", 256)
	m := openBenchMember(b)
	for range (znodes + benchWarmUp) / 256 {
		txn := &znode.Txn{}
		for range 256 {
			txn.Ops = append(txn.Ops, znode.PutOp(znode.MustPath(nextPath()), value))
		}
		if r, err := m.node.Propose(b.Context(), txn); err != nil || r.Code != znode.OK {
			b.Fatalf("the warm-up failed: %+v, %v", r, err)
		}
	}
	if s, err := m.node.State(); err != nil || s.Versions.Enabled() != (os.Getenv("HOLT_HISTORY_BYTES") != "0") {
		b.Fatalf("State() returned the error %v, want no error and the history enabled unless HOLT_HISTORY_BYTES is 0", err)
	}
	handler := m.api.Handler()
	for methods := bufio.NewScanner(os.Stdin); methods.Scan() && !b.Failed(); {
		template := httptest.NewRequest(methods.Text(), "http://127.0.0.1/", nil)
		var wg sync.WaitGroup
		for range benchClients {
			wg.Go(func() {
				for range benchSlice / benchClients {
					r, url, w := *template, *template.URL, httptest.NewRecorder()
					r.URL, url.Path = &url, "/v1/znodes"+nextPath()
					if r.Method == http.MethodPut {
						r.Body, r.ContentLength = io.NopCloser(strings.NewReader(value)), int64(len(value))
					}
					handler.ServeHTTP(w, &r)
					if w.Code >= 300 {
						b.Errorf("status %d: %s, want a successful response", w.Code, w.Body)
						return
					}
				}
			})
		}
		wg.Wait()
		fmt.Printf("\ncpu %d\n", cpuTime(b))
	}
}

func openBenchMember(b *testing.B) *member {
	cfg, err := Load(Config{}, func(string) bool { return false })
	if err != nil {
		b.Fatal(err)
	}
	m, err := open(cfg, testProcess(), newMemberLog(cfg, io.Discard))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := m.close(); err != nil {
			b.Errorf("closing the member: %v", err)
		}
	})
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	if _, err := m.node.Linearizable(ctx); err != nil {
		b.Fatal(err)
	}
	m.wg.Go(func() { paceGC(m.ctx, m.historyHeadroom) })
	return m
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
