package httpapi_test

import (
	"bufio"
	"context"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// delayingLeases uses up the whole delay that a keepalive allows.
type delayingLeases struct {
	service.Sessions
	leaderless bool
}

func (l *delayingLeases) KeepaliveWithin(ctx context.Context, keys []znode.SessionKey, delay time.Duration, timeUp <-chan struct{}) ([]command.Lease, error) {
	if l.leaderless {
		<-timeUp
		return nil, command.ErrNoLeader
	}
	time.Sleep(delay)
	return l.Keepalive(ctx, keys)
}

// A member may delay a keepalive by up to 200 ms, depending on the session's timeout and the time since the
// connection's previous request. Without a leader, a keepalive fails after about five seconds.
func TestKeepaliveDelayDependsOnPauseAndTimeout(t *testing.T) {
	leases := &delayingLeases{}
	withClients(t, func(c *apitest.Config) { leases.Sessions, c.Sessions = c.Sessions, leases }, func(c *testClients) {
		l := newPipes()
		srv := httpapi.NewServer("", c.api.Handler(), c.Config().Logger)
		c.handlers.Go(func() { _ = srv.Serve(httpapi.Listener(httpapi.LimitsOf(c.api).Listen(l))) })
		defer srv.Close()
		pipe, err := l.dial()
		if err != nil {
			c.t.Fatal(err)
		}
		defer pipe.Close()
		conn, keepalive := &wireConn{Conn: pipe, t: c.t, in: bufio.NewReader(pipe)}, ""
		for _, tt := range []struct{ timeout, pause, want time.Duration }{
			{10 * time.Second, 0, 0},
			{10 * time.Second, time.Second, 100 * time.Millisecond},
			{10 * time.Second, 3 * time.Second, 200 * time.Millisecond},
			{10 * time.Second, 6 * time.Second, 0},
			{2 * time.Second, time.Second, 25 * time.Millisecond},
			{time.Minute, 20 * time.Second, 200 * time.Millisecond},
		} {
			id := read[wire.SessionOpened](conn.sendRequest("POST", "/v1/sessions?timeout="+tt.timeout.String()).is(201)).ID
			keepalive = "/v1/sessions/" + id + "/keepalive"
			time.Sleep(tt.pause)
			start := time.Now()
			conn.sendRequest("POST", keepalive).is(200)
			if time.Since(start) != tt.want {
				c.t.Errorf("timeout %v, pause %v: the keepalive waited %v, want %v", tt.timeout, tt.pause, time.Since(start), tt.want)
			}
		}

		leases.leaderless = true
		for range 2 {
			start := time.Now()
			conn.sendRequest("POST", keepalive).fails(503, wire.NoLeader)
			if took := time.Since(start); took < 4900*time.Millisecond || took > 5*time.Second {
				c.t.Errorf("without a leader, the keepalive failed after %v, want about 5s", took)
			}
		}
	})
}
