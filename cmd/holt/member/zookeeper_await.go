package member

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// awaitInterval is the time between two checks for the import, and between two attempts to bind the address.
	awaitInterval = 25 * time.Millisecond
	// bindWarningInterval is the minimum time between two warnings about an address that cannot be bound.
	bindWarningInterval = 10 * time.Second
)

// listenForZooKeeper returns the listener of the ZooKeeper port.
func (m *member) listenForZooKeeper() (net.Listener, error) {
	if !m.cfg.ZooKeeperAwaitImport {
		return bindZooKeeperPort(m.cfg.ZooKeeperAddr)
	}
	addr, err := net.ResolveTCPAddr("tcp", m.cfg.ZooKeeperAddr)
	if err != nil {
		return nil, err
	}
	l := &deferredListener{addr: addr, log: m.log, ready: func() bool {
		state, err := m.node.State()
		return err == nil && state.History.Restored() != 0
	}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	m.log.Info("HOLT_ZOOKEEPER_AWAIT_IMPORT keeps the ZooKeeper port closed unless the tree comes from 'holt import --exact' or a restore")
	return l, nil
}

// bindZooKeeperPort listens without two defaults of package net that make each connection more expensive. TCP keepalive is
// redundant, because a silent client is disconnected anyway, and the leases rely on the send buffer of plain TCP.
func bindZooKeeperPort(addr string) (net.Listener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", addr)
}

// deferredListener binds its address only once ready returns true, and keeps trying while that fails. Until then
// ZooKeeper can use the address, and once ZooKeeper has stopped, clients are refused as if it were restarting. Only one
// goroutine may call Accept.
type deferredListener struct {
	addr   *net.TCPAddr
	ready  func() bool
	log    *slog.Logger
	ctx    context.Context // done once Close is called
	cancel context.CancelFunc

	mu    sync.Mutex   // guards writes to bound, and reads outside Accept
	bound net.Listener // nil until the address is bound
}

// Accept waits until the address is bound, and then for a connection.
func (l *deferredListener) Accept() (net.Conn, error) {
	var warned time.Time
	for l.bound == nil {
		if l.ready() {
			err := l.bind()
			if err == nil {
				l.log.Info("serving ZooKeeper clients", "zookeeper", l.Addr().String())
				break
			}
			if time.Since(warned) >= bindWarningInterval && l.ctx.Err() == nil {
				warned = time.Now()
				l.log.Error("cannot open the ZooKeeper port; if ZooKeeper is still running, stop it and import again with --replace", "error", err)
			}
		}
		select {
		case <-l.ctx.Done():
			return nil, net.ErrClosed
		case <-time.After(awaitInterval):
		}
	}
	return l.bound.Accept()
}

func (l *deferredListener) bind() error {
	bound, err := bindZooKeeperPort(l.addr.String())
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.bound = bound
	l.mu.Unlock()
	if l.ctx.Err() != nil { // Close may have missed it.
		bound.Close()
	}
	return nil
}

// Close implements net.Listener.
func (l *deferredListener) Close() error {
	l.cancel()
	if bound := l.listener(); bound != nil {
		return bound.Close()
	}
	return nil
}

// Addr implements net.Listener.
func (l *deferredListener) Addr() net.Addr {
	if bound := l.listener(); bound != nil {
		return bound.Addr()
	}
	return l.addr
}

func (l *deferredListener) listener() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bound
}
