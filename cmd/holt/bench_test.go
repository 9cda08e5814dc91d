package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"holt/cmd/holt/internal/bench"
	"holt/cmd/holt/internal/cli"
	"holt/tests/tier"
)

// runBench repeats holt bench with growing durations until its output no longer matches idle, because a slow machine may
// complete no request in a short run.
func runBench(t *testing.T, args string, idle *regexp.Regexp) (out string) {
	t.Helper()
	for duration := 60 * time.Millisecond; ; duration *= 4 {
		all := fmt.Sprintf("bench --duration=%v --warmup=5ms --keys=10 --size=64 %s", duration, args)
		exit, out, err := holt(t.Context(), "", strings.Fields(all)...)
		if exit != cli.ExitDone || err != "" {
			t.Fatalf("holt %s: exit status %d, stderr %q; want 0 and no message", all, exit, err)
		}
		if !idle.MatchString(out) || duration > 20*time.Second {
			return out
		}
	}
}

// holt bench prints a row for each workload and number of clients, as a table or as JSON, and deletes its znodes. Each
// row includes a reference measurement of bare HTTP or fdatasync.
func TestBenchPrintsResultsAndCleansUp(t *testing.T) {
	tier.Slow(t)
	s := serve(t)
	idle := regexp.MustCompile(`(?m)^[a-z]+ +\d+ +0 |(bare http|fdatasync) +0 `)
	out := runBench(t, "--clients 1,3 --dir "+t.TempDir(), idle)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	row := regexp.MustCompile(`^(read|linearizable|write|mixed) +(1|3) +[1-9]\d* +\d.*s +\d.*s +0   (bare http|fdatasync) +\d+ +\d.*s +\d+\.\d\d$`)
	if len(lines) != 2+8 || len(regexp.MustCompile(`(?m)^work +clients +ops/s`).FindAllString(out, -1)) != 1 {
		t.Errorf("holt bench printed\n%s\nwant 2 header lines and 8 rows", out)
	}
	for _, l := range lines[2:] {
		if !row.MatchString(l) {
			t.Errorf("the row %q does not match %s", l, row)
		}
	}
	if n := s.State().Tree.Len(); n != 4 { // the root, /app and its two children
		t.Errorf("after holt bench, the tree has %d znodes, want the 4 that it had before", n)
	}

	out = runBench(t, "--json --work write,read --clients 2", regexp.MustCompile(`"ops_per_second": ?0[,}]`))
	var r bench.Report
	if err := json.Unmarshal([]byte(out), &r); err != nil || len(r.Rows) != 2 {
		t.Fatalf("holt bench --json printed\n%s\n(decoding: %v), want a report with two rows", out, err)
	}
	w := r.Rows[0]
	if w.Work != bench.Write || w.Ops == 0 || w.PerSecond <= 0 || w.P50 <= 0 || w.P99 < w.P50 || w.Errors != 0 ||
		w.Beside.What != "fdatasync" || w.Ratio != w.PerSecond/w.Beside.PerSecond || r.Rows[1].Beside.What != "bare http" {
		t.Errorf("got the rows %+v, want consistent results for writes beside fdatasync, and reads beside bare http", r.Rows)
	}
}

func TestBenchRejectsInvalidFlags(t *testing.T) {
	for _, args := range []string{"--clients 0", "--clients x", "--size -1", "--keys 0", "--mix 101", "--duration 0s", "--work nothing",
		"--endpoints ftp://127.0.0.1:1", "--clients 1,5000", "--duration 1h"} {
		if exit, _, err := holt(t.Context(), "", append([]string{"bench"}, strings.Fields(args)...)...); exit != cli.ExitUsage {
			t.Errorf("holt bench %s: exit status %d, stderr %q; want a usage error", args, exit, err)
		}
	}
}

func TestInterruptedBenchDeletesItsZnodes(t *testing.T) {
	s := serve(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Count(r.URL.Path, "/") == 4 { // A read of a key shows that the run has started.
			cancel()
		}
	})
	exit, _, err := holt(ctx, "", "bench", "--work=read", "--clients=2", "--duration=1m", "--keys=300")
	if exit == cli.ExitDone || s.State().Tree.Len() != 4 || len(s.Requests()) < 4 {
		t.Errorf("the interrupted bench: exit status %d, stderr %q, %d znodes are left, %d requests; want a failure, 4 znodes and at least 4 requests",
			exit, err, s.State().Tree.Len(), len(s.Requests()))
	}
}
