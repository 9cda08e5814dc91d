package member

import (
	"holt/httpapi"
	"holt/raftfsm"
)

// clusterAdapter adapts a Node to httpapi.Cluster. It implements Status and Checks, and the Node provides the other
// methods.
type clusterAdapter struct {
	*raftfsm.Node
	registration *registration
}

// Status returns the node's current view of the cluster.
func (a clusterAdapter) Status() httpapi.Status {
	s := a.Node.Status()
	out := httpapi.Status{Name: s.Name, Cluster: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: s.Zxid, ClusterVersion: int(s.ClusterVersion)}
	out.Lineage = s.Lineage
	for _, m := range s.Members {
		out.Members = append(out.Members, httpapi.Member{ID: m.Name, RaftAddr: m.RaftAddr, URL: m.URL, Voter: m.Voter, Observer: m.Observer})
	}
	return out
}
