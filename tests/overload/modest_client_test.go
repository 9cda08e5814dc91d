package overload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/testutil"
)

const (
	// roundPause is the time between two rounds of a modest client.
	roundPause = 250 * time.Millisecond
	// maxReported limits the failures that one modest client reports.
	maxReported = 1
)

// modestClient holds a session, a lock and a stream, and makes a few requests per second. It fails the test on any
// rejection, including those that the Go client would hide by retrying.
type modestClient struct {
	t             *testing.T
	ctx           context.Context // ends when the client is stopped
	url, path     string
	pooled, fresh *http.Transport
	session       *client.Session
	written       atomic.Int64 // the last value written to path
	streamed      atomic.Int64 // the last value that the stream delivered
	rounds        int64        // used only by the goroutine that runs the rounds
	slowest       atomic.Int64 // the longest wait for a response, in nanoseconds
	failures      atomic.Int64
}

// startModestClient starts the client with the given number, which has an address of its own. stop waits for the
// current round, and checks that the client still has its session, its lock and its stream.
func startModestClient(t *testing.T, number int, url string, sessionTimeout time.Duration) (m *modestClient, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	dial := dialerFrom(fmt.Sprint("127.0.1.", number)).DialContext
	m = &modestClient{
		t: t, ctx: ctx, url: url, path: fmt.Sprint("/modest-", number),
		pooled: &http.Transport{DialContext: dial}, fresh: &http.Transport{DialContext: dial, DisableKeepAlives: true},
	}
	c, err := client.New(client.Config{Endpoints: []string{url}, HTTP: &http.Client{Transport: checkedTransport{m, m.pooled}}})
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	release := sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		if m.session != nil {
			m.session.Leave()
		}
		c.Close()
		m.pooled.CloseIdleConnections()
	})
	t.Cleanup(release)
	if _, err = c.Put(ctx, m.path, m.value(0), client.Any()); err == nil {
		m.session, err = c.OpenSession(ctx, sessionTimeout)
	}
	if err != nil {
		t.Fatal(err)
	}
	held, err := m.session.Lock(ctx, m.path+"-held", client.LockOptions{})
	if err != nil {
		t.Fatal(err)
	}
	wg.Go(func() { m.follow(c) })
	quit, done := make(chan struct{}), make(chan struct{})
	wg.Go(func() {
		defer close(done)
		for ctx.Err() == nil {
			m.check("a round", m.round())
			select {
			case <-quit:
				return
			case <-time.After(roundPause):
			}
		}
	})
	return m, func() {
		close(quit)
		<-done
		_, err := c.Get(ctx, held.Path, client.Linearizable)
		m.check("the held lock", err)
		m.check("the session", m.session.Err())
		poller := testutil.Poller{Timeout: patience, Interval: 10 * time.Millisecond}
		if !poller.Until(func() bool { return m.streamed.Load() >= m.written.Load() }) {
			m.check("the stream", fmt.Errorf("it delivered the value %d, want the last written value %d", m.streamed.Load(), m.written.Load()))
		}
		release()
	}
}

// value returns the data for a write. All values have the same size, so they fit in a full tree.
func (m *modestClient) value(n int64) []byte { return fmt.Appendf(nil, "%010d", n) }

func (m *modestClient) check(what string, err error) {
	if err != nil && m.ctx.Err() == nil && m.failures.Add(1) <= maxReported {
		m.t.Errorf("modest client %s: %s failed: %v", m.path, what, err)
	}
}

func (m *modestClient) follow(c *client.Client) {
	for message, err := range c.Watch(m.ctx, client.WatchOptions{Paths: []string{m.path}, Data: true, Initial: true}) {
		m.check("the stream", err)
		data := message.Data
		for _, e := range message.Events {
			data = e.Data
		}
		var n int64
		if _, err := fmt.Sscanf(string(data), "%d", &n); err == nil {
			m.streamed.Store(n)
		}
	}
}

// round renews the session, reads, writes and takes a lock. It then uses a new connection to open a session, read a
// subtree, watch a znode or start a pipeline, in rotation.
func (m *modestClient) round() error {
	m.rounds++
	c, n := m.session.Client(), m.rounds
	if _, err := c.Keepalive(m.ctx, m.session.ID); err != nil {
		return err
	}
	if _, err := c.Put(m.ctx, m.path, m.value(n), client.Exists()); err != nil {
		return err
	}
	m.written.Store(n)
	if _, err := c.Get(m.ctx, m.path, client.Linearizable); err != nil {
		return err
	}
	lock, err := m.session.Lock(m.ctx, m.path+"-lock", client.LockOptions{})
	if err != nil {
		return err
	}
	if err := lock.Unlock(m.ctx); err != nil {
		return err
	}
	newcomers := [][3]string{
		{"POST", "/v1/sessions?timeout=2s"},
		{"GET", "/v1/tree" + m.path},
		{"GET", "/v1/watch" + m.path},
		{"POST", "/v1/pipeline", `{"op":"get","path":"` + m.path + `"}` + "\n"},
	}
	next := newcomers[(int(n)+int(m.path[len(m.path)-1]))%len(newcomers)]
	return m.connectAndSend(next[0], next[1], next[2])
}

// connectAndSend sends a request over a new connection, and hangs up once the response has started.
func (m *modestClient) connectAndSend(method, target, lines string) error {
	ctx, cancel := context.WithTimeout(m.ctx, 15*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, m.url+target, strings.NewReader(lines))
	if err != nil {
		return err
	}
	if lines != "" {
		r.Header.Set("Content-Type", "application/x-ndjson")
	}
	res, err := checkedTransport{m, m.fresh}.RoundTrip(r)
	if err != nil {
		return err
	}
	if res.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s %s: %s", method, target, res.Status)
	}
	res.Body.Close()
	return err
}

// checkedTransport reports the rejections and the broken connections of a modest client.
type checkedTransport struct {
	m     *modestClient
	inner http.RoundTripper
}

func (c checkedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	what, begun := r.Method+" "+r.URL.Path, time.Now()
	res, err := c.inner.RoundTrip(r)
	if took := int64(time.Since(begun)); !r.URL.Query().Has("wait") && took > c.m.slowest.Load() {
		c.m.slowest.Store(took)
	}
	switch {
	case err != nil && r.Context().Err() == nil:
		c.m.check(what, err)
	case err == nil && res.StatusCode >= http.StatusTooManyRequests:
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		res.Body = io.NopCloser(strings.NewReader(string(body)))
		c.m.check(what, fmt.Errorf("%s: %s", res.Status, body))
	}
	return res, err
}
