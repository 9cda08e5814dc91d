package docker

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// A znode that is created through each of the ports 2181 to 2183 can be read over HTTP.
func membersServeZooKeeperClients(t *testing.T, c *harness.Cluster) {
	for i, m := range c.Members {
		conn, path := zktest.Connect(t, time.Minute, fmt.Sprintf("127.0.0.1:%d", 2181+i)), "/zookeeper-client-of-"+m.Name
		if _, err := conn.Create(path, []byte(m.Name), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatalf("creating %s over ZooKeeper's protocol on port %d failed: %v, want it to succeed", path, 2181+i, err)
		}
		if z, err := m.Client().Get(t.Context(), path, client.Linearizable); err != nil || string(z.Data) != m.Name {
			t.Errorf("an HTTP read on %s returned %v, %v, want the data written over ZooKeeper's protocol", m.Name, z, err)
		}
		conn.Close()
	}
}
