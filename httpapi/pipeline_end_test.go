package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/watch"
	"holt/tests/tier"
)

// set returns a line that sets /a to the line's ID.
func set(id int) string {
	return fmt.Sprintf(`{"id":%d,"op":"set","path":"/a","data":"%d"}`+"\n", id, id)
}

// isEnd checks that l is an end line with the given count and code.
func (l line) isEnd(t *testing.T, answered uint64, code wire.Code) {
	t.Helper()
	if !l.Ended || l.Answered != answered || l.Code != code || l.Status == 0 || l.Detail == "" || l.Line != 0 {
		t.Errorf("the last line is %s, want an end line after line %d with %s", l.raw, answered, code)
	}
}

// If the outcome of a line's write is unknown, that line reports outcome_unknown and the pipeline ends without applying
// later lines. A retry of the line with its idempotency key is replayed as a success.
func TestPipelineEndsAtAnUnknownOutcome(t *testing.T) {
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			s.do("PUT /v1/znodes/a")
			p := s.pipeline(protocol)
			p.send(set(1))
			if l := p.next(); l.Code != "ok" {
				t.Fatalf("the first line returned %s, want ok", l.raw)
			}
			s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
			p.send(`{"id":2,"idempotency_key":"k","op":"create","path":"/b"}` + "\n")
			if l := p.next(); l.Code != wire.OutcomeUnknown || l.Status != 504 || string(l.ID) != "2" || l.Retryable {
				t.Errorf("the pipeline returned %s, want a 504 outcome_unknown for ID 2 that is not retryable", l.raw)
			}
			s.Fail(apitest.Faults{})
			go func() { _, _ = io.WriteString(p.in, set(3)) }() // The pipeline has already ended.
			rest := p.all()
			if len(rest) != 1 {
				t.Fatalf("the remaining lines are %+v, want only the end line", rest)
			}
			rest[0].isEnd(t, 2, wire.OutcomeUnknown)
			if a := s.do("GET /v1/znodes/a"); a.body != "1" {
				t.Errorf("/a contains %q, want 1: a line after the end must not be applied", a.body)
			}
			_, again := s.run(`{"id":2,"idempotency_key":"k","op":"create","path":"/b"}`)
			if !again[0].Replayed || again[0].Code != "ok" {
				t.Errorf("the retry with the same key returned %s, want a replayed ok", again[0].raw)
			}
		})
	}
}

// When proposals keep failing, the affected lines report the error, nothing is applied, and the pipeline ends. Only
// transient errors (no leader, throttled) are retried first.
func TestPipelineEndsWhenProposalsFail(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, tt := range []struct {
		err       error
		code      wire.Code
		transient bool
	}{
		{command.ErrNoLeader, wire.NoLeader, true},
		{command.ErrThrottled, wire.Throttled, true},
		{command.ErrDiskFull, wire.DiskFull, false},
		{command.ErrShuttingDown, wire.ShuttingDown, false},
		{fmt.Errorf("unexpected error"), wire.Internal, false},
	} {
		t.Run(string(tt.code), func(t *testing.T) {
			t.Parallel()
			s := start(t, func(c *apitest.Config) { c.WriteWait = 2 * time.Second })
			s.do("PUT /v1/znodes/a\n\n0")
			s.Fail(apitest.Faults{Propose: tt.err})
			before := s.Asked()
			_, lines := s.run("[]\n" + set(2) + set(3))
			// The third line may come too late to be in the same batch.
			last := len(lines) - 1
			if last < 2 || last > 3 || lines[0].Code != wire.BadArguments {
				t.Fatalf("got the lines %+v, want bad_arguments, one or two failures and the end line", lines)
			}
			for _, l := range lines[1:last] {
				if l.Code != tt.code || l.Status < 400 || l.Retryable != (tt.transient || tt.code == wire.ShuttingDown) {
					t.Errorf("the pipeline returned %s, want the error %s, retryable only if it is transient or a shutdown", l.raw, tt.code)
				}
			}
			lines[last].isEnd(t, uint64(last), tt.code)
			if strings.HasPrefix(lines[last].Detail, ";") {
				t.Errorf("the detail of the end line lacks the cause: %s", lines[last].raw)
			}
			if again := s.Asked()-before > 1; again != tt.transient {
				t.Errorf("got %d proposals, want retries = %t", s.Asked()-before, tt.transient)
			}
			s.Fail(apitest.Faults{})
			if a := s.do("GET /v1/znodes/a"); a.body != "0" {
				t.Errorf("/a contains %q, want the unchanged 0", a.body)
			}
		})
	}
}

