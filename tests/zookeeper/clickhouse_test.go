package zookeeper

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"holt/tests/zookeeper/zktest"
)

// retryPause is the delay after a failed request to a server, which keeps polling from overloading it.
const retryPause = 250 * time.Millisecond

// request sends a GET request, or a POST request if there is a body, and reports whether it succeeded.
func request(url, body string) (response string, ok bool) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err.Error(), false
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := (&http.Client{Timeout: zktest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return err.Error(), false
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return string(text), err == nil && res.StatusCode == http.StatusOK
}

// httpServer is a program that serves HTTP.
type httpServer struct {
	*zktest.Program
	url string
}

// awaitResponse repeats a request until it succeeds and its response contains want.
func (s httpServer) awaitResponse(path, body, want string) {
	s.Await(fmt.Sprintf("the response to %s %s contains %q", path, body, want), func() bool {
		response, ok := request(s.url+path, body)
		if ok = ok && strings.Contains(response, want); !ok {
			fmt.Fprintf(s.Log, "test: %s %s: %.300s\n", path, body, response)
			time.Sleep(retryPause)
		}
		return ok
	})
}

func splitAddr(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	return host, port
}

const clickHouseConfig = `<yandex>
	<logger><level>warning</level><console>1</console></logger>
	<listen_host>%[1]s</listen_host>
	<http_port>%[2]s</http_port>
	<tcp_port>%[3]s</tcp_port>
	<interserver_http_host>%[1]s</interserver_http_host>
	<interserver_http_port>%[4]s</interserver_http_port>
	<path>%[5]s/</path>
	<mark_cache_size>100000000</mark_cache_size>
	<users_config>users.xml</users_config>
	<zookeeper>%[6]s<session_timeout_ms>15000</session_timeout_ms></zookeeper>
</yandex>`

const clickHouseUsers = `<yandex>
	<profiles><default/></profiles>
	<quotas><default/></quotas>
	<users><default>
		<password/><profile>default</profile><quota>default</quota>
		<networks><ip>127.0.0.0/8</ip></networks>
	</default></users>
</yandex>`

func startClickHouse(t *testing.T, c *zktest.Cluster, name string) httpServer {
	var nodes strings.Builder
	for _, addr := range c.Addrs() {
		host, port := splitAddr(addr)
		fmt.Fprintf(&nodes, "<node><host>%s</host><port>%s</port></node>", host, port)
	}
	dir, addrs := t.TempDir(), zktest.FreeAddrs(t, 3)
	host, httpPort := splitAddr(addrs[0])
	_, nativePort := splitAddr(addrs[1])
	_, replicationPort := splitAddr(addrs[2])
	writeFile(t, dir, "users.xml", clickHouseUsers)
	config := writeFile(t, dir, "config.xml", fmt.Sprintf(clickHouseConfig, host, httpPort, nativePort, replicationPort, dir, nodes.String()))
	server := requireFile(t, "/usr/sbin/clickhouse-server", "clickhouse-server")
	return httpServer{c.Run("ClickHouse "+name, nil, server, "--config-file="+config), "http://" + addrs[0]}
}

// Two replicas accept inserts in turn. Every row reaches both exactly once, although each insert is sent to both.
func testClickHouse(t *testing.T, c *zktest.Cluster) {
	var replicas []httpServer
	for _, name := range []string{"first", "second"} {
		replica := startClickHouse(t, c, name)
		replica.awaitResponse("/", "CREATE TABLE numbers (n UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/numbers', '"+name+"') ORDER BY n", "")
		replicas = append(replicas, replica)
	}
	// The schema changes before the faults. Once ClickHouse 18 has lost a session, ALTER hangs, even with ZooKeeper.
	replicas[0].awaitResponse("/", "ALTER TABLE numbers ADD COLUMN added UInt8", "")
	replicas[1].awaitResponse("/", "DESCRIBE TABLE numbers", "added")

	rows := 0
	awaitRows := func() {
		for _, replica := range replicas {
			replica.awaitResponse("/", "SELECT count() AS rows, sum(n) AS sum FROM numbers FORMAT TSKV", fmt.Sprintf("rows=%d\tsum=%d\n", rows, rows*(rows+1)/2))
		}
	}
	c.Disrupt(freezeTime, func() {
		rows++
		insert := fmt.Sprintf("INSERT INTO numbers (n) VALUES (%d)", rows)
		replicas[rows%2].awaitResponse("/", insert, "")
		awaitRows()
		replicas[1-rows%2].awaitResponse("/", insert, "") // ClickHouse recognizes the duplicate by a znode.
		awaitRows()
	})

	for _, replica := range replicas {
		replica.awaitResponse("/", "DROP TABLE numbers", "")
	}
	awaitDeleted(t, c, "/clickhouse/numbers")
}
