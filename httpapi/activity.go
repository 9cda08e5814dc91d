package httpapi

import (
	"context"
	"net/http"

	"holt/httpapi/wire"
)

// Activity reports what has recently happened in the cluster. Its methods need no quorum, and wait only briefly for a member.
type Activity interface {
	// Timeline returns the recent events. Unless detailed is set, they name no file and quote no error.
	Timeline(ctx context.Context, detailed bool) *wire.Timeline
	// Samples returns the recent load of every member. It reveals no more than the members' metrics do.
	Samples(ctx context.Context) *wire.Samples
}

// getTimeline handles GET /v1/diagnosis/timeline.
func (a *API) getTimeline(req *request) error {
	detailed, err := a.service.AuthorizeDiagnosis(&req.caller)
	if err != nil {
		return err
	}
	if err := req.requireAlive(); err != nil {
		return err
	}
	if a.cfg.Activity == nil {
		return notAvailable("the timeline")
	}
	timeline := a.cfg.Activity.Timeline(req.r.Context(), detailed)
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, timeline)
}

// getSamples handles GET /v1/cluster/samples. Like /metrics, it needs no role.
func (a *API) getSamples(req *request) error {
	if err := req.requireAlive(); err != nil {
		return err
	}
	if a.cfg.Activity == nil {
		return notAvailable("the recent load")
	}
	samples := a.cfg.Activity.Samples(req.r.Context())
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, samples)
}
