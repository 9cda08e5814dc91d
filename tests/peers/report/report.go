// Package report collects the samples of a benchmark run and writes them as Markdown tables and as JSON.
package report

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// Report holds the results of one run.
type Report struct {
	// Facts describes the run: its command, hardware and versions.
	Facts []Fact `json:"facts"`
	// Columns lists all column names in the order in which tables show them.
	Columns []string `json:"columns"`
	// Ratios lists the pairs of columns that tables compare.
	Ratios []Ratio  `json:"ratios"`
	Tables []*Table `json:"tables"`
}

// Ratio names two columns to compare.
type Ratio struct {
	Numerator   string `json:"numerator"`
	Denominator string `json:"denominator"`
}

// Fact is one line of the report's heading.
type Fact struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Table holds the results of one suite.
type Table struct {
	Title     string      `json:"title"`
	Workloads []*Workload `json:"workloads"`
}

// Workload is a group of rows, with one row for each metric.
type Workload struct {
	Name string `json:"name"`
	// Metrics names the measured quantities, with their units.
	Metrics []string `json:"metrics"`
	// Summary names the metrics that the summary shows. AddWorkload selects the first one.
	Summary []string `json:"summary"`
	// Results maps a column name to the result of that service.
	Results map[string]*Result `json:"results"`
}

// Result holds all measurements of one workload on one service.
type Result struct {
	// Samples maps the name of a metric to its value in each repetition.
	Samples map[string][]float64 `json:"samples"`
	// Errors counts the requests that failed during the measurements.
	Errors    int    `json:"errors"`
	LastError string `json:"last_error,omitempty"`
	// Failure explains why a measurement could not be completed. If it is set, tables do not show the samples.
	Failure string `json:"failure,omitempty"`
}

// Measurement is the outcome of one repetition.
type Measurement struct {
	// Values has one value for each metric of the workload.
	Values []float64
	// Errors counts the requests that failed, and LastError is one of their errors.
	Errors    int
	LastError error
}

// AddTable appends an empty table.
func (r *Report) AddTable(title string) *Table {
	t := &Table{Title: title}
	r.Tables = append(r.Tables, t)
	return t
}

// AddWorkload appends a workload without results.
func (t *Table) AddWorkload(name string, metrics ...string) *Workload {
	w := &Workload{Name: name, Metrics: metrics, Summary: metrics[:1], Results: map[string]*Result{}}
	t.Workloads = append(t.Workloads, w)
	return w
}

// Record adds a measurement to a column. If failure is not nil, it marks the column's result as failed instead.
func (w *Workload) Record(column string, m Measurement, failure error) {
	result := w.Results[column]
	if result == nil {
		result = &Result{Samples: map[string][]float64{}}
		w.Results[column] = result
	}
	result.Errors += m.Errors
	if m.LastError != nil {
		result.LastError = m.LastError.Error()
	}
	if failure != nil {
		result.Failure = failure.Error()
		return
	}
	for i, metric := range w.Metrics {
		result.Samples[metric] = append(result.Samples[metric], m.Values[i])
	}
}

// Failed reports whether a measurement in the column has failed.
func (w *Workload) Failed(column string) bool {
	return w.Results[column] != nil && w.Results[column].Failure != ""
}

// Failed reports whether any measurement has failed.
func (r *Report) Failed() bool {
	for _, t := range r.Tables {
		for _, w := range t.Workloads {
			if slices.ContainsFunc(r.Columns, w.Failed) {
				return true
			}
		}
	}
	return false
}

// Save writes results.md and results.json to an existing directory.
func (r *Report) Save(dir string) error {
	encoded, err := json.MarshalIndent(r, "", "  ")
	return errors.Join(err,
		os.WriteFile(filepath.Join(dir, "results.json"), append(encoded, '\n'), 0o644),
		os.WriteFile(filepath.Join(dir, "results.md"), []byte(r.Markdown()), 0o644))
}
