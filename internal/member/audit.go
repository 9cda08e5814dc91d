package member

import (
	"fmt"
	"io"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"holt/internal/base/setting"
	"holt/internal/service/audit"
)

// openAuditFile opens the destination of the audit log. It runs before the data directory is created, so that an invalid
// path leaves nothing behind.
func (m *member) openAuditFile() error {
	if m.cfg.AuditLog == "" {
		return nil
	}
	destination, err := m.auditDestination()
	if err != nil {
		return configError{fmt.Errorf("HOLT_AUDIT_LOG: %w", err)}
	}
	m.auditFile = destination
	return nil
}

// openAuditLog starts the audit log, if one is configured. Its metrics are exported in either case.
func (m *member) openAuditLog() error {
	written, dropped := func() uint64 { return 0 }, func() uint64 { return 0 }
	if m.auditFile != nil {
		m.audit = audit.New(audit.Config{Destination: m.auditFile, Member: m.folder.Name, Logger: m.log})
		written, dropped = m.audit.Written, m.audit.Dropped
	}
	m.metrics.registry.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "holt_audit_lines_written_total", Help: "Number of lines written to the audit log.",
		}, func() float64 { return float64(written()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "holt_audit_lines_dropped_total", Help: "Number of lines missing from the audit log because its destination was too slow or failed.",
		}, func() float64 { return float64(dropped()) }))
	return nil
}

func (m *member) auditDestination() (io.WriteCloser, error) {
	path := m.cfg.AuditLog
	if path == "-" {
		return os.Stdout, nil
	}
	if odd := setting.OddPath(path); odd != "" {
		return nil, fmt.Errorf("%q %s; correct the path", path, odd)
	}
	return audit.OpenFile(path, m.log)
}
