// Package zktest runs holt clusters that serve ZooKeeper's client protocol, and programs that use them. It builds on
// package harness. Package ensemble runs a real ZooKeeper server for comparison.
//
// Everything listens on loopback, and no process outlives its test.
package zktest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/harness"
)

// Patience limits every wait for a client or a program. It allows for a heavily loaded machine.
const Patience = 3 * time.Minute

// wordTime limits the exchange of one four-letter word.
const wordTime = 5 * time.Second

// Cluster is a holt cluster whose members have a ZooKeeper port. A member keeps its port when it is restarted.
type Cluster struct {
	*harness.Cluster

	t   testing.TB
	bin *harness.Binary
}

// Start starts n members with the additional variables in env, and waits until each accepts ZooKeeper sessions.
func Start(t testing.TB, bin *harness.Binary, n int, env harness.Env) *Cluster {
	t.Helper()
	c := New(t, bin, bin.NewCluster(t, n, env))
	c.Start()
	for _, m := range c.Members {
		AwaitServing(t, m)
	}
	return c
}

// New gives a ZooKeeper port to each member of an unstarted cluster, such as that of a harness.Split.
func New(t testing.TB, bin *harness.Binary, members *harness.Cluster) *Cluster {
	t.Helper()
	for _, m := range members.Members {
		m.Env["HOLT_ZOOKEEPER_ADDR"] = FreeAddrs(t, 1)[0]
	}
	return &Cluster{Cluster: members, t: t, bin: bin}
}

// FreeAddrs returns n unused addresses on one random loopback IP. It avoids the IPs of the members, and 127.0.0.1,
// where outgoing connections could take the ports.
func FreeAddrs(t testing.TB, n int) []string {
	t.Helper()
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(63), rand.IntN(256), 1+rand.IntN(254))
	return harness.FreeAddrs(t, host, n)
}

// Addr returns the address of a member's ZooKeeper port.
func Addr(m *harness.Member) string { return m.Env["HOLT_ZOOKEEPER_ADDR"] }

// Addrs returns the addresses of all ZooKeeper ports. The leader's comes first.
func (c *Cluster) Addrs() []string {
	c.t.Helper()
	leader := c.Leader()
	addrs := []string{Addr(leader)}
	for _, m := range c.Members {
		if m != leader {
			addrs = append(addrs, Addr(m))
		}
	}
	return addrs
}

// ConnectString returns Addrs in the form that ZooKeeper clients take.
func (c *Cluster) ConnectString() string { return strings.Join(c.Addrs(), ",") }

// Word sends a four-letter word and returns the response, or "" if there is none.
func Word(addr, word string) string {
	conn, err := net.DialTimeout("tcp", addr, wordTime)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(wordTime))
	if _, err := io.WriteString(conn, word); err != nil {
		return ""
	}
	response, _ := io.ReadAll(conn) // The caller checks the text.
	return string(response)
}

// AwaitServing waits until a member accepts ZooKeeper sessions.
func AwaitServing(t testing.TB, m *harness.Member) {
	t.Helper()
	m.Ready()
	harness.Eventually(t, Patience, "member "+m.Name+" serves ZooKeeper clients", func() bool { return Word(Addr(m), "isro") == "rw" })
}

// Disrupt kills the leader and then every member in turn, and freezes them in the same order. It calls during while each
// member is out. A member stays frozen for at least the given time; choose more than the clients' session timeout, so
// that they have to move. Each member is serving again before the next fault begins.
func (c *Cluster) Disrupt(frozen time.Duration, during func()) {
	c.t.Helper()
	for _, m := range slices.Concat([]*harness.Member{c.Leader()}, c.Members) {
		c.t.Logf("killing member %s", m.Name)
		m.Kill()
		during()
		AwaitServing(c.t, m.Start())
	}
	for _, m := range slices.Concat([]*harness.Member{c.Leader()}, c.Members) {
		c.t.Logf("freezing member %s", m.Name)
		m.Signal(syscall.SIGSTOP)
		thaw := time.After(frozen)
		during()
		<-thaw
		m.Signal(syscall.SIGCONT)
		AwaitServing(c.t, m)
	}
	during()
}

// Connect returns a go-zookeeper client with an established session. It tries the addresses in the given order, and is
// closed when the test ends.
func Connect(t testing.TB, timeout time.Duration, addrs ...string) *zk.Conn {
	t.Helper()
	conn, _, err := zk.Connect(addrs, timeout, zk.WithHostProvider(&orderedHosts{addrs: addrs}), zk.WithLogger(silent{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	harness.Eventually(t, Patience, "the client has a session", func() bool { return conn.State() == zk.StateHasSession })
	return conn
}

// orderedHosts is a zk.HostProvider that does not shuffle the addresses.
type orderedHosts struct {
	addrs  []string
	next   int
	failed int // attempts since the last successful one
}

func (h *orderedHosts) Init([]string) error { return nil }
func (h *orderedHosts) Len() int            { return len(h.addrs) }
func (h *orderedHosts) Connected()          { h.failed = 0 }

func (h *orderedHosts) Next() (addr string, triedAll bool) {
	addr, triedAll = h.addrs[h.next%len(h.addrs)], h.failed > 0 && h.failed%len(h.addrs) == 0
	h.next++
	h.failed++
	return addr, triedAll
}

// silent discards the client library's log messages.
type silent struct{}

func (silent) Printf(string, ...any) {}
