package clients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// An access is a way for a driver to reach the members. open returns the driver's endpoints.
type access struct {
	name string
	open func(d *driver, addresses []string) string
}

var (
	memberList  = access{"list", func(_ *driver, addresses []string) string { return strings.Join(addresses, ",") }}
	tcpBalancer = access{"balancer", openBalancer}
	dnsName     = access{"name", openName}
	nginx       = access{"nginx", func(d *driver, addresses []string) string {
		const frame = `daemon off; master_process off; pid nginx.pid; error_log stderr warn; events {}
			http { access_log off; client_body_temp_path b; proxy_temp_path p; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s; %s }`
		return openProxy(d.t, "nginx", frame, addresses, "-e", "stderr", "-p", ".", "-c", "conf")
	}}
	haproxy = access{"haproxy", func(d *driver, addresses []string) string {
		return openProxy(d.t, "HAProxy", "%s\n", addresses, "-db", "-f", "conf")
	}}
)

// openBalancer starts a balancer that leaves open connections alone, as a Kubernetes Service does. New ones go to the first
// member until d.spread is set, and then to each member in turn, regardless of its health.
func openBalancer(d *driver, addresses []string) string {
	var turn atomic.Int64
	target := func() string {
		if !d.spread.Load() {
			return addresses[0]
		}
		return addresses[int(turn.Add(1))%len(addresses)]
	}
	return testutil.Relay{Target: target}.Start(d.t, "127.0.0.1:0")
}

// openName gives the driver a name with an address for each member. Resolvers sort addresses, so the members are assigned
// to them in the order of first use.
func openName(d *driver, addresses []string) string {
	var used atomic.Int64
	var hosts strings.Builder
	port := "0"
	for range addresses {
		host, _, _ := net.SplitHostPort(bin.NewMember(d.t, "name").HTTPAddr)
		target := sync.OnceValue(func() string { return addresses[used.Add(1)-1] })
		_, port, _ = net.SplitHostPort(testutil.Relay{Target: target}.Start(d.t, net.JoinHostPort(host, port)))
		fmt.Fprintln(&hosts, host, "holt.test")
	}
	d.hosts = filepath.Join(d.t.TempDir(), "hosts")
	check(d.t, os.WriteFile(d.hosts, []byte(hosts.String()), 0o644))
	return "holt.test:" + port
}

// openProxy runs a proxy with the settings below a heading of the manual, but without TLS.
func openProxy(t *testing.T, heading, frame string, addresses []string, args ...string) string {
	t.Helper()
	program := filepath.Join(bin.Root, ".cache", "bin", strings.ToLower(heading))
	needs.Program(t, program)
	_, settings, _ := strings.Cut(readPage(t, "operations/proxies.md"), "\n## "+heading+"\n\n")
	settings, _, _ = strings.Cut(settings, "\n\n")
	address := bin.NewMember(t, heading).HTTPAddr
	settings = strings.NewReplacer("m1:7070", addresses[0], "m2:7070", addresses[1], "m3:7070", addresses[2],
		"443 ssl http2", address, ":443 ssl crt both.pem alpn h2,http/1.1", address).Replace(settings)
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = t.TempDir()
	cmd.Stderr = harness.NewLog(t, heading)
	check(t, os.WriteFile(filepath.Join(cmd.Dir, "conf"), fmt.Appendf(nil, frame, settings), 0o600))
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // It reports that the proxy was killed.
	_, err := harness.NewClient(t, address).Sync(t.Context())
	check(t, err)
	return address
}

// awaitValue waits until the driver's live value has the given data and status.
func (d *driver) awaitValue(data, status string) {
	d.t.Helper()
	harness.EventuallyObserved(d.t, 2*time.Minute, fmt.Sprintf("the value of %s is %.100s and %s", d.name, data, status), func() (any, bool) {
		values := d.printed("value")
		return describeLast(values), len(values) > 0 && slices.Equal(values[len(values)-1], []string{data, status})
	})
}

func put(t testing.TB, c *client.Client, path, data string) {
	t.Helper()
	_, err := c.Put(t.Context(), path, []byte(data), client.Any())
	requireSuccess(t, "writing "+path, err)
}

