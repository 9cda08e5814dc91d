package member

import (
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm"
	"holt/raftfsm/command"
)

// hasPeerCredentials reports whether the member can have peers on other machines.
func (c Config) hasPeerCredentials() bool { return c.PeerSecret != "" || c.PeerTLSCert != "" }

// listenTime returns how long a first start listens for members of an existing cluster before it founds one. A member without
// peer credentials has no other machine to hear from. A seed declares that the cluster may be wiped, and AwaitData that it
// is being rebuilt, so no stray member may hold up either of them.
func (c Config) listenTime() time.Duration {
	if !c.hasPeerCredentials() || c.Seed != "" || c.AwaitData {
		return 0
	}
	return raftfsm.ListenTime
}

// listenBeforeFounding returns nil if no member dials this one by name, so that it may found a cluster alone. Otherwise it waits
// for a signal, and creates no data directory. It does not exit, because its supervisor would repeat the start until the other
// members happen to be down.
func (m *member) listenBeforeFounding(name string) error {
	ctx, stop := signal.NotifyContext(m.ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	mux, err := m.listenForPeers(name, "")
	if err != nil {
		return err
	}
	m.log.Info("listening for members of an existing cluster before founding a new one", "for", m.cfg.listenTime().String())
	for pause := m.cfg.listenTime(); background.Sleep(ctx, pause); pause = joinLogEvery {
		callers := mux.Callers()
		if len(callers) == 0 {
			return mux.Close()
		}
		m.log.Error(command.LostFounderProblem, "callers", strings.Join(callers, ","), "data", m.cfg.DataDir, "next", command.LostFounderAdvice)
	}
	return errors.Join(fmt.Errorf("stopped by a signal before this member founded a cluster: %w", ctx.Err()), mux.Close())
}
