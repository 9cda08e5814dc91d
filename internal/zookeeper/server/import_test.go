package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

// sourceZxid is the last zxid of the imported files.
const sourceZxid = 3<<32 + 7

// zooKeeperClients returns clients with the passwords that Java computes for their IDs. The import contains the sessions of
// the first two. The holder's ID is negative, as those of a server with an ID above 127 are.
func zooKeeperClients() (holder, waiter, expired *client) {
	newClient := func(id uint64, password string) *client {
		return &client{session: int64(id), password: password, timeout: testTimeout, lastZxid: sourceZxid}
	}
	return newClient(0xc8000000bb000002, "\xcc\x9d\x5b\x75\x57\x60\x24\x48\x36\x5b\x7b\xca\x91\xd1\xb0\xd1"),
		newClient(0x01000000aa000001, "\x05\x9e\xc9\x93\x37\x1c\x26\x76\x15\x89\x2a\xab\x0c\x6d\x5c\x9f"),
		newClient(0x0100000000000077, "\x23\xe4\xe5\x48\x74\x6b\x03\xc2\xa2\x59\x16\xc9\xd5\x46\x84\xb6")
}

// importLock imports the ephemeral znodes /holder and /waiter through a follower, if there is one.
func (c *testCluster) importLock(replace bool) {
	c.t.Helper()
	holder, waiter, _ := zooKeeperClients()
	timeouts := map[uint64]int64{uint64(holder.session): testTimeout.Milliseconds(), uint64(waiter.session): testTimeout.Milliseconds()}
	b := must(znode.NewImportBuilder(sourceZxid, timeouts, 0))
	for _, z := range []znode.ImportedZnode{
		{Path: znode.Root, Pzxid: 6, Created: 2, Children: 2},
		{Path: znode.MustPath("/holder"), Czxid: 5, Mzxid: 5, Pzxid: 5, Session: uint64(holder.session)},
		{Path: znode.MustPath("/waiter"), Czxid: 6, Mzxid: 6, Pzxid: 6, Session: uint64(waiter.session)},
	} {
		if err := b.Add(&z); err != nil {
			c.t.Fatal(err)
		}
	}
	node := c.members[c.Len()-1].node
	must(node.Import(c.t.Context(), b.State(), replace))
}

// The timeout of a session from ZooKeeper starts at the import. A client that reconnects just in time keeps its
// session. The session of one that does not reconnect expires, and the deletion of its ephemeral znode fires the other
// client's watches.
func TestAnImportedSessionHasOneFullTimeoutToReconnect(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		time.Sleep(2 * testTimeout) // The time before the import must not count.
		cluster.importLock(false)
		time.Sleep(testTimeout - 100*time.Millisecond)
		_, waiter, _ := zooKeeperClients()
		c := mustHandshake(t, cluster.dial(1), waiter)
		want(t, "session", c.session, waiter.session)
		want(t, "password", c.password, waiter.password)
		c.ok(opSetWatches, int64(sourceZxid), 1, "/holder", 0, 1, "/")
		c.wantEvents()

		time.Sleep(2 * time.Second) // The holder never returns.
		want(t, "children", c.ok(opGetChildren, "/", false).names(), "waiter zookeeper")
		c.wantEvents("NodeDeleted /holder", "NodeChildrenChanged /")
		holder, _, _ := zooKeeperClients()
		want(t, "timeout of the holder's session (0 means expired)", mustHandshake(t, cluster.dial(0), holder).timeout, 0)
	})
}

