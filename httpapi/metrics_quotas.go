package httpapi

import (
	"context"
	"net/http"

	"holt/raftfsm/znode"
	"holt/sessions/login"
)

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
