package server

import (
	"testing"
	"testing/synctest"

	"holt/sessions/service"
)

// The executor handles a ping without allocating. An allocation for each request would add about a third to the CPU
// time of a pipelined read.
func TestHandlingAPingDoesNotAllocate(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.connect(0)
		synctest.Wait()
		member := cluster.members[0]
		x := &executor{c: member.server.sessionConns()[0], service: member.service, batch: new(service.Sequence[pendingWrite])}
		want(t, "error of refresh", x.refresh(), nil)
		ping := frame(1, encode(opPing))
		want(t, "allocations for each ping", testing.AllocsPerRun(100, func() { x.out = x.out[:0]; x.handle(ping, false) }), 0)
	})
}
