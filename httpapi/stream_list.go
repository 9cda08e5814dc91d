package httpapi

import (
	"net/http"
	"time"

	"holt/httpapi/wire"
	"holt/sessions/limits"
)

// getStreams handles GET /v1/streams. Streams are not replicated, so it lists only those on this member.
func (a *API) getStreams(req *request) error {
	limit, err := req.limit(defaultRows, maxRows)
	if err != nil {
		return err
	}
	v, err := req.read()
	if err != nil {
		return err
	}
	if err := req.claim.Acquire(limits.Searches, 1); err != nil {
		return err
	}
	defer req.claim.Release(limits.Searches, 1)
	listed, total := a.service.Subscriptions(v, limit)
	out := wire.Streams{Member: a.cfg.Cluster.Status().Name, Count: total, Streams: make([]wire.Stream, len(listed))}
	for i, sub := range listed {
		row := wire.Stream{Paths: []string{}, Recursive: sub.Filter.Recursive, Opened: sub.Opened.UTC().Truncate(time.Millisecond)}
		for _, p := range sub.Filter.Paths {
			row.Paths = append(row.Paths, p.String())
		}
		if sub.Filter.Session != 0 {
			row.Owner = sub.Filter.Session.String()
		}
		if sub.Address.IsValid() {
			row.Address = sub.Address.String()
		}
		out.Streams[i] = row
	}
	req.setZxid(v.Zxid)
	return req.writeValue(http.StatusOK, &out)
}
