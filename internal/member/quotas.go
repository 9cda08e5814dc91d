package member

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/raftfsm"
	"holt/raftfsm/znode"
)

const (
	// quotaCheckEvery is how often a member looks for limits to warn about.
	quotaCheckEvery = time.Second
	// quotaWarningPause is the shortest time between two warnings about the same limit.
	quotaWarningPause = time.Minute
	// maxQuotaWarnings limits the warnings of one check. Further quotas are reported by the following checks.
	maxQuotaWarnings = 10
	// nearlyFullPercent is the share of the size limit above which a member warns.
	nearlyFullPercent = 90
)

// quotaWarner logs a warning while the state is nearly full or a subtree exceeds its quota.
type quotaWarner struct {
	log       *slog.Logger
	sizeAt    time.Time                // the last warning about the size of the state
	subtreeAt map[znode.Path]time.Time // the warnings about subtrees within the last quotaWarningPause
}

// warnOfQuotas checks the node's state until ctx is done.
func (m *member) warnOfQuotas(ctx context.Context) {
	w := quotaWarner{log: m.log, subtreeAt: make(map[znode.Path]time.Time)}
	tick := time.NewTicker(quotaCheckEvery)
	defer tick.Stop()
	type version struct {
		zxid     znode.Zxid
		settings znode.Settings
	}
	var checked version
	for {
		select {
		case now := <-tick.C:
			if s, err := m.node.State(); err == nil && checked != (version{s.Zxid, s.Settings}) && w.check(s, now) {
				checked = version{s.Zxid, s.Settings}
			}
		case <-ctx.Done():
			return
		}
	}
}

// check logs the warnings that are due for s. It returns false if it left some for the next check.
func (w *quotaWarner) check(s *znode.State, now time.Time) (complete bool) {
	if limit := s.Settings.QuotaBytes; limit > 0 && s.LiveBytes()*100 > limit*nearlyFullPercent && now.Sub(w.sizeAt) >= quotaWarningPause {
		w.sizeAt = now
		w.log.Warn("the state is full or nearly full; delete znodes or raise HOLT_QUOTA_BYTES", "state_bytes", s.LiveBytes(), "quota_bytes", limit)
	}
	for p, at := range w.subtreeAt {
		if now.Sub(at) >= quotaWarningPause {
			delete(w.subtreeAt, p)
		}
	}
	warnings := 0
	for q := range s.Quotas.All() {
		if _, warned := w.subtreeAt[q.Path]; warned || !q.Exceeded() {
			continue
		}
		if warnings++; warnings > maxQuotaWarnings {
			return false
		}
		w.subtreeAt[q.Path] = now
		w.log.Warn("a subtree exceeds its quota", "path", q.Path.String(), "hard", q.Hard,
			"used_count", q.Used.Count, "count", q.Count, "used_bytes", q.Used.Bytes, "bytes", q.Bytes)
	}
	return true
}

var (
	stateBytesDesc = prometheus.NewDesc("holt_state_bytes", "Size of the state in bytes, as it counts towards the size limit.", nil, nil)
	quotaBytesDesc = prometheus.NewDesc("holt_quota_bytes", "Size limit of the state in bytes, or 0 until a limit is in force.", nil, nil)
	quotasDesc     = prometheus.NewDesc("holt_quotas", "Number of subtree quotas, by kind.", []string{"kind"}, nil)
	exceededDesc   = prometheus.NewDesc("holt_quotas_exceeded", "Number of subtrees whose usage is above their quota, by kind.", []string{"kind"}, nil)
	rejectionsDesc = prometheus.NewDesc("holt_quota_rejections_total",
		"Number of writes from this member's clients that were rejected with quota_exceeded, by limit.", []string{"limit"}, nil)
)

// quotaCollector reports the size of a node's state and the usage of its quotas.
type quotaCollector struct{ node *raftfsm.Node }

// Describe implements prometheus.Collector.
func (quotaCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{stateBytesDesc, quotaBytesDesc, quotasDesc, exceededDesc, rejectionsDesc} {
		ch <- desc
	}
}

