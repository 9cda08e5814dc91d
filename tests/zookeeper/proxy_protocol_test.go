package zookeeper

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
)

// dialWithHeader returns a dialer that begins each connection as a load balancer does for the given client.
func dialWithHeader(client string) zk.Dialer {
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		conn, err := net.DialTimeout(network, address, timeout)
		if err == nil {
			_, err = fmt.Fprintf(conn, "PROXY TCP4 %s 192.0.2.100 50000 2181\r\n", client)
		}
		return conn, err
	}
}

// exchangeWithHeader sends a request behind a header and returns the whole response.
func exchangeWithHeader(t *testing.T, addr, client, request string) string {
	t.Helper()
	conn, err := dialWithHeader(client)("tcp", addr, zktest.Patience)
	check(t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(zktest.Patience))
	io.WriteString(conn, request)
	response, _ := io.ReadAll(conn) // The caller checks the text.
	return string(response)
}

// The ZooKeeper and HTTP ports match ip ACLs against the address in a PROXY header. The response to cons shows that
// address, and the session timeout capped at the configured maximum.
func TestBothPortsSeeTheClientBehindALoadBalancer(t *testing.T) {
	t.Parallel()
	env := harness.Env{"HOLT_PROXY_PROTOCOL": "true", "HOLT_TRUSTED_PROXIES": "127.0.0.0/8", "HOLT_ZOOKEEPER_WORDS": "*",
		"HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX": "2m"}
	member := zktest.Start(t, bin, 1, env).Members[0] // This has used both ports without a header.
	conn, _, err := zk.Connect([]string{zktest.Addr(member)}, time.Hour, zk.WithDialer(dialWithHeader("192.0.2.1")), zk.WithLogInfo(false))
	check(t, err)
	defer conn.Close()
	_, err = conn.Create("/mine", nil, 0, []zk.ACL{{Scheme: "ip", ID: "192.0.2.1", Perms: zk.PermAll}})
	check(t, err)
	_, _, err = conn.Get("/mine")
	if err != nil {
		t.Fatalf("Get(/mine) = %v, want success, because its ip ACL names the address in the PROXY header", err)
	}
	if cons := zktest.Word(zktest.Addr(member), "cons"); !strings.Contains(cons, " /192.0.2.1:50000[1]") || !strings.Contains(cons, ",to=120000,") {
		t.Errorf("cons responded with:\n%s\nwant the client address 192.0.2.1:50000 and the capped timeout to=120000", cons)
	}

	host := strings.TrimPrefix(member.URL, "http://")
	request := "GET /v1/znodes/mine HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n"
	for client, status := range map[string]string{"192.0.2.1": "200", "192.0.2.2": "403"} {
		if response := exchangeWithHeader(t, host, client, request); !strings.HasPrefix(response, "HTTP/1.1 "+status) {
			t.Errorf("the client %s got %.40q, want the status %s", client, response, status)
		}
	}
}

func TestAPROXYHeaderFromAnUntrustedAddressIsRejected(t *testing.T) {
	t.Parallel()
	member := zktest.Start(t, bin, 1, harness.Env{"HOLT_PROXY_PROTOCOL": "true", "HOLT_TRUSTED_PROXIES": "192.0.2.100"}).Members[0]
	if response := exchangeWithHeader(t, zktest.Addr(member), "192.0.2.1", "ruok"); response != "" {
		t.Errorf("the ZooKeeper port responded to an untrusted PROXY header with %q, want no response", response)
	}
	host := strings.TrimPrefix(member.URL, "http://")
	if response := exchangeWithHeader(t, host, "192.0.2.1", "GET /readyz HTTP/1.0\r\n\r\n"); strings.Contains(response, " 200 ") {
		t.Errorf("the HTTP port responded to an untrusted PROXY header with %.40q, want a rejection", response)
	}
}
