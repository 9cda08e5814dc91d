// Package peertest provides an in-memory network for testing communication between members. Its connections behave like
// TCP connections in the ways that matter: bytes are buffered, a full buffer blocks the writer, deadlines work, killing
// a host resets its connections, and data sent over a cut link arrives once the link is healed.
//
// All blocking uses channels and condition variables, and all timing uses package time, so a whole network can run in a
// testing/synctest bubble. There is no delay or loss unless a test injects it.
package peertest

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// Buffer is the number of bytes that one direction of a connection holds before its writer blocks.
	Buffer = 64 << 10
	// Backlog is the number of connections that can wait for a listener to accept them. Further dials block.
	Backlog = 128
)

// link is one direction between two hosts.
type link struct{ from, to string }

// Network connects named hosts. It is safe for concurrent use.
type Network struct {
	// DeadAfter is how long a link must be cut before its connections fail with ETIMEDOUT at both ends, which simulates
	// TCP_USER_TIMEOUT. Zero means never. It must be set before the network is used.
	DeadAfter time.Duration

	latency atomic.Pointer[func(from, to string) Latency] // nil until SetLatency

	mu        sync.Mutex // guards the fields below
	listeners map[string]*listener
	cut       map[link]struct{}
	paused    map[string]bool // by host
	conns     map[*pair]struct{}
	changed   chan struct{} // closed, and replaced, when listeners or links change
}

// pair is a connection, with one pipe for each direction.
type pair struct {
	dialer, listener string // hosts
	forward, reverse *pipe  // dialer to listener, listener to dialer
}

// New returns an empty network. A host exists as soon as its name is used.
func New() *Network {
	return &Network{
		listeners: make(map[string]*listener),
		cut:       make(map[link]struct{}),
		paused:    make(map[string]bool),
		conns:     make(map[*pair]struct{}),
		changed:   make(chan struct{}),
	}
}

// Addr is a host:port whose host is a name.
type Addr string

// Network returns "mem".
func (Addr) Network() string { return "mem" }

// String returns the host:port.
func (a Addr) String() string { return string(a) }

// host returns an address without its port.
func host(addr string) string {
	name, _, _ := strings.CutLast(addr, ":")
	return name
}

// Listen opens a listener on a host:port that is not in use.
func (n *Network) Listen(addr string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Addr: Addr(addr), Err: syscall.EADDRINUSE}
	}
	l := &listener{network: n, addr: addr, backlog: make(chan *Conn, Backlog), done: make(chan struct{})}
	n.listeners[addr] = l
	n.signal()
	return l, nil
}

// Dialer returns the dial function of a host. Dialing an address without a listener fails with ECONNREFUSED. Dialing
// across a cut link blocks until the link is healed.
func (n *Network) Dialer(from string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		c, err := n.dial(ctx, from, addr)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "mem", Addr: Addr(addr), Err: err}
		}
		return c, nil
	}
}

