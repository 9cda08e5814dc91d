package process

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// savedFile matches a file that a page tells its reader to save.
var savedFile = regexp.MustCompile("(?s)`([\\w.-]+)`:\n\n```(?:bash|text|yaml)\n(.*?)```")

// The guide's commands run as they are printed: a failing instance stays listed, and maintenance removes and restores it. The
// test then freezes holt while the instance serves and while it is in maintenance, which must change neither. Prometheus' own tool
// checks the files. The page uses console blocks, so that TestTheExamplesOfTheManual, which saves no files, ignores it.
func TestTheGuideToHealthChecksWorks(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	promtool := filepath.Join(bin.Root, ".cache/bin/promtool")
	needs.Program(t, "python3")
	needs.Program(t, promtool)
	page, dir := readFile(t, "docs/guides/health-checks.md"), t.TempDir()
	for _, file := range savedFile.FindAllStringSubmatch(page, -1) {
		if err := os.WriteFile(filepath.Join(dir, file[1]), []byte(file[2]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const duringOutage = `kill -STOP $(cat member.pid); sh check.sh one 127.0.0.1:8001; echo $?; kill -CONT $(cat member.pid)`
	steps := slices.Concat(
		tour.Steps(strings.NewReplacer("```console", "```sh", "<!-- health test:", "<!-- test:").Replace(page)),
		[]tour.Step{
			{Command: duringOutage, Output: []string{"0"}},
			{Command: "holt get /services/web/one >/dev/null && holt create /maintenance/web/one >/dev/null"},
			{Command: "while holt get /services/web/one >/dev/null 2>&1; do sleep 0.1; done"},
			{Command: duringOutage, Output: []string{"1"}},
			{Command: "holt ls /instances/web", Output: []string{"one"}},
			{Command: "holt create /maintenance/web/two >/dev/null; ln -s missing/file two.maintenance"}, // The check cannot write its file.
			{Command: "sh check.sh two 127.0.0.1:8001 2>/dev/null; echo $?", Output: []string{"1"}},
			{
				Command: promtool + " check service-discovery --timeout=3s prometheus.yml web 2>/dev/null | jq -r '.[].labels.instance'",
				Output:  []string{"127.0.0.1:8001"},
			},
			{Command: promtool + " check config prometheus.yml >/dev/null; echo $?", Output: []string{"0"}},
			{Command: "kill $instance; wait $instance; holt ls /instances/web"},
		})
	serve := fmt.Sprintf(`sh -c 'echo $$ >%q/member.pid; exec holt serve'`, dir)
	setUp := "PATH=" + filepath.Dir(bin.Path) + ":$PATH\n" + startMember(t, serve)
	runExamples(t, "health-checks.md", dir, setUp, steps, examplesTime)
}
