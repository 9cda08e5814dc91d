package zookeeper

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// holt import --exact is refused while another process holds a member's ZooKeeper port, even if the command never
// connects to that member. If the member is down, the import succeeds with a warning. The member then finds its port in
// use, and leaves it closed until the next import, even after a restart with the port free. The test also checks that a
// dry run warns of a low session timeout limit and of a policy, and that anonymous callers cannot read the members'
// port settings.
func TestAnImportChecksEveryMemberAndNeverTakesAPortLater(t *testing.T) {
	t.Parallel()
	c := zktest.New(t, bin, bin.NewCluster(t, 3, harness.Env{"HOLT_ZOOKEEPER_AWAIT_IMPORT": "true", "HOLT_SUPER": rootDigest}))
	last := c.Members[2]
	last.Env["HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX"] = "2s"
	server, err := net.Listen("tcp", zktest.Addr(last))
	check(t, err)
	defer server.Close()
	c.Start()
	harness.Eventually(t, zktest.Patience, "the cluster is at version 9", func() bool {
		status, err := c.Client(0).Cluster(t.Context())
		return err == nil && status.ClusterVersion >= 9
	})
	if _, err := c.Client(0).ZooKeeperPorts(t.Context()); err == nil {
		t.Error("ZooKeeperPorts() succeeded for an anonymous caller, want an error")
	}
	cli := newSuperuserCLI(t)
	cli.env = append(cli.env, "HOLT_ENDPOINTS="+c.Members[0].URL)
	files := filepath.Join(bin.Root, "cmd/holt/testdata/zookeeper-exact")
	importFiles := func(status int, flags ...string) string {
		return cli.run(status, append([]string{"import", "/", "--exact", "--allow-missing", "--from-zookeeper", files}, flags...)...)
	}
	cli.run(0, "policy", "set", "/", "group:superusers:cdrwa")
	requireText(t, importFiles(0, "--dry-run"), fmt.Sprintf("member %s allows only timeouts", last.Name), `the policy on "/"`)
	requireText(t, importFiles(7), zktest.Addr(last), "in use by another process")
	requireText(t, cli.run(0, "status"), "awaiting data") // The refused import has written no znode.

	last.Kill()
	cli.run(0, "policy", "rm", "/") // This waits for a leader.
	requireText(t, importFiles(0), last.Name+" could not be checked")
	startAndAwaitRefusal := func() {
		const refusal = "cannot open the ZooKeeper port"
		before := strings.Count(last.Log.String(), refusal)
		last.Start()
		harness.Eventually(t, zktest.Patience, "the member logs that it cannot open the port", func() bool { return strings.Count(last.Log.String(), refusal) > before })
	}
	startAndAwaitRefusal()
	check(t, server.Close())
	last.Kill()
	startAndAwaitRefusal()
	if response := zktest.Word(zktest.Addr(last), "ruok"); response == "imok" {
		t.Fatal("after a restart with its port free, the member responds to ruok, want the port closed until the next import")
	}
	importFiles(0, "--replace")
	zktest.AwaitServing(t, last)
}
