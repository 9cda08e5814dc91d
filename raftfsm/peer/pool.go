package peer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
)

// PoolConfig configures a Pool. Its callbacks may be nil.
type PoolConfig struct {
	// OnPush receives the pushes of all connections, under the same rules as the OnPush type.
	OnPush func(from Target, kind byte, payload []byte)
	// OnDown is called when an established connection terminates, unless the pool closed it. The target is not dialed
	// again until OnDown returns.
	OnDown func(Target)
}

// Pool maintains one connection to each requested target. It dials a target on first use and reconnects whenever the
// connection terminates, until the target is dropped. As a result, the next call finds a connection ready and OnDown
// reports failures early. A Pool is safe for concurrent use.
type Pool struct {
	mux    *Mux
	cfg    PoolConfig
	opened time.Time
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup // tracks the keeper goroutines
	lost   atomic.Uint64  // number of lost connections
	failed atomic.Uint64  // number of failed dials

	mu      sync.Mutex // guards the fields below
	keepers map[Target]*keeper
	closed  bool
}

// ConnectionTask is the name of the background task that keeps a connection to a member open.
const ConnectionTask = "peer_connection"

// startGrace is how long after a pool's creation the other members may still be starting.
const startGrace = 10 * time.Second

// keeper maintains the connection to one target.
type keeper struct {
	target Target
	ctx    context.Context
	cancel context.CancelFunc
	hurry  chan struct{} // ends the pause before the next dial; capacity 1

	mu      sync.Mutex    // guards the fields below
	conn    *Conn         // nil while disconnected
	up      chan struct{} // closed while connected
	lastErr error         // the error of the last dial
}

