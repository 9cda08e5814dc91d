package httpapi

import (
	"net/http"
	"strconv"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

const (
	// MaxQuotaBodyBytes bounds the JSON of a quota.
	MaxQuotaBodyBytes = 1 << 10
	// quotaJSONBytes is the memory that one quota takes in a response, excluding its path.
	quotaJSONBytes = 256
)

// getQuota handles GET /v1/quotas{path}.
func (a *API) getQuota(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	all, err := req.query.flag("all")
	if err != nil {
		return err
	}
	v, err := req.read()
	if err != nil {
		return err
	}
	if !all {
		q, err := v.Quota(path)
		if err != nil {
			return err
		}
		req.setZxid(v.Zxid)
		return req.writeValue(http.StatusOK, quotaJSON(q))
	}
	list, size := wire.Quotas{Quotas: []wire.Quota{}}, 0
	for q := range v.VisibleQuotas() {
		if path.Covers(q.Path) {
			list.Quotas = append(list.Quotas, quotaJSON(q))
			size += quotaJSONBytes + len(q.Path.String())
		}
	}
	if err := req.reserveResponse(size); err != nil {
		return err
	}
	req.setZxid(v.Zxid)
	return req.writeValue(http.StatusOK, &list)
}

// putQuota handles PUT /v1/quotas{path}.
func (a *API) putQuota(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	var body wire.QuotaLimits
	if err := req.decode(&body, MaxQuotaBodyBytes, `{"count":1000,"bytes":1048576,"hard":true}`); err != nil {
		return err
	}
	q := znode.Quota{Path: path, Hard: body.Hard}
	if q.Count, err = parseQuotaLimit("count", body.Count); err != nil {
		return err
	}
	if q.Bytes, err = parseQuotaLimit("bytes", body.Bytes); err != nil {
		return err
	}
	if err := req.parseSeenZxid(); err != nil {
		return err
	}
	res, err := a.service.SetQuota(req.writeContext(), &req.caller, req.key, path, q.QuotaLimits)
	req.markReplayed(res, err)
	if err != nil {
		return err
	}
	if res.Code != znode.OK {
		p := req.rejection(res)
		if res.Code == znode.QuotaExceeded {
			p.Detail = "the cluster has reached its limit of " + strconv.Itoa(znode.MaxQuotas) + " quotas"
		}
		return p
	}
	// The write has been applied, so a failure to read the usage must not turn the response into an error.
	if v, err := req.current(); err == nil {
		current, _ := v.Unchecked().Quotas.Get(path)
		q.Used = current.Used
	}
	req.setZxid(res.Zxid)
	return req.writeValue(http.StatusOK, quotaJSON(q))
}

// deleteQuota handles DELETE /v1/quotas{path}.
func (a *API) deleteQuota(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	if err := req.parseSeenZxid(); err != nil {
		return err
	}
	res, err := a.service.RemoveQuota(req.writeContext(), &req.caller, req.key, path)
	req.markReplayed(res, err)
	switch {
	case err != nil:
		return err
	case res.Code != znode.OK:
		return req.rejection(res)
	}
	req.setZxid(res.Zxid)
	req.WriteHeader(http.StatusNoContent)
	return nil
}

func parseQuotaLimit(name string, limit *int64) (int64, error) {
	switch {
	case limit == nil:
		return znode.Unlimited, nil
	case *limit < 0:
		return 0, badArguments(name + " must not be negative; omit it for no limit")
	}
	return *limit, nil
}

func quotaJSON(q znode.Quota) wire.Quota {
	out := wire.Quota{Path: q.Path.String(), UsedCount: q.Used.Count, UsedBytes: q.Used.Bytes, Exceeded: q.Exceeded(), Hard: q.Hard}
	if q.Count != znode.Unlimited {
		out.Count = &q.Count
	}
	if q.Bytes != znode.Unlimited {
		out.Bytes = &q.Bytes
	}
	return out
}

// stateSize returns the size of this member's state, or zeros if the member has not caught up or no limit is in force.
func (req *request) stateSize() wire.StateSize {
	v, err := req.current()
	if err != nil || v.Totals().QuotaBytes == 0 {
		return wire.StateSize{}
	}
	totals := v.Totals()
	return wire.StateSize{StateBytes: totals.StateBytes, QuotaBytes: totals.QuotaBytes, HistoryBytes: totals.HistoryBytes}
}

// backupTooLarge returns the problem for a backup that does not fit within the size limit.
func backupTooLarge() *problem {
	return newProblem(wire.QuotaExceeded, "the backup exceeds the cluster's size limit, so nothing was changed; "+
		"raise HOLT_QUOTA_BYTES or the memory of every member")
}