// Collect implements prometheus.Collector. The state's metrics are absent until the member has caught up.
func (c quotaCollector) Collect(ch chan<- prometheus.Metric) {
	for limit, n := range c.node.QuotaRejections() {
		ch <- prometheus.MustNewConstMetric(rejectionsDesc, prometheus.CounterValue, float64(n), znode.Limit(limit).String())
	}
	s, err := c.node.State()
	if err != nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(stateBytesDesc, prometheus.GaugeValue, float64(s.LiveBytes()))
	ch <- prometheus.MustNewConstMetric(quotaBytesDesc, prometheus.GaugeValue, float64(s.Settings.QuotaBytes))
	for kind, hard := range map[string]bool{"soft": false, "hard": true} {
		var all, exceeded float64
		for q := range s.Quotas.All() {
			all += oneIf(q.Hard == hard)
			exceeded += oneIf(q.Hard == hard && q.Exceeded())
		}
		ch <- prometheus.MustNewConstMetric(quotasDesc, prometheus.GaugeValue, all, kind)
		ch <- prometheus.MustNewConstMetric(exceededDesc, prometheus.GaugeValue, exceeded, kind)
	}
}

const (
	// maxQuotasInMetrics limits the quotas whose usage is exported. If there are more, the fullest are chosen.
	maxQuotasInMetrics = 500
	// maxPathLabelBytes limits the length of a path in a label.
	maxPathLabelBytes = 200
)

var (
	quotaUsageDesc = prometheus.NewDesc("holt_subtree_quota_usage",
		"Usage of a subtree that has a quota, in znodes or bytes.", []string{"path", "kind", "resource"}, nil)
	quotaLimitDesc = prometheus.NewDesc("holt_subtree_quota_limit",
		"Limit of a subtree's quota, in znodes or bytes.", []string{"path", "kind", "resource"}, nil)
)

// quotaUsageCollector reports each of the quotas that one caller may see.
type quotaUsageCollector []znode.Quota

// Describe implements prometheus.Collector.
func (quotaUsageCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- quotaUsageDesc
	ch <- quotaLimitDesc
}

// Collect implements prometheus.Collector.
func (c quotaUsageCollector) Collect(ch chan<- prometheus.Metric) {
	fullestFirst := slices.SortedStableFunc(slices.Values(c), func(a, b znode.Quota) int { return cmp.Compare(fullness(b), fullness(a)) })
	for _, q := range fullestFirst[:min(len(c), maxQuotasInMetrics)] {
		path, kind := pathLabel(q.Path), "soft"
		if q.Hard {
			kind = "hard"
		}
		report := func(resource string, used, limit int64) {
			ch <- prometheus.MustNewConstMetric(quotaUsageDesc, prometheus.GaugeValue, float64(used), path, kind, resource)
			if limit != znode.Unlimited {
				ch <- prometheus.MustNewConstMetric(quotaLimitDesc, prometheus.GaugeValue, float64(limit), path, kind, resource)
			}
		}
		report("znodes", q.Used.Count, q.Count)
		report("bytes", q.Used.Bytes, q.Bytes)
	}
}

// fullness returns the larger of the shares of its two limits that a quota uses.
func fullness(q znode.Quota) float64 {
	share := func(used, limit int64) float64 {
		if limit == znode.Unlimited {
			return 0
		}
		return float64(used) / float64(max(limit, 1))
	}
	return max(share(q.Used.Count, q.Count), share(q.Used.Bytes, q.Bytes))
}

// pathLabel returns the path, or its beginning and a hash if it is too long.
func pathLabel(p znode.Path) string {
	path := p.String()
	if len(path) <= maxPathLabelBytes {
		return path
	}
	suffix := fmt.Sprintf("...%.8x", sha256.Sum256([]byte(path)))
	return strings.ToValidUTF8(path[:maxPathLabelBytes-len(suffix)], "") + suffix
}
