package process

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// startZooKeeperBalancer runs HAProxy with the settings of the manual, and returns its address.
func startZooKeeperBalancer(t *testing.T, c *zktest.Cluster) string {
	t.Helper()
	program, addr := filepath.Join(bin.Root, ".cache/bin/haproxy"), zktest.FreeAddrs(t, 1)[0]
	needs.Program(t, program)
	changes := []string{"bind :2181", "bind " + addr}
	for i, m := range c.Members {
		host, port, _ := net.SplitHostPort(m.HTTPAddr) // The harness gives the two ports different addresses.
		changes = append(changes, fmt.Sprintf("m%d:2181 port 7070", i+1), fmt.Sprintf("%s addr %s port %s", zktest.Addr(m), host, port))
	}
	file := filepath.Join(t.TempDir(), "conf")
	write(t, file, []byte(strings.NewReplacer(changes...).Replace(proxySettings(t, "The ZooKeeper port"))+"\n"))
	bin.StartProgram(t, nil, program, "-db", "-f", file)
	harness.EventuallyObserved(t, harness.ReadyTime, "isro through the balancer returns rw", func() (any, bool) {
		reply := zktest.Word(addr, "isro")
		return reply, reply == "rw"
	})
	return addr
}

// A ZooKeeper client connects through HAProxy with the settings of docs/operations/load-balancers.md. Its session, ephemeral znode and
// watch survive the isolation of the member that serves it, and then the kill of the next one. The PROXY protocol
// passes on the client's address for an ip ACL.
func TestAZooKeeperClientKeepsItsSessionBehindTheManualsBalancer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := bin.NewSplit(t, 3, harness.Env{"HOLT_PROXY_PROTOCOL": "true", "HOLT_TRUSTED_PROXIES": "127.0.0.1/32"})
	c := zktest.New(t, bin, s.Cluster)
	s.Start()
	const clientIP = "127.0.0.77"
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		return (&net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: net.ParseIP(clientIP)}}).Dial(network, address)
	}
	addr := startZooKeeperBalancer(t, c)
	conn, _, err := zk.Connect([]string{addr}, 5*time.Minute, zk.WithDialer(dial), zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	harness.Eventually(t, harness.SettleTime, "the ephemeral znode is created", func() bool {
		_, err := conn.Create("/mine", nil, zk.FlagEphemeral, []zk.ACL{{Scheme: "ip", ID: clientIP, Perms: zk.PermAll}})
		return err == nil || err == zk.ErrNodeExists //nolint:errorlint // The library does not wrap its errors.
	})
	session := conn.SessionID()
	_, _, created, err := conn.ExistsW("/signal")
	if err != nil {
		t.Fatalf("setting a watch through the balancer failed: %v, want it to succeed", err)
	}
	serving := func() *harness.Member {
		at := -1
		harness.EventuallyObserved(t, harness.SettleTime, "the client reads its znode through a member", func() (any, bool) {
			_, _, err := conn.Get("/mine") // The ACL admits only the client's own address.
			at = slices.IndexFunc(c.Members, func(m *harness.Member) bool { return m.Metric("holt_zookeeper_sessions") == 1 })
			return fmt.Sprintf("read error: %v, a member has the session: %t", err, at >= 0), err == nil && at >= 0
		})
		return c.Members[at]
	}

	isolated := serving()
	s.Isolate(isolated)
	harness.Eventually(t, harness.SettleTime, "the isolated member drops the client", func() bool {
		return isolated.Sum(`holt_zookeeper_disconnects_total\{reason="unavailable"\}`) > 0
	})
	harness.Eventually(t, harness.SettleTime, "the balancer avoids the isolated member", func() bool {
		return !slices.ContainsFunc(make([]int, 10), func(int) bool { return zktest.Word(addr, "isro") != "rw" })
	})
	serving()
	s.Heal()
	isolated.Ready()
	serving().Kill()
	awaitWrite(t, serving(), "/signal")
	select {
	case event := <-created:
		if event.Type != zk.EventNodeCreated || conn.SessionID() != session {
			t.Errorf("the watch on /signal delivered %+v in session %d, want its creation in session %d", event, conn.SessionID(), session)
		}
	case <-time.After(harness.SettleTime):
		t.Error("the watch did not fire after /signal was created")
	}
}
