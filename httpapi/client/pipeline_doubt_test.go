package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/tests/tier"
)

// script returns a client whose server handles each pipeline connection with the next function, and repeats the last one.
func script(t *testing.T, timeout time.Duration, conns ...func(w http.ResponseWriter, lines *bufio.Scanner)) *Client {
	t.Helper()
	taken := make(chan func(http.ResponseWriter, *bufio.Scanner), len(conns))
	for _, f := range conns[:len(conns)-1] {
		taken <- f
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		w.Header().Set("Holt-Zxid", "0")
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		f := conns[len(conns)-1]
		select {
		case f = <-taken:
		default:
		}
		f(w, bufio.NewScanner(r.Body))
	}))
	t.Cleanup(s.Close)
	c, err := New(Config{Endpoints: []string{s.URL}, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// readLineAndAbort reads a line and aborts the connection, which leaves the line's outcome unknown.
func readLineAndAbort(w http.ResponseWriter, lines *bufio.Scanner) {
	lines.Scan()
	abortConnection(w)
}

// abortConnection breaks the connection. Without the deadline net/http would wait for more of the request first.
func abortConnection(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now())
	panic(http.ErrAbortHandler)
}

// endWithShutdown ends the pipeline without applying a line.
func endWithShutdown(w http.ResponseWriter, lines *bufio.Scanner) {
	lines.Scan()
	fmt.Fprintln(w, `{"ended":true,"answered":0,"code":"shutting_down","status":503,"detail":""}`)
}

// rejectWith returns a handler that rejects the first line.
func rejectWith(code string, status int) func(http.ResponseWriter, *bufio.Scanner) {
	return func(w http.ResponseWriter, lines *bufio.Scanner) {
		lines.Scan()
		fmt.Fprintf(w, `{"line":1,"zxid":1,"code":"%s","status":%d,"detail":""}`+"\n", code, status)
	}
}

// A line that was sent over a broken connection may have been applied, so Receive reports an unknown outcome even if
// the retry gets shutting_down or disk_full. Without an earlier broken connection, the server's error is reported as it
// is.
func TestPipelineOutcomeStaysUnknownAfterAFailedRetry(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		conns []func(http.ResponseWriter, *bufio.Scanner)
		want  Code
	}{
		"broken, then ended":       {[]func(http.ResponseWriter, *bufio.Scanner){readLineAndAbort, endWithShutdown}, OutcomeUnknown},
		"broken, then a full disk": {[]func(http.ResponseWriter, *bufio.Scanner){readLineAndAbort, rejectWith("disk_full", 507)}, OutcomeUnknown},
		"only ended":               {[]func(http.ResponseWriter, *bufio.Scanner){endWithShutdown}, ShuttingDown},
	} {
		p := script(t, 2*time.Second, tt.conns...).Pipeline(t.Context())
		if err := p.SendText([]byte(`{"op":"create","path":"/a"}`)); err != nil {
			t.Fatal(err)
		}
		r, err := p.Receive()
		if CodeOf(err) != tt.want {
			t.Errorf("%s: Receive() = %s, %v, want %s", name, r.Text, err, tt.want)
		}
		p.Close()
	}
	// No earlier attempt precedes this rejection, so its outcome is known.
	p := script(t, time.Minute, rejectWith("disk_full", 507)).Pipeline(t.Context())
	defer p.Close()
	if err := p.SendText([]byte(`{"op":"create","path":"/a"}`)); err != nil {
		t.Fatal(err)
	}
	if r, err := p.Receive(); err != nil || r.Code != DiskFull {
		t.Errorf("Receive() = %s, %v, want a disk_full result", r.Text, err)
	}
}

// The error for a pipeline line with incomplete JSON numbers the line from the start of the pipeline, although it was
// the first line on a new connection.
func TestIncompleteLineIsNumberedAcrossReconnections(t *testing.T) {
	cut := func(w http.ResponseWriter, lines *bufio.Scanner) {
		lines.Scan()
		fmt.Fprintln(w, `{"line":1,"zxid":1,"code":"bad_arguments","status":400,"detail":""}`)
		fmt.Fprintln(w, `{"ended":true,"answered":1,"code":"bad_arguments","status":400,"detail":"line 1","reason":"cut"}`)
	}
	answered := func(w http.ResponseWriter, lines *bufio.Scanner) {
		lines.Scan()
		fmt.Fprintln(w, `{"line":1,"zxid":1,"code":"ok"}`)
		_ = http.NewResponseController(w).Flush()
		abortConnection(w)
	}
	p := script(t, time.Minute, answered, cut).Pipeline(t.Context())
	defer p.Close()
	for _, tt := range []struct{ text, code string }{{`{"op":"create","path":"/a"}`, "ok"}, {`{"txn":[`, "bad_arguments"}} {
		if err := p.SendText([]byte(tt.text)); err != nil {
			t.Fatalf("SendText(%s) = %v, want nil", tt.text, err)
		}
		if r, err := p.Receive(); err != nil || string(r.Code) != tt.code {
			t.Fatalf("Receive() for %s = %s, %v, want %s", tt.text, r.Text, err, tt.code)
		}
	}
	if _, err := p.Receive(); CodeOf(err) != BadArguments || !strings.Contains(err.Error(), "line 2 ends in the middle") {
		t.Errorf("Receive() = %v, want bad_arguments for line 2", err)
	}
}

// If the connection breaks while a pipeline line is older than maxRetryAge, the line is not resent, because its stored
// outcome may have expired. Receive reports an unknown outcome.
func TestALineIsNotSentAgainTooLate(t *testing.T) {
	var p *Pipeline
	sent := make(chan struct{})
	c := script(t, time.Hour,
		func(w http.ResponseWriter, lines *bufio.Scanner) {
			lines.Scan()
			<-sent
			p.mu.Lock()
			p.queue[0].sent = p.queue[0].sent.Add(-maxRetryAge - time.Second)
			p.mu.Unlock()
			abortConnection(w)
		},
		func(w http.ResponseWriter, lines *bufio.Scanner) {
			if lines.Scan() {
				t.Errorf("a line older than maxRetryAge was resent: %s", lines.Text())
			}
		})
	p = c.Pipeline(t.Context())
	defer p.Close()
	if err := p.SendText([]byte(`{"op":"create","path":"/a"}`)); err != nil {
		t.Fatal(err)
	}
	close(sent)
	r, err := p.Receive()
	if !errors.Is(err, OutcomeUnknown) || errors.Is(err, io.EOF) {
		t.Errorf("Receive() = %s, %v, want an unknown outcome", r.Text, err)
	}
}

func TestPipelineThatNeverConnectedReportsUnreachable(t *testing.T) {
	s := httptest.NewServer(http.NotFoundHandler())
	s.Close()
	c, err := New(Config{Endpoints: []string{s.URL}, Timeout: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := c.Pipeline(t.Context())
	defer p.Close()
	if err := p.SendText([]byte(`{"op":"create","path":"/a"}`)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Receive(); CodeOf(err) != Unreachable {
		t.Errorf("Receive() = %v, want %v", err, Unreachable)
	}
}
