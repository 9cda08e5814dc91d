package zookeeper

import (
	"fmt"
	"path/filepath"
	"testing"

	"holt/tests/zookeeper/zktest"
)

func startSolr(t *testing.T, c *zktest.Cluster, name string) httpServer {
	script := requireFile(t, filepath.Join(bin.Root, ".cache/solr/libexec/apache-solr/bin/solr"), "apache-solr")
	dir, addr := t.TempDir(), zktest.FreeAddrs(t, 1)[0]
	host, port := splitAddr(addr)
	env := []string{
		"ZK_HOST=" + c.ConnectString() + "/solr", "ZK_CREATE_CHROOT=true", "ZK_CLIENT_TIMEOUT=15000",
		"SOLR_HOST=" + host, "SOLR_JETTY_HOST=" + host, "SOLR_PORT=" + port, "STOP_PORT=-1",
		"SOLR_LOGS_DIR=" + dir + "/logs", "SOLR_PID_DIR=" + dir, "SOLR_ULIMIT_CHECKS=false",
		"SOLR_HEAP=512m", "GC_TUNE=-XX:+UseSerialGC -XX:TieredStopAtLevel=1",
	}
	return httpServer{c.Run("Solr "+name, env, script, "start", "--foreground", "--force", "--solr-home", dir), "http://" + addr + "/solr"}
}

// Two SolrCloud nodes replicate a collection while members fail. When the node that is both the overseer and the shard's
// leader dies together with holt's leader, the other node takes over.
func testSolr(t *testing.T, c *zktest.Cluster) {
	const collections = "/admin/collections?action="
	first := startSolr(t, c, "first")
	first.awaitResponse(collections+"LIST", "", "collections")
	first.awaitResponse(collections+"CREATE&name=books&numShards=1&replicationFactor=1", "", "success")
	second := startSolr(t, c, "second")
	second.awaitResponse(collections+"LIST", "", "books")
	second.awaitResponse(collections+"ADDREPLICA&collection=books&shard=shard1&waitForFinalState=true", "", "success")
	first.awaitResponse("/admin/zookeeper/status", "", `"status":"green"`)

	documents := 0
	index := func(nodes ...httpServer) {
		documents++
		nodes[documents%len(nodes)].awaitResponse("/books/update?commit=true", fmt.Sprintf(`[{"id":"%d"}]`, documents), "")
		for _, node := range nodes {
			node.awaitResponse("/books/select?q=*:*&rows=0&distrib=false", "", fmt.Sprintf(`"numFound":%d,`, documents))
		}
	}
	c.Disrupt(freezeTime, func() { index(first, second) })
	if first.Log.Has("session", "expired") || second.Log.Has("session", "expired") {
		t.Fatalf("during the faults of single members, the session expired on the first Solr node: %t, on the second: %t, want neither",
			first.Log.Has("session", "expired"), second.Log.Has("session", "expired"))
	}

	first.Kill()
	c.Leader().Kill()
	index(second)
	second.awaitResponse(collections+"CREATE&name=films&numShards=1&replicationFactor=1", "", "success")
}
