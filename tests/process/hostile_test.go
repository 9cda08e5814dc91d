package process

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

const (
	// attackGoroutines is the least number of goroutines that the attackers must add to the server.
	attackGoroutines = 20
	// slack is added to the server's timeouts to allow for a busy machine.
	slack = time.Minute
	// readDelay is how long after the server's timeout a client that has read nothing starts to read.
	readDelay = 10 * time.Second
	// spareGoroutines is the number of extra goroutines that may remain after a test, for idle connections.
	spareGoroutines = 3
)

const (
	// headerTimeout is the server's timeout for reading a request header.
	headerTimeout = 5 * time.Second
	// maxAttempts limits the attempts to send a request that the server is too slow to read.
	maxAttempts = 10
)

// errServerTooSlow means that the server timed out before it read bytes that had been sent. This happens only on a busy
// machine.
var errServerTooSlow = errors.New("the server timed out before it read the request")

// attack describes a misbehaving client, which sends some bytes and then waits for the server to close the connection.
type attack struct {
	send   func(c *net.TCPConn)
	status int           // the expected status of the first response, or 0 to skip the check
	within time.Duration // the time in which the server must close the connection, or 0 if the client closes it
}

// attacks returns the attacks on a server with the given timeouts, by name.
func attacks(bodyTimeout, responseTimeout time.Duration) map[string]attack {
	const head = "PUT /v1/znodes/attacked HTTP/1.1\r\nHost: localhost\r\n"
	return map[string]attack{
		"half a request line":    {sendAtOnce("GET /v1/zn"), 0, headerTimeout},
		"half a header":          {sendAtOnce(head + "X-Half: "), 0, headerTimeout},
		"half a body":            {sendAtOnce(head + "Content-Length: 1000\r\n\r\nhalf"), 400, bodyTimeout},
		"no body":                {sendAtOnce(head + "Content-Length: 1000\r\n\r\n"), 400, bodyTimeout},
		"half a chunk":           {sendAtOnce(head + "Transfer-Encoding: chunked\r\n\r\nff\r\nhalf"), 400, bodyTimeout},
		"a header, byte by byte": {sendSlowly(head), 0, headerTimeout},
		"a body, byte by byte":   {sendSlowly(strings.Repeat("x", 100), head+"Content-Length: 1000\r\n\r\n"), 400, bodyTimeout},
		"a huge header":          {sendAtOnce(head + "X-Huge: " + strings.Repeat("x", 1<<20) + "\r\n\r\n"), 431, headerTimeout},
		"10,000 header lines":    {sendAtOnce(head + strings.Repeat("X-Line: x\r\n", 10_000) + "\r\n"), 431, headerTimeout},
		"a huge path":            {sendAtOnce("GET /v1/znodes/" + strings.Repeat("x", 1<<20) + " HTTP/1.1\r\nHost: localhost\r\n\r\n"), 431, headerTimeout},
		"a huge body, announced": {sendAtOnce(head + "Content-Length: 10000000000\r\n\r\n" + strings.Repeat("x", 1<<16)), 413, bodyTimeout},
		"a huge body, in chunks": {sendAtOnce(head + "Transfer-Encoding: chunked\r\n\r\n" +
			strings.Repeat("10000\r\n"+strings.Repeat("x", 1<<16)+"\r\n", 200)), 413, bodyTimeout},
		"garbage": {sendAtOnce(strings.Repeat("\x00\xff garbage \r\n", 1000)), 400, headerTimeout},
		"a request smuggled": {sendAtOnce("PUT /v1/znodes/smuggled HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n" +
			"0\r\n\r\nPUT /v1/znodes/attacked HTTP/1.1\r\n\r\n"),
			0, bodyTimeout},
		"two lengths":          {sendAtOnce(head + "Content-Length: 4\r\nContent-Length: 5\r\n\r\n12345"), 400, headerTimeout},
		"garbage in pipeline":  {sendAtOnce("GET /v1/znodes HTTP/1.1\r\nHost: localhost\r\n\r\n" + strings.Repeat("\x01garbage", 100) + "\r\n\r\n"), 200, headerTimeout},
		"responses never read": {requestWithoutReading, 0, responseTimeout},
		"an early disconnect":  {sendAtOnce("GET /v1/znodes/large HTTP/1.1\r\nHost: localhost\r\n\r\n"), 0, 0},
	}
}

