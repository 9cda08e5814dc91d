package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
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
	return req.writeValue(status, req.describeCluster())
}

// describeCluster returns this member's view of the cluster, and sets the zxid of the response.
func (req *request) describeCluster() *wire.Cluster {
	s := req.api.cfg.Cluster.Status()
	out := wire.Cluster{Name: s.Name, ClusterID: s.Cluster, Leader: s.Leader, Term: s.Term, Zxid: uint64(s.Zxid), StateSize: req.stateSize()}
	out.ClusterVersion, out.Lineage = s.ClusterVersion, s.Lineage.String()
	out.AwaitingData = s.AwaitsData
	out.Members = make([]wire.Member, 0, len(s.Members))
	for _, m := range s.Members {
		out.Members = append(out.Members, m.of(&s))
	}
	req.setZxid(s.Zxid)
	return &out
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
	out.AwaitingData = s.AwaitsData
	out.AwaitingInit = s.AwaitsInit
	out.StartedAlone = s.AloneByMistake
	out.MayDiagnose, out.MayAdminister = req.mayDiagnose(), a.service.RequireSuperuser(&req.caller) == nil
	req.Header().Set("Holt-History-Bytes", strconv.FormatInt(out.HistoryBytes, 10))
	out.Members = make([]wire.MemberReport, 0, len(s.Members))
	for _, m := range s.Members {
		row := wire.MemberReport{Member: m.of(&s)}
		if r, ok := of[m.ID]; ok {
			fillReport(&row, &r, newest)
			if s.AwaitsData && r.RequiresSeed { // Its /readyz fails too.
				row.Ready = false
			}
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
	row.Unhealthy = string(r.Health.Cause)
}

// postSync handles POST /v1/sync. It responds once this member has applied everything that was committed when the
// request arrived.
func (a *API) postSync(req *request) error {
	s, err := req.readAt(service.Linearizable)
	if err != nil {
		return err
	}
	req.setZxid(s.Zxid)
	// A sync needs no disk, so its speed does not tell a client whether an unanswered write is lost or merely slow.
	if _, wanted := preference(req.r.Header["Prefer"], "pace"); wanted {
		if cluster, ok := a.cfg.Cluster.(pacedCluster); ok {
			req.Header().Set("Holt-Pace-Ms", strconv.FormatInt(cluster.Pace().Milliseconds(), 10))
		}
	}
	return req.writeValue(http.StatusOK, &wire.Sync{Zxid: uint64(s.Zxid)})
}

const (
	// MaxMemberBodyBytes bounds the JSON that describes a member.
	MaxMemberBodyBytes = 16 << 10
	// MaxMemberNameBytes bounds the name of a member.
	MaxMemberNameBytes = 255
	// MaxMemberAddrBytes bounds the Raft address of a member. It allows for the longest host name and a port.
	MaxMemberAddrBytes = 261
	// MaxMemberURLBytes bounds the URL of a member.
	MaxMemberURLBytes = 1024
)

// postMember handles POST /v1/cluster/members. Once the change is committed, it responds with 201 for a new member and
// 200 for an existing one.
func (a *API) postMember(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	var body wire.NewMember
	if err := req.decode(&body, MaxMemberBodyBytes, `{"id":"n4","raft_addr":"n4:7071","url":"http://n4:7070"}`); err != nil {
		return err
	}
	spec, err := memberSpec(&body)
	if err != nil {
		return err
	}
	req.auditTarget = spec.Name
	if req.caller.Identity.IsMemberNamed(spec.Name) {
		spec.UpdateOnly = a.cfg.IsManaged != nil && a.cfg.IsManaged(spec.Name)
	} else if err := a.service.RequireSuperuser(&req.caller); err != nil {
		return err
	}
	status := http.StatusCreated
	if slices.ContainsFunc(a.cfg.Cluster.Status().Members, func(m Member) bool { return m.ID == spec.Name }) {
		status = http.StatusOK
	}
	err = req.changeMembership(func(ctx context.Context) error { return a.cfg.Cluster.AddMember(ctx, spec) })
	if err != nil {
		return err
	}
	return req.writeCluster(status)
}

// deleteMember handles DELETE /v1/cluster/members/{id}.
func (a *API) deleteMember(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	name, err := url.PathUnescape(req.path)
	if err != nil {
		return badArguments("the member name has an invalid escape: " + err.Error())
	}
	if err := checkMemberName(name); err != nil {
		return err
	}
	req.auditTarget = name
	err = req.changeMembership(func(ctx context.Context) error { return a.cfg.Cluster.RemoveMember(ctx, name) })
	if err != nil {
		return err
	}
	req.setOwnZxid()
	req.WriteHeader(http.StatusNoContent)
	return nil
}

// postLeader handles POST /v1/cluster/leader. Without a body or an id, the cluster chooses the new leader.
func (a *API) postLeader(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	var body wire.NewLeader
	if req.hasContent() {
		if err := req.decode(&body, MaxMemberBodyBytes, `{"id":"n2"}`); err != nil {
			return err
		}
	}
	if body.ID != "" {
		if err := checkMemberName(body.ID); err != nil {
			return err
		}
	}
	req.auditTarget = body.ID
	err := req.changeMembership(func(ctx context.Context) error {
		err := a.cfg.Cluster.Transfer(ctx, body.ID)
		if errors.Is(err, command.ErrUnknown) { // Unlike the other changes, a repeated transfer can have another effect.
			return newProblem(wire.OutcomeUnknown, "the transfer may have started an election, and no winner is known yet"+
				wire.HTTPAdvice+"check the leader with GET /v1/cluster before you stop a member or repeat the request")
		}
		return err
	})
	if err != nil {
		return err
	}
	return req.writeCluster(http.StatusOK)
}

// postUpgrade handles POST /v1/cluster/upgrade.
func (a *API) postUpgrade(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	if err := req.changeMembership(a.cfg.Cluster.Upgrade); err != nil {
		return err
	}
	return req.writeCluster(http.StatusOK)
}

// changeMembership runs a membership change with the timeout of a write.
func (req *request) changeMembership(f func(context.Context) error) error {
	ctx := req.writeContext()
	if err := req.api.service.ConfirmLogin(ctx, &req.caller); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, req.api.settings.WriteWait)
	defer cancel()
	err := f(ctx)
	if errors.Is(err, command.ErrUnknown) {
		// Membership changes are idempotent, so the usual advice about idempotency keys does not apply.
		return newProblem(wire.OutcomeUnknown, "the outcome of the change to the cluster is unknown; check GET /v1/cluster, or repeat the request, which is safe")
	}
	return err
}

// changeCodes maps the reasons for rejecting a membership change to error codes.
var changeCodes = map[command.ChangeReason]wire.Code{
	command.ChangeInvalid:    wire.BadArguments,
	command.ChangeNoMember:   wire.NoMember,
	command.ChangeInProgress: wire.ReconfigInProgress,
	command.ChangeUnsafe:     wire.ReconfigUnsafe,

	command.ChangeUpgradeBlocked: wire.UpgradeBlocked,
}

// memberSpec validates the description of a member. A member is a voter by default.
func memberSpec(m *wire.NewMember) (command.MemberSpec, error) {
	spec := command.MemberSpec{Name: m.ID, RaftAddr: m.RaftAddr, URL: m.URL, Voter: m.Voter == nil || *m.Voter}
	if err := checkMemberName(m.ID); err != nil {
		return spec, err
	}
	if err := checkMemberAddr(m.RaftAddr); err != nil {
		return spec, err
	}
	return spec, checkMemberURL(m.URL)
}

// checkMemberName rejects a name that cannot be used in a URL path, a table or a log.
func checkMemberName(name string) error {
	switch {
	case name == "":
		return badArguments("id, the name of the member, is required")
	case len(name) > MaxMemberNameBytes:
		return badArguments("a member's name can have at most " + strconv.Itoa(MaxMemberNameBytes) + " bytes, not " + strconv.Itoa(len(name)))
	case name == "." || name == ".." || hasBlanks(name):
		return badArguments("invalid member name " + quoted(name))
	}
	return nil
}

func checkMemberAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	n, perr := strconv.ParseUint(port, 10, 16)
	switch {
	case addr == "":
		return badArguments("raft_addr is required: the host:port at which the other members reach this member")
	case len(addr) > MaxMemberAddrBytes:
		return badArguments("raft_addr can have at most " + strconv.Itoa(MaxMemberAddrBytes) + " bytes, not " + strconv.Itoa(len(addr)))
	case err != nil || perr != nil || n == 0 || hasBlanks(addr):
		return badArguments("raft_addr must be host:port, not " + quoted(addr))
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return badArguments("raft_addr needs a host that the other members can reach, not " + quoted(addr))
	}
	return nil
}

func checkMemberURL(s string) error {
	u, err := url.Parse(s)
	switch {
	case s == "":
		return badArguments("url is required: the URL at which clients reach the member")
	case len(s) > MaxMemberURLBytes:
		return badArguments("url can have at most " + strconv.Itoa(MaxMemberURLBytes) + " bytes, not " + strconv.Itoa(len(s)))
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || hasBlanks(s):
		return badArguments("url must be http://host:port or https://host:port, not " + quoted(s))
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return badArguments("url must not contain credentials, a query or a fragment")
	}
	return nil
}

// hasBlanks reports whether s contains whitespace or an invisible character.
func hasBlanks(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsGraphic(r) || unicode.IsSpace(r) })
}