// Lines succeed if a leader is elected while they are being retried.
func TestPipelineOutlastsAnElection(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/a")
	s.Fail(apitest.Faults{Propose: command.ErrNoLeader})
	p := s.pipeline("HTTP/1.1")
	before := s.Asked()
	p.send(set(1) + set(2))
	eventually(t, "the proposal is retried", func() bool { return s.Asked() > before+2 })
	s.Fail(apitest.Faults{})
	lines := p.all()
	if len(lines) != 2 {
		t.Fatalf("got the lines %+v, want 2 results", lines)
	}
	for i, l := range lines {
		if l.Code != "ok" || l.Line != uint64(i+1) {
			t.Errorf("the pipeline returned %s, want ok for line %d", l.raw, i+1)
		}
	}
}

// At shutdown, a pipeline finishes the batch in flight and reports how many lines it has processed.
func TestPipelineEndsWithTheServer(t *testing.T) {
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			s.do("PUT /v1/znodes/a")
			s.Fail(apitest.Faults{Hold: true})
			p := s.pipeline(protocol)
			before := s.Asked()
			p.send(set(1))
			eventually(t, "the first line is in flight", func() bool { return s.Asked() > before })
			p.send(set(2))
			s.api.EndStreams()
			s.Fail(apitest.Faults{})
			// The second line is applied if the first one finishes before the pipeline notices the shutdown.
			lines := p.all()
			answered := len(lines) - 1
			if answered < 1 || answered > 2 || lines[0].Code != "ok" || lines[answered-1].Code != "ok" {
				t.Fatalf("the pipeline returned %+v, want one or two results and the end", lines)
			}
			lines[answered].isEnd(t, uint64(answered), wire.ShuttingDown)
			if a := s.do("GET /v1/znodes/a"); a.body != strconv.Itoa(answered) {
				t.Errorf("the data is %q after %d results, want the two to be equal", a.body, answered)
			}
		})
	}
}

// When the client disconnects while a batch of lines is being proposed, the batch is still applied. The pipeline counts
// against MaxStreams until then, and frees its slot afterwards.
func TestPipelineFinishesItsBatchAfterADisconnect(t *testing.T) {
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t, func(c *apitest.Config) { c.Limits.MaxStreams = 1 })
			s.do("PUT /v1/znodes/a")
			s.Fail(apitest.Faults{Hold: true})
			p := s.pipeline(protocol)
			before := s.Asked()
			p.send(set(1))
			eventually(t, "the first line is in flight", func() bool { return s.Asked() > before })
			p.send(set(2))
			p.drop()
			if a := s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n{}"); a.status != http.StatusTooManyRequests {
				t.Errorf("a second pipeline returned %d while the batch was in flight, want 429", a.status)
			}
			s.Fail(apitest.Faults{})
			eventually(t, "the pipeline frees its stream slot", func() bool {
				return s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n{}").status == http.StatusOK
			})
			if a := s.do("GET /v1/znodes/a"); a.body != "1" && a.body != "2" || s.Asked() > before+2 {
				t.Errorf("/a contains %q after %d proposals, want 1 or 2 after at most 2", a.body, s.Asked()-before)
			}
		})
	}
}

