package member

import (
	"github.com/prometheus/client_golang/prometheus"

	"holt/sessions/limits"
	"holt/sessions/service"
)

const (
	// By default, an eighth of the member's memory may be in flight, within these bounds. The lower bound also applies to
	// HOLT_MAX_BYTES_IN_FLIGHT, so that the largest request and its response always fit.
	minBytesInFlight, maxDefaultBytesInFlight = 64 << 20, 512 << 20
	// valuesInFlight keeps the default large enough for a raised HOLT_MAX_DATA_BYTES. JSON can take six times the size of
	// a value, and a body reserves twice its own size.
	valuesInFlight = 16
	// connectionMemory is the memory used by one idle connection, in bytes.
	connectionMemory = 32 << 10
)

// admissionLimits derives the sizes of the pools from the configuration and from the process's limits on open files and
// memory, which are 0 if they are unknown.
func (c Config) admissionLimits(files, memory uint64) limits.Config {
	l := limits.Config{MaxRequests: c.MaxRequests, MaxStreams: c.MaxStreams, MaxBytes: c.MaxBytesInFlight}
	if l.MaxBytes == 0 && memory > 0 {
		l.MaxBytes = int64(min(max(memory/8, minBytesInFlight), maxDefaultBytesInFlight))
		l.MaxBytes = max(l.MaxBytes, int64(c.MaxDataBytes)*valuesInFlight)
	}
	// Every stream and request can have its own connection, and idle connections may use an eighth of the memory.
	connections := max(uint64(c.MaxStreams+c.MaxRequests)*3/2, memory/8/connectionMemory)
	if files > 0 {
		connections = min(connections, files-min(fileSpare, files/4))
	}
	l.MaxConnections = int(connections)
	return l
}

// registerPools registers the metrics of admission control. They are labelled by pool and never by client, so their
// number is fixed.
func (m *metrics) registerPools(s *service.Service) {
	for p := range limits.Pools() {
		labels := prometheus.Labels{"pool": p.String()}
		m.registry.MustRegister(
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_pool_in_use", Help: "Units of an admission pool that clients hold.", ConstLabels: labels,
			}, func() float64 { return float64(s.PoolUsage(p).InUse) }),
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_pool_limit", Help: "Units of an admission pool above which the heaviest clients are rejected.", ConstLabels: labels,
			}, func() float64 { return float64(s.PoolUsage(p).Limit) }),
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{
				Name: "holt_pool_waiting", Help: "Number of requests that wait for an admission pool.", ConstLabels: labels,
			}, func() float64 { return float64(s.PoolUsage(p).Waiting) }),
			prometheus.NewCounterFunc(prometheus.CounterOpts{
				Name: "holt_pool_rejections_total", Help: "Number of requests and connections that an admission pool has rejected.", ConstLabels: labels,
			}, func() float64 { return float64(s.PoolUsage(p).Rejections) }))
	}
}
