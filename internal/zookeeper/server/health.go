package server

import (
	"time"

	"holt/internal/service/limits"
	"holt/raftfsm/command"
)

// turnsClientsAway reports whether this member is too unhealthy to serve sessions. A ZooKeeper client moves to another
// member only when its connection ends, and would otherwise read old data and miss events for most of its timeout.
func (s *Server) turnsClientsAway() bool { return s.service.Health().Level >= command.Detached }

// sweepRegularly sweeps the connections until the server is closed. While the member turns clients away, it closes them
// all instead. Their sessions stay alive.
func (s *Server) sweepRegularly() {
	tick := time.NewTicker(sweepInterval)
	defer tick.Stop()
	for {
		var sick <-chan struct{}
		if !s.turnsClientsAway() {
			sick = s.service.Sick()
		}
		select {
		case <-tick.C:
		case <-sick:
		case <-s.ctx.Done():
			return
		}
		if s.cfg.Status().Mode != "leader" {
			s.stats.lastNotLeading.Store(int64(s.now()))
		}
		if !s.turnsClientsAway() {
			s.sweep()
			continue
		}
		var pacer limits.Pacer
		for _, c := range s.sessionConns() {
			pacer.Step()
			c.fail(errSick)
		}
	}
}