func TestPipelineTimesOutWhenIdleOrInAPartialLine(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, protocol := range protocols {
		for what, begun := range map[string]string{"no line arrived": "", "the rest of line 2 did not arrive": `{"id":2,`} {
			t.Run(protocol+", "+what, func(t *testing.T) {
				t.Parallel()
				s := start(t, func(c *apitest.Config) {
					c.PipelineIdle, c.BodyTimeout = time.Minute, time.Minute
					const timeout = 2 * time.Second // long enough for the first line on a busy machine
					if begun == "" {
						c.PipelineIdle = timeout
					} else {
						c.BodyTimeout = timeout
					}
				})
				s.do("PUT /v1/znodes/a")
				p := s.pipeline(protocol)
				p.send(set(1) + begun)
				if l := p.next(); l.Code != "ok" {
					t.Errorf("the first line returned %s, want ok", l.raw)
				}
				l := p.next()
				l.isEnd(t, 1, wire.BadArguments)
				if !strings.HasPrefix(l.Detail, what) {
					t.Errorf("the end line is %s, want a detail that starts with %q", l.raw, what)
				}
			})
		}
	}
}

// A pipeline does not time out while the server has stopped reading it because a proposal is slow, even if that takes
// longer than PipelineIdle and BodyTimeout. Every line succeeds afterwards.
func TestPipelineThatWaitsForTheServerIsNotIdle(t *testing.T) {
	tier.Slow(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			const idle = 2 * time.Second
			s := start(t, func(c *apitest.Config) { c.PipelineIdle, c.BodyTimeout = idle, idle })
			s.do("PUT /v1/znodes/a")
			p := s.pipeline(protocol)
			s.Fail(apitest.Faults{Hold: true})
			const lines = 3 * command.MaxBatchTxns // more than the server buffers while a batch is in flight
			before := s.Asked()
			resume := make(chan struct{})
			go func() { // A failed write shows up as a missing result.
				for i := range lines {
					_, _ = io.WriteString(p.in, set(i))
				}
				<-resume
				_, _ = io.WriteString(p.in, set(lines))
				_ = p.in.Close()
			}()
			eventually(t, "the first batch is in flight", func() bool { return s.Asked() > before })
			<-time.After(idle + idle/2)
			s.Fail(apitest.Faults{})
			close(resume)
			for i := range lines + 1 {
				if l := p.next(); l.Code != "ok" || l.Line != uint64(i+1) {
					t.Fatalf("the pipeline returned %s, want ok for line %d", l.raw, i+1)
				}
			}
		})
	}
}

func TestPipelineDoesNotApplyTheLastLineOfATruncatedRequest(t *testing.T) {
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/a")
	c := s.dial()
	c.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked", "Expect: 100-continue", "")
	c.send("200\r\n" + set(1) + strings.TrimSpace(set(2)))
	if text, err := c.in.ReadString('\n'); err != nil || !strings.HasPrefix(text, "HTTP/1.1 100") {
		t.Fatalf("read %q, %v, want 100 Continue", text, err)
	}
	if _, err := c.in.ReadString('\n'); err != nil {
		t.Fatalf("reading the empty line after 100 Continue: %v", err)
	}
	_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite()
	a := c.readResponse("POST")
	var lines []line
	for text := range strings.Lines(a.body) {
		lines = append(lines, parsed(t, text))
	}
	if len(lines) != 2 || lines[0].Code != "ok" || a.status != 200 {
		t.Fatalf("the truncated pipeline returned %d %s, want 200 with one ok and the end line", a.status, a.body)
	}
	lines[1].isEnd(t, 1, wire.BadArguments)
	if a := s.do("GET /v1/znodes/a"); a.body != "1" {
		t.Errorf("/a contains %q, want 1: the unterminated line must not be applied", a.body)
	}
}

