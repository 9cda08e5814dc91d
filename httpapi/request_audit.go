package httpapi

import (
	"errors"
	"log/slog"
	"net/http"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/audit"
	"holt/sessions/login"
	"holt/sessions/service"
)

// administrativeOps gives the names in the audit log of the actions that are not transactions. The service records
// transactions by itself.
var administrativeOps = map[target]string{
	{"GET", "/v1/snapshot"}:                "save_snapshot",
	{"PUT", "/v1/snapshot"}:                "restore_snapshot",
	{"POST", "/v1/cluster/members"}:        "add_member",
	{"DELETE", "/v1/cluster/members/{id}"}: "remove_member",
	{"POST", "/v1/cluster/leader"}:         "transfer_leadership",
}

// audit records a finished request if it was a failed login, an administrative action or a denial. aborted means that
// the handler panicked or the response was cut off.
func (req *request) audit(aborted bool) {
	svc := req.api.service
	if !svc.Auditing() {
		return
	}
	op, administrative := administrativeOps[target{req.r.Method, req.endpoint.route}]
	if req.failure == nil && !administrative {
		return
	}
	p := &problem{}
	if req.failure != nil {
		p = problemOf(req.failure)
	}
	access, name := "write", req.r.Method+" "+req.endpoint.route
	switch {
	case req.endpoint.route == "":
		name = "" // The method of an unknown route is arbitrary text.
	case req.head || req.r.Method == http.MethodGet:
		access = "read"
	}
	switch {
	case errors.As(req.failure, new(*login.Error)):
		svc.AuditFailure(&req.caller, access, name, req.failure)
	case administrative && p.Code != wire.AuthFailed:
		r := audit.Record{Op: op, Target: req.auditTarget, Result: audit.ResultOK, Zxid: uint64(req.zxid)}
		if aborted && req.failure == nil || req.failure != nil && req.status == http.StatusOK {
			r.Result = string(wire.OutcomeUnknown) // The response was cut off, so the client may have a part of it.
		} else if req.failure != nil {
			r.Result = string(p.Code)
		}
		svc.Audit(&req.caller, r)
	case !p.audited:
		svc.AuditFailure(&req.caller, access, name, &service.Error{Code: service.Code(p.Code), Path: p.Path, Zxid: znode.Zxid(p.Zxid)})
	}
}

// appendCaller adds the caller's names to a line of the access log.
func (req *request) appendCaller(attrs []slog.Attr) []slog.Attr {
	names := req.caller.Identity.Names()
	for _, name := range [...][2]string{{"user", names.User}, {"unverified_user", names.UnverifiedUser}, {"certificate", names.Certificate}} {
		if name[1] != "" {
			attrs = append(attrs, slog.String(name[0], name[1]))
		}
	}
	return attrs
}
