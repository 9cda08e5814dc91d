package server

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

// As in ZooKeeper, the container flag counts only with createContainer or inside a multi.
func TestContainerFlagOfAPlainCreateGivesAPersistentZnode(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(opCreate, "/create", "", openACL, znode.Container)
		c.ok(opCreate2, "/create2", "", openACL, znode.Container)
		c.ok(opCreateContainer, "/createContainer", "", openACL, znode.Container)
		c.ok(multi(opMulti, create("/multi", znode.Container)))
		for path, mode := range map[string]znode.Mode{
			"/create": znode.Persistent, "/create2": znode.Persistent, "/createContainer": znode.Container, "/multi": znode.Container,
		} {
			want(t, "mode of "+path, cluster.latest(0).Tree.Get(znode.MustPath(path)).Mode(), mode)
		}
	})
}

// The basic requests return the expected paths, data and stats: creates in several modes, setData, the reads and listings,
// sync, ping and delete. Closing the session deletes its ephemeral znodes.
func TestCreateReadSetAndDelete(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.wantBody(c.ok(opCreate, "/a", "one", openACL, 0), "/a")
		m := c.ok(opCreate2, "/a/e", "four", openACL, znode.Ephemeral)
		now := time.Now().UnixMilli()
		want(t, "path", m.Text(), "/a/e")
		want(t, "stat", m.stat(), stat{Czxid: m.zxid, Mzxid: m.zxid, Pzxid: m.zxid, Ctime: now, Mtime: now, Owner: c.session, DataLength: 4})
		c.wantBody(c.ok(create("/a/n-", znode.PersistentSequential)), "/a/n-0000000001")
		c.wantBody(c.ok(create("/a/", znode.EphemeralSequential)), "/a/0000000002")
		want(t, "container", c.ok(opCreateContainer, "/box", "", openACL, znode.Container).Text(), "/box")
		want(t, "TTL znode", c.ok(opCreateTTL, "/ttl", "", openACL, znode.PersistentWithTTL, int64(60_000)).Text(), "/ttl")
		tree := cluster.latest(0).Tree
		want(t, "mode", tree.Get(znode.MustPath("/box")).Mode(), znode.Container)
		want(t, "TTL", tree.Get(znode.MustPath("/ttl")).TTL(), 60_000)

		m = c.ok(opSetData, "/a", "two", 0)
		changed := m.stat()
		if changed.Version != 1 || changed.Mzxid != m.zxid || changed.Cversion != 3 || changed.NumChildren != 3 {
			t.Errorf("the stat after setData is %+v, want version 1, the response's zxid, cversion 3 and 3 children", changed)
		}
		m = c.ok(get("/a"))
		want(t, "data", m.Text(), "two")
		want(t, "stat of getData", m.stat(), changed)
		want(t, "stat of exists", c.ok(opExists, "/a", false).stat(), changed)
		c.wantBody(c.ok(opGetChildren, "/a", false), []string{"0000000002", "e", "n-0000000001"})
		m = c.ok(opGetChildren2, "/a", false)
		m.names()
		want(t, "stat of getChildren2", m.stat(), changed)
		c.wantBody(c.ok(opGetAllChildrenNumber, "/a"), 3)
		c.wantBody(c.ok(opGetAllChildrenNumber, "/"), 9)
		c.wantBody(c.ok(opGetEphemerals, ""), []string{"/a/0000000002", "/a/e"})
		c.wantBody(c.ok(opGetEphemerals, "/a/0"), []string{"/a/0000000002"})
		c.wantBody(c.ok(opSync, "/missing"), "/missing")
		c.wantBody(c.ok(opPing))
		c.wantBody(c.ok(opDelete, "/a/e", 0))
		c.expect(codeNoNode, opExists, "/a/e", false)

		c.ok(opCloseSession)
		c.wantClosed(lingerTime)
		want(t, "ephemerals after closeSession", cluster.latest(0).Sessions.NumEphemerals(), 0)
	})
}

// getData returns null after a create or setData with null, and an empty buffer after a setData with empty data. The
// stat's dataLength is 0 for both.
func TestNullDataDiffersFromEmptyData(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		for _, step := range []struct {
			request encoded
			length  int32
		}{{encode(opCreate, "/a", nil, openACL, 0), -1}, {set("/a", ""), 0}, {encode(opSetData, "/a", nil, -1), -1}} {
			c.ok(step.request)
			m := c.ok(get("/a"))
			want(t, fmt.Sprintf("after %q, length of the data (-1 is null)", step.request), m.Int(), step.length)
			want(t, fmt.Sprintf("after %q, dataLength", step.request), m.stat().DataLength, 0)
		}
	})
}

