package raftfsm

import (
	"time"

	"holt/raftfsm/znode"
)

// Status is this member's view of the cluster. The members and their roles come from a committed configuration.
type Status struct {
	Name    string
	Cluster string // the cluster ID, in hex
	Leader  string // "" if there is no leader
	Term    uint64
	Zxid    znode.Zxid
	Members []MemberStatus

	ClusterVersion uint8 // 0 until the member has caught up
	Lineage        znode.Lineage
}

// MemberStatus describes a member and its role.
type MemberStatus struct {
	Member
	Voter bool `json:"voter"`
	// Observer means that the member is never promoted. Any other non-voter is promoted once it has caught up.
	Observer bool `json:"observer"`
}

// Status returns this member's view of the cluster without blocking.
func (n *Node) Status() Status {
	r := n.role()
	s := Status{Name: n.cfg.Name, Cluster: n.mux.Cluster(), Leader: r.leader, Term: r.term, Zxid: n.progress.latest.Load().state.Zxid}
	if n.Ready() {
		s.ClusterVersion, s.Lineage = n.ClusterVersion(), n.progress.latest.Load().state.Lineage
	}
	for _, m := range n.committedServers() {
		if m.URL == "" {
			m.URL = n.initialURL(m.Name)
		}
		s.Members = append(s.Members, MemberStatus{Member{m.Name, m.Addr, m.URL}, m.Voter, m.Observer})
	}
	return s
}

// Stats holds a member's statistics for monitoring.
type Stats struct {
	Report
	Term        uint64
	CommitIndex uint64
	LastIndex   uint64 // the index of the last log entry
	Leader      bool
	HasLeader   bool
	NoVote      bool // the member has a new data directory and has not caught up
	Proposals   int  // pending proposals
	Ephemerals  int
	Watches     int // watches held by sessions
	History     int // records in the history
	// DigestIndex and DigestZxid identify the mark of the latest state comparison that this member passed, or are 0 if
	// there was none. DigestDisputed is set on the leader if the states differed and none had a majority.
	DigestIndex    uint64
	DigestZxid     znode.Zxid
	DigestDisputed bool
	StateScans     uint64 // how often the member has verified its state in memory
	ClusterVersion uint8
	Members        int           // members in the cluster
	Voters         int           // voting members
	PeersUp        int           // other members to which this one is connected
	LastContact    time.Duration // time since the last contact with the leader; 0 on the leader
	Counts         Counts
}

// Stats returns the current statistics without blocking.
func (n *Node) Stats() Stats {
	state, r := n.progress.latest.Load().state, n.role()
	s := Stats{
		Report: n.report(), Term: r.term, CommitIndex: n.raft.CommitIndex(), LastIndex: n.raft.LastIndex(),
		Leader: r.leads, HasLeader: r.leader != "", NoVote: !n.voting.granted.Load(), Proposals: n.proposals.len(),
		Ephemerals: state.Sessions.NumEphemerals(), Watches: state.Sessions.NumWatches(), History: state.History.Len(),
		PeersUp: n.calls.Counts().Up, LastContact: n.lastContact(r.leads), Counts: n.currentCounts(),
	}
	for _, m := range n.servers() {
		s.Members++
		if m.Voter {
			s.Voters++
		}
	}
	s.StateScans, s.ClusterVersion = n.digests.scans.Load(), n.ClusterVersion()
	agreed := n.digests.lastAgreed()
	s.DigestIndex, s.DigestZxid, s.DigestDisputed = agreed.index, agreed.zxid, n.digests.disputed.Load()
	return s
}
