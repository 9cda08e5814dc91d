//go:build unix

package member

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// BenchmarkHistoryCPU compares the CPU time of a write with and without the history. A write passes through a whole
// member, from the HTTP handler to the disk, but not through a socket. Each iteration alternates the two variants, and
// measures after the default budget is full, so that writes also pay for evictions, and after the heap
// has stopped growing.
func BenchmarkHistoryCPU(b *testing.B) {
	for _, znodes := range []int{1, 1000, 100_000} {
		b.Run(fmt.Sprint("znodes=", znodes), func(b *testing.B) {
			var off, on time.Duration
			for b.Loop() {
				off += cpuPerWrite(b, "0", znodes)
				on += cpuPerWrite(b, "32MiB", znodes)
			}
			b.ReportMetric(float64(off)/float64(b.N), "cpu-ns/write-off")
			b.ReportMetric(float64(on)/float64(b.N), "cpu-ns/write-on")
			b.ReportMetric(100*float64(on-off)/float64(off), "%more")
		})
	}
}

func cpuPerWrite(b *testing.B, historyBytes string, znodes int) time.Duration {
	const writers, warmUp, measured = 64, 160_000, 96_000
	for name, value := range map[string]string{
		"HOLT_DATA_DIR": b.TempDir(), "HOLT_HTTP_ADDR": "127.0.0.1:0", "HOLT_RAFT_ADDR": "127.0.0.1:0", "HOLT_HISTORY_BYTES": historyBytes, "GOGC": "",
	} {
		b.Setenv(name, value)
	}
	cfg, err := Load(Config{}, func(string) bool { return false })
	if err != nil {
		b.Fatal(err)
	}
	m, err := open(cfg, testProcess(), slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := m.close(); err != nil {
			b.Error(err)
		}
	}()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	if _, err := m.node.Linearizable(ctx); err != nil {
		b.Fatal(err)
	}
	runtime.GC()
	m.wg.Go(func() { paceGC(m.ctx, m.historyBytes) })
	handler, value := m.api.Handler(), strings.Repeat("x", 256)
	template := httptest.NewRequest(http.MethodPut, "http://127.0.0.1/", strings.NewReader(value))
	var next atomic.Int64
	write := func(count int) {
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				for range count / writers {
					r, url, w := *template, *template.URL, httptest.NewRecorder()
					url.Path = fmt.Sprint("/v1/znodes/", int(next.Add(1))*7919%znodes)
					r.URL, r.Body = &url, io.NopCloser(strings.NewReader(value))
					if handler.ServeHTTP(w, &r); w.Code >= 300 {
						b.Errorf("status %d: %s", w.Code, w.Body)
						return
					}
				}
			})
		}
		wg.Wait()
	}
	write(znodes + warmUp)
	before := cpuTime(b)
	write(measured)
	used := cpuTime(b) - before
	if s, err := m.node.State(); err != nil || s.Versions.Enabled() != (historyBytes != "0") {
		b.Fatalf("the setting is not in force: %v", err)
	}
	return used / measured
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
