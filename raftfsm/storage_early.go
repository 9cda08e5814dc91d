package raftfsm

import (
	"github.com/hashicorp/raft"

	"holt/raftfsm/guard"
)

// guarded returns the log store as a *guard.Logs, or nil if it has another type.
func (s *Storage) guarded() *guard.Logs {
	logs, _ := s.Logs.(*guard.Logs)
	return logs
}

// leadsOthers reports whether this member is the leader and needs other voters for a quorum. Raft's main loop calls it
// while storing entries, so the role and the configuration are those that apply to these entries.
func leadsOthers(r *raft.Raft) bool {
	voters := 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters > 1 && r.State() == raft.Leader
}
