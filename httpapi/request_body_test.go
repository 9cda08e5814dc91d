package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// wireConn is a connection for sending raw HTTP.
type wireConn struct {
	net.Conn
	t    *testing.T
	in   *bufio.Reader
	sent string // the start of the last request, for failure messages
}

func (s *server) dial() *wireConn {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(hangTimeout))
	return &wireConn{Conn: c, t: s.t, in: bufio.NewReader(c)}
}

// sendLines sends lines, each with CRLF.
func (c *wireConn) sendLines(lines ...string) {
	c.t.Helper()
	c.sent = strings.Join(lines, "\r\n") + "\r\n"
	if _, err := io.WriteString(c.Conn, c.sent); err != nil {
		c.t.Fatalf("sending %.200q failed: %v, want an open connection", c.sent, err)
	}
}

// send writes text and ignores errors, because the server may have closed the connection.
func (c *wireConn) send(text string) { _, _ = io.WriteString(c.Conn, text) }

// sendRaw is like send, for text that begins a request.
func (c *wireConn) sendRaw(request string) {
	c.sent = request
	c.send(request)
}

// readResponse reads the response to a request with the given method.
func (c *wireConn) readResponse(method string) testResponse {
	c.t.Helper()
	res, err := http.ReadResponse(c.in, &http.Request{Method: method})
	if err != nil {
		c.t.Fatalf("reading the response to %.200q failed: %v, want a response", c.sent, err)
	}
	b, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatalf("reading the body of the %d response to %.200q failed: %v, want a complete body", res.StatusCode, c.sent, err)
	}
	return testResponse{c.t, fmt.Sprintf("%.200q", c.sent), res.StatusCode, res.Header, string(b)}
}

// isClosed waits until the server has hung up.
func (c *wireConn) isClosed() {
	c.t.Helper()
	if n, err := io.Copy(io.Discard, c.in); n > 0 || isTimeout(err) {
		c.t.Errorf("after %.200q, read %d more bytes and then %v, want the server to close the connection", c.sent, n, err)
	}
}

func isTimeout(err error) bool {
	ne, ok := err.(net.Error)
	return ok && ne.Timeout()
}

const putRequestLine = "PUT /v1/znodes/a HTTP/1.1"

// A PUT that exceeds MaxDataBytes by up to MaxDrainBytes gets 413 with the limit and the actual size, whether or not it
// is chunked. The same connection then serves further requests.
func TestDataThatIsTooLargeLeavesTheConnectionUsable(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 1000 })
	c := s.dial()
	for _, size := range []int{1001, 100_000, 1000 + httpapi.MaxDrainBytes} {
		c.sendLines(putRequestLine, "Host: localhost", fmt.Sprint("Content-Length: ", size), "")
		c.send(strings.Repeat("x", size))
		if p := c.readResponse("PUT").fails(413, wire.TooLarge); *p.Limit != 1000 || *p.Size != int64(size) {
			t.Errorf("the problem has limit %d and size %d, want 1000 and %d", *p.Limit, *p.Size, size)
		}
		c.sendLines(putRequestLine, "Host: localhost", "Transfer-Encoding: chunked", "")
		c.send(fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", size, strings.Repeat("x", size)))
		if p := c.readResponse("PUT").fails(413, wire.TooLarge); *p.Limit != 1000 || *p.Size != int64(size) {
			t.Errorf("for a chunked body, the problem has limit %d and size %d, want 1000 and %d", *p.Limit, *p.Size, size)
		}
	}
	c.sendLines(putRequestLine, "Host: localhost", "Transfer-Encoding: chunked", "")
	c.send(fmt.Sprintf("3e8\r\n%s\r\n0\r\n\r\n", strings.Repeat("x", 1000)))
	c.readResponse("PUT").is(201).has("Znode-Data-Length", "1000")
}

