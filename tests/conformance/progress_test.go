package conformance

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

const (
	// poolBytes is the limit of the pool of bytes. The queued requests of crowdSize connections exceed it.
	poolBytes = 2 << 20
	// crowdSize is the number of idle clients, and of pipelining clients, on each protocol.
	crowdSize = 40
	// slowClients is the number of slow clients on each protocol.
	slowClients = 2
	// slowRate is the speed at which a slow client reads, in bytes per second.
	slowRate = 256 << 10
	// progressLimit is the time in which every client that reads must finish.
	progressLimit = 5 * time.Minute
)

// cachedPath holds a small value. Its length makes a few hundred requests exceed the queue of a connection.
var cachedPath = "/load/cached-" + strings.Repeat("n", 400)

// poolLoad describes requests that wait for a pool.
type poolLoad struct {
	name string
	pool limits.Pool
	// then lists further pools that are full at the same time. They get room one by one, after pool.
	then []limits.Pool
	// zookeeper holds the requests that a pipelining client sends in one piece. It is nil if only HTTP uses the pool.
	zookeeper []*zookeeperRequest
	// resumes means that the ZooKeeper clients first resume their sessions.
	resumes bool
	// http is repeated by each client. It is empty if only ZooKeeper's protocol uses the pool.
	http httpRequest
	// status is the final status of http, if it is not 200.
	status int
	// maxRequests replaces the default limit of the pool of requests.
	maxRequests int
	// exclusive means that one request takes the whole pool, so that the others would time out together with a stalled client.
	exclusive bool
	// fleet means that every client is slow and has an address of its own, so that none is heavier than a bystander.
	fleet bool
}

func poolLoads() []poolLoad {
	padded := func(large *zookeeperRequest, times int) []*zookeeperRequest {
		small := call("exists", 3, "/"+strings.Repeat("n", 4000), false)
		return slices.Repeat(append([]*zookeeperRequest{large}, slices.Repeat([]*zookeeperRequest{small}, 40/times)...), times)
	}
	get := func(path string) *zookeeperRequest { return call("getData", 4, path, false) }
	set := func(size int) *zookeeperRequest {
		return call("setData", 5, "/load/written", strings.Repeat("x", size), -1)
	}
	put := func(size int) httpRequest {
		return httpRequest("PUT /v1/znodes/load/written " + strings.Repeat("x", size))
	}
	pipeline := func(path string) httpRequest {
		line := `{"op":"get","path":"` + path + `"}` + strings.Repeat(" ", 30_000) + "\n"
		return httpRequest("Content-Type: application/x-ndjson\nPOST /v1/pipeline " + strings.Repeat(line, 3))
	}
	var reads []any
	for i := range 1100 {
		path := "/load/absent-" + strings.Repeat("n", 50)
		if i == 0 {
			path = "/load/values/medium"
		}
		reads = append(reads, 4, false, -1, path, false)
	}
	longRead := call("multiRead", opMultiRead, reads, -1, true, -1)
	renew := func(id service.SessionID) httpRequest {
		return httpRequest(`POST /v1/keepalive ["` + sessionText(id) + `"]`)
	}
	reload := append([]*zookeeperRequest{get("/load/values/small")}, slices.Repeat([]*zookeeperRequest{get(cachedPath)}, 500)...)
	bytes := []limits.Pool{limits.Bytes}
	return []poolLoad{
		{name: "small responses", pool: limits.Bytes, zookeeper: padded(get("/load/values/small"), 8), http: pipeline("/load/values/small")},
		{name: "medium responses", pool: limits.Bytes, zookeeper: padded(get("/load/values/medium"), 2), http: pipeline("/load/values/medium")},
		{name: "growing responses", pool: limits.Bytes, http: "GET /v1/children/load/values?include=data"},
		{name: "responses above the limit", pool: limits.Bytes, zookeeper: padded(get("/load/huge"), 1), exclusive: true},
		{name: "large bodies", pool: limits.Bytes, zookeeper: []*zookeeperRequest{set(100_000), get("/load/values/medium"), set(100_000)}, http: put(100_000)},
		{name: "requests", pool: limits.Requests, zookeeper: padded(get("/load/values/medium"), 2), maxRequests: 4},
		{name: "small writes", pool: limits.SmallWrites, zookeeper: slices.Repeat([]*zookeeperRequest{set(10)}, 5), http: put(10)},
		{name: "large writes", pool: limits.LargeWrites, zookeeper: []*zookeeperRequest{set(70_000)}, http: put(70_000)},
		{name: "long multis", pool: limits.MultiOps, zookeeper: []*zookeeperRequest{longRead, longRead}},
		{name: "long lists", pool: limits.Compute, zookeeper: padded(call("getChildren", 8, "/load/many", false), 2), http: "GET /v1/znodes/load/values/medium?format=json"},
		{name: "counts", pool: limits.Searches, zookeeper: []*zookeeperRequest{call("getAllChildrenNumber", 104, "/load")}},
		{name: "resumed sessions", pool: limits.Reconnections, zookeeper: []*zookeeperRequest{get("/load/values/small")}, resumes: true},
		{name: "initial states", pool: limits.InitialStates, http: "GET /v1/watch/load/values?recursive=true&include=data&initial=true&once=true&since=0&lastEventId=x"},
		{name: "live leases", pool: limits.LiveLeases, http: renew(otherSession)},
		{name: "unknown leases", pool: limits.UnknownLeases, http: renew(service.SessionID{9})},
		{name: "rejected bodies", pool: limits.Drains, http: "PUT /v1/znodes/load/written?unknown=1 " + httpRequest(strings.Repeat("x", 300_000)), status: http.StatusBadRequest},

		{name: "requests and bytes", pool: limits.Requests, then: bytes, zookeeper: padded(get("/load/values/medium"), 2), maxRequests: 4},
		{name: "small writes and bytes", pool: limits.SmallWrites, then: bytes, zookeeper: []*zookeeperRequest{set(10), get("/load/values/medium")}},
		{name: "bytes and large writes", pool: limits.Bytes, then: []limits.Pool{limits.LargeWrites}, zookeeper: []*zookeeperRequest{set(70_000)}, http: put(70_000)},
		{name: "bytes and long multis", pool: limits.Bytes, then: []limits.Pool{limits.MultiOps}, zookeeper: []*zookeeperRequest{longRead, longRead}},

		{name: "a fleet reads a large value", pool: limits.Bytes, zookeeper: []*zookeeperRequest{get("/load/values/very-large")}, maxRequests: 16, fleet: true},
		{name: "a fleet waits for its links", pool: limits.Bytes, zookeeper: reload, maxRequests: 16, fleet: true},
		{name: "a fleet reloads its caches", pool: limits.Bytes, zookeeper: reload, fleet: true},
	}
}

