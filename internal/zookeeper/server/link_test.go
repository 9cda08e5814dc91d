package server

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	// sendBufferBytes is the size of the simulated send buffer.
	sendBufferBytes = 128 << 10
	linkTick        = 20 * time.Millisecond
)

// link is the member's end of a simulated TCP connection. As in a kernel, written bytes wait in a send buffer and
// leave at the rate of the link, even after a close, unless that close resets the connection.
type link struct {
	net.Conn
	ctx context.Context // ends the link with the test

	mu         sync.Mutex // guards the fields below
	changed    sync.Cond
	buffer     []byte
	rate       int // bytes per second
	reset      bool
	closed     bool
	peerClosed bool
}

// linkListener turns the connections that it accepts into links, and passes them to the test.
type linkListener struct {
	net.Listener
	ctx      context.Context
	accepted chan<- *link
}

func (l linkListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	k := &link{Conn: conn, ctx: l.ctx, rate: 1 << 30}
	k.changed.L = &k.mu
	go k.transmit()
	l.accepted <- k
	return k, nil
}

// withLinks returns s with simulated links, and a function that returns them in the order of their connections.
func withLinks(s setup) (setup, func() *link) {
	var accepted chan *link // It must be created inside the bubble.
	s.listener = func(ctx context.Context, l net.Listener) net.Listener {
		if accepted == nil {
			accepted = make(chan *link, 100)
		}
		return linkListener{l, ctx, accepted}
	}
	return s, func() *link { return <-accepted }
}

func (k *link) change(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
	k.changed.Broadcast()
}

func (k *link) setRate(bytesPerSecond int) { k.change(func() { k.rate = bytesPerSecond }) }

func (k *link) transmit() {
	defer k.Conn.Close()
	for {
		k.mu.Lock()
		for len(k.buffer) == 0 && !k.closed {
			k.changed.Wait()
		}
		segment := k.buffer[:min(len(k.buffer), k.rate/int(time.Second/linkTick))]
		done := len(k.buffer) == 0
		k.mu.Unlock()
		if done {
			return
		}
		if _, err := k.Conn.Write(segment); err != nil {
			k.change(func() { k.buffer, k.closed, k.peerClosed = nil, true, true })
			return
		}
		k.change(func() { k.buffer = k.buffer[min(len(segment), len(k.buffer)):] })
		if !sleep(k.ctx, linkTick) {
			k.change(func() { k.buffer, k.closed = nil, true })
		}
	}
}

func (k *link) Write(b []byte) (written int, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for written < len(b) {
		if k.closed {
			return written, net.ErrClosed
		}
		n := min(len(b)-written, sendBufferBytes-len(k.buffer))
		if n == 0 {
			k.changed.Wait()
			continue
		}
		k.buffer, written = append(k.buffer, b[written:written+n]...), written+n
		k.changed.Broadcast()
	}
	return written, nil
}

func (k *link) Close() error {
	k.change(func() {
		if k.reset && !k.closed {
			k.buffer = nil
			k.Conn.Close()
		}
		k.closed = true
	})
	return k.SetReadDeadline(time.Now())
}

func (k *link) Unacknowledged() (n int) {
	k.change(func() {
		if !k.closed {
			n = len(k.buffer)
		}
	})
	return n
}

func (k *link) Unread() int { return k.Conn.(interface{ Unread() int }).Unread() }

func (k *link) PeerClosed() (closed bool) {
	k.change(func() { closed = k.peerClosed })
	return closed
}

func (k *link) ResetOnClose(reset bool) { k.change(func() { k.reset = reset }) }

// SetDeadline spares the transmission of the send buffer, which no deadline affects.
func (k *link) SetDeadline(t time.Time) error { return k.SetReadDeadline(t) }
