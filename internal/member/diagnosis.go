package member

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"

	"holt/internal/base/background"
	"holt/internal/base/certs"
	"holt/internal/member/diagnosis"
	"holt/internal/service/limits"
)

const (
	// maxThrottledClients limits the clients that a finding names.
	maxThrottledClients = 3
	// maxInspections limits the parts of bundles that a member produces at once. One may hang on a sick disk.
	maxInspections = 4
)

// inspect implements raftfsm.Config.Inspect.
func (m *member) inspect(ctx context.Context, topic string) ([]byte, error) {
	if !m.serving.Load() { // Other members can call as soon as the node is open.
		return nil, errors.New("the member is starting")
	}
	if topic == diagnosis.TopicFacts {
		return json.Marshal(m.facts())
	}
	if topic == topicZooKeeperPort {
		return json.Marshal(m.zooKeeperPort())
	}
	if argument, ok := strings.CutPrefix(topic, diagnosis.TopicRecords); ok {
		return m.collector.Answer(argument)
	}
	select {
	case m.inspections <- struct{}{}:
	default:
		return nil, errors.New("the member is busy with other bundles")
	}
	var part bytes.Buffer
	done := make(chan error, 1)
	go func() {
		defer func() { <-m.inspections }()
		done <- m.writeBundlePart(ctx, &part, topic)
	}()
	select {
	case err := <-done:
		return part.Bytes(), err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// writeBundlePart writes profiles only in the binary format, which has stacks and counts. The text format of goroutines
// would also have the arguments of their functions.
func (m *member) writeBundlePart(ctx context.Context, w *bytes.Buffer, topic string) error {
	switch topic {
	case diagnosis.TopicSettings:
		w.WriteString(m.cfg.environmentFile())
		return nil
	case diagnosis.TopicLog:
		w.Write(m.logs.recent.Bytes())
		return nil
	case diagnosis.TopicMetrics:
		families, err := m.metrics.registry.Gather()
		for _, family := range families {
			_, _ = expfmt.MetricFamilyToText(w, family) // The registry has validated them, and a Buffer does not fail.
		}
		return err
	case diagnosis.TopicGoroutines:
		return pprof.Lookup("goroutine").WriteTo(w, 0)
	case diagnosis.TopicLeaks:
		return pprof.Lookup("goroutineleak").WriteTo(w, 0)
	case diagnosis.TopicHeap:
		return pprof.Lookup("heap").WriteTo(w, 0)
	case diagnosis.TopicCPU:
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		background.Sleep(ctx, diagnosis.CPUProfileTime)
		return nil
	}
	return fmt.Errorf("unknown topic %.100q", topic)
}

// facts waits for neither the disk nor the node.
func (m *member) facts() *diagnosis.Facts {
	table := m.service.Limits()
	var rejections int64
	for pool := range limits.Pools() {
		rejections += table.Usage(pool).Rejections
	}
	m.recorder.Rejected(rejections)

	f := m.recorder.Facts(m.cfg.BackupEvery)
	f.Settings, f.DiskReserve = m.cfg.publicSettings(), m.cfg.DiskReserve
	f.Failures = m.logs.failures.Failures()
	stats := m.node.Stats()
	f.DigestDisputed, f.HasLeader = stats.DigestDisputed, stats.HasLeader
	if m.cfg.Super == "" {
		f.OpenAddresses = m.cfg.openAddresses()
	} else {
		f.AnonymousAddresses = m.cfg.openAddresses()
		sum := sha256.Sum256([]byte(m.cfg.Super))
		f.Superuser = hex.EncodeToString(sum[:])
	}
	if f.Throttling.Rejections > 0 {
		f.Throttling.Clients = mostThrottled(table.Clients())
	}
	f.Certificates = slices.Concat(
		describeCertificates(m.certificates.clients, "HOLT_TLS_CERT", "HOLT_TLS_CLIENT_CA"),
		describeCertificates(m.certificates.members, "HOLT_PEER_TLS_CERT", "HOLT_PEER_TLS_CA"))
	return f
}

func mostThrottled(clients []limits.ClientUsage) (names []string) {
	clients = slices.DeleteFunc(clients, func(c limits.ClientUsage) bool { return c.Rejections.Total == 0 })
	slices.SortFunc(clients, func(a, b limits.ClientUsage) int { return cmp.Compare(b.Rejections.Rate, a.Rejections.Rate) })
	for _, c := range clients[:min(len(clients), maxThrottledClients)] {
		names = append(names, c.ID.String())
	}
	return names
}

// describeCertificates returns the certificate, any CA in its chain that expires before it, and the trusted CA that expires last.
func describeCertificates(kept *certs.Kept, certVariable, caVariable string) (all []diagnosis.Certificate) {
	if kept == nil {
		return nil
	}
	set := kept.Now()
	if set.Cert != nil {
		all = append(all, diagnosis.Certificate{Variable: certVariable, NotBefore: set.Cert.Leaf.NotBefore, NotAfter: set.Cert.Leaf.NotAfter})
	}
	ca := set.LastCAToExpire()
	if first := set.FirstToExpire(); first != nil && first != set.Cert.Leaf && !first.Equal(ca) {
		all = append(all, diagnosis.Certificate{
			Variable: certVariable, NotBefore: first.NotBefore, NotAfter: first.NotAfter, CA: certs.NameOf(first),
		})
	}
	if ca != nil {
		all = append(all, diagnosis.Certificate{Variable: caVariable, NotBefore: ca.NotBefore, NotAfter: ca.NotAfter})
	}
	return all
}

// observeAppend records one append to the Raft log.
func (m *member) observeAppend(took time.Duration, entries, bytes int) {
	m.metrics.observeAppend(took, entries, bytes)
	m.recorder.Synced(took)
}

// openAddresses returns the addresses on which other machines need no login.
func (c Config) openAddresses() []string {
	if c.RequireLogin {
		return nil
	}
	return slices.DeleteFunc([]string{c.HTTPAddr, c.ZooKeeperAddr}, func(addr string) bool { return addr == "" || isLoopback(addr) })
}

func (c Config) checkAcceptedFindings() error {
	checks := diagnosis.CheckNames()
	for _, name := range c.AcceptedFindings {
		if !slices.Contains(checks, name) {
			return fmt.Errorf("HOLT_ACCEPTED_FINDINGS: %q is not a check; the checks are %s", name, strings.Join(checks, ", "))
		}
	}
	return nil
}

// onElected implements raftfsm.Config.Elected.
func (m *member) onElected(leader string, term uint64) {
	m.leases.Elected(leader == m.folder.Name)
	m.recorder.Elected(leader, term)
	m.memory.Elected(leader, term)
}

// counters reads the totals from which the member takes its samples. It reads only the few metrics that it needs.
func (m *member) counters() diagnosis.Counters {
	http, stats := m.metrics.requests.Totals(), m.node.Stats()
	c := diagnosis.Counters{
		HTTP:    diagnosis.Traffic{Requests: http.Requests + m.api.PipelineLines(), Errors: http.Errors, Timed: http.Requests, Buckets: http.Buckets},
		Current: stats.Ready && stats.HasLeader, Transactions: stats.Counts.Transactions,
	}
	if m.zookeeper == nil {
		return c
	}
	t := &diagnosis.Traffic{Buckets: map[float64]uint64{}}
	for _, d := range m.zookeeper.Durations() {
		t.Timed += d.Count
		for bound, n := range d.Buckets {
			t.Buckets[bound] += n
		}
	}
	for kind, n := range m.zookeeper.Errors() {
		if kind.Class == "server" {
			t.Errors += uint64(n)
		}
	}
	t.Requests, c.ZooKeeper = t.Timed, t
	return c
}