// A new pool needs a row in poolLoads, unless it rejects the work that does not fit at once.
func TestEveryPoolThatQueuesIsFilled(t *testing.T) {
	rejects := []limits.Pool{
		limits.Streams, limits.Pipelines, limits.TreeReads, limits.Restores, limits.Backups, limits.Connections, limits.StreamPaths,
		limits.ConnectionWatches, limits.RenewalLane, limits.BulkRenewalLane, limits.OperatorLane, limits.Sessions, limits.Watches,
	}
	loads := poolLoads()
	for p := range limits.Pools() {
		if filled := slices.ContainsFunc(loads, func(l poolLoad) bool { return l.pool == p }); filled == slices.Contains(rejects, p) {
			t.Errorf("the pool %s has a load: %t; want either a load or an entry among the pools that reject", p, filled)
		}
	}
}

// Each pool is full while idle, slow, pipelining and stalled clients arrive on both protocols, so they all start together once it
// has room. They share one address, unless they are a fleet. Every client that reads must finish, a bystander at another address
// must be served throughout, and every pool must stay within its bound and be empty in the end.
func TestClientsThatReadFinishWhenAPoolIsFull(t *testing.T) {
	tier.Slow(t)
	for _, load := range poolLoads() {
		t.Run(load.name, func(t *testing.T) {
			o := options{maxDataBytes: 2 * poolBytes, limits: limits.Config{MaxBytes: poolBytes, MaxRequests: load.maxRequests}}
			withWorld(t, o, func(w *world) {
				w.createLoad()
				w.connectIdleClients()
				c := &crowd{world: w, load: load, start: make(chan struct{})}
				slow := func(conn net.Conn) io.Reader { return slowReader{conn} }
				if load.fleet {
					c.connect(crowdSize, slow)
				} else {
					c.connect(crowdSize, func(conn net.Conn) io.Reader { return conn })
					c.connect(slowClients, slow)
				}
				if !load.exclusive {
					c.connect(1, nil)
				}
				c.run()
			})
		})
	}
}

