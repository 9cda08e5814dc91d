package process

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oasdiff/yaml"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// monitoringQuery is an expression of the alerts or the dashboard, with the text that shows its result.
type monitoringQuery struct{ name, expr, text string }

func alertQueries(t *testing.T) (queries []monitoringQuery) {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	if _, err := yaml.Unmarshal([]byte(readFile(t, "httpapi/metrics/alerts.yaml")), &file, yaml.DecodeOpts{}); err != nil {
		t.Fatal(err)
	}
	for _, r := range file.Groups[0].Rules {
		queries = append(queries, monitoringQuery{r.Alert, r.Expr, r.Annotations["summary"] + r.Annotations["description"]})
	}
	return queries
}

var (
	selectorPattern = regexp.MustCompile(`\b((?:holt|go|process)_\w+)(?:\{([^}]*)\})?`)
	matcherPattern  = regexp.MustCompile(`(\w+)(=~|!~|!=|=)"([^"]*)"`)
	groupingPattern = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	shownPattern    = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+) ?\}\}`)
	// targetLabels are added by Prometheus.
	targetLabels = []string{"namespace", "job", "instance"}
)

// exposedLabels returns the values of each label of each metric of a member.
func exposedLabels(t *testing.T, m *harness.Member) map[string]map[string][]string {
	exposed := map[string]map[string][]string{}
	for series := range samples(t, m) {
		name, labels, _ := strings.Cut(series, "{")
		if exposed[name] == nil {
			exposed[name] = map[string][]string{}
		}
		for _, label := range matcherPattern.FindAllStringSubmatch(labels, -1) {
			exposed[name][label[1]] = append(exposed[name][label[1]], label[3])
		}
	}
	return exposed
}

// The alert rules and the Grafana dashboard's panels refer only to metrics, labels and label values that a member
// exports.
func TestAlertsAndPanelsUseOnlyMetricsAndLabelsThatExist(t *testing.T) {
	t.Parallel()
	m, dir := bin.NewMember(t, "a"), t.TempDir()
	host, _, _ := net.SplitHostPort(m.HTTPAddr)
	certificates(t, dir, "a="+host)
	maps.Copy(m.Env, harness.Env{"HOLT_ZOOKEEPER_ADDR": "127.0.0.1:0", "HOLT_TLS_CERT": dir + "/a.crt", "HOLT_TLS_KEY": dir + "/a.key", "HOLT_TLS_OPTIONAL": "true"})
	if _, err := m.Start().Ready().Client().Put(t.Context(), "/a", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	if status := m.Status("/v1/znodes/a"); status != http.StatusOK {
		t.Fatalf("reading a znode returned status %d, want 200", status)
	}
	exposed := exposedLabels(t, m)
	requests := exposed["holt_http_requests_total"]
	if len(requests["status"]) > 0 { // A status is exported only once it has occurred.
		requests["status"] = append(requests["status"], "429", "503")
	}

	queries := alertQueries(t)
	for _, p := range readDashboard(t).Panels {
		for _, target := range p.Targets {
			queries = append(queries, monitoringQuery{p.Title, target.Expr, target.LegendFormat})
		}
	}
	for _, q := range queries {
		available := slices.Clone(targetLabels)
		selectors := selectorPattern.FindAllStringSubmatch(q.expr, -1)
		if len(selectors) == 0 {
			t.Errorf("%s uses no metric", q.name)
		}
		for _, selector := range selectors {
			labels, ok := exposed[selector[1]]
			if !ok {
				t.Errorf("%s: there is no metric %s", q.name, selector[1])
			}
			available = slices.AppendSeq(available, maps.Keys(labels))
			for _, matcher := range matcherPattern.FindAllStringSubmatch(selector[2], -1) {
				label, pattern := matcher[1], matcher[3]
				if !strings.HasSuffix(matcher[2], "~") {
					pattern = regexp.QuoteMeta(pattern)
				}
				for value := range strings.SplitSeq(pattern, "|") {
					if !slices.Contains(targetLabels, label) && !slices.ContainsFunc(labels[label], regexp.MustCompile("^"+value+"$").MatchString) {
						t.Errorf("%s: no series of %s has %s=%q", q.name, selector[1], label, value)
					}
				}
			}
		}
		for _, list := range append(groupingPattern.FindAllStringSubmatch(q.expr, -1), shownPattern.FindAllStringSubmatch(q.text, -1)...) {
			for label := range strings.SplitSeq(list[1], ", ") {
				if !slices.Contains(available, label) {
					t.Errorf("%s: none of its metrics has the label %s", q.name, label)
				}
			}
		}
	}
}

// alertScenarios returns the parts of alerts_test.yaml. In the first scenario, no alert may fire.
func alertScenarios(t *testing.T) (header, healthy string, faults []string) {
	parts := strings.Split(readFile(t, "httpapi/metrics/alerts_test.yaml"), "\n  - name: ")
	return parts[0], parts[1], parts[2:]
}

// In the alert rule tests, the healthy scenario has an input series for every metric that an alert uses. A rule without
// input never fires, so the healthy scenario proves nothing about it.
func TestTheHealthyScenarioFeedsEveryAlert(t *testing.T) {
	t.Parallel()
	_, healthy, _ := alertScenarios(t)
	for _, q := range alertQueries(t) {
		for _, selector := range selectorPattern.FindAllStringSubmatch(q.expr, -1) {
			if !strings.Contains(healthy, "'"+selector[1]+"{") {
				t.Errorf("%s: the healthy scenario has no series of %s", q.name, selector[1])
			}
		}
	}
}

// Every "by" or "on" clause in an alert begins with namespace and job, and every dashboard query filters by both.
func TestQueriesKeepClustersApart(t *testing.T) {
	t.Parallel()
	for _, q := range alertQueries(t) {
		for _, grouping := range groupingPattern.FindAllStringSubmatch(q.expr, -1) {
			if !strings.HasPrefix(grouping[1], "namespace, job") {
				t.Errorf("the alert %s has the clause %q, want one that begins with namespace and job", q.name, grouping[0])
			}
		}
	}
	for _, p := range readDashboard(t).Panels {
		for _, target := range p.Targets {
			for _, selector := range selectorPattern.FindAllStringSubmatch(target.Expr, -1) {
				if !strings.HasPrefix(selector[2], `namespace="$namespace",job=~"$job"`) {
					t.Errorf("panel %q selects %s from all clusters, want a filter on namespace and job", p.Title, selector[1])
				}
			}
		}
	}
}

// Each failure scenario in alerts_test.yaml fires the same alerts when its job is not named holt and Prometheus also has
// the series of two healthy clusters. Those have the same instance names, and either the same job or the same namespace.
func TestAlertsFireBesideHealthyClusters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	header, healthy, faults := alertScenarios(t)
	const seriesKey = "    input_series:\n"
	_, series, _ := strings.Cut(healthy, seriesKey)
	series, _, _ = strings.Cut(series, "    promql_expr_test:")
	moved := func(text, namespace, job string) string {
		return strings.ReplaceAll(text, `job="holt`, `namespace="`+namespace+`",job="`+job)
	}
	neighbors := moved(series, "b", "app") + moved(series, "a", "second")
	tests := strings.Replace(header, "alerts.yaml]", monitoringFile("alerts.yaml")+"]", 1)
	for _, fault := range faults {
		tests += "\n  - name: " + strings.Replace(moved(fault, "a", "app"), seriesKey, seriesKey+neighbors, 1)
	}
	file := filepath.Join(t.TempDir(), "tests.yaml")
	write(t, file, []byte(tests))
	promtool(t, "", "test", "rules", file)
}

// startPrometheus scrapes the members with the shipped rules. It returns a function that gives the labels of a query's results.
func startPrometheus(t *testing.T, voters []*harness.Member, observer *harness.Member) func(query string) []string {
	config := filepath.Join(t.TempDir(), "prometheus.yaml")
	write(t, config, fmt.Appendf(nil, `