// A handshake for a session of ZooKeeper gets no response until the data has been imported, and then resumes the
// session. After the import, a session that ZooKeeper had ended and one that was opened on holt before the import are
// both expired.
func TestAZooKeeperSessionGetsNoResponseBeforeTheImportAndResumesAfterIt(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		holder, _, expired := zooKeeperClients()
		for _, holder.lastZxid = range []int64{sourceZxid, 0} { // A client that has only sent pings has seen no zxid.
			if handshake(t, cluster.dial(0), holder) != nil {
				t.Errorf("a client with the zxid %#x got a response before the import", holder.lastZxid)
			}
		}
		fresh := cluster.connect(0)
		cluster.importLock(false)
		want(t, "session", mustHandshake(t, cluster.dial(0), holder).session, holder.session)
		want(t, "timeout of a session that ZooKeeper had ended (0 means expired)", mustHandshake(t, cluster.dial(0), expired).timeout, 0)
		fresh.wantClosed(testTimeout)
		want(t, "timeout of a session from before the import (0 means expired)", mustHandshake(t, cluster.dial(0), fresh).timeout, 0)
	})
}

// A handshake gets no response if the client has seen a transaction that the imported files lack, or has written since an
// import that was then replaced. The first zxid of a new epoch is accepted. Once the session has expired, the client is told
// so.
func TestAClientThatHasSeenMoreThanWasImportedIsTurnedAway(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.importLock(false)
		holder, _, unknown := zooKeeperClients()
		for _, c := range []*client{holder, unknown} {
			c.lastZxid++
			if handshake(t, cluster.dial(0), c) != nil {
				t.Errorf("session %#x got a response with the zxid %#x, want none", c.session, c.lastZxid)
			}
		}
		cluster.wantLogged("the imported files end at 0x300000007")
		cluster.wantLogged("restart the client")
		if strings.Contains(cluster.log.String(), "--replace") {
			t.Error("the log advises --replace, which would discard the tree for the sake of a client from another ensemble")
		}
		holder.lastZxid = 4 << 32 // The other servers held an election.
		c := mustHandshake(t, cluster.dial(0), holder)
		c.ok(del("/holder"))

		// A second import would give the lock back to this client, after another one may have acquired it.
		cluster.importLock(true)
		c.wantClosed(testTimeout)
		if handshake(t, cluster.dial(0), c) != nil {
			t.Error("a client that had used the first import got a response")
		}
		time.Sleep(2 * testTimeout)
		if late := handshake(t, cluster.dial(0), c); late == nil || late.timeout != 0 {
			t.Error("the client was not told that its session has expired in the meantime")
		}
	})
}

// The password of a session that was imported from ZooKeeper is guessable, so it must give access to nothing else.
func TestAnImportedPasswordIsNotValidForHTTPOrAnotherSessionID(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.importLock(false)
		holder, waiter, _ := zooKeeperClients()
		sessions := cluster.latest(0).Sessions
		if sessions.ByKey(service.SessionID([]byte(holder.password)).Key()) != nil {
			t.Error("the password is a session ID that works over HTTP")
		}
		for _, wrong := range []*client{
			{session: holder.session, password: waiter.password},
			{session: int64(sessions.ImportedOwner(uint64(holder.session))), password: holder.password},
		} {
			want(t, fmt.Sprintf("timeout of session %#x after a wrong password (0 means expired)", wrong.session), mustHandshake(t, cluster.dial(0), wrong).timeout, 0)
		}
	})
}

// An imported session reconnects after it has written to holt, even if that has emptied the tree.
func TestAnImportedSessionReconnectsAfterItsWrites(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.importLock(false)
		holder, _, _ := zooKeeperClients()
		c := mustHandshake(t, cluster.dial(0), holder)
		c.ok(multi(opMulti, del("/holder"), del("/waiter")))
		want(t, "session", mustHandshake(t, cluster.dial(0), c).session, holder.session)
	})
}

func TestAZooKeeperSessionIsExpiredOnAClusterWithDataOfItsOwn(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		cluster.connect(0).ok(create("/a", 0))
		holder, _, _ := zooKeeperClients()
		holder.lastZxid = 0
		want(t, "timeout (0 means expired)", mustHandshake(t, cluster.dial(0), holder).timeout, 0)
	})
}