// The connections would take more than the whole pool if each kept a buffer.
func TestIdleConnectionsHoldNoMemory(t *testing.T) {
	withWorld(t, options{maxDataBytes: poolBytes, limits: limits.Config{MaxBytes: poolBytes}}, func(w *world) {
		w.apply(nil, znode.CreateOp(znode.MustPath("/load"), "", znode.Persistent))
		w.connectIdleClients()
		if held := w.pools.InUse(limits.Bytes); held != 0 {
			t.Errorf("idle connections hold %d bytes, want 0", held)
		}
	})
}

func (w *world) createLoad() {
	put := func(path string, size int) znode.Op {
		op := znode.PutOp(znode.MustPath(path), strings.Repeat("v", size))
		op.Parents = true
		return op
	}
	w.node.SetSettings(znode.Settings{})
	w.apply(nil, put("/load/written", 0), put("/load/values/small", 20_000), put("/load/values/medium", 100_000),
		put("/load/values/very-large", 300_000), put("/load/huge", poolBytes+1), put(cachedPath, 2000))
	for i := range 1100 {
		w.apply(nil, put(fmt.Sprint("/load/many/", i), 0))
	}
}

// connectIdleClients opens ZooKeeper connections and pipelines that each write once, and then stay open.
func (w *world) connectIdleClients() {
	value := strings.Repeat("x", 2000)
	for i := range crowdSize {
		c := w.connectZooKeeper(0, service.SessionID{})
		c.conn.SetDeadline(time.Now().Add(time.Second))
		if res := c.exchange(call("setData", 5, "/load", value, -1)); res.code != ok {
			w.t.Fatalf("the write of idle client %d got %s, want ok", i, res.code)
		}
		httpWaiter(httpRequest("Content-Length: 1000000000\nPOST /v1/pipeline "+`{"op":"set","path":"/load","data":"x"}`+"\n"))(w, i)
	}
	time.Sleep(settleTime)
}

// slowReader reads at slowRate.
type slowReader struct{ io.Reader }

func (r slowReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b[:min(len(b), 16<<10)])
	time.Sleep(time.Duration(n) * time.Second / slowRate)
	return n, err
}

// crowd is the clients of one load.
type crowd struct {
	*world
	load    poolLoad
	start   chan struct{} // closed when the clients may send their requests
	hosts   int           // the number of addresses that a fleet has taken
	readers sync.WaitGroup
	senders sync.WaitGroup
}

// connect adds n clients on each protocol. They read through the result of pace, or never if it is nil.
func (c *crowd) connect(n int, pace func(net.Conn) io.Reader) {
	for range n {
		if c.load.zookeeper != nil {
			c.addZooKeeperClient(pace)
		}
		if c.load.http != "" {
			c.addHTTPClient(pace)
		}
	}
}

func (c *crowd) addZooKeeperClient(pace func(net.Conn) io.Reader) {
	host := "client"
	if c.load.fleet {
		c.hosts++
		host = fmt.Sprint("198.51.100.", c.hosts)
	}
	client := &zookeeperClient{c.world, c.dialFrom(host, zookeeperAddr)}
	client.send(client.frame(0, int64(0), 30_000, int64(0), string(make([]byte, len(service.SessionID{})))))
	session := jute.NewDecoder(client.receive())
	_, _ = session.Int(), session.Int()
	resume := client.frame(0, int64(0), 30_000, session.Long(), session.Text())
	var frames strings.Builder
	if c.load.resumes {
		client.conn = c.dialFrom(host, zookeeperAddr)
		frames.WriteString(resume)
	}
	for i, r := range c.load.zookeeper {
		frames.WriteString(client.frame(i+1, int(r.opcode), r.fields))
	}
	c.senders.Go(func() {
		<-c.start
		client.send(frames.String())
		for pace != nil { // A stalled client is silent, like a process that is frozen.
			time.Sleep(5 * time.Second)
			if _, err := io.WriteString(client.conn, client.frame(pingXid, opPing)); err != nil {
				return
			}
		}
	})
	if pace == nil {
		return
	}
	c.readers.Go(func() {
		defer client.conn.Close()
		client.conn.SetReadDeadline(time.Now().Add(progressLimit))
		if c.load.resumes {
			client.receive()
		}
		if err := readResponses(pace(client.conn), len(c.load.zookeeper)); err != nil {
			c.t.Errorf("a ZooKeeper client that keeps reading has not finished: %v", err)
		}
	})
}