// Each invalid or failing request gets its specific error code, such as NoNode, BadVersion or InvalidACL. The zxid does
// not advance, and the connection stays usable. Extra bytes after a valid request are ignored.
func TestRejectedRequestsChangeNothingAndKeepTheConnection(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(create("/a", znode.Persistent))
		before := c.ok(create("/a/e", znode.Ephemeral)).zxid
		for result, requests := range map[code][]encoded{
			codeNodeExists: {create("/a", 0), create("/", 0), create("/zookeeper", 0), create("/zookeeper/quota", 0)},
			codeNoNode: {
				create("/b/c", 0), set("/b", ""), del("/b"), get("/b"), get("bad//path"), get("/holt"), encode(opGetACL, "/b"),
				encode(opGetChildren, "/b", false), encode(opGetAllChildrenNumber, "/b"), get("/zookeeper/other"), del("/zookeeper/other"),
			},
			codeBadVersion: {encode(opSetData, "/a", "", 1), encode(opSetData, "/a", "", -2), encode(opDelete, "/a/e", 7), encode(opSetACL, "/a", openACL, 1)},
			codeNotEmpty:   {del("/a")},

			codeNoChildrenForEphemerals: {create("/a/e/c", 0)},
			codeBadArguments: {
				create("a", 0), create("/a/", 0), create("/holt", 0), create("/"+strings.Repeat("x", znode.MaxPathBytes), 0), create("/b", 7),
				create("/b", znode.PersistentWithTTL), encode(opCreateTTL, "/b", "", openACL, znode.PersistentWithTTL, int64(0)),
				encode(opCreateTTL, "/b", "", openACL, znode.Persistent, int64(5)), del("/"), del("/zookeeper/config"),
				encode(opAddWatch, "/a", 2), encode(opRemoveWatches, "/a", 6),
			},
			codeInvalidACL: {
				encode(opCreate, "/b", "", 0, 0), encode(opCreate, "/b", "", nil, 0), encode(opCreate, "/b", "", creatorACL, 0),
				encode(opSetACL, "/a", 1, 31, "kerberos", "bob", -1), encode(opSetACL, "/a", 1, 31, "ip", "host", -1),
			},
			codeNoAuth:           {set("/zookeeper/config", "x"), create("/zookeeper/quota/a", 0), create("/zookeeper/", znode.PersistentSequential)},
			codeReconfigDisabled: {encode(opReconfig, nil, nil, nil, int64(-1))},
			codeMarshallingError: {encode(opGetData, "/a"), encode(opCreate, -5), multi(opMulti, get("/a")), multi(opMultiRead, del("/a"))},
		} {
			for _, request := range requests {
				m := c.expect(result, request)
				want(t, "zxid after "+c.describe(m.xid), m.zxid, before)
			}
		}
		c.ok(get("/a"), "ignored bytes")
		cluster.wantLogged("reconfig")
	})
}

// The server in this test has no SASL configuration.
func TestSASLAndUnknownOpcodesAreRejectedAndCloseTheConnection(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		for op, result := range map[opcode]code{opSASL: codeAuthFailed, opCheck: codeUnimplemented, 20: codeUnimplemented, -10: codeUnimplemented, 999: codeUnimplemented} {
			c := cluster.connect(0)
			c.send(encode(op, "", 0))
			m := c.wantResponse(result)
			if op == opSASL {
				c.wantBody(m, encode(nil)) // The Java client needs the null token.
			}
			c.wantClosed(lingerTime)
		}
		cluster.wantLogged("SASL")
	})
}

// A successful multi returns a result for each op. A failed one reports its first failure and applies nothing. A
// multiRead returns data or an error for each read, and ignores their watch flags.
func TestMultiAndMultiReadReportEachItem(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.wantBody(c.ok(multi(opMulti)), endOfItems)

		m := c.ok(multi(opMulti, create("/a", 0), encode(opCreateContainer, "/a/b", "", openACL, znode.Container), set("/a", "x"),
			encode(opCheck, "/a", 1), encode(opCheck, "/zookeeper", 0), del("/a/b")))
		item := func(op opcode) {
			t.Helper()
			if got, header := m.Bytes(9), encode(op, false, 0); string(got) != string(header) {
				t.Errorf("the header of the item with the opcode %d is %q, want %q", op, got, header)
			}
		}
		item(opCreate)
		want(t, "path", m.Text(), "/a")
		item(opCreate2)
		want(t, "path", m.Text(), "/a/b")
		want(t, "czxid", m.stat().Czxid, m.zxid)
		item(opSetData)
		want(t, "version", m.stat().Version, 1)
		item(opCheck)
		item(opCheck)
		item(opDelete)
		c.wantBody(m, endOfItems)

		// The first failure is reported, whether it is found when the request is parsed or when it is applied.
		c.wantBody(c.ok(multi(opMulti, create("/b", 0), encode(opCheck, "/a", 5), del("/a"))), failedItems(0, codeBadVersion, -2))
		c.wantBody(c.ok(multi(opMulti, create("bad", 0), del("/a"))), failedItems(codeBadArguments, -2))
		c.wantBody(c.ok(multi(opMulti, create("/b", 0), encode(opCreate, "/c", "", 0, 0), del("/a"))), failedItems(0, codeInvalidACL, -2))
		c.wantBody(c.ok(multi(opMulti, create("/a", 0), create("bad", 0))), failedItems(codeNodeExists, -2))
		c.expect(codeNoNode, get("/b"))

		m = c.ok(multi(opMultiRead, watching(opGetData, "/a"), get("/b"), encode(opGetChildren, "/", false)))
		item(opGetData)
		want(t, "data", m.Text(), "x")
		m.stat()
		c.wantBody(m, -1, false, codeNoNode, codeNoNode, opGetChildren, false, 0, []string{"a", "zookeeper"}, endOfItems)
		c.ok(del("/a"))
		c.wantEvents()
	})
}

