package zookeeper

import (
	"testing"

	"github.com/go-zookeeper/zk"

	"holt/tests/ensemble"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// ACL entries with the scheme sasl are unchanged after an import from a live ZooKeeper or from its files, also with
// --preserve or --exact, and after an export back to ZooKeeper.
func TestMigrationsKeepSASLEntries(t *testing.T) {
	tier.Long(t)
	entries := []zk.ACL{
		{Perms: zk.PermAll, Scheme: "sasl", ID: "hdfs/nn1.example.com@EXAMPLE.COM"},
		{Perms: zk.PermWrite, Scheme: "sasl", ID: "kafka"},
		{Perms: zk.PermRead, Scheme: "world", ID: "anyone"},
	}
	requireEntries := func(t *testing.T, conn *zk.Conn) {
		t.Helper()
		if got, _, err := conn.GetACL("/secured"); formatACL(got) != formatACL(entries) {
			t.Errorf("the ACL is %v (%v), want %v", got, err, entries)
		}
	}
	source := ensemble.Start(t, "zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	_, err := source.Client().Create("/secured", nil, 0, entries)
	check(t, err)
	files := source.Copy()
	for name, flags := range map[string][]string{
		"live": {source.Addr}, "live with --preserve": {source.Addr, "--preserve"},
		"files": {files}, "files with --preserve": {files, "--preserve"}, "files with --exact": {files, "--exact"},
	} {
		t.Run(name, func(t *testing.T) {
			c, cli := startWithSuperuser(t, 1, nil)
			cli.run(0, append([]string{"import", "/", "--from-zookeeper"}, flags...)...)
			requireEntries(t, zktest.Connect(t, roomyTimeout, c.Addrs()...))

			dir := t.TempDir()
			back := newQuorumFor(t, cli.run(0, "export", "--to-zookeeper", dir))
			installExport(t, dir, back.Servers...)
			back.Start()
			requireEntries(t, back.Servers[0].Client())
		})
	}
}
