package httpapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service/limits"
)

// Diagnoser finds out what is wrong with the cluster. Its methods need no quorum, and wait only briefly for a member.
type Diagnoser interface {
	// Diagnose returns the findings, the worst first. Unless detailed is set, they name no path, client or setting's value.
	Diagnose(ctx context.Context, detailed bool) []wire.Finding
	// WriteBundle writes a gzipped tar archive for a bug report.
	WriteBundle(ctx context.Context, w io.Writer) error
}

// PortInspector describes the ZooKeeper port of every member, and waits only briefly for each.
type PortInspector func(context.Context) []wire.ZooKeeperPort

// getDiagnosis handles GET /v1/diagnosis.
func (a *API) getDiagnosis(req *request) error {
	detailed, err := a.service.AuthorizeDiagnosis(&req.caller)
	if err != nil {
		return err
	}
	if err := req.requireAlive(); err != nil {
		return err
	}
	if a.cfg.Diagnoser == nil {
		return notAvailable("the diagnosis")
	}
	var diagnosis wire.Diagnosis
	if diagnosis.ZooKeeper, err = req.zooKeeperPorts(); err != nil {
		return err
	}
	diagnosis.Findings = append([]wire.Finding{}, a.cfg.Diagnoser.Diagnose(req.r.Context(), detailed)...)
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, &diagnosis)
}

// zooKeeperPorts returns the ports of all members if the request asks for them. Only an administrator may see them.
func (req *request) zooKeeperPorts() ([]wire.ZooKeeperPort, error) {
	wanted, err := req.query.flag("zookeeper")
	if err != nil || !wanted || req.api.cfg.ZooKeeperPorts == nil {
		return nil, err
	}
	if err := req.api.service.RequireSuperuser(&req.caller); err != nil {
		return nil, err
	}
	return req.api.cfg.ZooKeeperPorts(req.r.Context()), nil
}

// mayDiagnose reports whether the caller would get a response from GET /v1/diagnosis.
func (req *request) mayDiagnose() bool {
	_, err := req.api.service.AuthorizeDiagnosis(&req.caller)
	return err == nil && req.api.cfg.Diagnoser != nil
}

// getBundle handles GET /v1/diagnosis/bundle. The checksum of gzip exposes a truncated download.
func (a *API) getBundle(req *request) error {
	if err := a.service.AuthorizeBundle(&req.caller); err != nil {
		return err
	}
	if err := req.requireAlive(); err != nil {
		return err
	}
	if a.cfg.Diagnoser == nil {
		return notAvailable("the diagnosis")
	}
	if !req.head {
		if err := req.claim.Acquire(limits.Backups, 1); err != nil {
			return err
		}
	}
	req.setOwnZxid()
	h := req.Header()
	h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = []string{"application/gzip"}, noStore, noSniff
	h["Content-Disposition"] = []string{`attachment; filename="holt-bundle-` + time.Now().UTC().Format("20060102T150405Z") + `.tar.gz"`}
	req.WriteHeader(http.StatusOK)
	if req.head {
		return nil
	}
	return a.cfg.Diagnoser.WriteBundle(req.r.Context(), pieceWriter{req})
}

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