// Clients always see the built-in /zookeeper, with its children config and quota. If another protocol creates znodes at
// those paths, reads do not change and no watch fires.
func TestSystemZnodesHideARealZookeeperZnode(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		c := cluster.connect(0)
		c.ok(opAddWatch, "/", 1)
		check := func() {
			t.Helper()
			m := c.ok(opGetChildren2, "/", false)
			want(t, "children of the root", m.names(), "zookeeper")
			want(t, "numChildren", m.stat().NumChildren, 1)
			want(t, "children of /zookeeper", c.ok(opGetChildren, "/zookeeper", false).names(), "config quota")
			want(t, "length of the config", c.ok(watching(opGetData, "/zookeeper/config")).Int(), 0)
			c.wantBody(c.ok(opGetACL, "/zookeeper/config"), 1, 1, "world", "anyone", make(encoded, 68))
			c.wantBody(c.ok(opGetEphemerals, "/"), 0)
			c.wantBody(c.ok(opGetAllChildrenNumber, "/"), 3)
			c.wantEvents()
		}
		check()
		cluster.write(znode.CreateOp(systemRootPath, "", 0), znode.CreateOp(systemRootPath.Child("config"), "server.1=elsewhere", 0))
		sameSession := &service.Caller{Session: &cluster.sessionOf(c).Key}
		must(cluster.members[0].service.Write(t.Context(), sameSession, "", znode.CreateOp(systemRootPath.Child("e"), "", znode.Ephemeral)))
		check()
		c.wantBody(c.ok(create("/zookeeper", znode.PersistentSequential)), "/zookeeper0000000001")
		c.ok(get("/zookeeper0000000001"))
	})
}

// widenVersion maps a client's 31-bit version to the matching 64-bit version that is nearest to the znode's current one.
func TestVersionsAreWidenedAcrossTheirWrapAround(t *testing.T) {
	const wrap = 1 << 31
	for _, c := range []struct {
		shown         int32
		current, want int64
	}{{5, 5, 5}, {4, wrap + 5, wrap + 4}, {0, wrap - 1, wrap}, {wrap - 1, wrap, wrap - 1}, {7, 3*wrap + 7, 3*wrap + 7}} {
		want(t, fmt.Sprintf("widenVersion(%d, %d)", c.shown, c.current), widenVersion(c.shown, c.current), c.want)
	}
}

// After 2³¹ − 1, a version is shown as 0 again, and a write can expect the version that is shown.
func TestConditionalWritesWorkAfterAVersionWrapsAround(t *testing.T) {
	withCluster(t, setup{}, func(t *testing.T, cluster *testCluster) {
		b := must(znode.NewImportBuilder(sourceZxid, nil, 0))
		for _, z := range []znode.ImportedZnode{
			{Path: znode.Root, Pzxid: 6, Created: 2, Children: 2},
			{Path: znode.MustPath("/acl"), Czxid: 5, Mzxid: 5, Pzxid: 5, Aversion: math.MaxInt32},
			{Path: znode.MustPath("/data"), Czxid: 6, Mzxid: 7, Pzxid: 6, Version: math.MaxInt32},
		} {
			if err := b.Add(&z); err != nil {
				t.Fatal(err)
			}
		}
		node := cluster.members[0].node
		must(node.Import(t.Context(), b.State(), false))
		c := cluster.connect(0)
		for _, write := range []encoded{encode(opSetData, "/data", ""), encode(opSetACL, "/acl", openACL)} {
			for _, version := range []int{math.MaxInt32, 0, 1} {
				c.ok(write, version)
				c.expect(codeBadVersion, write, version)
			}
		}
	})
}
