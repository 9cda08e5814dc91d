package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A table that has both of these columns also shows their ratio.
const (
	subjectColumn  = "holt"
	baselineColumn = "baseline"
)

// Markdown renders the facts and all tables that have results.
func (r *Report) Markdown() string {
	var b strings.Builder
	for _, fact := range r.Facts {
		fmt.Fprintf(&b, "- %s: %s\n", fact.Name, fact.Value)
	}
	b.WriteString("\nA cell shows the median of its repetitions, followed by half their range if there were several. A dash means that nothing was measured.\n")
	for _, t := range r.Tables {
		columns := slices.DeleteFunc(slices.Clone(r.Columns), func(column string) bool {
			return !slices.ContainsFunc(t.Workloads, func(w *Workload) bool { return w.Results[column] != nil })
		})
		if len(columns) > 0 {
			fmt.Fprintf(&b, "\n## %s\n\n", t.Title)
			t.writeRows(&b, columns)
			t.writeProblems(&b, columns)
		}
	}
	return b.String()
}

func (t *Table) writeRows(b *strings.Builder, columns []string) {
	heading := append([]string{"workload", "metric"}, columns...)
	withRatio := slices.Contains(columns, subjectColumn) && slices.Contains(columns, baselineColumn)
	if withRatio {
		heading = append(heading, subjectColumn+" ÷ "+baselineColumn)
	}
	fmt.Fprintf(b, "| %s |\n|---|---|%s\n", strings.Join(heading, " | "), strings.Repeat("--:|", len(heading)-2))
	for _, w := range t.Workloads {
		if len(w.Results) == 0 {
			continue
		}
		name := w.Name
		for _, metric := range w.Metrics {
			cells := []string{name, metric}
			for _, column := range columns {
				cells = append(cells, w.Results[column].cell(metric))
			}
			if withRatio {
				cells = append(cells, ratioCell(w.Results[subjectColumn], w.Results[baselineColumn], metric))
			}
			fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | "))
			name = ""
		}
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
	if numerator == nil || denominator == nil || numerator.Failure != "" || denominator.Failure != "" ||
		Median(denominator.Samples[metric]) == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f", Median(numerator.Samples[metric])/Median(denominator.Samples[metric]))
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
