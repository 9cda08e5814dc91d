package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

const legend = `
A value is the median of its rounds, followed by half their interquartile range if there were several. A ratio is the median of the
ratios within each round, followed by their quartiles. A dash means that nothing was measured.
`

// Markdown renders the facts, all tables that have results, and a summary of their ratios.
func (r *Report) Markdown() string {
	var b strings.Builder
	for _, fact := range r.Facts {
		fmt.Fprintf(&b, "- %s: %s\n", fact.Name, fact.Value)
	}
	b.WriteString(legend)
	for _, t := range r.Tables {
		columns := slices.DeleteFunc(slices.Clone(r.Columns), func(column string) bool {
			return !slices.ContainsFunc(t.Workloads, func(w *Workload) bool { return w.Results[column] != nil })
		})
		if len(columns) > 0 {
			fmt.Fprintf(&b, "\n## %s\n\n", t.Title)
			t.writeRows(&b, columns, func(w *Workload, metric string, i int) string { return w.Results[columns[i]].cell(metric) })
			t.writeRatios(&b, r.Ratios, columns)
			t.writeProblems(&b, columns)
		}
	}
	r.writeSummary(&b)
	return b.String()
}

// writeSummary writes one table with the ratios of the main metrics of all workloads.
func (r *Report) writeSummary(b *strings.Builder) {
	var summary Table
	var columns []string
	for _, t := range r.Tables {
		for _, w := range t.Workloads {
			if len(w.Results) > 1 {
				summary.Workloads = append(summary.Workloads, &Workload{Name: t.Title + ": " + w.Name, Metrics: w.Summary, Results: w.Results})
				columns = slices.AppendSeq(columns, maps.Keys(w.Results))
			}
		}
	}
	var rows strings.Builder
	summary.writeRatios(&rows, r.Ratios, columns)
	if rows.Len() > 0 {
		b.WriteString("\n## Summary\n" + rows.String())
	}
}

// writeRows writes a Markdown table with one row for each metric. It calls cell with the index of each heading.
func (t *Table) writeRows(b *strings.Builder, headings []string, cell func(w *Workload, metric string, i int) string) {
	fmt.Fprintf(b, "| workload | metric | %s |\n|---|---|%s\n", strings.Join(headings, " | "), strings.Repeat("--:|", len(headings)))
	for _, w := range t.Workloads {
		if len(w.Results) == 0 {
			continue
		}
		name := w.Name
		for _, metric := range w.Metrics {
			cells := []string{name, metric}
			for i := range headings {
				cells = append(cells, cell(w, metric, i))
			}
			fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | "))
			name = ""
		}
	}
}

// writeRatios writes a second table with the ratios whose columns both have results.
func (t *Table) writeRatios(b *strings.Builder, all []Ratio, columns []string) {
	var ratios []Ratio
	var headings []string
	for _, r := range all {
		if slices.Contains(columns, r.Numerator) && slices.Contains(columns, r.Denominator) {
			ratios, headings = append(ratios, r), append(headings, r.Numerator+" ÷ "+r.Denominator)
		}
	}
	if len(ratios) > 0 {
		b.WriteString("\n")
		t.writeRows(b, headings, func(w *Workload, metric string, i int) string {
			return ratioCell(w.Results[ratios[i].Numerator], w.Results[ratios[i].Denominator], metric)
		})
	}
}

// writeProblems lists the failures and errors below a table.
func (t *Table) writeProblems(b *strings.Builder, columns []string) {
	separator := "\n"
	for _, w := range t.Workloads {
		for _, column := range columns {
			result := w.Results[column]
			if result == nil || result.Failure == "" && result.Errors == 0 {
				continue
			}
			fmt.Fprintf(b, "%s- %s, %s:", separator, column, w.Name)
			if result.Failure != "" {
				fmt.Fprintf(b, " The measurement failed: %q.", result.Failure)
			}
			if result.Errors > 0 {
				fmt.Fprintf(b, " Failed requests: %s. Last error: %q.", Count(result.Errors), result.LastError)
			}
			b.WriteString("\n")
			separator = ""
		}
	}
}

func (r *Result) cell(metric string) string {
	switch {
	case r == nil:
		return "–"
	case r.Failure != "":
		return "**failed**"
	}
	samples := r.Samples[metric]
	text := formatValue(Median(samples))
	if len(samples) > 1 {
		text += fmt.Sprintf(" ±%.0f%%", spread(samples))
	}
	if r.Errors > 0 {
		text += fmt.Sprintf(" **(errors: %s)**", Count(r.Errors))
	}
	return text
}

func ratioCell(numerator, denominator *Result, metric string) string {
	if numerator == nil || denominator == nil || numerator.Failure != "" || denominator.Failure != "" {
		return "–"
	}
	ratios := pairedRatios(numerator.Samples[metric], denominator.Samples[metric])
	switch len(ratios) {
	case 0:
		return "–"
	case 1:
		return fmt.Sprintf("%.2f", ratios[0])
	}
	lower, upper := quartiles(ratios)
	return fmt.Sprintf("%.2f (%.2f–%.2f)", Median(ratios), lower, upper)
}

// formatValue rounds a value to two decimal places below 10, to one below 100, and otherwise to an integer.
func formatValue(v float64) string {
	switch {
	case math.Abs(v) < 10:
		return fmt.Sprintf("%.2f", v)
	case math.Abs(v) < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return Count(int(math.Round(v)))
}

// Count formats an integer with commas between groups of three digits.
func Count(n int) string {
	if -1000 < n && n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", Count(n/1000), max(n%1000, -n%1000))
}
