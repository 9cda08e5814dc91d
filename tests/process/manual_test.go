package process

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holt/tests/tour"
)

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(bin.Root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// helpOf returns the output of holt help with the given arguments.
func helpOf(t *testing.T, args ...string) string {
	t.Helper()
	out, err := bin.Command(t.Context(), append([]string{"help"}, args...)...).Output()
	if err != nil {
		t.Fatalf("holt help %s failed: %v, want it to succeed", strings.Join(args, " "), err)
	}
	return string(out)
}

// variable is one row of the configuration.
type variable struct{ preset, meaning string }

// docs/reference/configuration.md has one variable for each flag of holt serve, with the default and the description that the
// help prints.
func TestTheManualsConfigurationMatchesTheHelpOfServe(t *testing.T) {
	help := helpOf(t, "serve")
	_, help, _ = strings.Cut(help, "--help")
	help, _, _ = strings.Cut(help, "\nExit status")
	flag := regexp.MustCompile(`(?m)^ +--([a-z-]+)(?:=\S+)?\s`)
	starts := flag.FindAllStringSubmatchIndex(help, -1)
	inHelp := map[string]variable{}
	for i, at := range starts {
		end := len(help)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		name := "HOLT_" + strings.ToUpper(strings.ReplaceAll(help[at[2]:at[3]], "-", "_"))
		text := strings.Join(strings.Fields(help[at[1]:end]), " ")
		meaning, preset, _ := strings.Cut(text, " [")
		inHelp[name] = variable{strings.TrimSuffix(preset, "]"), meaning}
	}
	if len(inHelp) < 10 {
		t.Fatalf("the help of holt serve lists %d flags, want at least 10:\n%s", len(inHelp), help)
	}
	withoutLinks := regexp.MustCompile(`\[([^]]+)\]\([^)]+\)`).ReplaceAllString(readFile(t, "docs/reference/configuration.md"), "$1")
	for _, row := range tour.Rows(t, withoutLinks, "| variable | default | meaning |") {
		want, ok := inHelp[row[0]]
		if got := (variable{row[1], row[2]}); !ok || got != want {
			t.Errorf("%s: the manual says %+v, but the help of holt serve says %+v", row[0], got, want)
		}
		delete(inHelp, row[0])
	}
	for name := range inHelp {
		t.Errorf("%s is not in the manual", name)
	}
}

func TestTheManualsExitStatusesMatchTheBinary(t *testing.T) {
	_, help, ok := strings.Cut(helpOf(t), "\nExit status:\n")
	if !ok {
		t.Fatal("holt help lists no exit statuses")
	}
	inHelp := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^  (\d+) +(.*(?:\n   .*)*)`).FindAllStringSubmatch(help, -1) {
		inHelp[m[1]] = strings.Join(strings.Fields(m[2]), " ")
	}
	for _, row := range tour.Rows(t, readFile(t, "docs/reference/exit-statuses.md"), "| status | meaning |") {
		if inHelp[row[0]] != row[1] {
			t.Errorf("exit status %s: the manual says %q, but holt help says %q", row[0], row[1], inHelp[row[0]])
		}
		delete(inHelp, row[0])
	}
	for code, meaning := range inHelp {
		t.Errorf("the exit status %s (%s) is not in the manual", code, meaning)
	}
}

// docs/reference/limits.md and docs/reference/fair-shares.md name every field of /v1/limits, and their tables match the
// values there and in holt_pool_limit.
func TestManualHasTheLimitsOfAMember(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a")
	delete(m.Env, "HOLT_DISK_RESERVE")
	m.Env["HOLT_ZOOKEEPER_ADDR"] = "127.0.0.1:0"
	m.Start().Ready()
	_, _, body := m.Get("/v1/limits")
	var limits map[string]int64
	if err := json.Unmarshal([]byte(body), &limits); err != nil {
		t.Fatalf("GET /v1/limits returned %q, want a JSON object of integers: %v", body, err)
	}
	page := readFile(t, "docs/reference/limits.md") + readFile(t, "docs/reference/fair-shares.md")
	for field := range limits {
		if !strings.Contains(page, "`"+field+"`") {
			t.Errorf("docs/reference/limits.md does not name the field %s", field)
		}
	}
	limits["ttl_ms"] /= 365 * 24 * 3600 * 1000 // The manual gives whole years.
	for _, row := range tour.Rows(t, page, "| limit | value | field |") {
		if row[2] == "" {
			continue // See TestManualHasTheUnreportedLimits in package httpapi.
		}
		var want []int64
		for field := range strings.SplitSeq(row[2], ", ") {
			want = append(want, limits[field])
		}
		if got := tour.Quantities(t, row[1]); !slices.Equal(got, want) {
			t.Errorf("%s: docs/reference/limits.md has %d, but the member reports %d for %s", row[0], got, want, row[2])
		}
	}
	// The manual gives these limits as fractions of others.
	for pool, want := range map[string]int64{
		"sessions": limits["sessions"] * 15 / 16, "watches": limits["watches"] * 15 / 16, "stream_paths": limits["all_stream_paths"] * 3 / 4,
	} {
		if got := int64(m.Metric(`holt_pool_limit{pool="` + pool + `"}`)); got != want {
			t.Errorf("pool %s: the member reports %d, but the manual implies %d", pool, got, want)
		}
	}
	fixed := regexp.MustCompile(`^\d`) // The other limits depend on the machine or the load.
	for _, row := range tour.Rows(t, page, "| pool | what it counts | limit | when it is full | field |") {
		if !fixed.MatchString(row[2]) {
			continue
		}
		got := tour.Quantities(t, row[2])[0]
		if want := int64(m.Metric(`holt_pool_limit{pool="` + row[0] + `"}`)); got != want {
			t.Errorf("pool %s: docs/reference/fair-shares.md has %d, but the member reports %d", row[0], got, want)
		}
		if field := row[4]; field != "" && got != limits[field] {
			t.Errorf("pool %s: docs/reference/fair-shares.md has %d, but the member reports %d for %s", row[0], got, limits[field], field)
		}
	}
}

// subcommandRows returns the rows of all the tables of subcommands in docs/reference/cli.md.
func subcommandRows(t *testing.T) [][]string {
	t.Helper()
	return tour.Rows(t, readFile(t, "docs/reference/cli.md"), "| subcommand | description |")
}

func TestTheManualsSubcommandsMatchTheBinary(t *testing.T) {
	help := helpOf(t)
	inHelp := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z-]+)?)  `).FindAllStringSubmatch(help, -1) {
		inHelp[m[1]] = true
	}
	if len(inHelp) < 10 {
		t.Fatalf("holt help lists %d subcommands, want at least 10:\n%s", len(inHelp), help)
	}
	for _, row := range subcommandRows(t) {
		for _, m := range regexp.MustCompile(`\bholt ([a-z]+(?: [a-z][a-z-]+)?)`).FindAllStringSubmatch(row[0], -1) {
			if !inHelp[m[1]] {
				t.Errorf("holt help does not list %s, or the manual lists it twice", m[1])
			}
			delete(inHelp, m[1])
		}
	}
	for name := range inHelp {
		t.Errorf("holt %s is not in docs/reference/cli.md", name)
	}
}

