package httpapi

import (
	"net/http"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// getCluster answers GET /v1/cluster from what this member knows; it works without a leader. With verbose the others are asked, too.
func (a *API) getCluster(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	verbose, err := req.query.flag("verbose")
	if err != nil {
		return err
	}
	if verbose {
		return a.reportCluster(req)
	}
	return req.writeCluster(http.StatusOK)
}

// writeCluster answers with the cluster as this member knows it.
func (req *request) writeCluster(status int) error {
	s := req.api.cfg.Cluster.Status()
	out := wire.Cluster{Name: s.Name, ClusterID: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: uint64(s.Zxid)}
	out.Members = make([]wire.Member, 0, len(s.Members))
	for _, m := range s.Members {
		out.Members = append(out.Members, m.of(&s))
	}
	req.setZxid(s.Zxid)
	return req.writeValue(status, &out)
}

// of is the member as a row of the cluster.
func (m *Member) of(s *Status) wire.Member {
	return wire.Member{ID: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Voter: m.Voter, Observer: m.Observer, Leader: m.ID == s.Leader}
}

// reportCluster answers with what the members say of themselves.
func (a *API) reportCluster(req *request) error {
	of := a.cfg.Cluster.Reports(req.r.Context())
	s := a.cfg.Cluster.Status()
	newest := znode.Zxid(0) // of those told: this member's own may have moved on since
	for _, r := range of {
		newest = max(newest, r.Zxid)
	}
	out := wire.ClusterReport{Name: s.Name, ClusterID: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: uint64(s.Zxid)}
	out.Members = make([]wire.MemberReport, 0, len(s.Members))
	for _, m := range s.Members {
		row := wire.MemberReport{Member: m.of(&s)}
		if r, ok := of[m.ID]; ok {
			fillReport(&row, &r, newest)
		}
		out.Members = append(out.Members, row)
	}
	req.setZxid(s.Zxid)
	return req.writeValue(http.StatusOK, &out)
}

// fillReport adds what a member that was reached says of itself.
func fillReport(row *wire.MemberReport, r *Report, newest znode.Zxid) {
	row.Reachable, row.Ready = true, r.Ready
	row.Zxid, row.Lag, row.AppliedIndex = uint64(r.Zxid), uint64(newest-r.Zxid), r.AppliedIndex
	row.SnapshotZxid, row.SnapshotTime = uint64(r.Snapshot.Zxid), r.Snapshot.Time
	row.Znodes, row.DataBytes, row.DiskFreeBytes, row.DiskFull = r.Znodes, r.DataBytes, r.DiskFree, r.DiskFull
	row.Sessions, row.Streams, row.Version, row.UptimeMs = r.Sessions, r.Streams, r.Version, r.UptimeMs
}

// postSync answers POST /v1/sync once this member has applied all that was committed when it was asked.
func (a *API) postSync(req *request) error {
	s, err := req.readAt(service.Linearizable)
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	return req.writeValue(http.StatusOK, &wire.Sync{Zxid: uint64(s.Zxid)})
}
