package server

import (
	"testing"
	"time"

	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// While the disks of all members are full, a client can still open a session on the leader or a follower, log in, read,
// delete and close the session. A create gets SystemError.
func TestANewClientCanReadAndDeleteWhileTheDiskIsFull(t *testing.T) {
	withCluster(t, setup{raft: raftfsmtest.Config{Members: 3, DiskReserve: 1 << 20}}, func(t *testing.T, cluster *testCluster) {
		cluster.connect(0).ok(multi(opMulti, create("/junk", 0), create("/more", 0)))
		for i := range cluster.Len() {
			cluster.Disk(i).SetFree(1)
		}
		time.Sleep(10 * time.Second)
		for path, member := range map[string]int{"/junk": cluster.Leader(), "/more": cluster.Followers()[0]} {
			c := cluster.connect(member)
			c.ok(auth("root:secret"))
			c.ok(get(path))
			c.expect(codeSystemError, create("/new", znode.Ephemeral))
			c.ok(del(path))
			c.ok(opCloseSession)
		}
	})
}
