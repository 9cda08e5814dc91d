package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"holt/tests/harness"
)

const (
	// samples is the target number of samples per quantity. The interval between samples is kept between sampleLeast
	// and sampleEvery.
	samples     = 300
	sampleEvery = 5 * time.Second
	sampleLeast = 500 * time.Millisecond
)

// quantity is a measure of resource usage that must not grow.
type quantity struct {
	name     string
	metric   string // metric name, or "" for the disk usage of the data directory
	unit     float64
	unitName string
	// tolerance is how far the fitted line may rise between the end of the warm-up and the end of the run, in the
	// quantity's unit. It covers a healthy member's random variation and the filling of bounded stores (outcomes are
	// kept for ten minutes and ended sessions for an hour). A leak of 100 bytes per operation or one goroutine per
	// stream exceeds it within ten minutes.
	tolerance float64
}

const mib = 1 << 20

// quantities returns the quantities that the run monitors.
func quantities() []quantity {
	return []quantity{
		{"resident memory", "process_resident_memory_bytes", mib, "MiB", 32},
		{"heap goal of the garbage collector", "go_memstats_next_gc_bytes", mib, "MiB", 24},
		{"goroutines", "go_goroutines", 1, "", 40},
		{"open files", "process_open_fds", 1, "", 40},
		{"disk", "", mib, "MiB", 32},
	}
}

// sample holds the values of all quantities for one member at one time.
type sample struct {
	at     time.Duration // time since the start of the run
	values []float64     // value of each quantity, in its unit
}

// watcher samples all members periodically.
type watcher struct {
	c           *harness.Cluster
	every       time.Duration
	wg          sync.WaitGroup
	disruptions []disruption // disruptions during the run
	taken       [][]sample   // samples per member, owned by that member's goroutine until wg is done
}

func newWatcher(c *harness.Cluster, length time.Duration) *watcher {
	return &watcher{c: c, every: min(max(length/samples, sampleLeast), sampleEvery), taken: make([][]sample, len(c.Members))}
}

func (w *watcher) start(ctx context.Context) {
	began := time.Now()
	for i, m := range w.c.Members {
		w.wg.Go(func() {
			tick := time.NewTicker(w.every)
			defer tick.Stop()
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
				if s, ok := take(m); ok {
					s.at = time.Since(began)
					w.taken[i] = append(w.taken[i], s)
				}
			}
		})
	}
}

// take collects one sample from m. It returns false if a value is unavailable, for example because m is down.
func take(m *harness.Member) (s sample, ok bool) {
	_, _, body := m.Get("/metrics")
	for _, q := range quantities() {
		var v float64
		if q.metric == "" {
			v, ok = diskUse(m.Dir)
		} else {
			v, ok = metric(body, q.metric)
		}
		if !ok {
			return s, false
		}
		s.values = append(s.values, v/q.unit)
	}
	return s, true
}

// metric sums a metric over all its labels in a /metrics response body. It returns false if the metric is missing or
// malformed.
func metric(body, name string) (sum float64, ok bool) {
	for line := range strings.Lines(body) {
		rest, is := strings.CutPrefix(line, name)
		if !is || rest[0] != ' ' && rest[0] != '{' {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
		if err != nil {
			return 0, false
		}
		sum, ok = sum+v, true
	}
	return sum, ok
}

// currentMetric returns the current value of a member's metric, or -1 if the value is unavailable.
func currentMetric(m *harness.Member, name string) float64 {
	_, _, body := m.Get("/metrics")
	if v, ok := metric(body, name); ok {
		return v
	}
	return -1
}

// diskUse returns the disk usage of a directory in bytes. It tolerates files being created and deleted during the walk.
func diskUse(dir string) (bytes float64, ok bool) {
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		if sys, is := info.Sys().(*syscall.Stat_t); is {
			bytes += float64(sys.Blocks) * 512
		}
		return nil
	})
	return bytes, err == nil
}
