package server

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// readDeadline returns the time until which the client assumes that its session is alive, unless its connection closes.
func (c *client) readDeadline() time.Time {
	return time.Unix(0, c.lastHeard.Load()).Add(2 * c.timeout / 3)
}

func (c *client) createWithSize(path string, size int) {
	c.t.Helper()
	c.ok(opCreate, path, strings.Repeat("x", size), openACL, znode.Persistent)
}

// A client whose pipelined responses take more than three session timeouts to arrive receives all of them and keeps its
// ephemeral znode. Afterwards, the connection holds no reserved memory.
func TestAClientOnASlowLinkKeepsItsConnectionAndSession(t *testing.T) {
	for name, tt := range map[string]struct{ rate, size, reads int }{
		"a few requests for much data":     {rate: 200_000, size: 100_000, reads: 50},
		"requests that exceed the queue":   {rate: 50_000, size: 100, reads: 8000},
		"output that fits the send buffer": {rate: 4000, size: 1000, reads: 100},
		"a write that outlasts a timeout":  {rate: 8000, size: 1000, reads: 400},
	} {
		t.Run(name, func(t *testing.T) {
			s, nextLink := withLinks(setup{})
			withCluster(t, s, func(t *testing.T, cluster *testCluster) {
				c := cluster.connect(0)
				c.createWithSize("/config", tt.size)
				c.ok(create("/lock", znode.Ephemeral))
				nextLink().setRate(tt.rate)
				start := time.Now()
				c.send(slices.Repeat([]encoded{get("/config")}, tt.reads)...)
				for range tt.reads {
					want(t, "size of the data", len(c.response().Text()), tt.size)
				}
				if took := time.Since(start); took < 3*testTimeout {
					t.Errorf("the responses took only %v, want at least %v for a slow link", took, 3*testTimeout)
				}
				c.ok(get("/lock"))
				time.Sleep(testTimeout / 2) // A ping returns the read buffer to its idle size.
				want(t, "bytes in use", cluster.members[0].service.Limits().InUse(limits.Bytes), 0)
			})
		})
	}
}

// A client that keeps reading responses over a slow link stays connected, although the member has no memory to read ahead to
// the pings that follow the client's 10,000 requests.
func TestOutputProgressKeepsAConnectionAliveWhileItsPingsAreUnread(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c, member := cluster.connect(0), cluster.members[0]
		c.createWithSize("/config", 1000)
		var elsewhere limits.Claim
		table := member.service.Limits()
		table.Open(&elsewhere, member.server.sessionConns()[0].caller.Client(), time.Now())
		elsewhere.Force(limits.Bytes, 2*table.Limit(limits.Bytes))
		defer elsewhere.Close()
		nextLink().setRate(200_000)
		const reads = 10_000
		go c.send(slices.Repeat([]encoded{get("/config")}, reads)...)
		for range reads {
			c.response()
		}
	})
}

// A member is cut off from the leader while output for a slow client waits in its send buffer. That output must not
// keep the client believing in its session: the client's read timeout passes at least a tenth of the session timeout
// before the session expires.
func TestAClientWithBufferedOutputTimesOutBeforeItsSessionExpires(t *testing.T) {
	for name, tt := range map[string]struct{ rate, reads int }{
		"the writer is blocked":           {rate: 8000, reads: 1000},
		"the writer has finished":         {rate: 2000, reads: 100},
		"a response waits for the repair": {rate: 0, reads: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, nextLink := withLinks(threeMembers)
			withCluster(t, s, func(t *testing.T, cluster *testCluster) {
				follower := cluster.Followers()[0]
				c, link := cluster.connect(follower), nextLink()
				rival := cluster.connect(cluster.Leader())
				c.createWithSize("/config", 500)
				c.ok(create("/lock", znode.Ephemeral))
				rival.ok(watching(opExists, "/lock"))
				synctest.Wait()
				link.setRate(tt.rate)
				c.send(slices.Repeat([]encoded{get("/config")}, tt.reads)...)
				time.Sleep(time.Second)
				cluster.Isolate(follower)
				time.Sleep(testTimeout * 2 / 5)
				link.setRate(max(tt.rate, 2000))

				rival.wantNextEvent("NodeDeleted /lock")
				if margin := time.Since(c.readDeadline()); margin < testTimeout/10 {
					t.Errorf("the client timed out %v before its session expired, want at least %v", margin, testTimeout/10)
				}
			})
		})
	}
}

