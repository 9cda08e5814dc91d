package httpapi

import (
	"context"
	"net/http"
	"strings"

	"holt/httpapi/wire"
	"holt/internal/service/login"
	"holt/raftfsm/znode"
)

// getLivez handles /livez, which reports whether the process should keep running. It needs no quorum; otherwise all
// members of a cluster without quorum would be restarted over and over.
func (a *API) getLivez(req *request) error {
	return req.health(wire.Internal, func(c Check) bool { return c.Live })
}

// getReadyz handles /readyz, which reports whether this member should receive requests.
func (a *API) getReadyz(req *request) error {
	code := wire.Behind
	if a.cfg.Cluster.Status().Leader == "" {
		code = wire.NoLeader
	}
	return req.health(code, func(Check) bool { return true })
}

// health responds with the checks that counts selects. If one fails, the response is a problem with the given code.
func (req *request) health(code wire.Code, counts func(Check) bool) error {
	verbose, err := req.query.flag("verbose")
	if err != nil {
		return err
	}
	checks := []wire.Check{}
	var failed []string
	for _, c := range req.api.cfg.Cluster.Checks() {
		if !counts(c) {
			continue
		}
		checks = append(checks, wire.Check{Name: c.Name, OK: c.OK, Detail: c.Detail})
		if !c.OK {
			failed = append(failed, c.Name+" ("+c.Detail+")")
		}
	}
	if failed != nil {
		p := newProblem(code, "failing: "+strings.Join(failed, ", "))
		p.Checks = checks
		return p
	}
	if !verbose {
		checks = checks[:0]
	}
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, &wire.Health{OK: true, Checks: checks})
}

// getMetrics handles /metrics.
func (a *API) getMetrics(req *request) error {
	if a.cfg.MetricsHandler == nil {
		return newProblem(wire.NotImplemented, "this server has no metrics")
	}
	req.setOwnZxid()
	req.Header()["Cache-Control"] = noStore
	req.Header().Add("Vary", "Accept, Accept-Encoding")
	a.cfg.MetricsHandler.ServeHTTP(req, req.withScrapedQuotas())
	return nil
}

type scrapedQuotasKey struct{}

// ScrapedQuotas returns the quotas whose paths may be shown in the response to a request that was passed to
// Config.MetricsHandler.
func ScrapedQuotas(r *http.Request) []znode.Quota {
	quotas, _ := r.Context().Value(scrapedQuotasKey{}).([]znode.Quota)
	return quotas
}

// withScrapedQuotas returns the request with the value that ScrapedQuotas reads.
func (req *request) withScrapedQuotas() *http.Request {
	// Unless a login is required, /metrics ignores wrong credentials, but the right ones may reveal more quotas.
	if !req.caller.Identity.Verified() && req.identify() != nil {
		req.caller.Identity = login.Identity{}
	}
	quotas := req.api.service.MonitoredQuotas(&req.caller)
	return req.r.WithContext(context.WithValue(req.r.Context(), scrapedQuotasKey{}, quotas))
}