// A PUT whose body is far above the limit gets 413 before the body has ended, and nothing is proposed. The problem
// reports the size only if Content-Length announced it.
func TestHugeBodyIsRejectedWithoutBeingDrained(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 1000 })
	c := s.dial()
	c.sendLines(putRequestLine, "Host: localhost", "Content-Length: 1000000000000", "")
	if p := c.readResponse("PUT").fails(413, wire.TooLarge); *p.Size != 1_000_000_000_000 {
		t.Errorf("the problem has size %d, want the Content-Length of 1000000000000", *p.Size)
	}
	c.isClosed()

	c = s.dial()
	c.sendLines(putRequestLine, "Host: localhost", "Transfer-Encoding: chunked", "")
	go c.send(strings.Repeat(fmt.Sprintf("10000\r\n%s\r\n", strings.Repeat("x", 0x10000)), 80))
	if p := c.readResponse("PUT").fails(413, wire.TooLarge); p.Size != nil {
		t.Errorf("the problem has size %d, want none for an unfinished chunked body", *p.Size)
	}
	if s.Proposed() > 0 {
		t.Errorf("the oversized requests caused %d proposals, want 0", s.Proposed())
	}
}

// A valid request gets 100 Continue, and an invalid one gets its error instead.
func TestExpectContinueGetsAResponseBeforeTheBodyIsSent(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 1000 })
	c := s.dial()
	c.sendLines(putRequestLine, "Host: localhost", "Content-Length: 1000", "Expect: 100-continue", "")
	c.readResponse("PUT").is(100)
	c.send(strings.Repeat("x", 1000))
	c.readResponse("PUT").is(201)
	c.sendLines(putRequestLine, "Host: localhost", "Content-Length: 1001", "Expect: 100-continue", "")
	c.readResponse("PUT").fails(413, wire.TooLarge)
	c.isClosed()

	c = s.dial()
	c.sendLines("PUT /v1/znodes//a HTTP/1.1", "Host: localhost", "Content-Length: 1000", "Expect: 100-continue", "")
	c.readResponse("PUT").fails(400, wire.BadArguments)
}

func TestMissingBodyTimesOut(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.BodyTimeout = 20 * time.Millisecond })
	for _, head := range []string{"Content-Length: 10", "Transfer-Encoding: chunked"} {
		c := s.dial()
		c.sendLines(putRequestLine, "Host: localhost", head, "")
		if p := c.readResponse("PUT").fails(400, wire.BadArguments); !strings.Contains(p.Detail, "20ms") {
			t.Errorf("with %s and no body, the detail is %q, want it to name the timeout of 20ms", head, p.Detail)
		}
		c.isClosed()
	}
	if s.Proposed() > 0 {
		t.Errorf("the requests without a body caused %d proposals, want 0", s.Proposed())
	}
}

// A write whose body is cut short, or has a malformed chunk, gets 400 and is not proposed.
func TestTruncatedBodyChangesNothing(t *testing.T) {
	s := start(t)
	for _, request := range []string{
		putRequestLine + "\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nhalf",
		putRequestLine + "\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n",
		"POST /v1/txn HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{\"ops\":[{\"op\":\"create\",\"path\":\"/a\"}]}",
	} {
		c := s.dial()
		c.sendRaw(request)
		if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		c.readResponse("PUT").fails(400, wire.BadArguments)
		c.isClosed()
	}
	c := s.dial()
	c.sendRaw(putRequestLine + "\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nnonsense\r\n")
	c.readResponse("PUT").fails(400, wire.BadArguments)
	if s.Proposed() > 0 {
		t.Errorf("the truncated and malformed bodies caused %d proposals, want 0", s.Proposed())
	}
}

// BodyTimeout limits only the upload. A write whose proposal takes longer than that still succeeds.
func TestABodyTimeoutDoesNotEndTheWaitForTheOutcome(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.BodyTimeout = 150 * time.Millisecond })
	s.Fail(apitest.Faults{Hold: true})
	done := make(chan testResponse)
	go func() { done <- s.do("PUT /v1/znodes/a\n\nx") }()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	<-tick.C // longer than the body may take
	select {
	case a := <-done:
		t.Fatalf("got %d %s while the proposal was still blocked, want no response yet", a.status, a.body)
	default:
	}
	s.Fail(apitest.Faults{})
	(<-done).is(201)
}

