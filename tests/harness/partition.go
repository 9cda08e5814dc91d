package harness

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Split is a cluster whose members can be partitioned from each other. Each member reaches each peer through a separate
// proxy, because the peer's host name resolves to a different address on every member. Clients can always reach all
// members.
type Split struct {
	*Cluster
	links map[link]*proxy
	hosts map[string]string // path of each member's hosts file
}

type link struct{ from, to string }

// NewSplit is like NewCluster, but returns a cluster that can be partitioned.
func (b *Binary) NewSplit(t testing.TB, n int, extraEnv Env) *Split {
	t.Helper()
	requireNamespaces(t, MountNamespace)
	s := &Split{Cluster: b.NewCluster(t, n, extraEnv), links: map[link]*proxy{}, hosts: map[string]string{}}
	var list []string
	for _, to := range s.Members {
		_, port, _ := net.SplitHostPort(to.RaftAddr)
		list = append(list, fmt.Sprintf("%s=%s.test:%s=%s", to.Name, to.Name, port, to.URL))
	}
	for _, from := range s.Members {
		names := "127.0.0.1 localhost\n"
		for _, to := range s.Members {
			host, port, _ := net.SplitHostPort(to.RaftAddr)
			if to != from {
				host = b.takeHost()
				s.links[link{from.Name, to.Name}] = newProxy(t, net.JoinHostPort(host, port), to.RaftAddr)
			}
			names += fmt.Sprintf("%s %s.test\n", host, to.Name)
		}
		file := filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(file, []byte(names), 0o644); err != nil {
			t.Fatal(err)
		}
		s.hosts[from.Name] = file
		from.Env["HOLT_CLUSTER"] = strings.Join(list, ",")
	}
	return s
}

// StartMember starts one member with its own hosts file mounted at /etc/hosts.
func (s *Split) StartMember(m *Member) *Member {
	s.t.Helper()
	const script = `mount --make-rprivate / && mount --bind "$1" /etc/hosts && exec "$2" serve`
	return m.StartAs(Namespaces(MountNamespace), "sh", "-c", script, "sh", s.hosts[m.Name], m.bin.Path)
}

// Start starts all members and waits until they are ready.
func (s *Split) Start() *Split {
	s.t.Helper()
	for _, m := range s.Members {
		s.StartMember(m)
	}
	for _, m := range s.Members {
		m.Ready()
	}
	return s
}

// Isolate blocks all traffic between m and its peers without closing any connection.
func (s *Split) Isolate(m *Member) {
	for l, p := range s.links {
		if l.from == m.Name || l.to == m.Name {
			p.gate.shut()
		}
	}
}

// Separate closes the connections between two members and blocks new ones.
func (s *Split) Separate(a, b *Member) {
	for _, l := range []link{{a.Name, b.Name}, {b.Name, a.Name}} {
		s.links[l].gate.shut()
		s.links[l].hangUp()
	}
}

// BlockInbound blocks the connections that other members dial to m, without closing them. Those that m dials keep working.
func (s *Split) BlockInbound(m *Member) {
	for l, p := range s.links {
		if l.to == m.Name {
			p.gate.shut()
		}
	}
}

// Unheard blocks the responses from m to a peer once that peer has sent more than the given number of bytes over one
// connection. Requests still reach m. The returned function kills m and discards the blocked responses.
func (s *Split) Unheard(m *Member, after int64) (kill func()) {
	var inbound []*proxy
	for l, p := range s.links {
		if l.to == m.Name {
			inbound = append(inbound, p)
			p.muteAfter.Store(after)
		}
	}
	return func() {
		m.Kill()
		for _, p := range inbound {
			p.muteAfter.Store(0)
			p.hangUp()
			p.responses.open()
		}
	}
}

// Lag delays the log entries to and from m that contain marker. Heartbeats stay punctual, so m looks healthy. It has no
// effect if the members use TLS among themselves.
func (s *Split) Lag(m *Member, marker string, delay time.Duration) {
	for l, p := range s.links {
		if l.from == m.Name || l.to == m.Name {
			p.lag.Store(&lag{marker: []byte(marker), delay: delay})
		}
	}
}

