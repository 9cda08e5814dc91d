package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/internal/base/setting"
	"holt/internal/service"
	"holt/internal/zookeeper/fourletter"
	zookeeper "holt/internal/zookeeper/server"
	"holt/raftfsm/znode"
)

// checkZooKeeper validates the settings of the port for ZooKeeper's clients.
func (c Config) checkZooKeeper() error {
	if err := fourletter.Check(c.ZooKeeperWords...); err != nil {
		return fmt.Errorf("HOLT_ZOOKEEPER_WORDS: %w", err)
	}
	if limit := c.ZooKeeperSessionTimeoutMax; limit != 0 && limit < c.SessionTimeoutMin {
		return fmt.Errorf("HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX (%v) must not be less than HOLT_SESSION_TIMEOUT_MIN (%v)", limit, c.SessionTimeoutMin)
	}
	addr := c.ZooKeeperAddr
	if addr == "" && c.ZooKeeperAwaitImport {
		return errors.New("HOLT_ZOOKEEPER_AWAIT_IMPORT requires HOLT_ZOOKEEPER_ADDR")
	}
	if addr == "" {
		return nil
	}
	if err := setting.CheckAddr(addr); err != nil {
		return fmt.Errorf("HOLT_ZOOKEEPER_ADDR: %w", err)
	}
	if (addr == c.HTTPAddr || addr == c.RaftAddr) && !strings.HasSuffix(addr, ":0") {
		return errors.New("HOLT_ZOOKEEPER_ADDR needs a port of its own, apart from HOLT_HTTP_ADDR and HOLT_RAFT_ADDR")
	}
	return nil
}

// longestZooKeeperTimeout returns the longest session timeout that the ZooKeeper port grants, or 0 if there is no such port.
func (c Config) longestZooKeeperTimeout() time.Duration {
	if c.ZooKeeperAddr == "" {
		return 0
	}
	return min(cmp.Or(c.ZooKeeperSessionTimeoutMax, c.SessionTimeoutMax), c.SessionTimeoutMax)
}

// openZooKeeper starts serving ZooKeeper's client protocol, if it is enabled.
func (m *member) openZooKeeper(clients *service.Service) error {
	if m.cfg.ZooKeeperAddr == "" {
		return nil
	}
	l, err := m.listenForZooKeeper()
	if err != nil {
		return fmt.Errorf("HOLT_ZOOKEEPER_ADDR: %w", err)
	}
	cfg := zookeeper.Config{
		Service: clients, Logger: m.log, Status: m.zooKeeperStatus, Version: m.process.Version, Words: m.cfg.ZooKeeperWords,
		Plaintext: m.cfg.ZooKeeperPlaintext || m.cfg.TLSOptional, Files: fileDescriptors, DataDir: m.cfg.DataDir,
		MaxSessionTimeout: m.cfg.ZooKeeperSessionTimeoutMax,
	}
	if m.certificates.clients != nil {
		forHTTP := m.clientTLS().Config
		cfg.TLS = func() *tls.Config {
			c := forHTTP().Clone()
			c.NextProtos = nil
			return c
		}
	}
	m.zookeeper = zookeeper.Start(cfg, m.withProxyProtocol(l))
	m.metrics.registry.MustRegister(zooKeeperCollector{m.zookeeper})
	if !m.cfg.ZooKeeperAwaitImport { // Otherwise the listener logs this once it has bound the address.
		m.log.Info("serving ZooKeeper clients", "zookeeper", l.Addr().String())
	}
	return nil
}

// drainZooKeeper answers the requests in flight and disconnects the clients, which then move to other members.
func (m *member) drainZooKeeper(ctx context.Context) {
	if m.zookeeper == nil {
		return
	}
	if err := m.zookeeper.Shutdown(ctx); err != nil {
		m.log.Warn("aborted in-flight ZooKeeper requests at shutdown", "error", err)
	}
}

// zooKeeperConnection implements httpapi.ConnectionFinder.
func (m *member) zooKeeperConnection(owner znode.Owner, maxWatches int) (service.Connection, bool) {
	if m.zookeeper == nil {
		return service.Connection{}, false
	}
	return m.zookeeper.Connection(owner, maxWatches)
}