// When the session of a client on a slow link is killed, its connection ends at once instead of delivering the buffered
// responses.
func TestKillingASessionDiscardsItsOutput(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.createWithSize("/config", 500)
		nextLink().setRate(8000)
		c.send(slices.Repeat([]encoded{get("/config")}, 1000)...)
		time.Sleep(time.Second)
		cluster.write(znode.KillSessionOp(znode.Owner(c.session)))
		killed := time.Now()
		for c.next() != nil {
		}
		want(t, "time until the connection ended", time.Since(killed), 0)
	})
}

func TestTheResponseToCloseSessionSurvivesASlowLink(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.createWithSize("/config", 50_000)
		nextLink().setRate(20_000)
		c.silent.Store(true)
		c.send(get("/config"), encode(opCloseSession))
		c.response()
		c.wantResponse(codeOK)
	})
}

func TestAClientThatPingsButNeverReadsIsDisconnected(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.createWithSize("/config", 500_000)
		nextLink().setRate(0)
		c.send(get("/config"))
		time.Sleep(MaxWriteStall - time.Second)
		want(t, "connections before the limit", cluster.members[0].server.Stats().Connections, 1)
		c.wantClosed(2 * time.Second)
	})
}

// Shutdown returns within a second although a stalled or slow client has thousands of responses left to receive.
func TestASlowClientDoesNotDelayShutdown(t *testing.T) {
	for name, rate := range map[string]int{"stalled": 0, "slow": 100_000} {
		t.Run(name, func(t *testing.T) {
			s, nextLink := withLinks(setup{})
			withCluster(t, s, func(t *testing.T, cluster *testCluster) {
				c := cluster.connect(0)
				c.createWithSize("/config", 100_000)
				nextLink().setRate(rate)
				c.send(slices.Repeat([]encoded{get("/config")}, 10_000)...)
				time.Sleep(100 * time.Millisecond)
				start := time.Now()
				want(t, "error of Shutdown", cluster.members[0].server.Shutdown(t.Context()), nil)
				if took := time.Since(start); took > time.Second {
					t.Errorf("Shutdown took %v, want at most a second", took)
				}
			})
		})
	}
}

// A client that has sent nothing for up to nine tenths of its session timeout receives an event within 100 ms. The Rust
// clients ping only after two thirds of their timeout.
func TestASilentClientGetsItsEventsAtOnce(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		c, writer := cluster.connect(cluster.Followers()[0]), cluster.connect(cluster.Leader())
		c.silent.Store(true)
		for _, tenths := range []time.Duration{1, 3, 4, 6, 9} {
			c.ok(watching(opGetData, "/"))
			time.Sleep(testTimeout * tenths / 10)
			writer.ok(set("/", ""))
			changed := time.Now()
			if m := c.next(); m == nil || time.Since(changed) > 100*time.Millisecond {
				t.Fatalf("after %d tenths of the timeout, got the event %v with a delay of %v; want an event within 100ms", tenths, m, time.Since(changed))
			}
		}
	})
}

// A client sends nothing, but keeps receiving watch events, which renew its session. The session still expires within
// about two timeouts after the last request, and only after the client's own read timeout has passed.
func TestEventsKeepADeadClientsSessionForAtMostOneMoreTimeout(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, other := cluster.connect(0), cluster.connect(0)
		c.silent.Store(true)
		c.ok(create("/lock", znode.Ephemeral))
		c.ok(opAddWatch, "/", 0)
		other.ok(watching(opExists, "/lock"))
		last := time.Now()
		for len(other.events) == 0 && time.Since(last) < 5*testTimeout {
			other.ok(set("/", ""))
			time.Sleep(50 * time.Millisecond)
		}
		if lasted := time.Since(last); lasted > 2*testTimeout+time.Second {
			t.Errorf("the session lasted for %v after the last request, want at most %v", lasted, 2*testTimeout+time.Second)
		}
		if margin := time.Since(c.readDeadline()); margin < testTimeout/10 {
			t.Errorf("the client timed out %v before its session expired, want at least %v", margin, testTimeout/10)
		}
	})
}
