package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"holt/internal/base/logthrottle"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

const (
	// Protocol names this protocol in the audit log and in listings. It is also the name of the sessions that it opens.
	Protocol = "zookeeper"

	// sweepInterval is the time between searches for connections that are silent or whose session has moved.
	sweepInterval = 500 * time.Millisecond
	// retryPause follows a failure to accept a connection or to get this member's state.
	retryPause = 100 * time.Millisecond
	// slowClientGrace is how long Shutdown waits for clients to read their responses.
	slowClientGrace = 500 * time.Millisecond
	// warnInterval is the minimum time between two warnings with the same message.
	warnInterval = 10 * time.Second
)

// Config configures a Server. Service, Logger and Status are required.
type Config struct {
	Service *service.Service
	Logger  *slog.Logger
	// Status describes the member for the four-letter words. It must not block.
	Status func() Status
	// Files, if not nil, returns the number of open file descriptors and their limit.
	Files func() (open, limit int)
	// Version is the version of holt.
	Version string
	// Words are the four-letter words that clients may use, as fourletter.Check accepts them. Nil selects the default.
	Words []string
	// DataDir is the member's data directory, which the four-letter words describe.
	DataDir string
	// MaxSessionTimeout, if not 0, caps the timeout of this port's sessions. The service's range still applies.
	MaxSessionTimeout time.Duration
	// TLS, if not nil, is called for each connection, so that certificates can be rotated.
	TLS func() *tls.Config
	// Plaintext also accepts clients without TLS, although TLS is set.
	Plaintext bool
}

// Server serves ZooKeeper's clients on one listener. Its methods are safe for concurrent use.
type Server struct {
	cfg      Config
	service  *service.Service
	log      *slog.Logger
	listener net.Listener
	started  time.Time

	ctx        context.Context // done once Close is called
	cancel     context.CancelFunc
	background sync.WaitGroup
	open       sync.WaitGroup // counts the connections, and the loop that accepts them

	workers workerPool

	sharedReads atomic.Int64 // the reads that count against sharedBatchedReads
	watches     watchIndex
	renewals    renewalQueue
	stats       counters
	warnings    logthrottle.Throttle[string] // keyed by message

	registered chan struct{}     // signaled when a session has connected; capacity 1
	turnstile  *limits.Turnstile // precedes each TLS handshake

	mu        sync.Mutex // guards the fields below
	conns     map[*conn]struct{}
	bySession map[znode.Owner]*conn // the connections that have completed their handshake
	draining  bool
}

// Start serves the clients that l accepts, until Shutdown or Close is called.
func Start(cfg Config, l net.Listener) *Server {
	s := &Server{
		cfg: cfg, service: cfg.Service, log: cfg.Logger, listener: cfg.Service.Limits().Listen(l), started: time.Now(),
		renewals: renewalQueue{filled: make(chan struct{}, 1), urgent: make(chan struct{}, 1)},
		conns:    map[*conn]struct{}{}, bySession: map[znode.Owner]*conn{},
		warnings: logthrottle.Throttle[string]{Interval: warnInterval},
	}
	s.registered, s.turnstile = make(chan struct{}, 1), limits.NewTurnstile()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.watches.init()
	s.stats.traceMask.Store(defaultTraceMask)
	s.open.Go(s.accept)
	s.background.Go(s.renewSessions)
	s.background.Go(s.followState)
	s.background.Go(s.sweepRegularly)
	return s
}

// Addr returns the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Shutdown stops reading from all clients, and closes each connection once the requests that were read from it have been
// answered. After slowClientGrace, it no longer waits for clients that are slow to read. The sessions stay alive, and the
// clients move to other members. If ctx ends first, it returns its error. Close must be called afterwards.
func (s *Server) Shutdown(ctx context.Context) error {
	conns := s.stopAccepting()
	for _, c := range conns {
		_ = c.socket.SetReadDeadline(time.Now()) // This fails only if the connection is already closed.
	}
	drained := make(chan struct{})
	s.background.Go(func() {
		s.open.Wait()
		close(drained)
	})
	for wait := slowClientGrace; ; wait = slowClientGrace / 10 {
		select {
		case <-drained:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		for _, c := range conns {
			if c.out.blocked.Load() {
				c.close()
			}
		}
	}
}

// Close closes all connections and waits for the server's goroutines, including those whose writes are in flight.
func (s *Server) Close() {
	s.cancel()
	for _, c := range s.stopAccepting() {
		c.close()
	}
	s.open.Wait()
	s.background.Wait()
	s.workers.stop()
}

// stopAccepting closes the listener and returns the open connections.
func (s *Server) stopAccepting() []*conn {
	s.listener.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = true
	return slices.Collect(maps.Keys(s.conns))
}

// now returns the time on the server's monotonic clock.
func (s *Server) now() time.Duration { return time.Since(s.started) }

func (s *Server) accept() {
	for {
		socket, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // For example, the process has no file descriptor left. The listener has reported it.
			sleep(s.ctx, retryPause)
			continue
		}
		if c := s.newConn(socket); c != nil {
			go c.start()
		} else {
			socket.Close()
		}
	}
}

// newConn returns a connection that must be released, or nil if the server is shutting down.
func (s *Server) newConn(socket net.Conn) *conn {
	c := &conn{server: s, socket: socket, opened: time.Now()}
	c.initOutput()
	c.changed.L = &c.mu
	c.remote, _ = netip.ParseAddrPort(socket.RemoteAddr().String())
	c.caller = service.Caller{Protocol: Protocol, Address: c.remote.Addr().Unmap().WithZone(""), SHA1Digests: true}
	c.caller.Identity.Peer = c.remote.Addr()
	c.caller.Claim = &c.claim
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return nil
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	s.conns[c] = struct{}{}
	s.open.Add(1)
	return c
}

