// Package acceptahead provides a listener that prepares connections before Accept returns them, for example with a TLS
// handshake. Each connection is prepared on its own goroutine, so a slow one delays no other. Timeouts are left to the caller.
package acceptahead

import (
	"context"
	"net"
	"sync"
)

// Config configures a listener.
type Config struct {
	// Limit is the maximum number of connections that have been accepted from the inner listener and not yet returned by
	// Accept. At the limit, further connections wait in the inner listener. It must be positive.
	Limit int
	// NeedsPreparation, if not nil, is called for one connection at a time, in the order of their arrival. If it returns
	// false, Accept returns the connection unchanged. Otherwise Prepare is always called. No connection is accepted while
	// it blocks.
	NeedsPreparation func(net.Conn) bool
	// Prepare returns the connection for Accept, or closes its argument and returns nil. It must return promptly once ctx
	// is done, which happens when the listener is closed.
	Prepare func(ctx context.Context, conn net.Conn) net.Conn
}

// Listen wraps inner and starts to accept its connections. Accept passes on the errors of inner. Close also closes the
// connections that Accept has not returned yet, and waits for the calls of Prepare.
func Listen(inner net.Listener, cfg Config) net.Listener {
	l := &listener{Listener: inner, cfg: cfg, slots: make(chan struct{}, cfg.Limit), ready: make(chan accepted)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.goroutines.Go(l.acceptAll)
	return l
}

type listener struct {
	net.Listener
	cfg        Config
	slots      chan struct{} // holds a token for each connection that counts against Config.Limit
	ready      chan accepted
	ctx        context.Context // done once the listener is closed
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
}

// accepted holds the results of one call of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.goroutines.Wait()
	return err
}

// acceptAll runs until the listener is closed. It does not spin on a lasting error, because it waits for the caller of
// Accept to take each one.
func (l *listener) acceptAll() {
	for l.ctx.Err() == nil {
		select {
		case l.slots <- struct{}{}:
		case <-l.ctx.Done():
			return
		}
		conn, err := l.Listener.Accept()
		if err != nil || (l.cfg.NeedsPreparation != nil && !l.cfg.NeedsPreparation(conn)) {
			l.deliver(accepted{conn, err})
			<-l.slots
			continue
		}
		l.goroutines.Go(func() {
			if prepared := l.cfg.Prepare(l.ctx, conn); prepared != nil {
				l.deliver(accepted{conn: prepared})
			}
			<-l.slots
		})
	}
}

// deliver passes a result to Accept. If the listener is closed first, it closes the connection.
func (l *listener) deliver(a accepted) {
	select {
	case l.ready <- a:
	case <-l.ctx.Done():
		if a.err == nil {
			a.conn.Close()
		}
	}
}
