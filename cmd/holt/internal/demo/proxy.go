package demo

import (
	"io"
	"net"
	"sync"
)

// proxy forwards one worker's connections to the members. While it is cut, it drops all connections and any data in
// flight.
type proxy struct {
	listeners []net.Listener
	wg        sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	cut   bool
	conns map[net.Conn]bool
}

// newProxy returns a proxy with one listener for each of the addresses.
func newProxy(to []string) (*proxy, error) {
	c := &proxy{conns: map[net.Conn]bool{}}
	for _, addr := range to {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			c.close()
			return nil, err
		}
		c.listeners = append(c.listeners, l)
		c.wg.Go(func() { c.accept(l, addr) })
	}
	return c, nil
}

// addrs returns the addresses on which the proxy listens.
func (c *proxy) addrs() (all []string) {
	for _, l := range c.listeners {
		all = append(all, l.Addr().String())
	}
	return all
}

func (c *proxy) accept(l net.Listener, to string) {
	for {
		from, err := l.Accept()
		if err != nil {
			return
		}
		c.wg.Go(func() { c.forward(from, to) })
	}
}

// forward proxies one connection.
func (c *proxy) forward(from net.Conn, to string) {
	defer from.Close()
	member, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer member.Close()
	if !c.track(from, member) {
		return
	}
	defer c.untrack(from, member)
	var back sync.WaitGroup
	back.Go(func() { copyAndClose(from, member) })
	copyAndClose(member, from)
	back.Wait()
}

// copyAndClose copies data in one direction and then closes both connections.
func copyAndClose(to, from net.Conn) {
	_, _ = io.Copy(to, from) // Broken connections are expected here.
	to.Close()
	from.Close()
}

func (c *proxy) track(conns ...net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut {
		return false
	}
	for _, conn := range conns {
		c.conns[conn] = true
	}
	return true
}

func (c *proxy) untrack(conns ...net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range conns {
		delete(c.conns, conn)
	}
}

// setCut cuts or restores the link.
func (c *proxy) setCut(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	for conn := range c.conns {
		if cut {
			conn.Close()
		}
	}
}

func (c *proxy) close() {
	for _, l := range c.listeners {
		l.Close()
	}
	c.setCut(true)
	c.wg.Wait()
}