// The server stops reading from a client that does not read its results, and delivers them all once it does.
func TestPipelineAppliesBackpressure(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	s := start(t)
	s.do("PUT /v1/znodes/a")
	c := s.dial()
	c.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked", "")
	block := strings.Repeat(strings.TrimSpace(set(7))+strings.Repeat(" ", 200)+"\n", 1000)
	chunk := fmt.Sprintf("%x\r\n%s\r\n", len(block), block)
	sent, stuck := 0, false
	for ; sent < 500 && !stuck; sent++ {
		_ = c.SetWriteDeadline(time.Now().Add(2 * time.Second))
		_, err := io.WriteString(c.Conn, chunk)
		stuck = err != nil
	}
	if !stuck {
		t.Fatalf("the server accepted %d lines whose results were not read, want it to stop reading", sent*1000)
	}
	_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite() // in the middle of a chunk
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		t.Fatalf("reading the response after the backpressure: %v, want the results", err)
	}
	all, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("reading the results after the backpressure failed after %d bytes: %v, want all of them", len(all), err)
	}
	lines := strings.Split(strings.TrimSuffix(string(all), "\n"), "\n")
	last := parsed(t, lines[len(lines)-1])
	last.isEnd(t, uint64(len(lines)-1), wire.BadArguments)
	if len(lines) < 1000 || !strings.HasPrefix(lines[999], `{"line":1000,"id":7,`) {
		t.Errorf("the response has %d lines, and line 1000 or the last is %s, want the result of line 1000 with ID 7", len(lines), lines[min(999, len(lines)-1)])
	}
}

func TestPipelineDisconnectsAClientThatNeverReads(t *testing.T) {
	tier.Race(t)
	s := start(t, func(c *apitest.Config) { c.AnswerTimeout, c.Limits.MaxStreams = time.Second, 1 })
	s.do("PUT /v1/znodes/a")
	c := s.dial()
	c.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked", "")
	block := strings.Repeat(set(7), 1000)
	chunk := fmt.Sprintf("%x\r\n%s\r\n", len(block), block)
	for {
		if _, err := io.WriteString(c.Conn, chunk); err != nil {
			break
		}
	}
	eventually(t, "the pipeline frees its stream slot", func() bool {
		return s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n{}").status == http.StatusOK
	})
}

// Like any other response, a pipeline's result waits until the session's earlier events have been sent.
func TestAPipelineResultWaitsForTheEventsOfItsSession(t *testing.T) {
	s := start(t)
	o := s.open()
	s.do("PUT /v1/znodes/a").is(201)
	s.do(setWatch(o, "/a", "persistent")).is(201)
	p := s.pipeline("HTTP/1.1", "Holt-Session: "+o.ID)
	sub := s.stuck(o)
	s.do("PUT /v1/znodes/a").is(200)
	var batch [8]*watch.Message
	eventually(t, "the stream has the event", func() bool { n, _, _ := sub.Take(batch[:]); return n > 0 })
	answered := make(chan testResponse, 1)
	p.send(`{"op":"get","path":"/a"}` + "\n")
	go func() {
		p.next()
		answered <- testResponse{}
	}()
	for done := s.failIfRespondedEarly(answered, "a line"); !done; {
		_, upTo, _ := sub.Take(batch[:])
		sub.Sent(upTo)
		select {
		case <-answered:
			done = true
		case <-sub.Ready():
		}
	}
}

func TestNumberOfPipelinesIsLimited(t *testing.T) {
	tier.Race(t)
	s := start(t)
	for range limits.MaxPipelines {
		c := s.dial()
		c.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked", "")
		if res, err := http.ReadResponse(c.in, nil); err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("opening one of the %d allowed pipelines returned %v, %v, want 200", limits.MaxPipelines, res, err)
		}
	}
	s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n{}").fails(429, wire.Throttled)
}