// sendAtOnce returns a function that sends text in one write.
func sendAtOnce(text string) func(*net.TCPConn) {
	return func(c *net.TCPConn) { _, _ = io.WriteString(c, text) } // the server may hang up meanwhile
}

// sendSlowly returns a function that sends first at once, and then text at one byte per second until a write fails.
func sendSlowly(text string, first ...string) func(*net.TCPConn) {
	return func(c *net.TCPConn) {
		_, _ = io.WriteString(c, strings.Join(first, ""))
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for i := range len(text) {
			if _, err := c.Write([]byte{text[i]}); err != nil {
				return
			}
			<-tick.C
		}
	}
}

// requestWithoutReading requests far more data than the socket buffers hold.
func requestWithoutReading(c *net.TCPConn) {
	_, _ = io.WriteString(c, strings.Repeat("GET /v1/znodes/large HTTP/1.1\r\nHost: localhost\r\n\r\n", 40))
}

// run performs the attack once. It returns an error if the server does not react as expected.
func (a attack) run(addr string, limits time.Duration) error {
	begun := time.Now()
	nc, err := net.DialTimeout("tcp", addr, slack)
	if err != nil {
		return fmt.Errorf("dial: %w", err)
	}
	defer nc.Close()
	c := nc.(*net.TCPConn)
	if err := c.SetDeadline(time.Now().Add(limits)); err != nil {
		return err
	}
	var sent sync.WaitGroup
	sent.Go(func() { a.send(c) })
	if a.within == 0 {
		sent.Wait()
		return nil
	}
	if a.status == 0 {
		sent.Wait()
		return a.checkClosed(io.Copy(io.Discard, slowReader{c, begun.Add(a.within + readDelay)}))
	}
	r := bufio.NewReader(c)
	res, err := http.ReadResponse(r, nil)
	cut := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if time.Since(begun) >= headerTimeout && (cut || err == nil && res.StatusCode != a.status) {
		return errServerTooSlow
	}
	if err != nil {
		return fmt.Errorf("no response after %v: %w", time.Since(begun), err)
	}
	if res.StatusCode != a.status {
		return fmt.Errorf("the response has status %d, want %d", res.StatusCode, a.status)
	}
	_, _ = io.Copy(io.Discard, res.Body)
	err = a.checkClosed(io.Copy(io.Discard, r))
	nc.Close()
	sent.Wait()
	return err
}

// checkClosed takes the result of draining the connection, and returns an error if the server did not close it in time.
func (a attack) checkClosed(_ int64, err error) error {
	if isTimeout(err) {
		return fmt.Errorf("the server has not closed the connection after %v", a.within+slack)
	}
	return nil
}

