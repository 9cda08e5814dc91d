package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// monitoringFile returns the path of one of the files for Prometheus and Grafana.
func monitoringFile(file string) string { return filepath.Join(bin.Root, "httpapi", "metrics", file) }

// promtool runs Prometheus' own checks.
func promtool(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	program := filepath.Join(bin.Root, ".cache", "bin", "promtool")
	needs.Program(t, program)
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Dir = strings.NewReader(stdin), t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// families returns the type of each metric in an exposition, by name.
func families(exposition string) map[string]string {
	out := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(exposition, -1) {
		out[m[1]] = m[2]
	}
	return out
}

// samples scrapes a member and returns its values, keyed by name and labels as they appear in the exposition.
func samples(t *testing.T, m *harness.Member) map[string]float64 {
	t.Helper()
	status, _, body := m.Get("/metrics")
	if status != 200 {
		t.Fatalf("/metrics on %s returned %d, want 200", m.Name, status)
	}
	out := make(map[string]float64)
	for line := range strings.Lines(body) {
		if i := strings.LastIndexByte(line, ' '); i > 0 && line[0] != '#' {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			if err != nil {
				t.Fatalf("parsing the sample %q: %v", line, err)
			}
			out[line[:i]] = v
		}
	}
	return out
}

// optionalMetrics matches the metrics that exist only if their feature is configured.
var optionalMetrics = regexp.MustCompile(`^holt_(backup|certificate|zookeeper)_`)

// metricNames returns the metrics named in text. It maps the series of a histogram to the histogram's name.
func metricNames(text string, types map[string]string) []string {
	text = regexp.MustCompile(`"[^"]*"`).ReplaceAllString(text, "")
	var out []string
	for _, name := range regexp.MustCompile(`\b(?:holt|go|process)_[a-z0-9_]*[a-z0-9]`).FindAllString(text, -1) {
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			if base, ok := strings.CutSuffix(name, suffix); ok && types[base] == "histogram" {
				name = base
			}
		}
		out = append(out, name)
	}
	return out
}

// A member exports every metric in docs/reference/metrics.md except those of unconfigured features, and no holt_ metric that is
// missing there. The output passes promtool's checks, and does not reveal the path of an ordinary znode.
func TestMetricsMatchTheManualAndPassPromtool(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "counted").Start().Ready()
	if _, err := m.Client().Put(t.Context(), "/secretpath", []byte("x"), client.Any()); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "a quota is set", func() bool {
		_, err := m.Client().SetQuota(t.Context(), "/limited", wire.QuotaLimits{Count: new(int64(1))})
		return err == nil
	})
	_, _, exposition := m.Get("/metrics")
	if out := promtool(t, exposition, "check", "metrics"); strings.TrimSpace(out) != "" {
		t.Errorf("promtool check metrics reported problems:\n%s", out)
	}
	if strings.Contains(exposition, "secretpath") {
		t.Error("the metrics reveal the path /secretpath")
	}
	types := families(exposition)
	var listed []string
	for _, row := range tour.Rows(t, readFile(t, "docs/reference/metrics.md"), "| metric | meaning |") {
		listed = append(listed, metricNames(row[0], types)...)
	}
	for _, name := range listed {
		if types[name] == "" && !optionalMetrics.MatchString(name) {
			t.Errorf("the manual lists %s, but the member does not export it", name)
		}
	}
	for name := range types {
		if strings.HasPrefix(name, "holt_") && !slices.Contains(listed, name) {
			t.Errorf("the manual does not list %s", name)
		}
	}
}

