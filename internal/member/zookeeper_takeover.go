package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/internal/base/textfile"
	"holt/internal/service"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

const (
	// awaitInterval is the time between two checks for the import, and between two attempts to bind the address.
	awaitInterval = 25 * time.Millisecond
	// topicZooKeeperPort is the topic of Node.Inspect whose response is a wire.ZooKeeperPort.
	topicZooKeeperPort = "zookeeper port"
	// portInspectionTimeout limits the wait for that response, which prolongs the pause of a switch.
	portInspectionTimeout = 2 * time.Second
	// staleImportFile, in the data directory, holds the zxid of an import after which another process had the port.
	staleImportFile = "stale-import"
)

var zooKeeperPortTask = background.Task{
	Name:    "zookeeper_port",
	Problem: "cannot open the ZooKeeper port",
	Action: "if ZooKeeper has served clients since the import, stop it and import again with --replace; " +
		"otherwise make HOLT_ZOOKEEPER_ADDR available, and restart the member without HOLT_ZOOKEEPER_AWAIT_IMPORT",
	Severe: true,
}

// importExact implements httpapi.Config.Import. A member that does not respond cannot prevent the import, because the
// clients' sessions are running out. Its deferredListener makes the same check later.
func (m *member) importExact(ctx context.Context, s *znode.State, replace bool) (znode.Zxid, error) {
	for _, port := range m.zooKeeperPorts(ctx) {
		if port.InUse {
			return 0, &service.Error{Code: service.BadArguments, Detail: fmt.Sprintf(
				"the address %s of member %s is in use by another process, so ZooKeeper is probably still running; "+
					"stop all its servers, copy their files again, and repeat the import; nothing was changed",
				port.Settings["HOLT_ZOOKEEPER_ADDR"], port.Member)}
		}
	}
	return m.node.Import(ctx, s, replace)
}

// zooKeeperPorts asks all members at once for their zooKeeperPort.
func (m *member) zooKeeperPorts(ctx context.Context) []wire.ZooKeeperPort {
	ctx, cancel := context.WithTimeout(ctx, portInspectionTimeout)
	defer cancel()
	members := m.node.Status().Members
	ports := make([]wire.ZooKeeperPort, len(members))
	var wg sync.WaitGroup
	for i, other := range members {
		wg.Go(func() {
			response, err := m.node.Inspect(ctx, other.Name, topicZooKeeperPort)
			if err == nil {
				err = json.Unmarshal(response, &ports[i])
			}
			if err != nil {
				ports[i] = wire.ZooKeeperPort{Member: other.Name, Error: err.Error()}
			}
		})
	}
	wg.Wait()
	return ports
}

// zooKeeperPort describes this member's port.
func (m *member) zooKeeperPort() wire.ZooKeeperPort {
	port := wire.ZooKeeperPort{Member: m.folder.Name, Settings: m.cfg.publicSettings(), FileUsers: m.service.Logins().FileUsers()}
	if m.deferredPort == nil {
		return port
	}
	if err := m.deferredPort.probe(); err != nil {
		port.BindError = err.Error()
		port.InUse = errors.Is(err, syscall.EADDRINUSE)
	}
	return port
}

// listenForZooKeeper returns the listener of the ZooKeeper port.
func (m *member) listenForZooKeeper() (net.Listener, error) {
	if !m.cfg.ZooKeeperAwaitImport {
		if dir, err := m.folder.OpenDir(); err == nil {
			_ = dir.Remove(staleImportFile) // The operator has decided to serve this tree.
			dir.Close()
		}
		return bindZooKeeperPort(m.cfg.ZooKeeperAddr)
	}
	addr, err := net.ResolveTCPAddr("tcp", m.cfg.ZooKeeperAddr)
	if err != nil {
		return nil, err
	}
	m.deferredPort = newDeferredListener(addr, m.folder, m.log, func() znode.Zxid {
		state, err := m.node.State()
		if err != nil {
			return 0
		}
		return state.Events.Restored()
	})
	m.log.Info("HOLT_ZOOKEEPER_AWAIT_IMPORT keeps the ZooKeeper port closed unless the tree comes from 'holt import --exact' or a restore")
	return m.deferredPort, nil
}

// bindZooKeeperPort listens without two defaults of package net that make each connection more expensive. TCP keepalive is
// redundant, because a silent client is disconnected anyway, and the leases rely on the send buffer of plain TCP.
func bindZooKeeperPort(addr string) (net.Listener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", addr)
}

// deferredListener binds its address only after an import or a restore. Until then ZooKeeper can use the address, and once
// ZooKeeper has stopped, clients are refused as if it were restarting.
//
// If the address is in use after an import, ZooKeeper may have accepted writes that the import lacks. The listener then
// waits for another import, even across restarts, because it would otherwise serve the old tree as soon as ZooKeeper
// restarts. It retries after any other error, such as for an address that has yet to move to this machine.
//
// Only one goroutine may call Accept.
type deferredListener struct {
	addr     *net.TCPAddr
	imported func() znode.Zxid // returns the zxid of the latest import or restore, or 0
	stale    znode.Zxid        // the latest import after which the address was in use; it belongs to Accept
	folder   *raftfsm.Folder   // stores stale in staleImportFile
	log      *slog.Logger
	status   *background.Status
	ctx      context.Context // done once Close is called
	cancel   context.CancelFunc

	mu    sync.Mutex   // guards bound, and keeps a probe from colliding with another attempt to bind
	bound net.Listener // nil until the address is bound
}

func newDeferredListener(addr *net.TCPAddr, folder *raftfsm.Folder, log *slog.Logger,
	imported func() znode.Zxid) *deferredListener {
	l := &deferredListener{addr: addr, imported: imported, folder: folder, log: log,
		status: background.Track(log, zooKeeperPortTask)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	if text, err := textfile.Read(filename.Join(folder.Dir, staleImportFile), maxNoteBytes); err == nil {
		_, _ = fmt.Sscan(string(text), &l.stale) // The file is written atomically.
	}
	return l
}

// Accept waits until the address is bound, and then for a connection.
func (l *deferredListener) Accept() (net.Conn, error) {
	var reported string
	for l.listener() == nil {
		if zxid := l.imported(); zxid != 0 {
			err := l.takeOver(zxid)
			if err == nil {
				l.status.Clear()
				l.log.Info("serving ZooKeeper clients", "zookeeper", l.Addr().String())
				break
			}
			if err.Error() != reported {
				reported = err.Error()
				l.status.Report(err)
			}
		}
		if !background.Sleep(l.ctx, awaitInterval) {
			return nil, net.ErrClosed
		}
	}
	return l.listener().Accept()
}

// takeOver binds the address, unless the import with the given zxid is stale.
func (l *deferredListener) takeOver(imported znode.Zxid) error {
	var saveErr error
	if imported != l.stale {
		if err := l.bind(); !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
		l.stale = imported
		saveErr = l.folder.WriteFile(staleImportFile, fmt.Appendln(nil, uint64(imported)))
	}
	return errors.Join(fmt.Errorf("%s was in use by another process after the import, so the tree may be out of date", l.addr), saveErr)
}

func (l *deferredListener) bind() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bound, err = bindZooKeeperPort(l.addr.String())
	if err == nil && l.ctx.Err() != nil { // Close may have missed it.
		l.bound.Close()
	}
	return err
}

// probe returns the error that binding the address would cause now, or nil if the listener has it already.
func (l *deferredListener) probe() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bound != nil {
		return nil
	}
	trial, err := bindZooKeeperPort(l.addr.String())
	if err != nil {
		return err
	}
	return trial.Close()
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
