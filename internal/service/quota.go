package service

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"holt/raftfsm/znode"
)

// NoQuota is the code of an Error about a path that has no quota.
const NoQuota Code = "no_quota"

// SetQuota sets the quota of the subtree at path. It needs the superuser. key and the result are as for Write.
func (s *Service) SetQuota(ctx context.Context, c *Caller, key string, path znode.Path, l znode.QuotaLimits) (*znode.Result, error) {
	if err := s.RequireSuperuser(c); err != nil {
		return nil, err
	}
	if err := l.Validate(); err != nil {
		return nil, &Error{Code: BadArguments, Detail: err.Error()}
	}
	return s.Write(ctx, c, key, znode.SetQuotaOp(path, l))
}

// RemoveQuota removes the quota that is attached to path. It needs the superuser. key and the result are as for Write.
func (s *Service) RemoveQuota(ctx context.Context, c *Caller, key string, path znode.Path) (*znode.Result, error) {
	if err := s.RequireSuperuser(c); err != nil {
		return nil, err
	}
	res, err := s.Write(ctx, c, key, znode.RemoveQuotaOp(path))
	if err == nil && res.Code == znode.NoNode {
		e := noQuota(path, res.Zxid)
		e.Replayed = res.Replayed
		return nil, e
	}
	return res, err
}

func noQuota(path znode.Path, z znode.Zxid) *Error {
	return (&Error{Code: NoQuota, Detail: "no quota is attached to " + path.String(), Path: path.String()}).at(z)
}

// Quota returns the quota that is attached to path. The usage describes the subtree, so it needs read permission there.
func (v View) Quota(path znode.Path) (znode.Quota, error) {
	if _, err := v.Get(path); err != nil && ErrorOf(err).Code != NoNode {
		return znode.Quota{}, err
	}
	q, ok := v.state.Quotas.Get(path)
	if !ok {
		return q, noQuota(path, v.Zxid)
	}
	return q, nil
}

// VisibleQuotas yields the quotas whose paths the caller may learn of, sorted by path.
func (v View) VisibleQuotas() iter.Seq[znode.Quota] {
	return func(yield func(znode.Quota) bool) {
		for q := range v.state.Quotas.All() {
			if v.CanSee(q.Path) && !yield(q) {
				return
			}
		}
	}
}

// MonitoredQuotas returns the quotas that the caller may see in metrics: all of them for MonitorRole, and otherwise its
// VisibleQuotas. It returns none until this member has caught up.
func (s *Service) MonitoredQuotas(c *Caller) []znode.Quota {
	v, err := s.Current(c)
	switch {
	case err != nil:
		return nil
	case s.HasRole(c, MonitorRole):
		return slices.Collect(v.state.Quotas.All())
	}
	return slices.Collect(v.VisibleQuotas())
}

// QuotaDetail explains a result with the code QuotaExceeded. It returns "" for znode.CountLimit, whose meaning depends
// on the op.
func (s *Service) QuotaDetail(r *znode.OpResult) string {
	limit := "its size limit"
	if state, err := s.reader.State(); err == nil {
		limit = fmt.Sprintf("its size limit of %d bytes", state.Settings.QuotaBytes)
	}
	switch r.Limit {
	case znode.SizeLimit:
		return "the write would make the state exceed " + limit + " (HOLT_QUOTA_BYTES)"
	case znode.ReserveLimit:
		return "the state has reached " + limit + " (HOLT_QUOTA_BYTES), and the reserve for sessions, watches and locks is used up"
	case znode.SubtreeLimit:
		return "the write would exceed the hard quota of " + r.Path.String()
	case znode.ShareLimit:
		return "the caller has used up its share of the cluster's sessions, watches, policies or tokens, and the rest is kept for " +
			"other clients; remove some that are no longer needed"
	}
	return ""
}
