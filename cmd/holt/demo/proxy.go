package demo

import (
	"io"
	"net"
	"sync"
)

// cable is the way from one worker to the members. While it is cut nothing gets through, and what is on its way is lost.
type cable struct {
	listeners []net.Listener
	carrying  sync.WaitGroup

	mu    sync.Mutex // guards what follows
	cut   bool
	conns map[net.Conn]bool
}

// newCable leads to these addresses.
func newCable(to []string) (*cable, error) {
	c := &cable{conns: map[net.Conn]bool{}}
	for _, addr := range to {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			c.close()
			return nil, err
		}
		c.listeners = append(c.listeners, l)
		c.carrying.Go(func() { c.accept(l, addr) })
	}
	return c, nil
}

// ends are the addresses at this end.
func (c *cable) ends() (all []string) {
	for _, l := range c.listeners {
		all = append(all, l.Addr().String())
	}
	return all
}

func (c *cable) accept(l net.Listener, to string) {
	for {
		from, err := l.Accept()
		if err != nil {
			return
		}
		c.carrying.Go(func() { c.carry(from, to) })
	}
}

// carry carries one connection.
func (c *cable) carry(from net.Conn, to string) {
	defer from.Close()
	member, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer member.Close()
	if !c.join(from, member) {
		return
	}
	defer c.leave(from, member)
	var back sync.WaitGroup
	back.Go(func() { pass(from, member) })
	pass(member, from)
	back.Wait()
}

// pass passes on what comes, and then the end.
func pass(to, from net.Conn) {
	_, _ = io.Copy(to, from) // a connection that breaks is what this is for
	to.Close()
	from.Close()
}

func (c *cable) join(conns ...net.Conn) bool {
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

func (c *cable) leave(conns ...net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range conns {
		delete(c.conns, conn)
	}
}

// set cuts the cable, or mends it.
func (c *cable) set(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	for conn := range c.conns {
		if cut {
			conn.Close()
		}
	}
}

func (c *cable) close() {
	for _, l := range c.listeners {
		l.Close()
	}
	c.set(true)
	c.carrying.Wait()
}
