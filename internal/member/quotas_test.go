package member

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/raftfsm/znode"
)

// The default size limit of the tree is a quarter of the memory, less on small machines, and at most 8 GiB. It is 2 GiB
// if the memory is unknown.
func TestTheDefaultQuotaFollowsTheMemory(t *testing.T) {
	const mib = 1 << 20
	for memory, want := range map[uint64]int64{
		0: 2048 * mib, 256 * mib: 32 * mib, 512 * mib: 64 * mib, 1024 * mib: 256 * mib, 2048 * mib: 512 * mib,
		8192*mib + 12345: 2048 * mib, 1 << 40: 8192 * mib,
	} {
		if got := defaultQuota(memory); got != want {
			t.Errorf("the default quota for %d MiB is %d MiB, want %d", memory/mib, got/mib, want/mib)
		}
	}
}

// One check logs at most maxQuotaWarnings exceeded quotas, and the next logs the rest. Those warnings, and the one
// about a nearly full tree, are repeated only after quotaWarningPause.
func TestWarningsAboutQuotasAreRateLimited(t *testing.T) {
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	for i := range maxQuotaWarnings + 3 {
		p := znode.MustPath(fmt.Sprint("/", i))
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(p, "data")}})
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.SetQuotaOp(p, znode.QuotaLimits{Count: 1, Bytes: int64(4 - min(i, 1))})}})
	}
	m.SetSettings(znode.Settings{QuotaBytes: m.State().Size()})
	var log strings.Builder
	w := quotaWarner{log: slog.New(slog.NewTextHandler(&log, nil)), subtreeAt: make(map[znode.Path]time.Time)}
	start := time.Now()
	for _, step := range []struct {
		after          time.Duration
		subtrees, size int
	}{{0, maxQuotaWarnings, 1}, {time.Second, 2, 0}, {2 * time.Second, 0, 0}, {quotaWarningPause, maxQuotaWarnings, 1}} {
		log.Reset()
		w.check(m.State(), start.Add(step.after))
		if strings.Count(log.String(), "exceeds its quota") != step.subtrees || strings.Count(log.String(), "nearly full") != step.size {
			t.Errorf("after %v, want %d warnings about subtrees and %d about the size:\n%s", step.after, step.subtrees, step.size, &log)
		}
	}
}

// Only the maxQuotasInMetrics fullest quotas are exported as metrics, with path labels of at most maxPathLabelBytes.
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
		t.Fatalf("gathering the quota metrics failed: %v, want valid and distinct series", err)
	}
	limits, usage := families[0].GetMetric(), families[1].GetMetric()
	if len(limits) != maxQuotasInMetrics || len(usage) != 2*maxQuotasInMetrics {
		t.Errorf("got %d limits and %d usages, want one and two for each of %d quotas", len(limits), len(usage), maxQuotasInMetrics)
	}
	for _, m := range usage {
		if path := m.GetLabel()[1].GetValue(); len(path) > maxPathLabelBytes || m.GetGauge().GetValue() < 100 {
			t.Fatalf("the exported quota metric is %v, want a path of at most %d bytes and a usage of at least 100", m, maxPathLabelBytes)
		}
	}
}
