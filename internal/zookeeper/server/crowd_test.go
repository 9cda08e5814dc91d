package server

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// stallingProposer holds all proposals until a given time.
type stallingProposer struct {
	service.Proposer
	until *atomic.Int64 // in Unix nanoseconds
}

func (p stallingProposer) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	time.Sleep(time.Until(time.Unix(0, p.until.Load())))
	return p.Proposer.ProposeAllUntil(ctx, txns, timeUp)
}

// While Raft proposals are delayed, three times MaxReconnections clients reconnect. Only MaxReconnections of them are
// processed at once. The others wait, and all resume their sessions.
func TestManyClientsThatReconnectDuringAStallAreQueued(t *testing.T) {
	tier.Slow(t)
	var stalledUntil atomic.Int64
	stalling := setup{service: func(c *service.Config) { c.Proposer = stallingProposer{c.Proposer, &stalledUntil} }}
	withCluster(t, stalling, func(t *testing.T, cluster *testCluster) {
		crowd := make([]*client, 3*limits.MaxReconnections)
		for i := range crowd {
			crowd[i] = mustHandshake(t, cluster.dial(0), &client{timeout: 30 * time.Second})
			crowd[i].conn.Close()
		}
		stalledUntil.Store(time.Now().Add(limits.MaxQueueWait + time.Second).UnixNano())
		var wg sync.WaitGroup
		var resumed atomic.Int64
		for _, previous := range crowd {
			conn := cluster.dial(0)
			wg.Go(func() {
				if c := handshake(t, conn, previous); c != nil && c.session == previous.session {
					resumed.Add(1)
				}
			})
			synctest.Wait()
		}
		table := cluster.members[0].service.Limits()
		want(t, "requests that the crowd holds", table.InUse(limits.Requests), limits.MaxReconnections)
		wg.Wait()
		want(t, "resumed sessions", resumed.Load(), int64(len(crowd)))
		want(t, "reconnections in progress", table.InUse(limits.Reconnections), 0)
	})
}

func goroutinesCreated() uint64 {
	sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// Delivering two events to many watching clients starts at most half as many goroutines as there are clients. Thousands of
// runnable goroutines would delay Raft's heartbeats.
func TestAnEventDoesNotStartAGoroutineForEachClient(t *testing.T) {
	tier.Slow(t)
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		crowd := make([]*client, 8*maxIdleWorkers)
		for i := range crowd {
			crowd[i] = cluster.connect(0)
			crowd[i].ok(opAddWatch, "/", 0)
		}
		before := goroutinesCreated()
		for range 2 { // The second change usually finds some of the clients still waiting for the first.
			cluster.write(znode.SetOp(znode.Root, ""))
		}
		synctest.Wait()
		if started := goroutinesCreated() - before; started > uint64(len(crowd)/2) {
			t.Errorf("%d goroutines were started for %d clients, want at most half as many", started, len(crowd))
		}
		for _, c := range crowd {
			want(t, "events that arrived without a request", len(c.messages), 2)
		}
	})
}

// If 1,000 clients begin TLS handshakes at once, at most a quarter of the handshakes start while more than 250 goroutines
// are runnable. A long run queue would delay Raft's heartbeats.
func TestConcurrentTLSHandshakesAreNotAllRunnableAtOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const clients = 1000
	var begun, crowded atomic.Int64
	config := func() *tls.Config {
		runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
		metrics.Read(runnable)
		if runnable[0].Value.Uint64() > clients/4 {
			crowded.Add(1)
		}
		begun.Add(1)
		return &tls.Config{}
	}
	withCluster(t, setup{server: func(c *Config) { c.TLS = config }}, func(t *testing.T, cluster *testCluster) {
		crowd := make([]net.Conn, clients)
		for i := range crowd {
			crowd[i] = cluster.dial(0)
		}
		synctest.Wait()
		for _, c := range crowd {
			must(c.Write([]byte{tlsRecord, 3, 1, 1}))
		}
		synctest.Wait()
		if begun.Load() != clients || crowded.Load() > clients/4 {
			t.Errorf("%d of %d handshakes began, %d of them ahead of a long queue; want all to begin, and at most a quarter ahead of a long queue", begun.Load(), clients, crowded.Load())
		}
	})
}
