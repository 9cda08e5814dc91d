package server

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/limits"
	"holt/internal/zookeeper/jute"
)

var ping = frame(-2, opPing)

// bareClient sends only what the test tells it to, and records all responses, including those to pings.
type bareClient struct {
	conn net.Conn
	xids chan int32
}

func (c *testCluster) connectBare() *bareClient {
	b := &bareClient{conn: c.dial(0), xids: make(chan int32, 1000)}
	b.send(frame(0, int64(0), int(testTimeout.Milliseconds()), int64(0), "", false))
	readFrame(b.conn)
	go func() {
		for body := readFrame(b.conn); body != nil; body = readFrame(b.conn) {
			d := jute.NewDecoder(body)
			b.xids <- d.Int()
		}
	}()
	return b
}

func (b *bareClient) send(frames ...encoded) { must(b.conn.Write(slices.Concat(frames...))) }

// responses waits for d, and returns the xids of the responses since the previous call.
func (b *bareClient) responses(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	xids := []int32{}
	for len(b.xids) > 0 {
		xids = append(xids, <-b.xids)
	}
	return fmt.Sprint(xids)
}

func (c *client) wantRecentResponse() {
	c.t.Helper()
	synctest.Wait()
	if silence := time.Since(time.Unix(0, c.lastHeard.Load())); silence > testTimeout/2 {
		c.t.Errorf("the client has heard nothing for %v, want at most %v", silence, testTimeout/2)
	}
}

func TestAPingDoesNotOvertakeQuickRequests(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connectBare()
		for range 3 {
			c.send(frame(1, set("/", "")), frame(2, set("/", "")), ping, frame(3, set("/", "")), ping)
			want(t, "responses", c.responses(testTimeout/3), "[1 2 -2 3 -2]")
		}
	})
}

func TestAPingOvertakesARequestThatHasWaitedForAnEighthOfTheTimeout(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, release := cluster.connectBare(), cluster.members[0].holdNext()
		defer release()
		c.send(frame(1, set("/", "")), ping)
		want(t, "responses before an eighth of the timeout", c.responses(testTimeout/8-time.Millisecond), "[]")
		want(t, "responses after it", c.responses(time.Millisecond), "[-2]")
		release()
		want(t, "responses after the write", c.responses(time.Second), "[1]")
	})
}

// The connection has had unanswered requests for long, but the one that precedes the ping is recent.
func TestAPingDoesNotOvertakeTheRecentRequestOfABusyClient(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, releaseFirst := cluster.connectBare(), cluster.members[0].holdNext()
		c.send(frame(1, set("/", "")))
		time.Sleep(testTimeout / 4)
		releaseSecond := cluster.members[0].holdNext()
		defer releaseSecond()
		c.send(frame(2, set("/", "")))
		synctest.Wait()
		releaseFirst()
		want(t, "responses after the first write", c.responses(testTimeout/20), "[1]")
		c.send(ping)
		want(t, "responses while the second write is recent", c.responses(testTimeout/20), "[]")
		releaseSecond()
		want(t, "responses after the second write", c.responses(time.Second), "[2 -2]")
	})
}

// A client that matches responses by their order would give the response to the first request to the second.
func TestAPingNeverOvertakesTwoRequests(t *testing.T) {
	for _, pause := range []time.Duration{0, testTimeout / 10, testTimeout / 3} {
		withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
			c, release := cluster.connectBare(), cluster.members[0].holdNext()
			defer release()
			c.send(frame(1, set("/", "")), frame(2, set("/", "")))
			time.Sleep(pause)
			c.send(ping)
			want(t, "responses during the writes", c.responses(testTimeout/2), "[]")
			release()
			want(t, "responses after the writes", c.responses(time.Second), "[1 2 -2]")
		})
	}
}

// Java's client and kazoo ping only after they have sent nothing for a while, so a busy one has not pinged for long.
func TestARarePingOvertakesARequestThatHasAlreadyWaited(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, release := cluster.connectBare(), cluster.members[0].holdNext()
		defer release()
		time.Sleep(testTimeout * 2 / 3)
		c.send(frame(1, set("/", "")))
		time.Sleep(testTimeout / 6)
		c.send(ping)
		want(t, "responses during the write", c.responses(100*time.Millisecond), "[-2]")
	})
}

// The client pings on a fixed beat, so its write may come at any time between two pings.
func TestPingsAreAnsweredWhileAWriteWaits(t *testing.T) {
	for _, lead := range []time.Duration{0, time.Millisecond, testTimeout / 10, testTimeout / 4} {
		withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
			c := cluster.connect(0)
			time.Sleep(testTimeout*2/3 - lead)
			release := cluster.members[0].holdNext()
			c.send(create("/a", 0))
			for range 14 {
				time.Sleep(testTimeout / 12)
				c.wantRecentResponse()
			}
			release()
			c.wantResponse(codeOK)
		})
	}
}

func TestAFloodOfPingsIsNotQueuedWithoutLimit(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, release := cluster.connect(0), cluster.members[0].holdNext()
		c.send(set("/", ""))
		synctest.Wait()
		defer cluster.fill(limits.Bytes).Close()
		full := cluster.inUse(limits.Bytes)
		go c.write(slices.Repeat(ping, 2000))
		time.Sleep(testTimeout / 4)
		if held := cluster.inUse(limits.Bytes) - full; held > 8<<10 {
			t.Errorf("the connection holds %d bytes of a full pool, want at most 8 KiB", held)
		}
		release()
		c.wantResponse(codeOK)
	})
}