// readResponses reads the responses with the xids from 1 to n, which must arrive in order.
func readResponses(r io.Reader, n int) error {
	for want := int32(1); int(want) <= n; {
		var header struct{ Size, Xid int32 }
		err := binary.Read(r, binary.BigEndian, &header)
		if err == nil {
			_, err = io.CopyN(io.Discard, r, int64(header.Size)-4)
		}
		switch {
		case err != nil:
			return fmt.Errorf("reading response %d of %d: %w", want, n, err)
		case header.Xid == want:
			want++
		case header.Xid != pingXid:
			return fmt.Errorf("got response %d, want %d", header.Xid, want)
		}
	}
	return nil
}

func (c *crowd) addHTTPClient(pace func(net.Conn) io.Reader) {
	if pace == nil {
		c.senders.Go(func() {
			<-c.start
			c.sendHTTP()
		})
		return
	}
	c.readers.Go(func() {
		<-c.start
		deadline := time.Now().Add(progressLimit)
		for throttled := true; throttled; time.Sleep(time.Second) {
			var err error
			if throttled, err = c.tryHTTP(pace, deadline); err != nil {
				c.t.Errorf("an HTTP client that keeps reading has not finished: %v", err)
				return
			}
		}
	})
}

// sendHTTP sends the request on a new connection, without waiting for the member to read it.
func (c *crowd) sendHTTP() net.Conn {
	header, method, target, body := c.load.http.parts()
	if header != "" {
		header += "\r\n"
	}
	conn := c.dial(httpAddr)
	c.senders.Go(func() {
		fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %d\r\n\r\n%s", method, target, header, len(body), body)
	})
	return conn
}

// tryHTTP makes one attempt. A request that is throttled may be repeated, but a response that has begun must be complete.
func (c *crowd) tryHTTP(pace func(net.Conn) io.Reader, deadline time.Time) (throttled bool, err error) {
	conn := c.sendHTTP()
	defer conn.Close()
	conn.SetReadDeadline(deadline)
	res, err := http.ReadResponse(bufio.NewReader(pace(conn)), nil)
	if err != nil {
		return false, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	throttled = strings.Contains(string(body), `"code":"throttled"`)
	if err == nil && !throttled && res.StatusCode != max(http.StatusOK, c.load.status) {
		err = fmt.Errorf("status %d: %.300s", res.StatusCode, body)
	}
	return throttled, err
}

// run fills the pools until the clients are waiting for them, and then checks their progress.
func (c *crowd) run() {
	bystander := c.connectBystander()
	pools := append([]limits.Pool{c.load.pool}, c.load.then...)
	var plug limits.Claim
	c.pools.Open(&plug, limits.ClientID{}, time.Now())
	plugged := map[limits.Pool]int64{}
	for _, p := range pools {
		plugged[p] = c.pools.Limit(p)
		if p == limits.Bytes { // The bystander needs none of this pool, so its headroom is filled too.
			plugged[p] *= 2
		}
		plug.Force(p, plugged[p])
	}
	close(c.start)
	finished := make(chan struct{})
	var observers sync.WaitGroup
	observers.Go(func() { bystander.work(finished) })
	for _, p := range pools {
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if c.pools.Usage(p).Waiting == 0 {
			c.t.Errorf("no client waits for the pool %s, so the load does not test it", p)
		}
		time.Sleep(400 * time.Millisecond)
		c.checkBounds(plugged)
		plug.Release(p, plugged[p])
		delete(plugged, p)
	}
	plug.Close()
	observers.Go(func() {
		for c.checkBounds(nil) && !sleepUnless(finished, 10*time.Millisecond) {
		}
	})
	c.readers.Wait()
	close(finished)
	observers.Wait()

	time.Sleep(progressLimit) // The member disconnects the idle and the stalled clients by itself.
	c.senders.Wait()
	for p := range limits.Pools() {
		if u := c.pools.Usage(p); u.InUse != 0 || u.Waiting != 0 {
			c.t.Errorf("in the end, the pool %s has %d units in use and %d waiters, want none", p, u.InUse, u.Waiting)
		}
	}
}

// checkBounds reports whether the clients hold no more of any pool than its limit and headroom. They do not hold the plugged units.
func (c *crowd) checkBounds(plugged map[limits.Pool]int64) bool {
	for p := range limits.Pools() {
		u := c.pools.Usage(p)
		held, bound := u.InUse-plugged[p], u.Limit+max(u.Limit/4, 4)
		if p == limits.Bytes { // Parked requests and responses may each fill the pool.
			bound *= 2
		}
		if held > bound {
			c.t.Errorf("the clients hold %d units of the pool %s, whose limit is %d; want at most %d", held, p, u.Limit, bound)
			return false
		}
	}
	return true
}

// sleepUnless sleeps for d, and reports whether done was closed first.
func sleepUnless(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(d):
		return false
	}
}