func (n *Network) dial(ctx context.Context, from, addr string) (*Conn, error) {
	n.awaitRoundTrip(ctx, from, host(addr))
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		c, changed, err := n.try(from, addr)
		if c != nil || err != nil {
			return c, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// try makes one connection attempt. If the attempt can neither succeed nor be refused yet, try returns a channel that
// is closed when it is time to retry.
func (n *Network) try(from, addr string) (*Conn, <-chan struct{}, error) {
	to := host(addr)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isCut(from, to) || n.isCut(to, from) || n.paused[from] || n.paused[to] {
		return nil, n.changed, nil
	}
	l := n.listeners[addr]
	if l == nil {
		return nil, nil, syscall.ECONNREFUSED
	}
	p := &pair{dialer: from, listener: to, forward: newPipe(n.latencyOf(from, to)), reverse: newPipe(n.latencyOf(to, from))}
	forget := func() {
		n.mu.Lock()
		delete(n.conns, p)
		n.mu.Unlock()
	}
	ours := newConn(p.reverse, p.forward, Addr(from+":0"), Addr(addr), forget)
	theirs := newConn(p.forward, p.reverse, Addr(addr), Addr(from+":0"), forget)
	select {
	case l.backlog <- theirs:
		n.conns[p] = struct{}{}
		return ours, nil, nil
	default:
		return nil, n.changed, nil
	}
}

// signal wakes the blocked dials. The caller holds mu.
func (n *Network) signal() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// isCut reports whether the link from one host to another is cut. The caller holds mu.
func (n *Network) isCut(from, to string) bool {
	_, cut := n.cut[link{from, to}]
	return cut
}

// Cut silently holds back all traffic between two hosts until Heal is called.
func (n *Network) Cut(a, b string) { n.set(true, link{a, b}, link{b, a}) }

// CutOneWay holds back all traffic from one host to another. No new connection can be established between them, but
// open connections still carry data in the opposite direction.
func (n *Network) CutOneWay(from, to string) { n.set(true, link{from, to}) }

// Heal undoes the cuts between two hosts and delivers the data that was held back.
func (n *Network) Heal(a, b string) { n.set(false, link{a, b}, link{b, a}) }

// HealAll undoes all cuts.
func (n *Network) HealAll() {
	n.mu.Lock()
	all := make([]link, 0, len(n.cut))
	for l := range n.cut {
		all = append(all, l)
	}
	n.mu.Unlock()
	n.set(false, all...)
}

// Isolate cuts the links between host a and each of the other given hosts.
func (n *Network) Isolate(a string, others ...string) {
	for _, b := range others {
		if b != a {
			n.Cut(a, b)
		}
	}
}

// set cuts or heals links and updates their connections.
func (n *Network) set(cut bool, links ...link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range links {
		if cut {
			n.cut[l] = struct{}{}
		} else {
			delete(n.cut, l)
		}
	}
	n.updateConns()
}

// SetPaused stops or resumes all traffic to and from a host, as if its process
// had been sent SIGSTOP or SIGCONT. Unlike a cut, a pause never breaks a
// connection, because the kernel of a stopped process still acknowledges packets.
func (n *Network) SetPaused(name string, paused bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused[name] != paused {
		n.paused[name] = paused
		n.updateConns()
	}
}

// Paused reports whether a host is paused.
func (n *Network) Paused(name string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused[name]
}

// updateConns applies the current cuts and pauses to open connections and
// waiting dials. The caller holds mu.
func (n *Network) updateConns() {
	for p := range n.conns {
		forward, reverse := n.isCut(p.dialer, p.listener), n.isCut(p.listener, p.dialer)
		paused := n.paused[p.dialer] || n.paused[p.listener]
		p.forward.setCut(forward || paused)
		p.reverse.setCut(reverse || paused)
		if (forward || reverse) && n.DeadAfter > 0 {
			time.AfterFunc(n.DeadAfter, func() { n.expire(p) })
		}
	}
	n.signal()
}

// expire breaks a connection that was cut for DeadAfter.
func (n *Network) expire(p *pair) {
	since := time.Now().Add(-n.DeadAfter)
	n.mu.Lock()
	cut := n.isCut(p.dialer, p.listener) || n.isCut(p.listener, p.dialer) // It may only be paused by now.
	n.mu.Unlock()
	if cut && (p.forward.cutSince(since) || p.reverse.cutSince(since)) {
		n.breakPair(p, syscall.ETIMEDOUT)
	}
}

// breakPair makes both ends of a connection fail with err.
func (n *Network) breakPair(p *pair, err error) {
	p.forward.fail(err)
	p.reverse.fail(err)
	n.mu.Lock()
	delete(n.conns, p)
	n.mu.Unlock()
}

// Kill simulates the kernel's cleanup after a killed process. It closes the host's listeners, so that dials are
// refused, and resets the host's connections. Across a cut link, only the killed end sees the reset. The host may
// listen again afterwards.
func (n *Network) Kill(name string) {
	n.mu.Lock()
	var dead []*listener
	for addr, l := range n.listeners {
		if host(addr) == name {
			dead = append(dead, l)
		}
	}
	type end struct{ p, other *pipe } // the killed host reads p and writes other
	var ends []end
	for p := range n.conns {
		switch name {
		case p.dialer:
			ends = append(ends, end{p.reverse, p.forward})
		case p.listener:
			ends = append(ends, end{p.forward, p.reverse})
		}
	}
	n.mu.Unlock()
	for _, l := range dead {
		l.Close()
	}
	for _, e := range ends {
		e.p.killReader()
		e.other.killWriter()
	}
}

// Conns returns the number of open connections, for tests that check for leaks.
func (n *Network) Conns() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns)
}

// listener is one open port.
type listener struct {
	network *Network
	addr    string
	backlog chan *Conn
	done    chan struct{} // closed by Close
	once    sync.Once
}

// Accept waits for the next connection.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: Addr(l.addr), Err: net.ErrClosed}
	default:
	}
	select {
	case c := <-l.backlog:
		l.network.mu.Lock()
		l.network.signal() // the backlog has space again
		l.network.mu.Unlock()
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: Addr(l.addr), Err: net.ErrClosed}
	}
}

// Addr returns the listener's host:port.
func (l *listener) Addr() net.Addr { return Addr(l.addr) }

// Close frees the port and resets the connections that have not been accepted.
func (l *listener) Close() error {
	closed := errors.New("closed twice")
	l.once.Do(func() {
		closed = nil
		close(l.done)
		l.network.mu.Lock()
		delete(l.network.listeners, l.addr)
		l.network.signal()
		l.network.mu.Unlock()
		for {
			select {
			case c := <-l.backlog:
				c.out.killWriter()
				c.Close()
			default:
				return
			}
		}
	})
	if closed != nil {
		return net.ErrClosed
	}
	return nil
}
