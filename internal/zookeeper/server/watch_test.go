package server

import (
	"slices"
	"testing"
	"testing/synctest"

	"holt/internal/service/limits"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// For one sequence of changes, exists, data, child, persistent and recursive watches each receive exactly the expected
// events, and overlapping watches cause no duplicates. Setting a watch does not advance the zxid, and closing a
// connection releases its watches.
func TestEachKindOfWatchFiresForItsOwnEvents(t *testing.T) {
	const (
		created, changed, deleted = "NodeCreated /a", "NodeDataChanged /a", "NodeDeleted /a"
		children                  = "NodeChildrenChanged /a"
	)
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		writer := cluster.connect(0)
		changes := []encoded{
			create("/a", 0), set("/a", "x"), encode(opSetACL, "/a", openACL, -1), multi(opMulti, set("/a", ""), del("/missing")),
			multi(opMulti, create("/a/b", 0), create("/a/c", 0)), set("/a/b", "x"), multi(opMulti, del("/a/b"), del("/a/c")), del("/a"),
		}
		for _, test := range []struct {
			after   int // the number of changes before the watches are set
			watches []encoded
			events  []string
		}{
			{0, []encoded{watching(opExists, "/a")}, []string{created}},
			{0, []encoded{watching(opGetData, "/a"), watching(opGetChildren, "/a")}, nil},
			{1, []encoded{watching(opExists, "/a"), watching(opGetData, "/a")}, []string{changed}},
			{1, []encoded{watching(opGetChildren2, "/a")}, []string{children}},
			{2, []encoded{watching(opGetData, "/a")}, []string{deleted}},
			{7, []encoded{watching(opGetChildren, "/a")}, []string{deleted}},
			{7, []encoded{watching(opGetChildren, "/"), watching(opGetChildren, "/a"), watching(opGetData, "/a")}, []string{deleted, "NodeChildrenChanged /"}},
			{0, []encoded{encode(opAddWatch, "/a", 0), watching(opExists, "/a")}, []string{created, changed, children, children, children, children, deleted}},
			{0, []encoded{encode(opAddWatch, "/a", 1), encode(opAddWatch, "/", 1)}, []string{
				created, changed, "NodeCreated /a/b", "NodeCreated /a/c", "NodeDataChanged /a/b", "NodeDeleted /a/b", "NodeDeleted /a/c", deleted,
			}},
			{6, []encoded{encode(opAddWatch, "/a", 0), encode(opAddWatch, "/a", 1)}, []string{"NodeDeleted /a/b", children, "NodeDeleted /a/c", children, deleted}},
		} {
			t.Logf("setting the watches %q after %d changes", test.watches, test.after)
			c := cluster.connect(0)
			for i, change := range changes {
				if i == test.after {
					before := writer.lastZxid
					for _, w := range test.watches {
						c.send(w)
						if m := c.response(); m.zxid > max(before, c.session) {
							t.Errorf("setting the watch %q advanced the zxid to %d, want at most %d", w, m.zxid, max(before, c.session))
						}
					}
				}
				writer.ok(change)
			}
			c.wantEvents(test.events...)
			c.conn.Close()
		}
		synctest.Wait()
		member := cluster.members[0]
		want(t, "watches of closed connections", member.server.Stats().Watches, 0)
		want(t, "units of the watch pool", member.service.Limits().InUse(limits.ConnectionWatches), 0)
	})
}

// When a session is closed on one member, a watcher on another member receives NodeDeleted for its ephemeral znode
// without sending a request. The closing client gets its own event before the response to closeSession.
func TestAnIdleClientReceivesEventsFromOtherMembers(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		owner, c := cluster.connect(0), cluster.connect(1)
		owner.ok(create("/lock", znode.Ephemeral))
		owner.ok(watching(opExists, "/lock"))
		c.wantEvents()
		c.ok(watching(opExists, "/lock"))
		closed := owner.ok(opCloseSession)
		want(t, "events before the response to closeSession", len(owner.events), 1)
		m := c.receive("the event NodeDeleted /lock")
		if m == nil {
			t.Fatal("the watcher's connection was closed, want the event NodeDeleted /lock")
		}
		want(t, "zxid of the event", m.zxid, closed.zxid)
		c.wantBody(m, 2, stateConnected, "/lock")
	})
}