// NewPool returns an empty pool that dials through m.
func NewPool(m *Mux, cfg PoolConfig) *Pool {
	p := &Pool{mux: m, cfg: cfg, opened: time.Now(), keepers: make(map[Target]*keeper)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Get returns the connection to a target, waiting for one until ctx is done. The connection may terminate at any time,
// and the caller must not close it. Every error wraps ErrNotSent, together with ErrClosed, ErrTooManyTargets, or the
// context error and the last dial error.
func (p *Pool) Get(ctx context.Context, t Target) (*Conn, error) {
	k, err := p.keeperFor(t)
	if err != nil {
		return nil, notSent(err)
	}
	for {
		conn, up, last := k.state()
		if conn != nil {
			return conn, nil
		}
		select {
		case <-up:
		case <-k.ctx.Done():
			return nil, notSent(ErrClosed)
		case <-ctx.Done():
			if last != nil {
				return nil, notSent(fmt.Errorf("%w: %w", ctx.Err(), last))
			}
			return nil, notSent(ctx.Err())
		}
	}
}

// Try returns the connection to a target if one is open now. It does not wait, but it makes the pool start dialing the
// target.
func (p *Pool) Try(t Target) (*Conn, bool) {
	k, err := p.keeperFor(t)
	if err != nil {
		return nil, false
	}
	conn, _, _ := k.state()
	return conn, conn != nil
}

// DialNow skips the pause before the next dial of a target that has no connection. It does not wait for the dial.
func (p *Pool) DialNow(t Target) {
	k, err := p.keeperFor(t)
	if err != nil {
		return
	}
	if conn, _, _ := k.state(); conn == nil {
		select {
		case k.hurry <- struct{}{}:
		default:
		}
	}
}

// DialError returns the error of the latest dial of a target, or nil if that succeeded or the target has not been dialed.
func (p *Pool) DialError(t Target) error {
	k, err := p.keeperFor(t)
	if err != nil {
		return nil
	}
	_, _, last := k.state()
	return last
}

// Drop closes the connection to a target and stops dialing it. Drop does not wait, and it does not trigger OnDown.
func (p *Pool) Drop(t Target) {
	p.mu.Lock()
	k := p.keepers[t]
	delete(p.keepers, t)
	p.mu.Unlock()
	if k != nil {
		k.cancel()
	}
}

// Close closes all connections and waits for the pool's goroutines to exit. It must not be called from OnDown or
// OnPush.
func (p *Pool) Close() error {
	p.mu.Lock()
	p.closed = true
	clear(p.keepers)
	p.mu.Unlock()
	p.cancel()
	p.wg.Wait()
	return nil
}

// keeperFor returns the keeper of a target, starting one if necessary.
func (p *Pool) keeperFor(t Target) (*keeper, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if k := p.keepers[t]; k != nil {
		return k, nil
	}
	if len(p.keepers) >= MaxTargets {
		return nil, ErrTooManyTargets
	}
	k := &keeper{target: t, hurry: make(chan struct{}, 1), up: make(chan struct{})}
	k.ctx, k.cancel = context.WithCancel(p.ctx)
	p.keepers[t] = k
	p.wg.Go(func() { p.run(k) })
	return k, nil
}

// run reconnects to a target with backoff until the target is dropped or the pool is closed.
func (p *Pool) run(k *keeper) {
	defer k.cancel()
	status := background.Track(p.mux.log.With("target", k.target.String()), background.Task{
		Name: ConnectionTask, Peer: k.target.Name, Problem: "member " + k.target.Name + " cannot be reached",
		Action: "if both members are running, check the firewall, DNS, HOLT_PEER_SECRET and the peer certificates between them",
	})
	defer status.Clear()
	backoff := BackoffMin
	for {
		since := time.Now()
		if p.connectOnce(k, status) && time.Since(since) > BackoffMax {
			backoff = BackoffMin
		}
		select {
		case <-time.After(backoff/2 + rand.N(backoff/2)):
		case <-k.hurry:
		case <-k.ctx.Done():
			return
		}
		backoff = min(2*backoff, BackoffMax)
	}
}

// connectOnce dials a target once and blocks until the connection terminates. It reports whether the dial succeeded.
func (p *Pool) connectOnce(k *keeper, status *background.Status) bool {
	var push OnPush
	if p.cfg.OnPush != nil {
		push = func(kind byte, payload []byte) { p.cfg.OnPush(k.target, kind, payload) }
	}
	conn, err := p.mux.Dial(k.ctx, k.target, push)
	if err != nil {
		if k.ctx.Err() == nil {
			p.failed.Add(1)
			if !p.mayBeStarting(err) {
				status.Report(err)
			}
		}
		k.recordDialError(err)
		return false
	}
	status.Report(nil)
	k.set(conn)
	select {
	case <-conn.Closed():
	case <-k.ctx.Done():
	}
	k.set(nil)
	err = conn.Err()
	conn.Close()
	if k.ctx.Err() == nil {
		p.lost.Add(1)
		p.mux.log.Info("connection to member lost", "target", k.target.String(), "error", err)
		if p.cfg.OnDown != nil {
			p.cfg.OnDown(k.target)
		}
	}
	return true
}

// mayBeStarting reports whether a dial may have failed only because members that start together do not begin to serve at
// the same instant.
func (p *Pool) mayBeStarting(err error) bool {
	if p.lost.Load() > 0 || time.Since(p.opened) >= startGrace {
		return false
	}
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Reason == NotServing
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

func (k *keeper) state() (*Conn, <-chan struct{}, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conn != nil && k.conn.Err() != nil {
		// The connection has terminated, but the keeper has not noticed yet. Replace the closed channel up so that
		// waiters do not spin on it.
		k.conn, k.up = nil, make(chan struct{})
	}
	return k.conn, k.up, k.lastErr
}

// set publishes a new connection, or the loss of the connection if c is nil.
func (k *keeper) set(c *Conn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case c != nil:
		k.conn, k.lastErr = c, nil
		close(k.up)
	case k.conn != nil:
		k.conn, k.up = nil, make(chan struct{})
	}
}

func (k *keeper) recordDialError(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.lastErr = err
}
