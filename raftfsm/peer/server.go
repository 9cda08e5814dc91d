package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
)

// Handler handles one kind of call. ctx is canceled when the connection terminates. The handler may retain the payload.
// The response is copied before the handler's next call. For a one-way message, the response is dropped and the error
// is logged.
type Handler func(ctx context.Context, from Peer, kind byte, payload []byte) (resp []byte, err error)

// Route specifies how one kind of call is handled.
type Route struct {
	Handler Handler
	// Ordered runs the handler on the connection's reader goroutine, one message at a time, in the order in which the
	// messages were sent. Nothing else is read from the connection while the handler runs, which applies backpressure
	// to the senders. If the handler blocks for longer than UserTimeout, the connection may be lost. A closed
	// connection is not detected while the handler runs, so its ctx may be canceled late and it needs its own timeout.
	// Unordered handlers run in separate goroutines, up to MaxConcurrentCalls per connection.
	//
	// Calls that must not wait for an ordered handler need a separate connection, and therefore a separate Pool.
	Ordered bool
}

// routes is indexed by kind; a nil handler is an unknown kind.
type routes [256]Route

// Serve starts handling calls with the given routes. It may be called only once.
func (m *Mux) Serve(table map[byte]Route) error {
	rt := new(routes)
	for kind, r := range table {
		if r.Handler == nil {
			return fmt.Errorf("peer: no handler for calls of kind %d", kind)
		}
		rt[kind] = r
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.routes != nil {
		return errors.New("peer: Serve called twice")
	}
	m.routes = rt
	return nil
}

// Peer identifies the dialing side of a connection to its handlers. Two Peers are equal if they refer to the same
// connection.
type Peer struct {
	Name string // the authenticated member name
	Conn uint64 // the connection ID, unique for the lifetime of the Mux; never 0
	out  *outbox
}

// Send pushes a one-way message to the dialer's OnPush, after all earlier pushes from this goroutine. It blocks while
// the queue is full. Every error wraps ErrNotSent.
func (p Peer) Send(ctx context.Context, kind byte, payload []byte) error {
	if p.out == nil {
		return notSent(ErrConnLost)
	}
	if err := p.out.put(ctx, 0, kind, payload); err != nil {
		return notSent(err)
	}
	return nil
}

// incoming is one accepted connection for calls.
type incoming struct {
	log    *slog.Logger
	nc     net.Conn
	out    *outbox
	from   Peer
	routes *routes
	ctx    context.Context // canceled when the connection terminates
	cancel context.CancelFunc
	slots  chan struct{}  // semaphore with one token per running unordered call
	wg     sync.WaitGroup // the writer and the unordered calls
}

// serveCalls handles the calls on a connection. It returns when the connection has terminated and its handlers have
// returned.
func serveCalls(m *Mux, nc net.Conn, name string, rt *routes) {
	out := newOutbox()
	s := &incoming{
		log:    m.log.With("member", name),
		nc:     nc,
		out:    out,
		from:   Peer{Name: name, Conn: m.nextID.Add(1), out: out},
		routes: rt,
		slots:  make(chan struct{}, MaxConcurrentCalls),
	}
	s.ctx, s.cancel = context.WithCancel(m.ctx)
	stop := context.AfterFunc(m.ctx, func() { s.fail(ErrClosed) })
	defer stop()
	s.log.Debug("member connected", "conn", s.from.Conn)
	s.wg.Go(func() { s.fail(out.run(nc)) })
	s.fail(s.read())
	s.wg.Wait()
	s.log.Debug("member disconnected", "conn", s.from.Conn, "error", out.cause())
}

// fail closes the connection. Only the first cause is recorded.
func (s *incoming) fail(cause error) {
	s.out.fail(connLost(cause))
	s.cancel()
	s.nc.Close()
}

// read dispatches calls until the connection fails.
func (s *incoming) read() error {
	r := newFrameReader(s.nc)
	for {
		id, kind, payload, err := r.next()
		if err == nil {
			err = s.ctx.Err() // do not serve buffered requests from a dead connection
		}
		if err != nil {
			return err
		}
		route := s.routes[kind]
		switch {
		case route.Handler == nil:
			s.reply(id, kind, false, nil, &RemoteError{Code: CodeUnknownKind, Text: fmt.Sprintf("no call of kind %d", kind)})
		case route.Ordered:
			// A dialer that sent nothing else is waiting for this response, so there is nothing to batch it with.
			s.run(route.Handler, id, kind, payload, r.buf.Buffered() == 0)
		default:
			select {
			case s.slots <- struct{}{}:
			case <-s.ctx.Done():
				return s.ctx.Err()
			}
			s.wg.Go(func() {
				s.run(route.Handler, id, kind, payload, false)
				<-s.slots
			})
		}
	}
}

// run calls the handler and sends its result.
func (s *incoming) run(h Handler, id uint64, kind byte, payload []byte, direct bool) {
	resp, err := h(s.ctx, s.from, kind, payload)
	s.reply(id, kind, direct, resp, err)
}

// reply queues the response to a call, or logs the error of a one-way message. It blocks while the queue is full, so a
// dialer that does not read responses cannot run further calls. If direct is set, the response may bypass the queue.
func (s *incoming) reply(id uint64, kind byte, direct bool, resp []byte, err error) {
	if id == 0 {
		if err != nil {
			s.log.Debug("one-way message failed", "kind", kind, "error", err)
		}
		return
	}
	if err == nil && len(resp) > MaxPayload {
		err = &RemoteError{Code: CodeTooLarge, Text: fmt.Sprintf("answer of %d bytes", len(resp))}
	}
	answer := responseOK
	if err != nil {
		answer, resp = responseError, errorPayload(asRemote(err))
	}
	if direct {
		written, err := s.out.writeIfIdle(s.nc, id, answer, resp)
		if err != nil {
			s.fail(err)
		}
		if written {
			return
		}
	}
	// put fails only if the connection has terminated, and then no caller is waiting.
	_ = s.out.put(s.ctx, id, answer, resp)
}