func TestClientThatReadsNoResponsesIsDisconnected(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.AnswerTimeout = 50 * time.Millisecond })
	ops := []znode.Op{znode.PutOp(znode.MustPath("/big"), strings.Repeat("x", 1<<20))}
	propose(t, s.Node, &znode.Txn{Ops: ops})
	c := s.dial()
	for range 64 {
		c.send("GET /v1/znodes/big HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	eventually(t, "the server hangs up on a client that does not read", func() bool {
		_, err := io.WriteString(c.Conn, "GET /v1/znodes/big HTTP/1.1\r\nHost: localhost\r\n\r\n")
		return err != nil
	})
}

// Raw requests with a malformed URL, no Host or an invalid Content-Length get 400, and oversized headers get 431.
// HTTP/1.0 and a fully escaped path of the maximum length are accepted. An absolute URL is accepted only if its host is
// allowed.
func TestStatusOfMalformedAndUnusualHTTPRequests(t *testing.T) {
	s := start(t)
	for request, status := range map[string]int{
		"GET /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", httpapi.MaxHeaderBytes+8192) + "\r\n\r\n": 431,
		"GET /v1/znodes/a HTTP/1.1\r\n\r\n":                                                              400,
		"GET /v1/znodes/%zz HTTP/1.1\r\nHost: localhost\r\n\r\n":                                         400,
		"GET /v1/znodes/a\x00b HTTP/1.1\r\nHost: localhost\r\n\r\n":                                      400,
		"GET /v1/znodes/a b HTTP/1.1\r\nHost: localhost\r\n\r\n":                                         400,
		"GET /v1/znodes HTTP/1.0\r\n\r\n":                                                                200,
		"GET http://localhost/v1/znodes HTTP/1.1\r\nHost: localhost\r\n\r\n":                             200,
		"GET http://evil.example/v1/znodes HTTP/1.1\r\nHost: localhost\r\n\r\n":                          421,
		"PUT /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n":                     400,
		"PUT /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n": 400,
	} {
		c := s.dial()
		c.sendRaw(request)
		if a := c.readResponse("GET"); a.status != status {
			t.Errorf("%.80q: status %d, want %d: %s", request, a.status, status, a.body)
		}
	}
	c := s.dial()
	c.sendLines("GET /v1/znodes/"+strings.Repeat("%61", znode.LegacyPathBytes-1)+" HTTP/1.1", "Host: localhost", "")
	c.readResponse("GET").fails(404, wire.NoNode) // The longest path fits even when fully escaped.
}

// While MaxRequests requests are in flight, another one gets 429. Health checks are exempt.
func TestRequestsAboveTheLimitAreThrottled(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.Limits.MaxRequests = 2 })
	s.Fail(apitest.Faults{Hold: true})
	held := make(chan testResponse, 2)
	for range 2 {
		go func() { held <- s.do("PUT /v1/znodes/a") }()
	}
	eventually(t, "both requests are in flight", func() bool { return s.Asked() == 2 })
	s.do("GET /v1/cluster").fails(429, wire.Throttled)
	s.do("GET /livez").is(200)
	s.do("GET /readyz").is(200)
	s.Fail(apitest.Faults{})
	if one, other := <-held, <-held; one.status+other.status != 201+200 {
		t.Errorf("the blocked requests returned %d and %d, want one 201 and one 200", one.status, other.status)
	}
	s.do("GET /v1/cluster").is(200)
}

