package httpapi

import (
	"net/http"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// getCluster handles GET /v1/cluster. It needs no leader. With verbose, it also asks the other members.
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

// writeCluster responds with the cluster as this member knows it.
func (req *request) writeCluster(status int) error {
	s := req.api.cfg.Cluster.Status()
	out := wire.Cluster{Name: s.Name, ClusterID: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: uint64(s.Zxid), StateSize: req.stateSize()}
	out.ClusterVersion, out.Lineage = s.ClusterVersion, s.Lineage.String()
	out.Members = make([]wire.Member, 0, len(s.Members))
	for _, m := range s.Members {
		out.Members = append(out.Members, m.of(&s))
	}
	req.setZxid(s.Zxid)
	return req.writeValue(status, &out)
}

// of converts the member to its JSON form.
func (m *Member) of(s *Status) wire.Member {
	return wire.Member{ID: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Voter: m.Voter, Observer: m.Observer, Leader: m.ID == s.Leader}
}

// reportCluster responds with each member's report about itself.
func (a *API) reportCluster(req *request) error {
	of := a.cfg.Cluster.Reports(req.r.Context())
	s := a.cfg.Cluster.Status()
	newest := znode.Zxid(0) // among the reports; this member's own zxid may have advanced since
	for _, r := range of {
		newest = max(newest, r.Zxid)
	}
	out := wire.ClusterReport{Name: s.Name, ClusterID: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: uint64(s.Zxid), StateSize: req.stateSize()}
	out.ClusterVersion, out.Lineage = s.ClusterVersion, s.Lineage.String()
	out.MayDiagnose, out.MayAdminister = req.mayDiagnose(), a.service.RequireSuperuser(&req.caller) == nil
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

// fillReport copies the report of a reachable member into its row.
func fillReport(row *wire.MemberReport, r *Report, newest znode.Zxid) {
	row.Reachable, row.Ready = true, r.Ready
	row.Zxid, row.Lag, row.AppliedIndex = uint64(r.Zxid), uint64(newest-r.Zxid), r.AppliedIndex
	row.SnapshotZxid, row.SnapshotTime = uint64(r.Snapshot.Zxid), r.Snapshot.Time
	row.Znodes, row.DataBytes, row.DiskFreeBytes, row.DiskFull = r.Znodes, r.DataBytes, r.DiskFree, r.DiskFull
	row.Sessions, row.Streams, row.Version, row.UptimeMs = r.Sessions, r.Streams, r.Version, r.UptimeMs
	row.MaxClusterVersion, row.ManualUpgrade = int(r.LogVersion), r.HoldsUpgrade
	if r.Health != nil {
		row.Unhealthy = string(r.Health.Cause)
	}
}

// postSync handles POST /v1/sync. It responds once this member has applied everything that was committed when the
// request arrived.
func (a *API) postSync(req *request) error {
	s, err := req.readAt(service.Linearizable)
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	return req.writeValue(http.StatusOK, &wire.Sync{Zxid: uint64(s.Zxid)})
}
