package raftfsm

import (
	"time"

	"github.com/hashicorp/raft"
)

// Reconfiguration describes a committed change of the membership. Its Index and Time are the same on every member.
type Reconfiguration struct {
	Index uint64
	Time  time.Time // when the leader appended the entry, by its clock
	// Before is nil if this is the first change that the member applies after a start or a snapshot.
	Before, After []MemberStatus
}

// applyConfiguration notes a committed configuration and reports it, unless it is the one that bootstrapped the cluster.
func (f *fsm) applyConfiguration(l *raft.Log) {
	before := f.committed.Load()
	f.committed.note(raft.DecodeConfiguration(l.Data))
	if f.reconfigured == nil || l.Index == 1 {
		return
	}
	c := Reconfiguration{Index: l.Index, Time: l.AppendedAt, After: memberStatuses(*f.committed.Load())}
	if before != nil {
		c.Before = memberStatuses(*before)
	}
	f.reconfigured(c)
}

func memberStatuses(servers []server) (all []MemberStatus) {
	for _, s := range servers {
		all = append(all, MemberStatus{Member{s.Name, s.Addr, s.URL}, s.Voter, s.Observer})
	}
	return all
}
