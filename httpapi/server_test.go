package httpapi_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// leaveUnreadOverHTTP2 sends a GET request on conn, with a window of 16 KiB, and does not read the response body.
func leaveUnreadOverHTTP2(t *testing.T, conn net.Conn, target string) {
	t.Helper()
	h2 := transport(t, "h2c")
	h2.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 16 << 10}
	h2.DialContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	response, err := (&http.Client{Transport: h2}).Get("http://localhost" + target)
	if err != nil {
		t.Fatalf("GET %s over HTTP/2 failed: %v, want a response", target, err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	synctest.Wait()
}

func TestAnHTTP2ConnectionWithUnreadSmallEventsCountsAsStalled(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		leaveUnreadOverHTTP2(c.t, dial(), "/v1/watch/a?include=data")
		for range 30 {
			c.apply(znode.PutOp(znode.MustPath("/a"), strings.Repeat("x", 1000)))
			synctest.Wait()
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Second)
		defer cancel()
		httpapi.LimitsOf(c.api).CloseStalled(ctx, 2*time.Second)
		if n := c.usage(limits.Connections).InUse; n != 0 {
			c.t.Errorf("%d connections are open, want 0", n)
		}
	})
}

// freezingConn reads a number of bytes and then blocks until done is closed.
type freezingConn struct {
	net.Conn
	left int
	done <-chan struct{}
}

func (c *freezingConn) Read(b []byte) (int, error) {
	if c.left == 0 {
		<-c.done
		return 0, io.EOF
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// A slow reader that keeps too old a state is disconnected within seconds, even if it stopped in the middle of an HTTP/2
// frame, where its stream cannot be reset.
func TestASlowReaderIsDisconnectedInTheMiddleOfAFrame(t *testing.T) {
	tier.Slow(t)
	data := strings.Repeat("x", 12<<20)
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		for range limits.MaxBackups {
			c.apply(znode.PutOp(znode.MustPath("/a"), data))
			c.apply(znode.PutOp(znode.MustPath("/b"), data))
			leaveUnreadOverHTTP2(c.t, &freezingConn{Conn: dial(), left: 10_000, done: c.t.Context().Done()}, "/v1/snapshot")
		}
		time.Sleep(5 * time.Second)
		evicted := strings.Count(c.log.String(), "disconnected a slow reader")
		if closed := limits.MaxBackups - int(c.usage(limits.Connections).InUse); closed == 0 || closed != evicted {
			c.t.Errorf("%d connections were closed for %d slow readers in the log, want one for each and at least one", closed, evicted)
		}
	})
}

func TestResponsesThatDescribeNoStateHaveTheMembersZxid(t *testing.T) {
	s := start(t, func(c *apitest.Config) {
		c.MetricsHandler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain")
			_, _ = io.WriteString(w, "up 1\n")
		})
	})
	s.do("PUT /v1/znodes/a").is(201)
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		s.do("GET "+path).is(200).has("Holt-Zxid", "1")
	}
	s.do("POST /v1/cluster/members" + withJSON(`{"id":"n2","raft_addr":"n2:7071","url":"http://n2:7070"}`)).is(201)
	s.do("DELETE /v1/cluster/members/n2").is(204).has("Holt-Zxid", "1")
}
