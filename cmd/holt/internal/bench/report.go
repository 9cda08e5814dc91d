package bench

import (
	"fmt"
	"io"
	"time"

	"holt/internal/base/plural"
)

// Report is the result of a run. Times are in microseconds unless the field name gives another unit.
type Report struct {
	Endpoints  []string `json:"endpoints"`
	Size       int      `json:"size"`
	Keys       int      `json:"keys"`
	Mix        int      `json:"mix"`
	DurationMS int64    `json:"duration_ms"`
	WarmupMS   int64    `json:"warmup_ms"`
	CPUs       int      `json:"cpus"`
	Rows       []Row    `json:"rows"`
}

// Row is the result of one workload with one client count, together with its baseline.
type Row struct {
	Work       Work    `json:"work"`
	Clients    int     `json:"clients"`
	Ops        int64   `json:"ops"` // successes
	PerSecond  float64 `json:"ops_per_second"`
	P50        float64 `json:"p50_us"`
	P99        float64 `json:"p99_us"`
	Errors     int64   `json:"errors"`
	FirstError string  `json:"first_error"` // "" if none
	Beside     Beside  `json:"beside"`
	// Ratio is PerSecond divided by the baseline's rate. For reads, the baseline is the bare server with the same
	// number of clients. For writes, it is a single writer that syncs each record.
	Ratio float64 `json:"ratio"`
}

// Beside is the result of a baseline.
type Beside struct {
	What      string  `json:"what"` // "bare http" or "fdatasync"
	PerSecond float64 `json:"ops_per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	Errors    int64   `json:"errors"`
}

func newRow(work Work, clients int, baselineName string, measured, baseline *sample) Row {
	r := Row{Work: work, Clients: clients, Ops: measured.lat.n, PerSecond: measured.perSecond(), P50: micros(measured.lat.percentile(50)),
		P99: micros(measured.lat.percentile(99)), Errors: measured.errors,
		Beside: Beside{What: baselineName, PerSecond: baseline.perSecond(), P50: micros(baseline.lat.percentile(50)),
			P99: micros(baseline.lat.percentile(99)), Errors: baseline.errors}}
	if measured.firstErr != nil {
		r.FirstError = measured.firstErr.Error()
	}
	if r.Beside.PerSecond > 0 {
		r.Ratio = r.PerSecond / r.Beside.PerSecond
	}
	return r
}

func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

// WriteHead writes the settings of the run and the header of the table.
func WriteHead(w io.Writer, cfg *Config) error {
	_, err := fmt.Fprintf(w, "%s, %s of %s, %v a cell after %v; mixed is %d %% reads\n"+
		"%-13s %7s %9s %9s %9s %7s   %-9s %9s %9s %7s\n",
		plural.Count(len(cfg.Endpoints), "endpoint"), plural.Count(cfg.Keys, "znode"), plural.Count(cfg.Size, "byte"), cfg.Duration, cfg.Warmup, cfg.Mix,
		"work", "clients", "ops/s", "p50", "p99", "errors", "beside", "ops/s", "p50", "ratio")
	return err
}

// WriteRow writes one row of the table, followed by its first error if there was one.
func WriteRow(w io.Writer, r Row) error {
	_, err := fmt.Fprintf(w, "%-13s %7d %9.0f %9s %9s %7d   %-9s %9.0f %9s %7.2f\n", r.Work, r.Clients, r.PerSecond,
		formatMicros(r.P50), formatMicros(r.P99), r.Errors, r.Beside.What, r.Beside.PerSecond, formatMicros(r.Beside.P50), r.Ratio)
	if err == nil && r.FirstError != "" {
		_, err = fmt.Fprintf(w, "    the first error: %q\n", r.FirstError)
	}
	return err
}

// formatMicros formats a duration in microseconds with about three significant digits.
func formatMicros(us float64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%.0f µs", us)
	case us < 100_000:
		return fmt.Sprintf("%.2f ms", us/1000)
	case us < 1e6:
		return fmt.Sprintf("%.0f ms", us/1000)
	}
	return fmt.Sprintf("%.2f s", us/1e6)
}
