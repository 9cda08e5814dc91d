package member

import (
	"github.com/prometheus/client_golang/prometheus"

	"holt/cmd/holt/diagnosis"
)

// registerDiagnosis registers one gauge for each check. A scrape reads the result of the latest examination.
func (m *metrics) registerDiagnosis(d *diagnosis.Doctor) {
	for _, check := range diagnosis.CheckNames() {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "holt_diagnosis_level", Help: "Severity of the worst finding of a check: 0 (none), 1 (info), 2 (warning) or 3 (critical).",
			ConstLabels: prometheus.Labels{"check": check},
		}, func() float64 { return float64(d.Level(check)) }))
	}
}