global: {scrape_interval: 30s, evaluation_interval: 2s}
rule_files: [%q]
scrape_configs:
  - {job_name: holt, static_configs: [{targets: [%q, %q, %q]}]}
  - {job_name: holt-observers, static_configs: [{targets: [%q]}]}
`, monitoringFile("alerts.yaml"), voters[0].HTTPAddr, voters[1].HTTPAddr, voters[2].HTTPAddr, observer.HTTPAddr))
	return startPrometheusWith(t, config)
}

// startPrometheusWith is like startPrometheus for any configuration file.
func startPrometheusWith(t *testing.T, config string) func(query string) []string {
	program := filepath.Join(bin.Root, ".cache", "bin", "prometheus")
	needs.Program(t, program)
	server := bin.NewMember(t, "prometheus")
	server.StartAs(nil, program, "--config.file="+config, "--web.listen-address="+server.HTTPAddr, "--storage.tsdb.path="+server.Dir)
	harness.Eventually(t, harness.ReadyTime, "Prometheus is ready", func() bool { return server.Status("/-/ready") == http.StatusOK })
	return func(query string) (labels []string) {
		var response struct {
			Data struct {
				Result []struct{ Metric json.RawMessage }
			}
		}
		status, _, body := server.Get("/api/v1/query?query=" + url.QueryEscape(query))
		if status != http.StatusOK || json.Unmarshal([]byte(body), &response) != nil {
			t.Fatalf("the query %s returned status %d, want 200 with JSON: %s", query, status, body)
		}
		for _, r := range response.Data.Result {
			labels = append(labels, string(r.Metric))
		}
		return labels
	}
}

// With a real Prometheus, a rolling restart and a dead observer fire no alert. A follower with slow syncs fires
// HoltMemberLags and shows in the lag panel.
func TestPrometheusAlertsOnlyOnRealLag(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_HEARTBEAT": "2s"}).Start()
	observer := c.NewJoiner(bin, "observer", harness.Env{"HOLT_VOTER": "false", "HOLT_HEARTBEAT": "2s"}).Start().Ready()
	query := startPrometheus(t, c.Members, observer)
	await := func(expr string) {
		t.Helper()
		harness.Eventually(t, 2*harness.SettleTime, "the query "+expr+" has a result", func() bool { return len(query(expr)) > 0 })
	}
	l := startLoad(t, c)
	await("sum(up) == 4")
	observer.Kill()
	for waiting := slices.Clone(c.Members); len(waiting) > 0; {
		i := max(0, slices.Index(waiting, c.Leader())) // Restarting the leader first causes the most elections.
		m := waiting[i]
		waiting = slices.Delete(waiting, i, i+1)
		restartGracefully(m)
		l.awaitWrites(500)
	}
	time.Sleep(160 * time.Second) // This covers a scrape and the two minutes of HoltPeersMissing.
	await(`count(increase(holt_raft_applied_index{job="holt"}[2m]) > 2000) == 3`)
	if fired := query(`last_over_time(ALERTS{alertstate="firing"}[1h])`); len(fired) > 0 {
		t.Errorf("alerts fired for a healthy cluster: %s", fired)
	}
	var panel string
	for _, p := range readDashboard(t).Panels {
		if p.Title == "Replication lag" {
			panel = strings.NewReplacer("$namespace", "", "$job", "holt").Replace(p.Targets[0].Expr)
		}
	}
	await("count(" + panel + " < 1000) == 3")

	slow := c.Followers()[0]
	defer slow.InjectIntoCalls("fdatasync", "delay_enter=30s")()
	await(fmt.Sprintf(`ALERTS{alertname="HoltMemberLags",alertstate="firing",instance=%q}`, slow.HTTPAddr))
	await(`count(ALERTS{alertname="HoltMemberLags"}) == 1 and count(` + panel + " > 1000) == 1")
}
