package member

import "github.com/prometheus/client_golang/prometheus"

// historyGauge reports the size of the previous versions of znodes.
func (m *member) historyGauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "holt_previous_versions_bytes", Help: "Size of the previous versions of znodes in bytes, which HOLT_HISTORY_BYTES limits."}
	return prometheus.NewGaugeFunc(opts, func() float64 { return float64(m.historyBytes()) })
}

// historyBytes returns the size of the previous versions of znodes, or 0 if the member has no state yet.
func (m *member) historyBytes() int64 {
	if s, err := m.node.State(); err == nil {
		return s.Versions.Bytes()
	}
	return 0
}