func TestRequestsWorkOverUnencryptedHTTP2(t *testing.T) {
	s := start(t)
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	s.client = &http.Client{Transport: newSpecValidator(t, transport)}
	s.do("PUT /v1/znodes/a\n\nx").is(201).has("ETag", `"0.1"`)
	s.do("GET /v1/znodes/a").is(200).wantBody("x")
	s.do("PUT /v1/znodes/a\n\n"+strings.Repeat("x", znode.DefaultDataBytes+1)).fails(413, wire.TooLarge)
	s.do("PUT /v1/znodes/a\nIf-Match: 7").fails(412, wire.BadVersion)
	s.do("GET /v1/znodes/a").is(200)
}

// The server reads the whole 3 MiB body of an HTTP/2 request that it rejects with 400 because of an invalid header.
func TestRejectionOverHTTP2DrainsTheBody(t *testing.T) {
	s := start(t)
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	body := strings.NewReader(strings.Repeat("x", 3<<20)) // exceeds the flow control window
	r, err := http.NewRequest(http.MethodPut, "http://"+s.addr+"/v1/znodes/a", body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("If-Match", "nonsense")
	res, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatalf("the PUT with an invalid If-Match failed: %v, want a 400 response", err)
	}
	_ = res.Body.Close()
	if res.StatusCode != 400 || body.Len() > 0 {
		t.Errorf("got status %d with %d bytes unread, want 400 after the whole body was read", res.StatusCode, body.Len())
	}
}

// broken is a Reader whose methods panic as long as it has no Reader to delegate to.
type broken struct{ service.Reader }

func TestPanicsAndInternalErrorsAreLoggedButNotShownToTheClient(t *testing.T) {
	var working service.Reader
	reader := &broken{}
	s := start(t, func(c *apitest.Config) { working, c.Reader = c.Reader, reader })
	p := s.do("GET /v1/znodes/a").fails(500, wire.Internal)
	if b, _ := json.Marshal(p); strings.Contains(string(b), "nil") {
		t.Errorf("the response reveals the internal error: %s", b)
	}
	if log := s.log.String(); !strings.Contains(log, "request panicked") || !strings.Contains(log, "getZnode") {
		t.Errorf("the log is %s, want the panic and its stack", log)
	}
	reader.Reader = working
	s.do("GET /v1/cluster").is(200)

	s = start(t)
	s.Fail(apitest.Faults{State: fmt.Errorf("secret of the disk")})
	if a := s.do("GET /v1/znodes/a"); a.fails(500, wire.Internal).Detail != "" || strings.Contains(a.body, "secret") {
		t.Errorf("the response reveals the internal error: %s", a.body)
	}
	if !strings.Contains(s.log.String(), "secret of the disk") {
		t.Errorf("the log is %s, want the internal error", s.log)
	}
}

// sendText opens a connection and writes text to it.
func (w *streamServer) sendText(text string) net.Conn {
	w.t.Helper()
	c, err := w.dial()
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, text); err != nil {
		w.t.Fatal(err)
	}
	return c
}

// After a rejection, the server waits only briefly for the rest of the body, and then closes the connection.
func TestARejectedBodyThatStallsLosesItsConnection(t *testing.T) {
	const host = " HTTP/1.1\r\nHost: localhost\r\n"
	for _, request := range []string{
		"PUT /v1/znodes//a" + host + "Content-Length: 1000000\r\n\r\n",
		"PUT /v1/znodes//a" + host + "Content-Length: 1000000\r\nExpect: 100-continue\r\n\r\n",
		"POST /v1/pipeline" + host + "Transfer-Encoding: chunked\r\n\r\n2\r\n{\n\r\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			response, err := io.ReadAll(newStreamServer(t, newPipes()).sendText(request))
			text := string(response)
			rejected := strings.Contains(text, "bad_arguments") && strings.Contains(text, "Connection: close") && !strings.Contains(text, "100 Continue")
			if took := time.Since(begun); err != nil || !rejected || took > 2*time.Second {
				t.Errorf("%q got %q and the error %v after %v, want only a rejection that closes the connection within 2s", request, text, err, took)
			}
		})
	}
}