func isTimeout(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

// slowReader delays all reads until the time from, by which the server should have closed the connection.
type slowReader struct {
	c    *net.TCPConn
	from time.Time
}

func (s slowReader) Read(p []byte) (int, error) {
	if wait := time.Until(s.from); wait > 0 {
		<-time.After(wait)
	}
	return s.c.Read(p)
}

// Many clients send incomplete, slow, oversized or malformed requests. The server closes their connections, applies none
// of the refused writes, and keeps serving a well-behaved client.
func TestHostileClientsNeitherBlockWritesNorLeakGoroutines(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.Apart(t, hostileClients)
}

func hostileClients(t *testing.T) {
	attackersPerKind := harness.Size(4, 20) // the number of concurrent attackers of each kind
	m := bin.NewMember(t, "besieged").Start().Ready()
	c := m.Client()
	if _, err := c.Put(t.Context(), "/large", bytes.Repeat([]byte("x"), 1<<20), client.Any()); err != nil {
		t.Fatal(err)
	}
	limits, err := c.Limits(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	bodyTimeout, responseTimeout := time.Duration(limits.BodyTimeoutMs)*time.Millisecond, time.Duration(limits.AnswerTimeoutMs)*time.Millisecond
	before := idleGoroutines(t, m)

	var wg sync.WaitGroup
	for name, a := range attacks(bodyTimeout, responseTimeout) {
		for range attackersPerKind {
			wg.Go(func() {
				err := errServerTooSlow
				for n := 0; n < maxAttempts && err == errServerTooSlow; n++ {
					err = a.run(m.HTTPAddr, a.within+slack)
				}
				if err != nil {
					t.Errorf("attack %q: %v", name, err)
				}
			})
		}
	}
	finished := make(chan struct{})
	go func() { wg.Wait(); close(finished) }()
	var served int
	var slowest time.Duration
	during := 0.0
	for done := false; !done; { // A well-behaved client keeps writing.
		begun := time.Now()
		if _, err := c.Put(t.Context(), "/well-behaved", nil, client.Any()); err != nil {
			t.Errorf("a well-behaved client's write failed during the attacks: %v", err)
		}
		slowest = max(slowest, time.Since(begun))
		served++
		during = max(during, m.Metric("go_goroutines"))
		select {
		case <-finished:
			done = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	c.Close()
	t.Logf("%d writes of a well-behaved client meanwhile, the slowest took %v; goroutines: %v before, %v at most", served,
		slowest.Round(time.Millisecond), before, during)
	if during < before+attackGoroutines {
		t.Errorf("the server had at most %v goroutines, want at least %v as evidence of the attacks", during, before+attackGoroutines)
	}
	harness.Eventually(t, slack, fmt.Sprintf("at most %v goroutines again", before+spareGoroutines), func() bool {
		return m.Metric("go_goroutines") <= before+spareGoroutines
	})
	if m.Ended() {
		t.Error("the member exited during the attacks")
	}
	if _, err := m.Client().Get(t.Context(), "/attacked", client.Linearizable); !errors.Is(err, client.NoNode) {
		t.Errorf("Get() of the znode that only refused requests wrote = %v, want no_node", err)
	}
}

// idleGoroutines returns the lowest of several samples of the member's goroutine count.
func idleGoroutines(t *testing.T, m *harness.Member) float64 {
	t.Helper()
	least := math.Inf(1)
	for range 10 { // a connection that has just ended may still count
		if n := m.Metric("go_goroutines"); n > 0 { // Zero means that the request timed out on a busy machine.
			least = min(least, n)
		}
	}
	if math.IsInf(least, 1) {
		t.Fatal("/metrics has no go_goroutines")
	}
	return least
}

// A PUT of a value that is one byte too large gets 413 with the limit and the size. The connection then serves another
// request.
func TestTooLargeNamesTheLimitAndKeepsTheConnection(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "x").Start().Ready()
	nc, err := net.Dial("tcp", m.HTTPAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if err := nc.SetDeadline(time.Now().Add(endTime)); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(nc)
	size := 1<<20 + 1
	fmt.Fprintf(nc, "PUT /v1/znodes/n HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", size, bytes.Repeat([]byte("x"), size))
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatalf("reading the response to an oversized PUT failed: %v, want 413", err)
	}
	var p struct {
		Code        string
		Limit, Size int64
	}
	if err := json.NewDecoder(res.Body).Decode(&p); err != nil {
		t.Fatalf("decoding the %s response to an oversized PUT failed: %v, want a JSON problem", res.Status, err)
	}
	if res.StatusCode != http.StatusRequestEntityTooLarge || p.Code != "too_large" || p.Limit != 1<<20 || p.Size != int64(size) {
		t.Errorf("an oversized PUT returned %d %+v, want 413 too_large with the limit %d and the size %d", res.StatusCode, p, 1<<20, size)
	}
	_, _ = io.Copy(io.Discard, res.Body)
	fmt.Fprint(nc, "GET /v1/znodes HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if res, err = http.ReadResponse(r, nil); err != nil || res.StatusCode != http.StatusOK {
		t.Errorf("the next request on the connection returned %+v, %v, want status 200", res, err)
	}
}
