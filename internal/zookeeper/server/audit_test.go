package server

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"holt/internal/service"
	"holt/internal/service/audit"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// A create, a denied read and a failed login on the ZooKeeper port each produce one audit record, without passwords or data.
func TestAuditLogRecordsZooKeeperClients(t *testing.T) {
	var output testutil.Buffer
	var log *audit.Log
	audited := setup{service: func(cfg *service.Config) {
		log = audit.New(audit.Config{Destination: &output, Logger: slog.New(slog.DiscardHandler)})
		cfg.Audit = log
	}}
	withCluster(t, audited, func(t *testing.T, cluster *testCluster) {
		defer log.Close()
		const all = 31
		root, stranger := cluster.connect(0), cluster.connect(0)
		root.ok(auth("root:secret"))
		root.ok(opCreate, "/a", "secret", 1, all, "ip", "198.51.100.1", znode.Persistent)
		stranger.expect(codeNoAuth, get("/a"))
		stranger.expect(codeAuthFailed, auth("root:not the secret"))
	})
	for _, want := range []string{
		`"user":"root".*"protocol":"zookeeper".*"op":"create","paths":\["/a"\],"result":"ok"`,
		`"op":"read","paths":\["/a"\].*"result":"no_auth"`,
		`"unverified_user":"root".*"op":"login".*"result":"auth_failed"`,
	} {
		if n := len(regexp.MustCompile(want).FindAllString(output.String(), -1)); n != 1 || strings.Contains(output.String(), "secret") {
			t.Errorf("%d lines match %s, want one line and no secret in:\n%s", n, want, output.String())
		}
	}
}
