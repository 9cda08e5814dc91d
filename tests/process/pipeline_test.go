package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// Pipeline lines with idempotency keys are applied once and in order, across broken connections and killed or frozen
// members. Line n must therefore create the sequential child n.
func TestAPipelineKeepsItsOrderUnderFaults(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "1048576"}).Start()
	writers := make([]*pipeWriter, pipeWriters)
	var done atomic.Int64
	for i := range writers {
		if _, err := c.Client(0).Create(t.Context(), fmt.Sprintf("/pipe%d", i), nil, client.Persistent); err != nil {
			t.Fatal(err)
		}
		writers[i] = &pipeWriter{t: t, c: c, number: i, done: &done}
	}
	runWorkersUnderFaults(t, c, kills(t), &done, func(ctx context.Context, worker int) {
		switch {
		case worker == 0:
			writers[worker].runWithClient(ctx)
		case worker < pipeWriters:
			writers[worker].run(ctx)
		}
	})
	replayed := 0
	for i, w := range writers {
		replayed += w.replayed
		t.Logf("pipeline %d: %d lines over %d connections, %d responses were replayed", i, w.acknowledged, w.connected, w.replayed)
		children := childrenOf(t, c, fmt.Sprintf("/pipe%d", i))
		if len(children) != w.acknowledged || w.acknowledged < 10*pipeBurst {
			t.Errorf("pipeline %d: %d lines were acknowledged and %d applied, want equal counts of at least %d",
				i, w.acknowledged, len(children), 10*pipeBurst)
		}
		for n := range w.acknowledged {
			if got := children[strings.TrimPrefix(pipeJob(i, n), fmt.Sprintf("/pipe%d/", i))]; got != fmt.Sprint(n) {
				t.Fatalf("pipeline %d: child %d was created by line %q, want the line with the same number", i, n, got)
			}
		}
	}
	if replayed == 0 {
		t.Error("no lost response was replayed, so the test did not exercise retries")
	}
	c.Equal()
}

