package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
)

const (
	// orderedTimeout is the session timeout that connectZooKeeper requests.
	orderedTimeout = 30 * time.Second
	nodeExists     = -110
)

// orderedClient behaves like Rust's crates zookeeper and zookeeper-async. It gives each response to its oldest request, whatever
// the xid. Its ping timer fires every two thirds of the timeout, and queues a ping if no request is in flight. Requests that
// other threads have queued by then are sent ahead of that ping.
type orderedClient struct {
	*zookeeperClient
	xid int
}

// sendAtPingTime waits for the ping timer, and then sends the requests and the ping.
func (c *orderedClient) sendAtPingTime(requests ...*zookeeperRequest) {
	time.Sleep(orderedTimeout * 2 / 3)
	var frames strings.Builder
	for _, r := range requests {
		c.xid++
		frames.WriteString(c.frame(c.xid, int(r.opcode), r.fields))
	}
	c.send(frames.String() + c.frame(pingXid, opPing))
}

// results returns the codes that the callers of n requests get, followed by that of the ping.
func (c *orderedClient) results(n int) (codes []int32) {
	for range n + 1 {
		frame := c.receive()
		if frame == nil {
			c.w.t.Fatalf("the connection was closed after the results %v, want %d responses", codes, n+1)
		}
		d := jute.NewDecoder(frame)
		_, _ = d.Int(), d.Long()
		codes = append(codes, d.Int())
	}
	return codes
}

// If the ping overtook, every caller would get the response to the request before its own, and so believe that it holds the lock.
func TestAClientThatMatchesResponsesByOrderGetsItsOwn(t *testing.T) {
	for name, tt := range map[string]struct {
		pool  limits.Pool
		delay time.Duration
	}{
		"quick writes":                  {},
		"writes behind a backlog":       {limits.SmallWrites, orderedTimeout / 4},
		"requests that wait for a pool": {limits.Requests, orderedTimeout / 4},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, options{}, func(w *world) {
				w.apply(nil, znode.CreateOp(znode.MustPath("/held"), "", znode.Persistent))
				lock := func(path string) *zookeeperRequest {
					return call("create", 1, path, "", zookeeperOpenACL, int(znode.Ephemeral))
				}
				c := &orderedClient{zookeeperClient: w.connectZooKeeper(0, service.SessionID{})}
				for i := range 3 {
					var plug limits.Claim
					if tt.delay > 0 {
						w.pools.Open(&plug, limits.ClientID{}, time.Now())
						plug.Force(tt.pool, 2*w.pools.Limit(tt.pool))
					}
					c.sendAtPingTime(lock(fmt.Sprint("/free-", i)), lock("/held"))
					time.Sleep(tt.delay)
					plug.Close()
					if got := c.results(2); got[0] != 0 || got[1] != nodeExists || got[2] != 0 {
						t.Errorf("the free lock, the held lock and the ping got the codes %v, want [0 %d 0]", got, nodeExists)
					}
				}
			})
		})
	}
}