func (c *conn) start() {
	c.chargeClient()
	if err := c.handshake(); err != nil {
		c.fail(err)
		c.server.release(c)
		return
	}
	go c.readRequests() // The handshake has grown this goroutine's stack, which an idle connection should not keep.
}

// register makes c the connection of its session and closes the previous one. It returns false if c must be closed.
func (s *Server) register(c *conn) bool {
	s.mu.Lock()
	previous := s.bySession[c.session.Owner]
	ok := !s.draining && (previous == nil || c.supersedes(previous))
	if ok {
		s.bySession[c.session.Owner] = c
		signal(s.registered)
	}
	s.mu.Unlock()
	if ok && previous != nil {
		previous.close()
	}
	return ok
}

// supersedes reports whether c is a newer connection of its session than other. Two connections expect the same generation if the
// client has reconnected while a takeover was slow. Only one of their writes can succeed, and the client uses the later connection.
func (c *conn) supersedes(other *conn) bool {
	if c.generation == other.generation {
		return other.slowWrite != nil && other.opened.Before(c.opened)
	}
	return c.generation > other.generation
}

// release closes a connection and frees everything that it holds. It first lets the executor finish the requests that
// have arrived, because a client may disconnect right after sending closeSession.
func (s *Server) release(c *conn) {
	c.mu.Lock()
	for c.executing || c.answeringPings {
		c.changed.Wait()
	}
	c.closed = true
	c.mu.Unlock()
	c.awaitDelivery()
	c.close()
	c.out.guard.Stop()
	if c.slowWrite != nil {
		<-c.slowWrite.done // It uses the claim, and close has canceled it.
	}
	if c.hasWatched {
		s.watches.removeConn(c)
	}
	if c.stopRevocation != nil {
		c.stopRevocation()
	}
	c.claim.Close()
	s.mu.Lock()
	delete(s.conns, c)
	if c.session != nil && s.bySession[c.session.Owner] == c {
		delete(s.bySession, c.session.Owner)
	}
	s.mu.Unlock()
	s.open.Done()
}

// sessionConns returns the connections that have a session.
func (s *Server) sessionConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]*conn, 0, len(s.bySession)), maps.Values(s.bySession))
}

func (s *Server) connOf(owner znode.Owner) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bySession[owner]
}

// Connection describes the connection of a session with at most maxWatches of its watches, and reports whether the
// session is connected to this server.
func (s *Server) Connection(owner znode.Owner, maxWatches int) (info service.Connection, ok bool) {
	c := s.connOf(owner)
	if c == nil {
		return info, false
	}
	info = service.Connection{Protocol: Protocol, Remote: c.remote, Opened: c.opened}
	info.Watches, info.NumWatches = c.listWatches(maxWatches)
	return info, true
}

// followState fires watches and disconnects ended sessions as this member's state changes.
func (s *Server) followState() {
	var seen znode.Zxid
	for s.awaitClient() {
		state, err := s.service.AwaitChange(s.ctx, seen)
		if err != nil {
			sleep(s.ctx, retryPause)
			continue
		}
		s.watches.catchUp(state)
		if records, whole := state.Events.After(seen); whole { // Otherwise sweep finds the sessions that have ended.
			for r := range records {
				s.disconnectEndedSession(r)
			}
		}
		seen = state.Zxid
	}
}

// awaitClient waits until a session is connected, and reports whether the server is still running. A member that waits for
// changes asks the leader for a notice of each commit, which is wasted if there is nobody to tell.
func (s *Server) awaitClient() bool {
	for s.ctx.Err() == nil {
		s.mu.Lock()
		connected := len(s.bySession) > 0
		s.mu.Unlock()
		if connected {
			return true
		}
		select {
		case <-s.registered:
		case <-s.ctx.Done():
		}
	}
	return false
}

func (s *Server) disconnectEndedSession(r *znode.Record) {
	for _, told := range r.Told {
		if r.Events[told.Event].Type != znode.SessionEnded {
			continue
		}
		if c := s.connOf(told.Owner); c != nil {
			c.sessionLost()
		}
	}
}

// sweep closes the connections that have been silent for their session timeout, those that are not read, and those whose
// session has moved to another member.
func (s *Server) sweep() {
	conns := s.sessionConns()
	view, err := s.service.Current(nil) // The state is read second, so that it contains the sessions of all conns.
	var sessions weak.Pointer[znode.Sessions]
	if err == nil {
		sessions = weak.Make(view.Unchecked().Sessions)
	}
	now := s.now()
	for _, c := range conns {
		changed := err == nil && c.sweptSessions != sessions
		c.sweptSessions = sessions
		c.noticeUnreadInput(now)
		if !c.heardRecently(now) {
			s.log.Debug("closed a silent ZooKeeper connection", "remote", c.remote.String(), "session", c.session.Owner)
			c.fail(errSlowClient)
		} else if c.outputStalled(now) {
			c.warn("closed a ZooKeeper connection whose client does not read its responses")
			c.fail(errSlowClient)
		} else if changed && view.RequireNotEndedFor(&c.caller) != nil {
			c.sessionLost()
		}
	}
}

// warn logs a warning at most once per warnInterval, and otherwise at the debug level.
func (s *Server) warn(message string, args ...any) {
	level, times := s.warnings.Record(message)
	s.log.Log(s.ctx, level, message, append(args, "times", times)...)
}

// sleep waits for d, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// signal sends on a channel of capacity one, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