// A client can wait for each response before it sends the next line. This works on every member, over HTTP/1.1 and h2c,
// and with curl. The metric holt_pipelines counts the pipeline until the client ends its request, which also ends the
// response.
func TestAPipelineRespondsBeforeItsRequestEnds(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	for _, m := range c.Members {
		for _, protocol := range pipeProtocols {
			p := mustOpenPipe(t, protocol, m)
			for n := range 3 {
				p.mustSend(t, fmt.Sprintf(`{"id":"%s","op":"create","path":"/n-","mode":"persistent_sequential"}`+"\n", protocol))
				if a := p.mustReceive(t); a.Code != "ok" || a.Line != uint64(n+1) || string(a.ID) != `"`+protocol+`"` {
					t.Errorf("%s on %s: line %d returned %+v, want ok with its line number and ID", protocol, m.Name, n+1, a)
				}
			}
			if open := m.Metric("holt_pipelines"); open != 1 {
				t.Errorf("%s on %s: holt_pipelines = %v, want 1", protocol, m.Name, open)
			}
			_ = p.in.Close()
			if _, err := p.next(); err != io.EOF {
				t.Errorf("%s on %s: reading after the last response returned %v, want EOF", protocol, m.Name, err)
			}
			harness.Eventually(t, endTime, "the "+protocol+" pipeline on "+m.Name+" is closed", func() bool { return m.Metric("holt_pipelines") == 0 })
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
	defer cancel()
	curl := exec.CommandContext(ctx, "curl", "-sN", "-X", "POST", "-H", "Content-Type: application/x-ndjson", "-T", ".", c.Members[0].URL+"/v1/pipeline")
	in, err := curl.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := curl.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := curl.Start(); err != nil {
		t.Fatal(err)
	}
	responses := bufio.NewScanner(out)
	for _, line := range []string{`{"id":1,"op":"create","path":"/by-curl"}`, `{"id":2,"op":"get","path":"/by-curl"}`} {
		if _, err := io.WriteString(in, line+"\n"); err != nil {
			t.Fatalf("sending %s to curl failed: %v, want the pipeline to stay open", line, err)
		}
		if !responses.Scan() || !strings.Contains(responses.Text(), `"code":"ok"`) {
			t.Errorf("sending %s through curl returned %q, want ok", line, responses.Text())
		}
	}
	_ = in.Close()
	if err := errors.Join(curl.Wait(), responses.Err()); err != nil {
		t.Errorf("curl failed: %v", err)
	}
	if children := childrenOf(t, c, "/"); len(children) != 3*3*len(pipeProtocols)+1 {
		t.Errorf("the pipelines created %d znodes, want %d: %v", len(children), 3*3*len(pipeProtocols)+1, children)
	}
}

// A malformed or refused pipeline line gets its own error, changes nothing, and does not affect the next line. A line cut
// off by a disconnect is ignored, but the last line of a complete body needs no newline.
func TestBrokenLinesChangeNothing(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	cl := m.Client()
	if _, err := cl.Create(t.Context(), "/z", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	deep := strings.Repeat("[", 100_000) + strings.Repeat("]", 100_000)
	lines := []struct {
		text string
		code wire.Code
	}{
		{`nonsense`, wire.BadArguments}, {`{}`, wire.BadArguments}, {`[]`, wire.BadArguments}, {deep, wire.BadArguments}, {"\xff\xfe{\x00}", wire.BadArguments},
		{`{"op":"create","path":"/x","path":"/y"}`, wire.BadArguments},
		{`{"op":"create","path":7}`, wire.BadArguments}, {`{"op":"create","path":"/x","data":"!","encoding":"base64"}`, wire.BadArguments},
		{`{"op":"create","path":"/x","data":"` + strings.Repeat("x", 1<<20+1) + `"}`, wire.TooLarge},
		{`{"op":"create","path":"/x"}{"op":"create","path":"/y"}`, wire.BadArguments}, {`{"op":"delete","path":"/none"}`, wire.NoNode},
		{`{"txn":[{"op":"create","path":"/x"},{"op":"delete","path":"/none"}]}`, wire.NoNode},
		{`{"op":"create","path":"/x","mode":"ephemeral"}`, wire.BadArguments},
	}
	for _, protocol := range pipeProtocols {
		p := mustOpenPipe(t, protocol, m)
		before := cl.Zxid()
		for _, line := range lines {
			p.mustSend(t, line.text+"\n\n \n"+`{"id":"well","op":"get","path":"/z"}`+"\n")
			if a := p.mustReceive(t); a.Code != line.code || a.Status < 400 || a.Detail == "" {
				t.Errorf("%s: the line %.60s returned %+v, want %s with an error status and a detail", protocol, line.text, a, line.code)
			}
			if a := p.mustReceive(t); a.Code != "ok" || string(a.ID) != `"well"` || a.Zxid != before {
				t.Errorf("%s: the read after %.60s returned %+v, want ok with the ID \"well\" at the unchanged zxid %d", protocol, line.text, a, before)
			}
		}
		p.mustSend(t, `{"op":"set","path":"/z","data":"half a line`)
		p.close()
	}
	// Send a complete body whose last line has no newline.
	conn, err := net.DialTimeout("tcp", m.HTTPAddr, endTime)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	last := `{"op":"set","path":"/z","data":"no newline"}`
	if _, err := fmt.Fprintf(conn, "POST /v1/pipeline HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(last), last); err != nil {
		t.Fatal(err)
	}
	response, err := io.ReadAll(conn)
	if err != nil || !strings.Contains(string(response), `"code":"ok"`) {
		t.Errorf("a last line without a newline did not return ok (read error: %v): %s", err, response)
	}
	z, err := cl.Get(t.Context(), "/z", client.Linearizable)
	if err != nil || string(z.Data) != "no newline" || z.Stat.Version != 1 {
		t.Errorf("Get(/z) = %+v, %v, want version 1 with the data of the last line", z, err)
	}
	if children := childrenOf(t, m.Alone(), "/"); len(children) != 1 {
		t.Errorf("the root has the children %v, want only z", children)
	}
}

// A line that never ends closes its pipeline with too_large. The member does not buffer all of it, and stays ready.
func TestALineWithoutAnEndEndsThePipeline(t *testing.T) {
	t.Parallel()
	const maxMemory = 256 << 20
	m := bin.NewMember(t, "a").Start().Ready()
	for _, protocol := range pipeProtocols {
		last := sendEndlessLine(t, m, protocol)
		for n := 1; n < maxAttempts && last.Code == wire.BadArguments; n++ {
			last = sendEndlessLine(t, m, protocol) // On a busy machine, the line timed out before it reached the size limit.
		}
		if !last.Ended || last.Answered != 1 || last.Code != wire.TooLarge {
			t.Errorf("%s: the last response is %+v, want the pipeline to end with too_large after one line", protocol, last)
		}
	}
	if used := residentBytes(t, m.Pid); used > maxMemory {
		t.Errorf("the member uses %d MiB, want at most %d", used>>20, maxMemory>>20)
	}
	if m.Status("/readyz") != http.StatusOK {
		t.Error("the member is no longer ready after the endless lines")
	}
}

// sendEndlessLine sends a valid line and then 256 MiB without a newline. It returns the last response.
func sendEndlessLine(t *testing.T, m *harness.Member, protocol string) (last pipeResponse) {
	t.Helper()
	const sent = 256 << 20
	p := mustOpenPipe(t, protocol, m)
	defer p.close()
	p.mustSend(t, `{"op":"exists","path":"/"}`+"\n")
	p.mustReceive(t)
	go func() {
		chunk := []byte(strings.Repeat("x", 1<<20))
		for n := 0; n < sent; n += len(chunk) {
			if _, err := p.in.Write(chunk); err != nil {
				return
			}
		}
		_ = p.in.Close()
	}()
	for {
		a, err := p.next()
		if err != nil {
			return last
		}
		last = a
	}
}

const (
	// fewLines and manyLines are the numbers of lines sent through one pipeline in short and long runs.
	fewLines, manyLines = 300_000, 10_000_000
	// maxMemoryGrowth is how much a member's memory may grow after the first third of the lines. It allows for
	// uncollected garbage.
	maxMemoryGrowth = 96 << 20
)

// While one pipeline overwrites a znode millions of times, the member's resident memory grows by at most maxMemoryGrowth
// after the first third of the writes. Every write is acknowledged in order.
func TestMemoryDoesNotGrowWithTheNumberOfPipelineLines(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	lines := fewLines
	if harness.Long() {
		lines = manyLines
	}
	m := bin.NewMember(t, "a").Start().Ready()
	if _, err := m.Client().Create(t.Context(), "/z", nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	p := mustOpenPipe(t, "HTTP/1.1", m)
	go func() {
		out := bufio.NewWriterSize(p.in, 64<<10)
		data := strings.Repeat("x", 100)
		for n := range lines {
			if _, err := fmt.Fprintf(out, `{"id":%d,"op":"set","path":"/z","data":"%s"}`+"\n", n, data); err != nil {
				return
			}
		}
		if out.Flush() == nil {
			_ = p.in.Close()
		}
	}()
	begun := time.Now()
	var early, late int64
	for n := range lines {
		line, err := p.responses.ReadSlice('\n')
		if err != nil {
			t.Fatalf("reading a response failed after %d lines: %v", n, err)
		}
		if !strings.HasPrefix(string(line), fmt.Sprintf(`{"line":%d,"id":%d,`, n+1, n)) || !strings.Contains(string(line), `"code":"ok"`) {
			t.Fatalf("line %d returned %s, want ok with its line number and ID", n+1, line)
		}
		if n%(lines/300) == 0 {
			used := residentBytes(t, m.Pid)
			if n < lines/3 {
				early = max(early, used)
			}
			late = max(late, used)
		}
	}
	took := time.Since(begun)
	t.Logf("%d lines in %v, %.0f a second; %d MiB in use at most after a third of them, %d MiB after all", lines, took.Round(time.Millisecond),
		float64(lines)/took.Seconds(), early>>20, late>>20)
	if late > early+maxMemoryGrowth {
		t.Errorf("the member's memory grew from %d to %d MiB, want growth of at most %d MiB", early>>20, late>>20, maxMemoryGrowth>>20)
	}
	z, err := m.Client().Get(t.Context(), "/z", client.Linearizable)
	if err != nil || z.Stat.Version != int64(lines) {
		t.Errorf("after %d sets, Get(/z) = %+v, %v, want one version per set", lines, z, err)
	}
}
