package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func withLargestValues(s setup) setup {
	s.service = func(c *service.Config) { c.MaxDataBytes = znode.MaxDataBytes }
	return s
}

// itemsOf returns the items of a multi with one item for each number below n.
func itemsOf(n int, item func(i int) encoded) []encoded {
	items := make([]encoded, n)
	for i := range items {
		items[i] = item(i)
	}
	return items
}

func addressACL(entries int) encoded {
	list := encode(entries)
	for i := range entries {
		list = append(list, encode(31, "ip", fmt.Sprintf("192.0.%d.%d", 2+i/256, i%256))...)
	}
	return list
}

// Multis of 5,000 ops are atomic on every member. A multiRead of 5,000 reads succeeds, and so does a multi that fills a
// whole request. ClickHouse creates a znode for each partition in one multi, and deletes a table's blocks in another.
func TestAMultiIsLimitedOnlyByTheSizeOfARequest(t *testing.T) {
	tier.Slow(t)
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		const n = 5000
		block := func(i int) string { return fmt.Sprintf("/blocks/202612_%020d_%019d", i, i) }
		creates, deletes := itemsOf(n, func(i int) encoded { return create(block(i), 0) }), itemsOf(n, func(i int) encoded { return del(block(i)) })
		children := func(member int) int64 {
			return cluster.latest(member).Tree.Get(znode.MustPath("/blocks")).NumChildren()
		}
		cluster.connect(0).ok(create("/blocks", 0))
		for member := range 3 {
			c := cluster.connect(member)
			c.send(multi(opMulti, creates...), get(block(n-1)), multi(opMulti, append(deletes, del("/missing"))...))
			c.wantResponse(codeOK)
			c.wantResponse(codeOK)
			c.wantBody(c.response(), failedItems(append(make([]code, n), codeNoNode)...))
			want(t, "blocks after the failed multi", children((member+1)%3), n)
			c.ok(multi(opMulti, deletes...))
			want(t, "blocks after the deletes", children((member+1)%3), 0)
		}

		c, check := cluster.connect(0), encode(opCheck, "/", -1)
		most := (MaxFrameBytes - len(encode(0, multi(opMulti)))) / (len(multi(opMulti, check)) - len(multi(opMulti)))
		want(t, "type of the first result", opcode(c.ok(multi(opMulti, slices.Repeat([]encoded{check}, most)...)).Int()), opCheck)
		const emptyData = 9 + 4 + 68 // the header of an item, the length and the stat
		want(t, "size of a long multiRead", c.ok(multi(opMultiRead, slices.Repeat([]encoded{get("/blocks")}, n)...)).Left(), n*emptyData+9)
	})
}

// A multi whose end marker is missing gets MarshallingError and is not applied, whether it has maxShortItems ops or one
// more.
func TestALongMultiThatIsCutShortAppliesNothing(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		for _, n := range []int{maxShortItems, maxShortItems + 1} {
			whole := multi(opMulti, itemsOf(n, func(i int) encoded { return create(fmt.Sprint("/", i), 0) })...)
			c.expect(codeMarshallingError, whole[:len(whole)-9])
			c.expect(codeNoNode, get("/0"))
		}
	})
}

// While the member's limit on the ops of multis in flight is used up, a multi of 2,000 ops waits and a multi of one op
// succeeds.
func TestALongMultiWaitsForMemoryWhileShortOnesProceed(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		table, long, short := cluster.members[0].service.Limits(), cluster.connect(0), cluster.connect(0)
		var elsewhere limits.Claim
		table.Open(&elsewhere, cluster.members[0].server.sessionConns()[0].caller.Client(), time.Now())
		want(t, "filling the pool", elsewhere.Acquire(limits.MultiOps, table.Limit(limits.MultiOps)), nil)
		long.send(multi(opMulti, slices.Repeat([]encoded{set("/", "long")}, 2000)...))
		synctest.Wait()
		short.ok(multi(opMulti, set("/", "short")))
		want(t, "responses while the pool is full", len(long.messages), 0)
		elsewhere.Close()
		long.wantResponse(codeOK)
		want(t, "data after the long multi", short.ok(get("/")).Text(), "long")
		synctest.Wait()
		want(t, "units held afterwards", table.InUse(limits.MultiOps), 0)
	})
}

// A path of MaxPathBytes and an ACL of 1,024 entries work, but 1,025 entries are rejected. Dubbo stores whole URLs in the
// names of znodes, and an allow list of addresses can be long.
func TestLongPathsAndACLsAreAccepted(t *testing.T) {
	withCluster(t, threeMembers, func(t *testing.T, cluster *testCluster) {
		path, c := "/"+strings.Repeat("x", znode.MaxPathBytes-1), cluster.connect(1)
		c.expect(codeNoNode, watching(opExists, path))
		cluster.connect(2).ok(opCreate, path, "data", addressACL(1024), 0)
		c.ok(opSync, "/")
		c.wantEvents("NodeCreated " + path)
		want(t, "entries", c.ok(opGetACL, path).Int(), 1024)
		c.expect(codeInvalidACL, opSetACL, path, addressACL(1025), -1)
		cluster.connectOver(cluster.dialFrom("198.51.100.1", 1)).expect(codeNoAuth, get(path))
	})
}

// With MaxDataBytes at its maximum, a client can write and read data of that size, and restore 6,000 long watches in
// one request. One more byte of data gets BadArguments, and a request above the raised size limit closes the
// connection.
func TestTheRequestSizeLimitGrowsWithTheDataLimit(t *testing.T) {
	tier.Slow(t)
	withCluster(t, withLargestValues(setup{}), func(t *testing.T, cluster *testCluster) {
		c, largest := cluster.connect(0), strings.Repeat("x", znode.MaxDataBytes)
		// The read is between two writes, so it is applied as a transaction of their batch.
		c.ok(opCreate, "/large", largest, openACL, 0)
		c.send(set("/", ""), get("/large"), set("/", ""))
		c.response()
		data, _ := c.response().Buffer()
		want(t, "size of the data", len(data), len(largest))
		c.response()
		c.expect(codeBadArguments, set("/large", largest+"x"))

		// node-zookeeper-client restores all of its watches in one request.
		paths := make([]string, 6000)
		for i := range paths {
			paths[i] = fmt.Sprint("/", strings.Repeat("s", 190), i)
		}
		c.ok(opSetWatches, int64(0), nil, paths, nil)
		want(t, "watches", cluster.members[0].service.Limits().InUse(limits.ConnectionWatches), 6000)

		c.write(encode(frameLimit(znode.MaxDataBytes)+1, "junk"))
		c.wantClosed(0)
		cluster.wantLogged("grows with HOLT_MAX_DATA_BYTES")
	})
}

// Closing a session with 11,000 ephemeral znodes produces more events than the event buffer normally holds. A client that
// watches one of the znodes must still stay connected and receive its event.
func TestTheEndOfAHugeSessionDisconnectsNoWatcher(t *testing.T) {
	tier.Slow(t)
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		const n, each = 11_000, 500
		holder, watcher := cluster.connect(0), cluster.connect(0)
		lock := func(i int) string { return fmt.Sprintf("/%02000d", i) }
		for first := 0; first < n; first += each {
			holder.ok(multi(opMulti, itemsOf(each, func(i int) encoded { return create(lock(first+i), znode.Ephemeral) })...))
		}
		watcher.ok(watching(opExists, lock(n-1)))
		holder.ok(opCloseSession)
		watcher.ok(set("/", ""))
		watcher.wantEvents("NodeDeleted " + lock(n-1))
		want(t, "znodes", cluster.latest(0).Tree.Len(), 1)
	})
}
