package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// Pipelined getChildren and multiRead responses with about 6,000 long names arrive intact, also after a child is
// deleted. The names are longer than the server estimates, so each response outgrows the executor's buffer and then a
// borrowed one.
func TestLongListsOfChildrenArriveIntactBetweenOtherResponses(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		var names []string
		ops := []znode.Op{znode.PutOp(znode.MustPath("/dir"), "")}
		for i := range 6000 {
			names = append(names, fmt.Sprintf("%0110d", i))
			ops = append(ops, znode.CreateOp(znode.MustPath("/dir/"+names[i]), "", znode.Persistent))
		}
		for batch := range slices.Chunk(ops, znode.BatchOps) {
			cluster.write(batch...)
		}
		cluster.latest(0)
		c, list := cluster.connect(0), encode(opGetChildren, "/dir", false)
		for range 4 {
			c.send(encode(opGetChildren, "/", false), list, multi(opMultiRead, list, list))
			want(t, "children of the root", c.response().names(), "dir zookeeper")
			if got := c.response().names(); got != strings.Join(names, " ") {
				t.Errorf("getChildren of /dir returned other names (%d of them), want the %d existing ones in order", len(strings.Fields(got)), len(names))
			}
			c.wantBody(c.response(), opGetChildren, false, 0, names, opGetChildren, false, 0, names, endOfItems)
			c.ok(del("/dir/" + names[3000]))
			names = slices.Delete(names, 3000, 3001)
		}
	})
}
