package server

import (
	"fmt"
	"io"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// countedFailures describes the errors and disconnects that a server has counted.
func countedFailures(s *Server) string {
	synctest.Wait()
	counted := map[string]int64{}
	for kind, n := range s.Errors() {
		counted[kind.Class+"/"+kind.Code] = n
	}
	maps.Insert(counted, s.Disconnects())
	maps.DeleteFunc(counted, func(_ string, n int64) bool { return n == 0 })
	return fmt.Sprint(counted)
}

// The server keeps separate histograms for the durations of reads, writes and syncs. Pings are not counted.
func TestDurationsAreCountedByKind(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, m := cluster.connect(0), cluster.members[0]
		release := m.holdNext()
		c.send(create("/a", 0), set("/a", "x"))
		time.Sleep(2 * time.Second)
		release()
		c.response()
		c.response()
		for range 3 {
			c.ok(get("/a"))
		}
		c.ok(opSync, "/")
		time.Sleep(testTimeout) // The client pings meanwhile.
		synctest.Wait()

		all := maps.Collect(m.server.Durations())
		for kind, count := range map[string]uint64{"read": 3, "write": 2, "sync": 1, "other": 0} {
			want(t, "requests of the kind "+kind, all[kind].Count, count)
		}
		want(t, "reads within 50 µs", all["read"].Buckets[.00005], 3)
		want(t, "writes within 1 s", all["write"].Buckets[1], 0)
		want(t, "writes within 2.5 s", all["write"].Buckets[2.5], 2)
		want(t, "whole seconds of all writes", int(all["write"].Seconds), 4)
	})
}

// Error responses are counted by code and class: expected results such as NoNode, client errors and server errors.
func TestErrorsAreCountedByClass(t *testing.T) {
	withCluster(t, setup{raft: raftfsmtest.Config{DiskReserve: 1 << 20}}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/a", 0))
		c.expect(codeNodeExists, create("/a", 0))
		c.expect(codeNoNode, get("/missing"))
		c.ok(multi(opMulti, set("/a", "x"), del("/missing"), del("/a")))
		c.expect(codeBadArguments, create("relative", 0))
		cluster.Disk(0).SetFree(1)
		time.Sleep(10 * time.Second)
		c.expect(codeSystemError, create("/b", 0))
		c.ok(opCloseSession)
		want(t, "failures", countedFailures(cluster.members[0].server),
			"map[client/BadArguments:1 expected/NoNode:2 expected/NodeExists:1 server/SystemError:1]")
	})
}

// A write with an unknown outcome and a request in another protocol are counted as failures. A shutdown, a client that
// disconnects, a port check and a health check are not.
func TestDisconnectsAreCountedByReason(t *testing.T) {
	failWrites := func(err error) func(*testCluster) {
		return func(cluster *testCluster) {
			c := cluster.connect(0)
			cluster.members[0].interceptNext(func(func() ([]*znode.Result, error)) ([]*znode.Result, error) { return nil, err })
			c.send(create("/a", 0), create("/b", 0))
			c.wantClosed(time.Second)
		}
	}
	for name, test := range map[string]struct {
		cause func(*testCluster)
		want  string
	}{
		"an unknown outcome":   {failWrites(command.ErrUnknown), "map[server/ConnectionLoss:2 unavailable:1]"},
		"a shutdown":           {failWrites(command.ErrShuttingDown), "map[]"},
		"a client that leaves": {func(cluster *testCluster) { cluster.connect(0).conn.Close() }, "map[]"},
		"a port check":         {func(cluster *testCluster) { cluster.dial(0).Close() }, "map[]"},
		"a health check": {func(cluster *testCluster) {
			conn := cluster.dial(0)
			defer conn.Close()
			conn.Write([]byte("ruok"))
			io.Copy(io.Discard, conn)
		}, "map[]"},
		"another protocol": {func(cluster *testCluster) {
			conn := cluster.dial(0)
			defer conn.Close()
			conn.Write([]byte("GET / HTTP/1.1\r\n"))
			io.Copy(io.Discard, conn)
		}, "map[rejected:1]"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
				test.cause(cluster)
				want(t, "failures", countedFailures(cluster.members[0].server), test.want)
			})
		})
	}
}

// BenchmarkRecordAnswered measures all statistics of a group of reads. Compare it with the part that the histogram takes.
func BenchmarkRecordAnswered(b *testing.B) {
	c := &conn{server: &Server{started: time.Now()}}
	for _, requests := range []int{1, 100} {
		var frames []byte
		for xid := range requests {
			frames = append(frames, frame(xid, get("/a"))...)
		}
		b.Run(fmt.Sprint("requests=", requests), func(b *testing.B) {
			for b.Loop() {
				c.recordAnswered(frames, 0)
			}
		})
	}
	b.Run("histogram", func(b *testing.B) {
		for b.Loop() {
			c.server.stats.durations[opGetData.kind()].observe(100*time.Microsecond, 1)
		}
	})
}
