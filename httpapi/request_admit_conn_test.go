package httpapi_test

import (
	"bufio"
	"context"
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
	"holt/internal/service/limits"
)

// withConnections runs a test against a server with few connections, all of which come from one address.
func withConnections(t *testing.T, test func(c *testClients, dial func() *wireConn)) {
	withClients(t, func(c *apitest.Config) { c.Limits.MaxConnections = 32 }, func(c *testClients) {
		l := newPipes()
		srv := httpapi.NewServer("", c.api.Handler(), c.Config().Logger)
		c.handlers.Go(func() { _ = srv.Serve(httpapi.Listener(httpapi.LimitsOf(c.api).Listen(l))) })
		var all []net.Conn
		defer func() {
			for _, conn := range all {
				conn.Close()
			}
			srv.Close()
			synctest.Wait()
		}()
		test(c, func() *wireConn {
			conn, err := l.dial()
			if err != nil {
				c.t.Fatal(err)
			}
			all = append(all, conn)
			return &wireConn{Conn: conn, t: c.t, in: bufio.NewReader(conn)}
		})
	})
}

func (c *wireConn) sendRequest(method, target string) testResponse {
	c.t.Helper()
	c.sendLines(method+" "+target+" HTTP/1.1", "Host: localhost", "")
	return c.readResponse(method)
}

func TestAHeaderTimeoutClosesTheConnectionWithoutAResponse(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		for _, start := range []string{"PUT /v1/znodes", "PUT /v1/znodes/a HTTP/1.1\r\nHo"} {
			conn := dial()
			if _, err := io.WriteString(conn, start); err != nil {
				c.t.Fatal(err)
			}
			if got, err := io.ReadAll(conn); len(got) > 0 || err != nil {
				c.t.Errorf("after %q, the server sent %q (%v), want a closed connection", start, got, err)
			}
		}
	})
}

// At the connection limit, new clients are still served, because the server closes idle connections, including the one
// that has been idle longest.
func TestIdleConnectionsMakeRoomForNewOnes(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		oldest := dial()
		oldest.sendRequest("GET", "/v1/znodes/").is(200)
		for range 200 {
			time.Sleep(time.Second / 10)
			dial().sendRequest("GET", "/v1/znodes/").is(200)
		}
		if u := c.usage(limits.Connections); u.InUse != u.Limit {
			t.Errorf("the pool of connections is at %+v, want it exactly full", u)
		}
		// The deadline, in virtual time, precedes IdleTimeout, which would close the connection anyway. Setting it fails
		// if the connection is already closed.
		_ = oldest.SetReadDeadline(time.Now().Add(time.Second))
		oldest.isClosed()
	})
}

// While long polls occupy every connection, an ordinary read gets 429, but a health check, GET /v1/clients and a
// keepalive succeed. Each extra connection is then closed, and the polls keep theirs.
func TestReservedLanesAreServedWhenAllConnectionsAreBusy(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		live := c.session(modest)
		for range c.usage(limits.Connections).Limit {
			dial().sendLines("GET /v1/znodes/absent?wait=1m HTTP/1.1", "Host: localhost", "")
		}
		time.Sleep(10 * time.Second)
		for range 10 {
			dial() // A connection that sends nothing is displaced by the next ones.
		}
		for _, row := range []struct {
			method, target string
			status         int
		}{
			{"GET", "/v1/znodes/", 429}, {"GET", "/readyz", 200}, {"GET", "/v1/clients", 200}, {"POST", "/v1/sessions/" + live.ID + "/keepalive", 200},
		} {
			conn := dial()
			got := conn.sendRequest(row.method, row.target).is(row.status)
			if row.status == 429 {
				got.fails(429, wire.Throttled)
			}
			conn.isClosed()
		}
		if waiting, _ := c.Hub.Streams(); int64(waiting) != c.usage(limits.Connections).Limit {
			t.Errorf("only %d long polls have kept their connections, want %d", waiting, c.usage(limits.Connections).Limit)
		}
	})
}

// limits.Table.CloseStalled closes an HTTP/2 connection on which a response is blocked by flow control, and keeps one
// whose response has been sent.
func TestCloseStalledClosesAnHTTP2ConnectionWhoseClientDoesNotRead(t *testing.T) {
	for target, stalls := range map[string]bool{
		"/v1/znodes/large":             true,
		"/v1/znodes/large?format=json": true,
		"/v1/znodes/small":             false,
		"/v1/watch/small":              false,
	} {
		withConnections(t, func(c *testClients, dial func() *wireConn) {
			c.do(operator, "PUT /v1/znodes/large\n\n"+strings.Repeat("x", 200_000)).is(201)
			c.do(operator, "PUT /v1/znodes/small\n\nx").is(201)
			h2 := transport(c.t, "h2c")
			h2.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 16 << 10}
			h2.DialContext = func(context.Context, string, string) (net.Conn, error) { return dial(), nil }
			response, err := (&http.Client{Transport: h2}).Get("http://localhost" + target)
			if err != nil {
				c.t.Fatalf("GET %s over HTTP/2 failed: %v, want a response", target, err)
			}
			defer response.Body.Close()

			ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Second)
			defer cancel()
			httpapi.LimitsOf(c.api).CloseStalled(ctx, 2*time.Second)
			if closed := c.usage(limits.Connections).InUse == 0; closed != stalls {
				c.t.Errorf("after GET %s, the connection is closed = %t, want %t", target, closed, stalls)
			}
		})
	}
}

// The waiters of a lock occupy every connection. Its holder can still release it, and a worker can renew and end its claims.
func TestHoldersAreServedWhenAllConnectionsAreBusy(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		holder, waiter := "Holt-Session: "+c.session(modest).ID, "Holt-Session: "+c.session(modest).ID
		c.do(modest, "POST /v1/locks/printer\n"+holder).is(200)
		var claims []string
		for range 2 {
			c.do(modest, "POST /v1/queues/jobs\n\nwork").is(201)
			var claim wire.Claim
			if err := json.Unmarshal([]byte(c.do(modest, "POST /v1/claims/jobs?ttl=1m").body), &claim); err != nil {
				t.Fatal(err)
			}
			claims = append(claims, fmt.Sprint(claim.Path, "?fencing_token=", claim.FencingToken))
		}
		for i := range c.usage(limits.Connections).Limit {
			dial().sendLines(fmt.Sprintf("POST /v1/locks/printer?wait=1m&holder=w%d HTTP/1.1", i), "Host: localhost", waiter, "")
		}
		synctest.Wait()
		dial().sendRequest("GET", "/v1/znodes/").fails(429, wire.Throttled)

		dial().sendRequest("PUT", "/v1/claims"+claims[0]).is(200)
		dial().sendRequest("DELETE", "/v1/queues"+claims[0]).is(204)
		dial().sendRequest("DELETE", "/v1/claims"+claims[1]).is(204)
		conn := dial()
		conn.sendLines("DELETE /v1/locks/printer HTTP/1.1", "Host: localhost", holder, "")
		conn.readResponse("DELETE").is(204)
	})
}