// zooKeeperStatus describes this member in ZooKeeper's terms.
func (m *member) zooKeeperStatus() zookeeper.Status {
	cluster := m.node.Status()
	status := zookeeper.Status{Mode: "observer"}
	for i, member := range cluster.Members {
		status.Peers = append(status.Peers, zookeeper.Peer{Name: member.Name, Address: member.RaftAddr, Voter: member.Voter})
		if member.Name == cluster.Name {
			status.ServerID = i + 1
			if member.Voter {
				status.Mode = "follower"
			}
		}
	}
	switch {
	case cluster.Leader == "":
		status.Mode = ""
	case len(cluster.Members) == 1:
		status.Mode = "standalone"
	case cluster.Leader == cluster.Name:
		status.Mode = "leader"
		status.Followers, status.Observers = m.node.Following()
	}
	return status
}

// fileDescriptors returns the number of files that the process has open, and its limit. Either is 0 if it is not known.
func fileDescriptors() (open, limit int) {
	if entries, err := os.ReadDir("/dev/fd"); err == nil {
		open = len(entries)
	}
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		limit = int(min(files.Cur, math.MaxInt32))
	}
	return open, limit
}

var (
	zooKeeperConnections = prometheus.NewDesc("holt_zookeeper_connections", "Number of open connections to this member's ZooKeeper port.", nil, nil)
	zooKeeperSessions    = prometheus.NewDesc("holt_zookeeper_sessions", "Number of sessions that are connected to this member's ZooKeeper port.", nil, nil)
	zooKeeperWatches     = prometheus.NewDesc("holt_zookeeper_watches", "Number of watches of the connections to this member's ZooKeeper port.", nil, nil)
	zooKeeperOutstanding = prometheus.NewDesc("holt_zookeeper_outstanding_requests", "Number of ZooKeeper requests that have been read and not yet answered.", nil, nil)
	zooKeeperEvents      = prometheus.NewDesc("holt_zookeeper_events_total", "Number of watch events sent to ZooKeeper clients.", nil, nil)
	zooKeeperRequests    = prometheus.NewDesc("holt_zookeeper_requests_total", "Number of requests received from ZooKeeper clients, by operation.", []string{"op"}, nil)
	zooKeeperDurations   = prometheus.NewDesc("holt_zookeeper_request_duration_seconds", "Time from reading a ZooKeeper request until it and the requests read together with it are answered, by kind: read, write, sync or other.", []string{"kind"}, nil)
	zooKeeperErrors      = prometheus.NewDesc("holt_zookeeper_errors_total", "Number of ZooKeeper requests that did not succeed, by code and class: expected (recipes rely on it), client or server.", []string{"code", "class"}, nil)
	zooKeeperDisconnects = prometheus.NewDesc("holt_zookeeper_disconnects_total", "Number of ZooKeeper connections that this member closed or refused, by reason.", []string{"reason"}, nil)
)

// zooKeeperCollector reads the statistics of the ZooKeeper port on each scrape.
type zooKeeperCollector struct{ server *zookeeper.Server }

// Describe implements prometheus.Collector.
func (c zooKeeperCollector) Describe(descs chan<- *prometheus.Desc) {
	prometheus.DescribeByCollect(c, descs)
}

// Collect implements prometheus.Collector.
func (c zooKeeperCollector) Collect(metrics chan<- prometheus.Metric) {
	stats := c.server.Stats()
	metrics <- prometheus.MustNewConstMetric(zooKeeperConnections, prometheus.GaugeValue, float64(stats.Connections))
	metrics <- prometheus.MustNewConstMetric(zooKeeperSessions, prometheus.GaugeValue, float64(stats.Sessions))
	metrics <- prometheus.MustNewConstMetric(zooKeeperWatches, prometheus.GaugeValue, float64(stats.Watches))
	metrics <- prometheus.MustNewConstMetric(zooKeeperOutstanding, prometheus.GaugeValue, float64(stats.Outstanding))
	metrics <- prometheus.MustNewConstMetric(zooKeeperEvents, prometheus.CounterValue, float64(stats.Events))
	for op, n := range c.server.Requests() {
		metrics <- prometheus.MustNewConstMetric(zooKeeperRequests, prometheus.CounterValue, float64(n), op)
	}
	for kind, d := range c.server.Durations() {
		metrics <- prometheus.MustNewConstHistogram(zooKeeperDurations, d.Count, d.Seconds, d.Buckets, kind)
	}
	for kind, n := range c.server.Errors() {
		metrics <- prometheus.MustNewConstMetric(zooKeeperErrors, prometheus.CounterValue, float64(n), kind.Code, kind.Class)
	}
	for reason, n := range c.server.Disconnects() {
		metrics <- prometheus.MustNewConstMetric(zooKeeperDisconnects, prometheus.CounterValue, float64(n), reason)
	}
}