// promtool accepts the alert rules and the example Prometheus configuration, and the rule tests pass. Each alert fires
// in at least one of those tests.
func TestEveryAlertHasAPassingRuleTest(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	promtool(t, "", "check", "rules", monitoringFile("alerts.yaml"))
	promtool(t, "", "test", "rules", monitoringFile("alerts_test.yaml"), monitoringFile("alerts_days_test.yaml"))
	promtool(t, "", "check", "config", monitoringFile("prometheus.yaml"))
	rules := readFile(t, "httpapi/metrics/alerts.yaml")
	tested := readFile(t, "httpapi/metrics/alerts_test.yaml") + readFile(t, "httpapi/metrics/alerts_days_test.yaml")
	alerts := regexp.MustCompile(`(?m)^      - alert: (\w+)$`).FindAllStringSubmatch(rules, -1)
	if len(alerts) < 20 {
		t.Fatalf("found %d alerts, want at least 20", len(alerts))
	}
	for _, a := range alerts {
		if !strings.Contains(tested, fmt.Sprintf("ALERTS{alertname=%q,alertstate=\"firing\",severity", a[1])) {
			t.Errorf("no rule test makes the alert %s fire", a[1])
		}
	}
}

// dashboard is the part of Grafana's schema that is used.
type dashboard struct {
	Title         string
	UID           string
	SchemaVersion int
	Templating    struct{ List []struct{ Name, Type string } }
	Panels        []struct {
		ID         int
		Type       string
		Title      string
		Datasource map[string]string
		GridPos    struct{ H, W, X, Y int }
		Targets    []struct{ RefID, Expr, LegendFormat string }
	}
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	if err := json.Unmarshal([]byte(readFile(t, "httpapi/metrics/dashboard.json")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// expressions maps each query of the dashboard, with its variables substituted, to the title of its panel.
func expressions(t *testing.T) map[string]string {
	t.Helper()
	out := make(map[string]string)
	for _, p := range readDashboard(t).Panels {
		for _, target := range p.Targets {
			expr := strings.NewReplacer("$__rate_interval", "1m", "$job", "holt.*", "$namespace", "").Replace(target.Expr)
			if strings.Contains(expr, "$") {
				t.Errorf("the query of panel %q uses an undefined variable: %s", p.Title, expr)
			}
			out[expr] = p.Title
		}
	}
	return out
}

// The Grafana dashboard has its title, UID and variables. Its panels have unique IDs, use the selected data source and
// fit the grid without overlapping, and promtool can parse all their queries.
func TestTheDashboardHasAValidLayoutAndQueries(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	d := readDashboard(t)
	if d.Title == "" || d.UID == "" || d.SchemaVersion < 36 || len(d.Templating.List) != 3 || d.Templating.List[1].Name != "job" {
		t.Errorf("the dashboard has title %q, UID %q, schema %d and variables %v, want a title, a UID, schema 36 or later, and job as the second of 3 variables",
			d.Title, d.UID, d.SchemaVersion, d.Templating.List)
	}
	ids, cells := make(map[int]bool), make(map[[2]int]string)
	for _, p := range d.Panels {
		if p.ID == 0 || ids[p.ID] || p.Title == "" || !slices.Contains([]string{"row", "stat", "timeseries"}, p.Type) {
			t.Errorf("panel %d, %q, has type %q, want a unique ID, a title and a supported type", p.ID, p.Title, p.Type)
		}
		ids[p.ID] = true
		if (p.Type == "row") != (len(p.Targets) == 0) || p.Type != "row" && p.Datasource["uid"] != "${datasource}" {
			t.Errorf("panel %q has %d queries on %v, want none for a row and otherwise some on ${datasource}", p.Title, len(p.Targets), p.Datasource)
		}
		if p.GridPos.X+p.GridPos.W > 24 || p.GridPos.W < 1 || p.GridPos.H < 1 {
			t.Errorf("panel %q is at %+v, want a non-empty area within 24 columns", p.Title, p.GridPos)
		}
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := cells[[2]int{x, y}]; other != "" {
					t.Fatalf("panels %q and %q overlap", other, p.Title)
				}
				cells[[2]int{x, y}] = p.Title
			}
		}
	}
	var rules bytes.Buffer
	rules.WriteString("groups:\n- name: dashboard\n  rules:\n")
	all := expressions(t)
	for i, expr := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&rules, "  - record: panel:%d\n    expr: %s\n", i, strconv.Quote(expr))
	}
	file := filepath.Join(t.TempDir(), "dashboard.yaml")
	if err := os.WriteFile(file, rules.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "", "check", "rules", file)
	if len(all) < 60 {
		t.Errorf("the dashboard has %d queries, want at least 60", len(all))
	}
}
