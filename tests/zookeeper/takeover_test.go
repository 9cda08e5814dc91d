package zookeeper

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"holt/tests/ensemble"
	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// takeover is a ZooKeeper ensemble, and a holt cluster that waits to take over its addresses.
type takeover struct {
	*zktest.Cluster
	t       testing.TB
	servers []*ensemble.Server
}

// prepareTakeover starts one member beside each server.
func prepareTakeover(t testing.TB, servers ...*ensemble.Server) *takeover {
	c := zktest.New(t, bin, bin.NewCluster(t, len(servers), harness.Env{"HOLT_ZOOKEEPER_AWAIT_IMPORT": "true"}))
	for i, m := range c.Members {
		m.Env["HOLT_ZOOKEEPER_ADDR"] = servers[i].Addr
	}
	c.Start()
	harness.Eventually(t, zktest.Patience, "the cluster is at version 9", func() bool {
		status, err := c.Client(0).Cluster(t.Context())
		return err == nil && status.ClusterVersion >= 9
	})
	return &takeover{c, t, servers}
}

// runImport runs holt import --exact on the zoo.cfg of every server, and returns its output.
func (x *takeover) runImport(flags ...string) string {
	x.t.Helper()
	args := append([]string{"import", "/", "--exact", "--endpoints", x.Members[0].URL, "--timeout", zktest.Patience.String()}, flags...)
	for _, s := range x.servers {
		args = append(args, "--from-zookeeper", s.Config)
	}
	out, err := bin.Command(x.t.Context(), args...).CombinedOutput()
	if err != nil {
		x.t.Fatalf("the import failed: %v\n%s", err, out)
	}
	return string(out)
}

// switchOver kills the servers, imports their files and waits until every member serves.
func (x *takeover) switchOver() {
	x.t.Helper()
	for _, s := range x.servers {
		s.Kill()
		if response := zktest.Word(s.Addr, "ruok"); response != "" {
			x.t.Errorf("before the import, holt responded to ruok with %q, want no response", response)
		}
	}
	x.t.Log(x.runImport())
	for _, m := range x.Members {
		zktest.AwaitServing(x.t, m)
	}
}

// A kazoo lock and a Curator leader latch keep their holders and waiters when holt replaces three ZooKeeper servers,
// and when holt's leader restarts. After a release, each passes to a waiter.
func TestLocksAndLeadersSurviveATakeover(t *testing.T) {
	tier.Long(t)
	requireKazoo(t)
	x := prepareTakeover(t, ensemble.NewQuorum(t, 3).Start().Servers...)
	programs := []*zktest.Program{
		x.Run("kazoo", nil, python, "-u", testdata("takeover.py"), x.ConnectString()),
		x.Run("Curator", []string{"JDK_JAVA_OPTIONS=" + javaFlags}, "java", "-cp", curatorClassPath(t), testdata("Takeover.java"), x.ConnectString()),
	}
	for _, p := range programs {
		p.Expect("ready")
	}
	t.Log(x.runImport("--dry-run"))
	x.switchOver()
	for _, p := range programs {
		p.Ask("check", "unchanged")
	}
	// The imported sessions behave like any others when members fail.
	zktest.AwaitServing(t, x.Leader().Restart())
	for _, p := range programs {
		p.Ask("check", "unchanged")
		p.Ask("release", "passed")
	}
}

// childOwners returns the session that owns each child of a path.
func (x *takeover) childOwners(path string) map[string]int64 {
	x.t.Helper()
	conn := zktest.Connect(x.t, roomyTimeout, x.Addrs()...)
	defer conn.Close()
	names, _, err := conn.Children(path)
	if err != nil || len(names) == 0 {
		x.t.Fatalf("Children(%s) = %q, %v, want at least one child", path, names, err)
	}
	owners := map[string]int64{}
	for _, name := range names {
		_, stat, err := conn.Exists(path + "/" + name)
		if err != nil {
			x.t.Fatalf("Exists(%s/%s) failed: %v", path, name, err)
		}
		owners[name] = stat.EphemeralOwner
	}
	return owners
}

// When holt replaces their ZooKeeper servers, two SolrCloud nodes keep their sessions, continue to replicate a
// collection, and can create another.
func TestSolrContinuesAfterATakeover(t *testing.T) {
	tier.Long(t)
	const collections = "/admin/collections?action="
	x := prepareTakeover(t, ensemble.NewQuorum(t, 3).Start().Servers...)
	first := startSolr(t, x.Cluster, "first")
	first.awaitResponse(collections+"LIST", "", "collections")
	second := startSolr(t, x.Cluster, "second")
	second.awaitResponse(collections+"LIST", "", "collections")
	first.awaitResponse(collections+"CREATE&name=books&numShards=1&replicationFactor=2&waitForFinalState=true", "", "success")
	index := func(documents int) {
		first.awaitResponse("/books/update?commit=true", fmt.Sprintf(`[{"id":"%d"}]`, documents), "")
		for _, node := range []httpServer{first, second} {
			node.awaitResponse("/books/select?q=*:*&rows=0&distrib=false", "", fmt.Sprintf(`"numFound":%d,`, documents))
		}
	}
	index(1)
	before := x.childOwners("/solr/live_nodes")
	x.switchOver()
	switched := time.Now()
	index(2)
	// The overseer learns of this request through a watch that it set on ZooKeeper.
	second.awaitResponse(collections+"CREATE&name=films&numShards=1&replicationFactor=2", "", "success")
	t.Logf("Solr indexed a document and created a collection within %v of the switch", time.Since(switched))
	if after := x.childOwners("/solr/live_nodes"); len(after) != 2 || !maps.Equal(after, before) {
		t.Errorf("after the takeover, the live nodes have the sessions %v, want two nodes with the earlier sessions %v", after, before)
	}
}

// When holt replaces their ZooKeeper servers, two ClickHouse replicas continue without a restart, and still recognize
// an earlier insert as a duplicate. ClickHouse never resumes a session, so each replica opens a new one and replaces
// its own ephemeral znodes.
func TestClickHouseContinuesAfterATakeover(t *testing.T) {
	tier.Long(t)
	x := prepareTakeover(t, ensemble.NewQuorum(t, 3).Start().Servers...)
	var replicas []httpServer
	for _, name := range []string{"first", "second"} {
		replica := startClickHouse(t, x.Cluster, name)
		replica.awaitResponse("/", "CREATE TABLE numbers (n UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/numbers', '"+name+"') ORDER BY n", "")
		replicas = append(replicas, replica)
	}
	insert := func(replica, n int, want string) {
		replicas[replica].awaitResponse("/", fmt.Sprintf("INSERT INTO numbers VALUES (%d)", n), "")
		for _, r := range replicas {
			r.awaitResponse("/", "SELECT count() AS rows, sum(n) AS sum FROM numbers FORMAT TSKV", want)
		}
	}
	insert(0, 1, "rows=1\tsum=1\n")
	x.switchOver()
	insert(1, 1, "rows=1\tsum=1\n")
	insert(1, 2, "rows=2\tsum=3\n")
	insert(0, 3, "rows=3\tsum=6\n")
}
