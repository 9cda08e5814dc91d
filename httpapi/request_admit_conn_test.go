package httpapi_test

import (
	"bufio"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/sessions/limits"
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
			return &wireConn{conn, c.t, bufio.NewReader(conn)}
		})
	})
}

func (c *wireConn) ask(method, target string) answer {
	c.say(method+" "+target+" HTTP/1.1", "Host: localhost", "")
	return c.hear(method)
}

func TestIdleConnectionsMakeRoomForNewOnes(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		oldest := dial()
		oldest.ask("GET", "/v1/znodes/").is(200)
		for range 200 {
			time.Sleep(time.Second / 10)
			dial().ask("GET", "/v1/znodes/").is(200)
		}
		if u := c.usage(limits.Connections); u.InUse != u.Limit {
			t.Errorf("the pool is at %+v", u)
		}
		oldest.isClosed()
	})
}

func TestReservedLanesAreServedWhenAllConnectionsAreBusy(t *testing.T) {
	withConnections(t, func(c *testClients, dial func() *wireConn) {
		live := c.session(modest)
		for range c.usage(limits.Connections).Limit {
			dial().say("GET /v1/znodes/absent?wait=1m HTTP/1.1", "Host: localhost", "")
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
			if got := conn.ask(row.method, row.target).is(row.status); row.status == 429 {
				got.fails(429, wire.Throttled)
			}
			conn.isClosed()
		}
		if waiting, _ := c.Hub.Streams(); int64(waiting) != c.usage(limits.Connections).Limit {
			t.Errorf("only %d long polls have kept their connections", waiting)
		}
	})
}
