package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// holt pipeline prints a result for each nonblank line, continues after a rejected line, and exits with the status of
// the first rejection. Invalid idempotency flags are usage errors.
func TestPipelineSubcommandReportsResultsAndErrors(t *testing.T) {
	for _, tt := range []struct {
		name, in, args string
		exit           int
		out, err       string // substrings of the two streams; those in out are separated by |
	}{
		{"all lines are applied", `{"id":"a","op":"create","path":"/p"}` + "\n\n  \n" + `{"op":"set","path":"/p","data":"x"}`, "", cli.ExitDone,
			`{"line":1,"id":"a",|{"line":2,|"version":1`, ""},
		{"empty input", "\n", "", cli.ExitDone, "", ""},
		{"a line is rejected and the next is applied", "{}\n" + `{"op":"set","path":"/app","data":"x"}`, "", cli.ExitUsage,
			`"code":"bad_arguments"|{"line":2,|"code":"ok"`, "1 of 2 lines were rejected, starting with line 1"},
		{"the first rejection determines the exit status", `{"op":"get","path":"/none"}` + "\n{}", "", cli.ExitNotFound, `"code":"no_node"`, "2 of 2 lines were rejected"},
		{"without keys", `{"op":"create","path":"/p"}`, "--keyless", cli.ExitDone, `"code":"ok"`, ""},
		{"both --keyless and a key", "", "--keyless --idempotency-key k", cli.ExitUsage, "", "together"},
		{"a key that is too long", `{"op":"create","path":"/p"}`, "--idempotency-key " + strings.Repeat("k", 120), cli.ExitUsage, "", "107"},
		{"an expired session", `{"op":"create","path":"/p"}`, "--session 0123456789abcdef0123456789abcdef", cli.ExitRefused, `"code":"session_expired"`, "session_expired"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			serve(t)
			exit, out, errText := holt(t.Context(), tt.in, append([]string{"pipeline"}, strings.Fields(tt.args)...)...)
			if exit != tt.exit || !strings.Contains(errText, tt.err) || (tt.err == "") != (errText == "") {
				t.Errorf("exit status %d, stderr %q; want %d and %q", exit, errText, tt.exit, tt.err)
			}
			for part := range strings.SplitSeq(tt.out, "|") {
				if !strings.Contains(out, part) {
					t.Errorf("the output lacks %q: %s", part, out)
				}
			}
		})
	}
}

func TestAPipelineRepeatedWithTheSameIdempotencyKeyIsAppliedOnce(t *testing.T) {
	s := serve(t)
	in := strings.Repeat(`{"op":"create","path":"/app/n-","mode":"persistent_sequential"}`+"\n", 50)
	for i := range 2 {
		exit, out, _ := holt(t.Context(), in, "pipeline", "--idempotency-key", "load")
		if n := strings.Count(out, `"replayed":true`); exit != cli.ExitDone || strings.Count(out, `"code":"ok"`) != 50 || n != 50*i {
			t.Errorf("run %d: exit status %d, %d successes, %d replayed; want 0, 50 and %d", i+1, exit, strings.Count(out, `"code":"ok"`), n, 50*i)
		}
	}
	if n := s.State().Tree.Get(znode.MustPath("/app")).NumChildren(); n != 52 {
		t.Errorf("after both runs, /app has %d children, want 52: x, y and 50 new znodes", n)
	}
}

func TestPipelinePrintsResultsBeforeItsInputEnds(t *testing.T) {
	serve(t)
	in, write := io.Pipe()
	read, out := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- execute(t.Context(), &commands{}, []string{"pipeline"}, &cli.Console{In: in, Out: out, Err: io.Discard})
		out.Close()
	}()
	result := make([]byte, 4096)
	for i := range 3 {
		fmt.Fprintf(write, `{"op":"create","path":"/p%d"}`+"\n", i)
		n, err := read.Read(result)
		if err != nil || !strings.Contains(string(result[:n]), fmt.Sprintf(`"path":"/p%d"`, i)) {
			t.Errorf("read %q, %v; want the result for /p%d", result[:n], err, i)
		}
	}
	write.Close()
	if exit := <-ended; exit != cli.ExitDone {
		t.Errorf("after the end of its input, holt pipeline exited with status %d, want 0", exit)
	}
}

// The pipeline is resent after a broken connection. If no result arrives in time, the outcome is reported as unknown.
func TestPipelineRetriesABrokenConnectionAndReportsATimeout(t *testing.T) {
	s := serve(t)
	var broken atomic.Bool
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/pipeline" && !broken.Swap(true) {
			panic(http.ErrAbortHandler)
		}
	})
	if exit, out, err := holt(t.Context(), `{"op":"create","path":"/p"}`, "pipeline"); exit != cli.ExitDone || !broken.Load() {
		t.Errorf("exit status %d, output %s %s, connection broken: %t; want 0 after one broken connection", exit, out, err, broken.Load())
	}
	s.Before(nil)
	s.Node.Fail(apitest.Faults{Hold: true})
	defer s.Node.Fail(apitest.Faults{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	exit, _, err := holt(ctx, `{"op":"create","path":"/q"}`, "pipeline", "--timeout", "500ms", "--idempotency-key", "mine")
	if exit != cli.ExitUnknown || !strings.Contains(err, "repeat the command") {
		t.Errorf("exit status %d, stderr %s; want 5 and advice to repeat the command", exit, err)
	}
}

// After an unknown outcome, the error gives the generated idempotency key. Repeats with that key apply each line only
// once.
func TestPipelineCanBeRepeatedWithItsGeneratedKey(t *testing.T) {
	s := serve(t)
	s.Node.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	lines := strings.Repeat(`{"op":"create","path":"/n-","mode":"persistent_sequential"}`+"\n", 3)
	exit, _, err := holt(t.Context(), lines, "pipeline", "--timeout", "500ms")
	key := regexp.MustCompile(` --idempotency-key (\S+) \(lines that were already applied are skipped\)\n$`).FindStringSubmatch(err)
	if exit != cli.ExitUnknown || key == nil {
		t.Fatalf("exit status %d, stderr %s; want 5 and an idempotency key", exit, err)
	}
	s.Node.Fail(apitest.Faults{})
	for range 2 {
		if exit, out, err := holt(t.Context(), lines, "pipeline", "--idempotency-key", key[1]); exit != cli.ExitDone || !strings.Contains(out, "/n-0000000003") {
			t.Errorf("a repeat with the generated key: exit status %d, output %s %s; want 0 and the result /n-0000000003", exit, out, err)
		}
	}
	if n := s.State().Tree.Get(znode.MustPath("/")).NumChildren(); n != 4 {
		t.Errorf("the root has %d children, want /app and three new znodes", n)
	}
}

// If no result arrives within --timeout and the member's /readyz reports no_leader, holt pipeline exits with
// ExitUnknown and names no_leader.
func TestAStalledPipelineNamesTheCause(t *testing.T) {
	tier.Slow(t)
	s := serve(t)
	s.Node.Fail(apitest.Faults{Hold: true})
	defer s.Node.Fail(apitest.Faults{})
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			refuseWithoutLeader(w)
		}
	})
	exit, _, message := holt(t.Context(), `{"op":"create","path":"/a"}`, "pipeline", "--timeout=3s")
	if exit != cli.ExitUnknown || !strings.Contains(message, "no_leader") {
		t.Errorf("pipeline exited with %d and %q, want status 5 and no_leader", exit, message)
	}
}
