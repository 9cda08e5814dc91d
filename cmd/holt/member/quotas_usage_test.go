package member

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"holt/raftfsm/znode"
)

func TestTheMetricsOfQuotasAreBounded(t *testing.T) {
	var quotas quotaUsageCollector
	for i := range maxQuotasInMetrics + 100 {
		path, err := znode.ParsePath(fmt.Sprintf("/%s/%d", strings.Repeat("é", 120), i))
		if err != nil {
			t.Fatal(err)
		}
		limits := znode.QuotaLimits{Count: 1000, Bytes: znode.Unlimited}
		quotas = append(quotas, znode.Quota{Path: path, QuotaLimits: limits, Used: znode.Usage{Count: int64(i), Bytes: 1000}})
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(quotas)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	limits, usage := families[0].GetMetric(), families[1].GetMetric()
	if len(limits) != maxQuotasInMetrics || len(usage) != 2*maxQuotasInMetrics {
		t.Errorf("got %d limits and %d usages, want one and two for each of %d quotas", len(limits), len(usage), maxQuotasInMetrics)
	}
	for _, m := range usage {
		if path := m.GetLabel()[1].GetValue(); len(path) > maxPathLabelBytes || m.GetGauge().GetValue() < 100 {
			t.Fatalf("got %v, want a short path and none of the 100 emptiest quotas", m)
		}
	}
}