type lag struct {
	marker []byte
	delay  time.Duration
}

// Heal undoes Isolate, Separate, BlockInbound and Lag for all members.
func (s *Split) Heal() {
	for _, p := range s.links {
		p.gate.open()
		p.lag.Store(nil)
	}
}

// gate blocks traffic while it is shut. The zero value is open.
type gate struct {
	mu     sync.Mutex // guards closed
	closed chan struct{}
}

// shut makes calls to pass block.
func (g *gate) shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed == nil {
		g.closed = make(chan struct{})
	}
}

// open unblocks all calls to pass.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed != nil {
		close(g.closed)
		g.closed = nil
	}
}

// pass waits until the gate is open. It reports whether the gate was already open.
func (g *gate) pass() (wasOpen bool) {
	wasOpen = true
	for {
		g.mu.Lock()
		closed := g.closed
		g.mu.Unlock()
		if closed == nil {
			return wasOpen
		}
		wasOpen = false
		<-closed
	}
}

// proxy forwards connections to one member. It is closed when the test ends.
type proxy struct {
	gate      gate
	responses gate         // applies to responses only
	muteAfter atomic.Int64 // number of request bytes after which responses are blocked; 0 means never
	lag       atomic.Pointer[lag]
	to        string
	listener  net.Listener
	wg        sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	conns   map[net.Conn]bool
	stopped bool
}

func newProxy(t testing.TB, at, to string) *proxy {
	t.Helper()
	l, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{to: to, listener: l, conns: map[net.Conn]bool{}}
	p.wg.Go(p.accept)
	t.Cleanup(p.close)
	return p
}

func (p *proxy) close() {
	p.listener.Close()
	p.mu.Lock()
	p.stopped = true
	p.mu.Unlock()
	p.hangUp()
	p.gate.open()
	p.responses.open()
	p.wg.Wait()
}

// hangUp closes all connections. Data in flight is lost.
func (p *proxy) hangUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.Close()
	}
}

// track registers c to be closed with the proxy. If the proxy is already closed, track closes c and returns false.
func (p *proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[c] = !p.stopped
	if p.stopped {
		c.Close()
	}
	return !p.stopped
}

func (p *proxy) untrack(c net.Conn) {
	c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

func (p *proxy) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.forward(c) })
	}
}

// forward forwards one connection. A connection that is opened while the gate is shut never reaches the target member.
func (p *proxy) forward(from net.Conn) {
	defer p.untrack(from)
	if !p.track(from) || !p.gate.pass() {
		return
	}
	to, err := net.Dial("tcp", p.to)
	if err != nil {
		return
	}
	defer p.untrack(to)
	if !p.track(to) {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { p.copy(to, from, p.requestHook()) })
	both.Go(func() {
		p.copy(from, to, func(int) { p.gate.pass(); p.responses.pass() })
	})
	both.Wait()
}

// requestHook returns the callback for the request direction of one connection. The callback waits at the gate, counts bytes,
// and blocks responses once the count exceeds p.muteAfter.
func (p *proxy) requestHook() func(bytes int) {
	sent := int64(0)
	return func(bytes int) {
		p.gate.pass()
		sent += int64(bytes)
		if limit := p.muteAfter.Load(); limit > 0 && sent > limit {
			p.responses.shut()
		}
	}
}

// copy forwards one direction of a connection. A shut gate delays the closing of the connection as well as its data.
func (p *proxy) copy(to, from net.Conn, beforeWrite func(bytes int)) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		beforeWrite(n)
		if lag := p.lag.Load(); lag != nil && bytes.Contains(buf[:n], lag.marker) {
			time.Sleep(lag.delay)
		}
		if _, werr := to.Write(buf[:n]); err != nil || werr != nil {
			break
		}
	}
	to.Close()
	from.Close()
}
