package report

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMedianReturnsTheMiddleValue(t *testing.T) {
	for _, test := range []struct {
		samples []float64
		want    float64
	}{{[]float64{7}, 7}, {[]float64{9, 1, 2}, 2}, {[]float64{8, 1, 4, 2}, 3}} {
		if got := Median(test.samples); got != test.want {
			t.Errorf("Median(%v) = %v, want %v", test.samples, got, test.want)
		}
	}
}

func TestPercentileReturnsTheNearestRank(t *testing.T) {
	var sorted []float64
	for i := range 200 {
		sorted = append(sorted, float64(i+1))
	}
	for _, test := range []struct{ samples, percent, want int }{{200, 50, 100}, {200, 99, 198}, {10, 99, 10}, {3, 50, 2}, {1, 0, 1}} {
		if got := Percentile(sorted[:test.samples], test.percent); got != float64(test.want) {
			t.Errorf("percentile %d of 1 to %d is %v, want %d", test.percent, test.samples, got, test.want)
		}
	}
}

func TestFormatValueRoundsAndGroupsDigits(t *testing.T) {
	for value, want := range map[float64]string{0.194: "0.19", 46.25001: "46.3", 999.6: "1,000", 1002003: "1,002,003", -1200: "-1,200"} {
		if got := formatValue(value); got != want {
			t.Errorf("formatValue(%v) = %q, want %q", value, got, want)
		}
	}
}

// sampleReport has an empty table, an unused column, a result with errors, and a result that failed after one sample.
func sampleReport() *Report {
	r := &Report{Facts: []Fact{{"Command", "`peers`"}}, Columns: []string{"holt", "baseline", "zookeeper", "etcd"}}
	r.Ratios = []Ratio{{"holt", "baseline"}, {"holt", "zookeeper"}}
	r.AddTable("Reads").AddWorkload("not selected", "requests/s")
	table := r.AddTable("Writes")
	many := table.AddWorkload("64 clients", "requests/s", "p50 (ms)")
	for _, rate := range []float64{11000, 9000, 10000} {
		many.Record("holt", Measurement{Values: []float64{rate, 2}}, nil)
	}
	// The median of the ratios within each round is 1.10, but the ratio of the medians is 1.00.
	for _, rate := range []float64{10000, 4500, 12500} {
		many.Record("baseline", Measurement{Values: []float64{rate, 4}, Errors: 1, LastError: errors.New("timeout")}, nil)
	}
	one := table.AddWorkload("1 client", "p50 (ms)")
	one.Record("etcd", Measurement{Values: []float64{1.5}}, nil)
	one.Record("baseline", Measurement{Values: []float64{1}}, nil)
	one.Record("holt", Measurement{Values: []float64{1}}, nil)
	one.Record("holt", Measurement{}, errors.New("member 2 has exited"))
	return r
}

func TestMarkdownRendersTheCommandAndTheResultTables(t *testing.T) {
	const want = `Writes

| workload | metric | holt | baseline | etcd |
|---|---|--:|--:|--:|
| 64 clients | requests/s | 10,000 ±10% | 10,000 ±40% **(errors: 3)** | – |
|  | p50 (ms) | 2.00 ±0% | 4.00 ±0% **(errors: 3)** | – |
| 1 client | p50 (ms) | **failed** | 1.00 | 1.50 |

| workload | metric | holt ÷ baseline |
|---|---|--:|
| 64 clients | requests/s | 1.10 (0.80–2.00) |
|  | p50 (ms) | 0.50 (0.50–0.50) |
| 1 client | p50 (ms) | – |

- baseline, 64 clients: Failed requests: 3. Last error: "timeout".
- holt, 1 client: The measurement failed: "member 2 has exited".

## Summary

| workload | metric | holt ÷ baseline |
|---|---|--:|
| Writes: 64 clients | requests/s | 1.10 (0.80–2.00) |
| Writes: 1 client | p50 (ms) | – |
`
	heading, tables, _ := strings.Cut(sampleReport().Markdown(), "## ")
	if !strings.HasPrefix(heading, "- Command: `peers`\n") {
		t.Errorf("the heading does not start with the command:\n%s", heading)
	}
	if tables != want {
		t.Errorf("Markdown() has the tables:\n%s\nwant:\n%s", tables, want)
	}
}

// A report that is decoded from the saved results.json renders exactly the saved results.md, and still reports that a
// measurement failed.
func TestJSONHoldsEverythingInTheTables(t *testing.T) {
	dir := t.TempDir()
	if err := sampleReport().Save(dir); err != nil {
		t.Fatalf("Save() = %v, want nil", err)
	}
	encoded, _ := os.ReadFile(filepath.Join(dir, "results.json"))
	markdown, _ := os.ReadFile(filepath.Join(dir, "results.md"))
	var decoded Report
	if err := json.Unmarshal(encoded, &decoded); err != nil {
		t.Fatalf("decoding the saved results.json failed: %v, want valid JSON:\n%s", err, encoded)
	}
	if got := decoded.Markdown(); got != string(markdown) || !decoded.Failed() {
		t.Errorf("the decoded report has Failed() = %t and renders as:\n%s\nwant true and:\n%s", decoded.Failed(), got, markdown)
	}
}
