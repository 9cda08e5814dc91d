package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// fill uses up a pool of the first member, including its headroom, until the result is closed.
func (c *testCluster) fill(pool limits.Pool) *limits.Claim {
	table, claim := c.members[0].service.Limits(), new(limits.Claim)
	table.Open(claim, limits.ClientID{}, time.Now())
	claim.Force(pool, 2*table.Limit(pool))
	return claim
}

func (c *testCluster) inUse(pool limits.Pool) int64 {
	synctest.Wait()
	return c.members[0].service.Limits().InUse(pool)
}

func TestAConnectionThatWaitsForMemoryHoldsNoRequest(t *testing.T) {
	for pool, request := range map[limits.Pool]encoded{
		limits.Bytes:    get("/large"),
		limits.MultiOps: multi(opMultiRead, slices.Repeat([]encoded{get("/")}, 1100)...),
	} {
		t.Run(pool.String(), func(t *testing.T) {
			withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
				c := cluster.connect(0)
				c.createWithSize("/large", limits.FreeBytes+1)
				plug := cluster.fill(pool)
				c.send(request)
				time.Sleep(time.Second)
				want(t, "responses while the pool is full", len(c.messages), 0)
				want(t, "requests in use", cluster.inUse(limits.Requests), 0)
				plug.Close()
				c.wantResponse(codeOK)
			})
		})
	}
}

// HTTP requests keep their units while they wait for the memory of a response, so the connection must not keep it from them.
func TestAConnectionThatWaitsForARequestLeavesTheMemoryToResponses(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, table := cluster.connect(0), cluster.members[0].service.Limits()
		holder := cluster.fill(limits.Requests)
		c.send(get("/"))
		want(t, "the queued request holds memory", cluster.inUse(limits.Bytes) > 0, true)
		want(t, "error of a response that needs the whole pool", holder.WaitParked(t.Context(), limits.Bytes, table.Limit(limits.Bytes)), nil)
		holder.Close()
		c.wantResponse(codeOK)
	})
}

func TestAConnectionThatWaitsForItsClientHoldsNoRequest(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c, link := cluster.connect(0), nextLink()
		c.createWithSize("/large", 4*sendBufferBytes)
		link.setRate(1000)
		c.send(get("/large"))
		time.Sleep(time.Second)
		want(t, "requests in use while the response is blocked", cluster.inUse(limits.Requests), 0)
		link.setRate(1 << 30)
		c.wantResponse(codeOK)
	})
}

// The response to the ping is blocked while the read waits for its unit. The read then waits for its turn to write.
func TestAConnectionThatWaitsBehindABlockedPingHoldsNoRequest(t *testing.T) {
	s, nextLink := withLinks(setup{})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c, link := cluster.connect(0), nextLink()
		synctest.Wait()
		link.setRate(0)
		link.change(func() { link.buffer = make([]byte, sendBufferBytes) })
		plug := cluster.fill(limits.Requests)
		c.send(get("/"))
		time.Sleep(testTimeout / 2)
		plug.Close()
		want(t, "requests in use", cluster.inUse(limits.Requests), 0)
		link.change(func() { link.buffer = nil })
		link.setRate(1 << 30)
		c.wantResponse(codeOK)
	})
}

func TestAFourLetterWordKeepsItsRequestWhileItsClientDoesNotRead(t *testing.T) {
	s, nextLink := withLinks(setup{server: func(c *Config) { c.Words = []string{"*"} }})
	withCluster(t, s, func(t *testing.T, cluster *testCluster) {
		c, _ := cluster.connect(0), nextLink()
		for i := range 2 * sendBufferBytes / 1000 {
			c.ok(opAddWatch, fmt.Sprintf("/%01000d", i), 0)
		}
		conn, link := cluster.dial(0), nextLink()
		link.setRate(0)
		must(conn.Write([]byte("wchp")))
		time.Sleep(100 * time.Millisecond)
		want(t, "requests in use", cluster.inUse(limits.Requests), 1)
	})
}