func TestPipelineWithABadHeaderIsRejectedWithoutWaitingForItsBody(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	s := start(t)
	for _, protocol := range protocols {
		for _, header := range []string{"Content-Type: text/plain", "Holt-Session: nobody"} {
			began := time.Now()
			p := s.pipeline(protocol, header)
			if p.res.StatusCode < 400 || time.Since(began) > 5*time.Second {
				t.Errorf("%s with %s returned %s after %v, want an error within 5s", protocol, header, p.res.Status, time.Since(began))
			}
		}
	}
}

// AnswerTimeout limits blocked writes, and does not end a pipeline that has no results to send.
func TestPipelineOutlastsTheAnswerTimeout(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t, func(c *apitest.Config) { c.AnswerTimeout = time.Second })
			s.do("PUT /v1/znodes/a")
			p := s.pipeline(protocol)
			for i := range 2 {
				p.send(set(i))
				if l := p.next(); l.Code != "ok" {
					t.Errorf("line %d returned %s, want ok", i+1, l.raw)
				}
				<-time.After(1500 * time.Millisecond)
			}
			if rest := p.all(); len(rest) != 0 {
				t.Errorf("got the extra lines %+v, want none", rest)
			}
		})
	}
}

// When its member becomes sick, a pipeline finishes the line in flight, and ends without applying the waiting ones.
func TestAPipelineEndsWhenItsMemberBecomesSick(t *testing.T) {
	var sick sickOnceClosed
	withClients(t, func(c *apitest.Config) {
		sick = make(sickOnceClosed)
		c.Monitor = sick
	}, func(c *testClients) {
		call, send := c.feedPipeline("")
		c.Fail(apitest.Faults{Hold: true})
		send(set(1))
		send(set(2))
		close(sick)
		synctest.Wait()
		c.Fail(apitest.Faults{})
		synctest.Wait()
		if body := call.received(); !strings.Contains(body, `"answered":1,`) || c.Asked() != 1 {
			c.t.Errorf("after %d proposals, the response is %s, want one proposal and the end after line 1", c.Asked(), body)
		}
	})
}

// If the process resumed from a pause just before a pipeline or one of its lines arrived, the first line with an
// idempotency key ends the pipeline. Its client may have repeated that write elsewhere.
func TestAPipelineEndsAtAKeyedLineAfterAPause(t *testing.T) {
	for _, beforeOpening := range []bool{true, false} {
		var resumed atomic.Bool
		resumed.Store(beforeOpening)
		withClients(t, func(c *apitest.Config) { c.JustResumed = resumed.Load }, func(c *testClients) {
			call, send := c.feedPipeline("")
			resumed.Store(!beforeOpening)
			send(set(1) + `{"idempotency_key":"k","op":"create","path":"/b"}` + "\n")
			if body := call.received(); !strings.Contains(body, `"answered":1,"code":"behind"`) {
				c.t.Errorf("with the pause before the opening = %t, the response is %s, want it to end with behind after line 1", beforeOpening, body)
			}
		})
	}
}

// Each line gives a pipeline the whole of PipelineIdle again, however long ago the request began.
func TestPipelineIdleTimeCountsFromTheLastLine(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		c.t.Cleanup(func() { time.Sleep(time.Second) }) // net/http lingers before it closes a connection with an unread body.
		conn := dial()
		conn.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Content-Length: 1000000000", "")
		readUntil(c.t, conn.in, "200 OK")
		var last time.Time
		for range 3 {
			last = time.Now()
			_ = conn.SetDeadline(last.Add(time.Hour))
			conn.send(`{"op":"get","path":"/"}` + "\n")
			readUntil(c.t, conn.in, `"ok"`)
			time.Sleep(httpapi.DefaultPipelineIdle - time.Second)
		}
		readUntil(c.t, conn.in, "no line arrived")
		if idle := time.Since(last); idle != httpapi.DefaultPipelineIdle {
			c.t.Errorf("the pipeline ended %s after its last line, want %s", idle, httpapi.DefaultPipelineIdle)
		}
	})
}