// checkWatches finds and removeWatches removes a watch by its type or by the type "any", and both return NoWatcher if
// none matches. A removed watch does not fire, and another client's watch on the same znode still does.
func TestCheckAndRemoveWatchesAffectOnlyTheCallersWatches(t *testing.T) {
	const childType, dataType, anyType, persistentType, recursiveType = 1, 2, 3, 4, 5
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, other := cluster.connect(0), cluster.connect(0)
		other.ok(watching(opGetData, "/"))
		for watcherType, request := range map[int]encoded{
			childType: watching(opGetChildren, "/"), dataType: watching(opGetData, "/"),
			persistentType: encode(opAddWatch, "/", 0), recursiveType: encode(opAddWatch, "/", 1),
		} {
			c.ok(request)
			c.ok(opCheckWatches, "/", anyType)
			c.ok(opCheckWatches, "/", watcherType)
			c.expect(codeNoWatcher, opRemoveWatches, "/", map[bool]int{true: childType, false: dataType}[watcherType == dataType])
			c.ok(opRemoveWatches, "/", watcherType)
			c.expect(codeNoWatcher, opCheckWatches, "/", anyType)
		}
		c.wantBody(c.ok(opAddWatch, "/", 0), 0)
		c.ok(watching(opGetData, "/"))
		c.ok(opRemoveWatches, "/", anyType)
		c.ok(set("/", "x"))
		c.wantEvents()
		other.wantEvents("NodeDataChanged /")
	})
}

// When a client restores its watches on another member, those whose znodes have changed since its last zxid fire before
// the response to setWatches2. The other watches, including persistent ones, fire for later changes.
func TestSetWatchesReportsWhatChangedDuringAReconnect(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		old, writer := cluster.connect(0), cluster.connect(2)
		old.ok(multi(opMulti, create("/same", 0), create("/set", 0), create("/gone", 0), create("/parent", 0)))
		writer.ok(multi(opMulti, set("/set", "x"), del("/gone"), create("/parent/child", 0), create("/new", 0)))

		c := mustHandshake(t, cluster.dial(1), old)
		c.ok(auth("bob:pw")) // Its response must not advance the last zxid that the client has seen.
		c.ok(opSetWatches2, c.lastZxid, []string{"/same", "/set", "/gone", "/parent"}, []string{"/new", "/later"},
			[]string{"/same", "/set", "/parent", "/gone"}, []string{"/new"}, []string{"/parent"})
		want(t, "events before the response", len(c.events), 5)
		c.wantEvents("NodeDataChanged /set", "NodeDeleted /gone", "NodeCreated /new", "NodeChildrenChanged /parent", "NodeDeleted /gone")

		writer.ok(multi(opMulti, set("/set", ""), set("/same", ""), create("/later", 0), create("/same/child", 0), set("/new", ""), del("/parent/child")))
		c.wantEvents("NodeDataChanged /same", "NodeCreated /later", "NodeChildrenChanged /same", "NodeDataChanged /new", "NodeDeleted /parent/child")

		c.ok(opSetWatches, int64(0), []string{"/set"}, nil, nil)
		c.wantEvents("NodeDataChanged /set")
	})
}

// If the event buffer no longer has the events that a watch has missed, its connection is closed. A connection without
// watches stays open.
func TestAConnectionIsClosedIfItsEventsAreLost(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		watcher, reader := cluster.connect(0), cluster.connect(0)
		watcher.ok(watching(opGetData, "/"))
		// This is the state of a member that has installed a snapshot whose event buffer does not reach back far enough.
		machine := znode.FromState(cluster.latest(0))
		txn := znode.Txn{Ops: []znode.Op{znode.SetOp(znode.Root, "")}}
		for range znode.MaxEventBufferRecords + 1 {
			machine.Apply(&txn)
		}
		cluster.members[0].server.watches.catchUp(machine.State())
		watcher.wantClosed(0)
		reader.ok(get("/"))
	})
}

// A crowd of watchers is woken gradually. Each of them gets every event without having to send a request.
func TestACrowdOfWatchersGetsSuccessiveEvents(t *testing.T) {
	withCluster(t, setup{}, func(_ *testing.T, cluster *testCluster) {
		crowd := make([]*client, maxWokenAtOnce+1)
		for i := range crowd {
			crowd[i] = cluster.connect(0)
			crowd[i].ok(opAddWatch, "/", 0)
			crowd[i].silent.Store(true)
		}
		for range 2 {
			cluster.write(znode.SetOp(znode.Root, ""))
			for _, c := range crowd {
				c.wantNextEvent("NodeDataChanged /")
			}
		}
	})
}

// A read between two writes sets its watch only after both were applied. If the event buffer has dropped the second
// write's event by then, the connection is closed.
func TestAConnectionIsClosedIfTheEventsOfABatchedReadAreLost(t *testing.T) {
	tier.Slow(t)
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c, member := cluster.connect(0), cluster.members[0]
		member.interceptNext(func(propose func() ([]*znode.Result, error)) ([]*znode.Result, error) {
			results, err := propose()
			for range znode.MaxEventBufferRecords/command.MaxBatchTxns + 1 {
				txns := slices.Repeat([]znode.Txn{{Ops: []znode.Op{znode.SetOp(znode.Root, "")}}}, command.MaxBatchTxns)
				must(member.node.ProposeAllUntil(t.Context(), txns, nil))
			}
			return results, err
		})
		c.send(create("/a", 0), watching(opGetData, "/a"), set("/a", "x"))
		c.wantClosed(testTimeout)
	})
}