// setOfSize returns a request whose frame has the given length, without its prefix.
func setOfSize(size int) encoded {
	return set("/", strings.Repeat("x", size-len(encode(1, set("/", "")))))
}

func TestSmallRequestsDoNotWaitForMemory(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, plug := cluster.connect(0), cluster.fill(limits.Bytes)
		defer plug.Close()
		full := cluster.inUse(limits.Bytes)
		requests := []encoded{setOfSize(1000), setOfSize(1000), setOfSize(limits.FreeBytes), get("/"), setOfSize(idleBufferBytes)}
		c.send(requests...)
		for range requests {
			c.wantResponse(codeOK)
		}
		c.xid++
		for piece := range slices.Chunk(frame(c.xid, setOfSize(5000)), 900) {
			c.write(piece)
			synctest.Wait()
		}
		c.wantResponse(codeOK)
		want(t, "size of the data", len(c.ok(get("/")).Text()), 5000-len(encode(1, set("/", ""))))
		want(t, "bytes that the idle connection holds", cluster.inUse(limits.Bytes)-full, 0)
	})
}

func TestLargeRequestsAndResponsesWaitForMemory(t *testing.T) {
	for name, request := range map[string]encoded{"request": setOfSize(limits.FreeBytes + 1), "response": get("/large")} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
				c := cluster.connect(0)
				c.createWithSize("/large", limits.FreeBytes+1)
				synctest.Wait()
				plug := cluster.fill(limits.Bytes)
				c.send(request)
				time.Sleep(testTimeout / 2)
				want(t, "responses while the pool is full", len(c.messages), 0)
				plug.Close()
				c.wantResponse(codeOK)
			})
		})
	}
}

// The client reloads a cache over a slow link. If the pool fills meanwhile, the connection releases its large buffers.
func TestAPipeliningConnectionHoldsLittleOfAFullPool(t *testing.T) {
	for name, fillsAfter := range map[string]time.Duration{"from the start": 0, "later": 100 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			s, nextLink := withLinks(setup{})
			withCluster(t, s, func(t *testing.T, cluster *testCluster) {
				c, path := cluster.connect(0), "/"+strings.Repeat("n", 500)
				c.createWithSize(path, 2000)
				nextLink().setRate(500_000)
				const reads, most = 1000, 12 << 10
				if fillsAfter > 0 {
					c.send(slices.Repeat([]encoded{get(path)}, 200)...)
					time.Sleep(fillsAfter)
				}
				plug := cluster.fill(limits.Bytes)
				defer plug.Close()
				full := 2 * cluster.members[0].service.Limits().Limit(limits.Bytes)
				go c.send(slices.Repeat([]encoded{get(path)}, reads)...)
				for i := range reads {
					c.wantResponse(codeOK)
					if held := cluster.inUse(limits.Bytes) - full; i > reads/2 && held > most {
						t.Fatalf("after %d responses, the connection holds %d bytes, want at most %d", i, held, most)
					}
				}
			})
		})
	}
}

// The member stops reading the connection, because the responses wait for memory and the queue is full. The client's pings
// reach only the kernel.
func TestOnlyNewInputKeepsTheSessionOfAConnectionThatIsNotRead(t *testing.T) {
	for name, frozen := range map[string]bool{"pinging": false, "frozen": true} {
		t.Run(name, func(t *testing.T) {
			s, _ := withLinks(setup{})
			withCluster(t, s, func(t *testing.T, cluster *testCluster) {
				c, observer := cluster.connect(0), cluster.connect(0)
				c.ok(create("/lock", znode.Ephemeral))
				plug := cluster.fill(limits.Bytes)
				defer plug.Close()
				release := cluster.members[0].holdNext()
				defer release()
				c.silent.Store(frozen)
				c.send(set("/", ""))
				synctest.Wait()
				c.send(slices.Repeat([]encoded{get("/")}, 1000)...)
				time.Sleep(testTimeout * 2 / 3)
				observer.ok(get("/lock"))
				time.Sleep(testTimeout)
				if frozen {
					observer.expect(codeNoNode, get("/lock"))
				} else {
					observer.ok(get("/lock"))
				}
			})
		})
	}
}