// specRoutes returns the set of routes in openapi.yaml, each in the form "METHOD /path".
func specRoutes(t *testing.T) map[string]bool {
	t.Helper()
	routes, path := map[string]bool{}, ""
	_, paths, ok := strings.Cut(readFile(t, "openapi.yaml"), "\npaths:\n")
	if !ok {
		t.Fatal("openapi.yaml has no paths")
	}
	line := regexp.MustCompile(`^(?:  (/\S*)|    (get|head|put|post|delete)):`)
	for l := range strings.Lines(paths) {
		if l[0] != ' ' && l[0] != '\n' && l[0] != '#' {
			break // the next section
		}
		switch m := line.FindStringSubmatch(l); {
		case m == nil:
		case m[1] != "":
			path = m[1]
		default:
			routes[strings.ToUpper(m[2])+" "+path] = true
		}
	}
	return routes
}

// docs/reference/http.md and openapi.yaml name the same methods and paths, except that the manual may omit HEAD routes.
func TestTheManualAndTheOpenAPISpecListTheSameRoutes(t *testing.T) {
	routes := specRoutes(t)
	named := map[string]bool{}
	for _, m := range regexp.MustCompile("`(GET|HEAD|PUT|POST|DELETE) (/[^`?]*)[^`]*`").FindAllStringSubmatch(readFile(t, "docs/reference/http.md"), -1) {
		route, takesPath := strings.CutSuffix(m[2], "{path}")
		if takesPath {
			named[m[1]+" "+route+"/{path}"] = true
		}
		if !takesPath || routes[m[1]+" "+route] { // some routes also exist for the root znode
			named[m[1]+" "+route] = true
		}
	}
	if len(named) < 10 {
		t.Fatalf("docs/reference/http.md names %d routes, want at least 10", len(named))
	}
	for route := range named {
		if !routes[route] {
			t.Errorf("%s is in the manual, not in openapi.yaml", route)
		}
	}
	for route := range routes {
		if !named[route] && !strings.HasPrefix(route, "HEAD ") {
			t.Errorf("%s is in openapi.yaml, not in the manual", route)
		}
	}
}

// Every relative link in the manual points to an existing file, and docs/design/README.md links to every page in
// docs/design.
func TestTheLinksOfTheManualLeadSomewhere(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#]+)[^)]*\)`)
	code := regexp.MustCompile("`[^`\n]*`") // Code may look like a link.
	design := readFile(t, "docs/design/README.md")
	for _, page := range allPages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s links to %s: %v", filepath.Base(page), m[1], err)
			}
		}
		name := filepath.Base(page)
		if filepath.Dir(page) == filepath.Join(bin.Root, "docs", "design") && name != "README.md" && !strings.Contains(design, "("+name+")") {
			t.Errorf("docs/design/README.md does not link to docs/design/%s", name)
		}
	}
}
