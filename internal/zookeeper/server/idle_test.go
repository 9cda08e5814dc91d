package server

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

// waitCounter counts the waits for a state, each of which asks the leader for prompt commit notices.
type waitCounter struct {
	service.Reader
	waits *atomic.Int64
}

func (r waitCounter) StateAt(ctx context.Context, z znode.Zxid) (*znode.State, error) {
	r.waits.Add(1)
	return r.Reader.StateAt(ctx, z)
}

// Without clients, the ZooKeeper port does not wait for new states with StateAt, which would ask the leader for prompt
// commit notices. A client that connects after such an idle period still receives its events.
func TestTheZooKeeperPortWaitsForChangesOnlyWhileItHasClients(t *testing.T) {
	var waits atomic.Int64
	counted := setup{service: func(cfg *service.Config) { cfg.Reader = waitCounter{cfg.Reader, &waits} }}
	withCluster(t, counted, func(t *testing.T, cluster *testCluster) {
		put := func() {
			cluster.write(znode.PutOp(znode.MustPath("/a"), "x"))
			synctest.Wait()
		}
		for range 2 {
			put() // This ends the last wait on behalf of an earlier client.
			before := waits.Load()
			put()
			want(t, "waits without a client", waits.Load()-before, 0)

			c := cluster.connect(0)
			c.ok(watching(opExists, "/a"))
			put()
			c.wantEvents("NodeDataChanged /a")
			c.conn.Close()
			synctest.Wait()
		}
	})
}
