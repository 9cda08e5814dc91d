package member

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"holt/raftfsm/znode"
)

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
