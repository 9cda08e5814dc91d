package process

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/tests/harness"
)

// pipeProtocols lists the protocols over which pipelines are tested.
var pipeProtocols = []string{"HTTP/1.1", "h2c"}

// pipeIdleTimeout is how long a client waits for data before it abandons a pipeline, whose member may be frozen.
const pipeIdleTimeout = 2 * time.Second

// pipe holds the request and response streams of a pipeline.
type pipe struct {
	in        *io.PipeWriter
	responses *bufio.Reader
	body      io.ReadCloser
	cancel    context.CancelFunc
	idleTimer *time.Timer
}

// pipeResponse is one line of a pipeline's response: a result or the final summary.
type pipeResponse struct {
	wire.PipelineResult
	Ended    bool   `json:"ended"`
	Answered uint64 `json:"answered"`
}

// pipeTransport returns a transport that uses only the given protocol.
func pipeTransport(t *testing.T, protocol string) *http.Transport {
	tr := &http.Transport{Protocols: new(http.Protocols)}
	tr.Protocols.SetHTTP1(protocol == "HTTP/1.1")
	tr.Protocols.SetUnencryptedHTTP2(protocol == "h2c")
	t.Cleanup(tr.CloseIdleConnections)
	return tr
}

// openPipe opens a pipeline to a member. It is closed when ctx is canceled, or when no data arrives for idleTimeout.
func openPipe(ctx context.Context, tr *http.Transport, m *harness.Member, idleTimeout time.Duration) (*pipe, error) {
	ctx, cancel := context.WithCancel(ctx)
	body, in := io.Pipe()
	p := &pipe{in: in, cancel: cancel, idleTimer: time.AfterFunc(idleTimeout, cancel)}
	// A Transport does not report a broken connection until its read of the request body returns.
	context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, m.URL+"/v1/pipeline", body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-ndjson")
	res, err := tr.RoundTrip(req)
	if err != nil {
		cancel()
		return nil, err
	}
	p.body = res.Body
	if res.StatusCode != http.StatusOK {
		p.close()
		return nil, fmt.Errorf("status %d", res.StatusCode)
	}
	p.responses = bufio.NewReaderSize(idleTimeoutReader{res.Body, p.idleTimer, idleTimeout}, 64<<10)
	return p, nil
}

// next reads and decodes the next response line.
func (p *pipe) next() (a pipeResponse, err error) {
	line, err := p.responses.ReadBytes('\n')
	if err != nil {
		return a, err
	}
	return a, json.Unmarshal(line, &a)
}

// close aborts the pipeline.
func (p *pipe) close() {
	p.idleTimer.Stop()
	p.cancel()
	_ = p.in.CloseWithError(io.ErrUnexpectedEOF)
	_ = p.body.Close()
}

// idleTimeoutReader resets a timer whenever it reads data.
type idleTimeoutReader struct {
	r           io.Reader
	idleTimer   *time.Timer
	idleTimeout time.Duration
}

func (a idleTimeoutReader) Read(p []byte) (int, error) {
	n, err := a.r.Read(p)
	if n > 0 {
		a.idleTimer.Reset(a.idleTimeout)
	}
	return n, err
}

// mustOpenPipe is like openPipe, but fails the test on an error and closes the pipeline when the test ends.
func mustOpenPipe(t *testing.T, protocol string, m *harness.Member) *pipe {
	t.Helper()
	p, err := openPipe(t.Context(), pipeTransport(t, protocol), m, harness.SettleTime)
	if err != nil {
		t.Fatalf("opening a pipeline to %s over %s failed: %v, want it to succeed", m.Name, protocol, err)
	}
	t.Cleanup(p.close)
	return p
}

// mustSend sends text, which need not be a complete or valid line.
func (p *pipe) mustSend(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(p.in, text); err != nil {
		t.Fatalf("writing %.60q to the pipeline failed: %v, want the pipeline to stay open", text, err)
	}
}

// mustReceive returns the next response.
func (p *pipe) mustReceive(t *testing.T) pipeResponse {
	t.Helper()
	a, err := p.next()
	if err != nil {
		t.Fatalf("reading from the pipeline failed: %v, want the response to the next line", err)
	}
	return a
}

// residentBytes returns the anonymous resident memory of a process, which excludes mapped files.
func residentBytes(t *testing.T, pid int) int64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "RssAnon:"); ok {
			kb, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kb << 10
		}
	}
	t.Fatalf("/proc/%d/status has no RssAnon line", pid)
	return 0
}
