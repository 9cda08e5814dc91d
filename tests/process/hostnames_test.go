package process

import (
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// freeWildcardPort returns a port that is free on all addresses. It is below the ephemeral range, so that no outgoing
// connection takes it before a member listens.
func freeWildcardPort(t *testing.T) int {
	t.Helper()
	for range 100 {
		port := 16000 + rand.IntN(16000)
		l, err := net.Listen("tcp", fmt.Sprintf("0.0.0.0:%d", port))
		if err != nil {
			continue
		}
		l.Close()
		return port
	}
	t.Fatal("no port is free")
	return 0
}

// HOLT_CLUSTER can list host names that differ from the listen addresses. Every member accepts writes, and a restarted
// follower reconnects.
func TestMembersAreKnownByHostName(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	var list []string
	for _, m := range c.Members {
		port := freeWildcardPort(t)
		m.Env["HOLT_RAFT_ADDR"] = fmt.Sprintf("0.0.0.0:%d", port)
		list = append(list, fmt.Sprintf("%s=localhost:%d=%s", m.Name, port, m.URL))
	}
	for _, m := range c.Members {
		m.Env["HOLT_CLUSTER"] = strings.Join(list, ",")
	}
	c.Start()
	for i, m := range c.Members {
		if _, err := c.Client(i).Put(t.Context(), "/by-"+m.Name, []byte("x"), client.CreateOnly()); err != nil {
			t.Errorf("a write through member %s failed: %v", m.Name, err)
		}
	}
	follower := c.Followers()[0]
	follower.Kill()
	follower.Start().Ready()
	c.Equal()
}

// After the members' host names stop resolving and the leader is killed, the other two still elect a leader and accept a
// write. The election needs new connections between them.
func TestALeaderIsReplacedWhileNamesDoNotResolve(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	script := fmt.Sprintf(`set -e
PATH=%s:$PATH
echo '127.0.0.1 m1.test m2.test m3.test' >hosts
echo 'hosts: files' >nsswitch.conf
mount --bind hosts /etc/hosts
mount --bind nsswitch.conf /etc/nsswitch.conf
list=m1=m1.test:7101=http://127.0.0.1:7001,m2=m2.test:7102=http://127.0.0.1:7002,m3=m3.test:7103=http://127.0.0.1:7003
for i in 1 2 3; do
	HOLT_CLUSTER=$list HOLT_PEER_SECRET=a-secret-of-this-test HOLT_NAME=m$i HOLT_DATA_DIR=m$i \
		HOLT_HTTP_ADDR=127.0.0.1:700$i HOLT_RAFT_ADDR=127.0.0.1:710$i holt serve &
	pid[i]=$!
done
for i in 1 2 3; do
	until curl -s "127.0.0.1:700$i/metrics" | grep -q '^holt_peers_connected 2'; do sleep 0.2; done
done
export HOLT_ENDPOINTS=http://127.0.0.1:7001,http://127.0.0.1:7002,http://127.0.0.1:7003
holt cluster init --timeout 2m
until holt set /before x; do sleep 0.2; done
: >hosts
sleep 6 # Go caches the file for five seconds.
until leader=$(holt cluster --json | jq -er '.leader | select(. != "")'); do sleep 0.2; done
kill -9 "${pid[${leader#m}]}"
until holt set /after x; do sleep 0.2; done
`, filepath.Dir(bin.Path))
	if status := bin.Shell(t, harness.NewLog(t, "script"), t.TempDir(), script).Exit(harness.SettleTime); status != 0 {
		t.Errorf("the script that kills the leader while names do not resolve exited with status %d, want 0", status)
	}
}