// testFollowerFails fails the follower to which the clients have their connections. Each client must keep its session and
// its position in a lock queue, and see a new value.
func testFollowerFails(t *testing.T, disrupt disruption, ways ...access) {
	requirePackages(t)
	cluster := bin.NewSplit(t, 3, nil).Start()
	members := append(cluster.Followers(), cluster.Leader())
	c := harness.NewClient(t, members[1].URL, members[2].URL)
	create(t, c, "/burst")
	put(t, c, "/config", "old")
	cluster.Equal()
	rival := openSession(t, c)
	const burst = 8 // Concurrent calls leave idle connections behind.
	const sessionTimeout = 20 * time.Second
	var drivers []*driver
	for _, way := range ways {
		for _, language := range languages {
			d := startDriverVia(t, way, language, members, 15*time.Second, sessionTimeout)
			drivers = append(drivers, d)
			_, err := rival.Lock(t.Context(), "/lock-"+d.name, client.LockOptions{})
			check(t, err)
			d.send("live", "/config")
		}
	}
	for _, d := range drivers {
		d.awaitValue("old", "current")
		d.send("session", "/"+d.name)
		d.send("lock", "/lock-"+d.name)
		for range burst {
			d.send("append", "/burst")
		}
	}
	tokens := map[*driver]uint64{}
	for _, d := range drivers {
		d.await("session", 1)
		d.await("appended", burst)
		tokens[d] = awaitWaiter(t, members[2], "/lock-"+d.name).FencingToken
		d.spread.Store(true)
	}

	disrupt.begin(cluster, members[0])
	began := time.Now()
	put(t, c, "/config", "new")
	check(t, rival.Close(t.Context()))
	for _, d := range drivers {
		d.awaitValue("new", "current")
		harness.Eventually(t, 3*time.Minute, d.name+" has stopped waiting", func() bool { return len(d.printed("held"))+len(d.printed("failed")) > 0 })
		if token := number(t, d.await("held", 1)[0]); uint64(token) != tokens[d] {
			t.Errorf("%s holds the lock with token %d, but it queued with %d", d.name, token, tokens[d])
		}
		t.Logf("%s had the value and the lock within %v", d.name, time.Since(began).Round(time.Second))
	}
	time.Sleep(harness.Size(1, time.Duration(3))*sessionTimeout - time.Since(began))
	for _, d := range drivers {
		if len(d.printed("expired"))+len(d.printed("lost")) > 0 {
			t.Errorf("%s reported the expired sessions %q and the lost locks %q, want none while a quorum is reachable", d.name, d.printed("expired"), d.printed("lost"))
		}
	}
}

// Clients whose only endpoint is a TCP balancer or a DNS name keep their sessions, lock queue positions and live values when
// a follower is partitioned.
func TestOneAddressSurvivesAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	testFollowerFails(t, cutOff, tcpBalancer, dnsName)
}

// A client keeps its session when three of its four addresses stop responding, although the session timeout leaves time
// for only three renewal attempts in sequence. This happens when several members fail together, or when other requests
// keep moving the client back to a frozen member.
func TestARenewalTriesEveryAddress(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewCluster(t, 1, nil).Start()
	var drivers []*driver
	for _, way := range []access{memberList, dnsName} {
		drivers = append(drivers, startDrivers(t, way, slices.Repeat(cluster.Members, 4), callTimeout, steadySession)...)
	}
	for _, d := range drivers {
		d.send("session", "/"+d.name)
		d.await("session", 1)
		d.proxies[:3].set(silent)
	}
	time.Sleep(steadySession + time.Second)
	for _, d := range drivers {
		if _, err := cluster.Client(0).Stat(t.Context(), "/"+d.name, client.Linearizable); err != nil || len(d.printed("expired")) > 0 {
			t.Errorf("%s: with one working address, Stat() of its ephemeral znode = %v after %d session expiries, want nil and 0", d.name, err, len(d.printed("expired")))
		}
	}
}

// Clients keep their sessions, lock queue positions and live values when the follower that they use is killed, frozen
// or partitioned. They reach the cluster through a member list, a TCP balancer, a DNS name, nginx or HAProxy.
func TestEveryAccessSurvivesAFailedFollower(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, disrupt := range []disruption{kill, freeze, cutOff} {
		t.Run(disrupt.name, func(t *testing.T) {
			testFollowerFails(t, disrupt, memberList, tcpBalancer, dnsName, nginx, haproxy)
		})
	}
}
