package zookeeper

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// slowConn receives at a fixed rate. Its receive buffer is so small that the backlog stays with the server, as it does
// behind a slow link.
type slowConn struct {
	net.Conn
	rate int // bytes per second
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), c.rate/20)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(c.rate))
	return n, err
}

// slowClient is a go-zookeeper client behind a slow link that holds the ephemeral znode /lock.
type slowClient struct {
	*zk.Conn
	disconnected atomic.Bool
	reads        sync.WaitGroup
	failures     atomic.Int64
}

func connectSlowly(t *testing.T, addr string, timeout time.Duration, rate int) *slowClient {
	t.Helper()
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		dialer := net.Dialer{Timeout: timeout, Control: func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, rate/8) })
		}}
		conn, err := dialer.Dial(network, address)
		return slowConn{conn, rate}, err
	}
	c := &slowClient{}
	var err error
	c.Conn, _, err = zk.Connect([]string{addr}, timeout, zk.WithDialer(dial), zk.WithLogInfo(false), zk.WithEventCallback(func(e zk.Event) {
		if e.State == zk.StateDisconnected {
			c.disconnected.Store(true)
		}
	}))
	check(t, err)
	t.Cleanup(c.reads.Wait)
	t.Cleanup(c.Close)
	_, err = c.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	check(t, err)
	return c
}

// startReads requests a znode of the given size many times at once.
func (c *slowClient) startReads(t *testing.T, size, count int) {
	t.Helper()
	path, err := c.Create("/data-", make([]byte, size), zk.FlagSequence, zk.WorldACL(zk.PermAll))
	check(t, err)
	for range count {
		c.reads.Go(func() {
			if data, _, err := c.Get(path); err != nil || len(data) != size {
				c.failures.Add(1)
			}
		})
	}
}

// A client whose responses take several session timeouts to arrive keeps its connection, as it does with ZooKeeper.
func TestSlowLinksMatchZooKeeper(t *testing.T) {
	tier.Long(t)
	for name, start := range map[string]func(*testing.T) string{
		"ZooKeeper": func(t *testing.T) string { return ensemble.Start(t).Addr },
		"holt":      func(t *testing.T) string { return zktest.Start(t, bin, 3, nil).Addrs()[1] },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := start(t)
			for _, link := range []struct{ rate, size, reads int }{{2_500_000, 50_000, 1000}, {200_000, 400, 8000}} {
				c := connectSlowly(t, addr, 6*time.Second, link.rate)
				c.startReads(t, link.size, link.reads)
				c.reads.Wait()
				if c.failures.Load() > 0 || c.disconnected.Load() {
					t.Fatalf("at %d bytes/s, %d of %d reads failed; disconnected: %v; want neither", link.rate, c.failures.Load(), link.reads, c.disconnected.Load())
				}
				check(t, c.Delete("/lock", anyVersion))
			}
		})
	}
}

// When a member is cut off from its peers, a client on a slow link is disconnected before another client sees its
// ephemeral znode deleted, although the member has buffered responses that would last for several session timeouts.
func TestASlowHolderIsDisconnectedBeforeItsLockIsReleased(t *testing.T) {
	tier.Integration(t)
	const timeout = 3 * time.Second // The session expires before the member turns its clients away.
	split := bin.NewSplit(t, 3, nil)
	cluster := zktest.New(t, bin, split.Cluster)
	split.Start()
	for _, m := range cluster.Members {
		zktest.AwaitServing(t, m)
	}
	member := cluster.Followers()[0]
	holder, rival := connectSlowly(t, zktest.Addr(member), timeout, 16_000), zktest.Connect(t, zktest.Patience, cluster.Addrs()[0])
	_, _, released, err := rival.ExistsW("/lock")
	check(t, err)
	holder.startReads(t, 400, 2000)
	time.Sleep(timeout * 3 / 2)
	if holder.disconnected.Load() {
		t.Fatal("the holder was disconnected from a healthy member")
	}
	split.Isolate(member)
	select {
	case <-released:
	case <-time.After(zktest.Patience):
		t.Fatal("the rival got no event for /lock after the holder's member was isolated, want the lock to be released")
	}
	if !holder.disconnected.Load() {
		t.Error("the lock was released while its holder was still receiving responses")
	}
}

// A client gives up resuming its session on a frozen member, and reconnects to the leader. That connection still works
// after the frozen member has continued and processed the old handshake.
func TestAHandshakeAbandonedAtAPausedMemberDisplacesNoConnection(t *testing.T) {
	t.Parallel()
	cluster := zktest.Start(t, bin, 3, nil)
	paused, healthy := cluster.Followers()[0], zktest.Addr(cluster.Leader())
	c := &rawClient{timeout: zktest.Patience, patience: zktest.Patience}
	t.Cleanup(c.disconnect)
	check(t, c.connect(healthy))

	paused.Signal(syscall.SIGSTOP)
	attempt := *c
	attempt.conn, attempt.patience = nil, 500*time.Millisecond
	if attempt.connect(zktest.Addr(paused)) == nil {
		t.Log("the member answered before the signal took effect")
	}
	attempt.disconnect()
	if err := c.connect(healthy); err != nil {
		t.Fatalf("resuming the session on the leader while a follower is frozen failed: %v, want it to succeed", err)
	}
	paused.Signal(syscall.SIGCONT)

	zktest.AwaitServing(t, paused) // The member accepts the abandoned connection before those of this check.
	harness.Eventually(t, zktest.Patience, "the member has dealt with the handshake", func() bool {
		return paused.Metric("holt_zookeeper_connections") == 0
	})
	_, err := c.pipeline(rawRequest{op: opSetData, path: "/", argument: anyVersion})
	if err != nil {
		t.Fatalf("a write on the leader's connection failed after the frozen member continued: %v, want that connection to stay open", err)
	}
}
