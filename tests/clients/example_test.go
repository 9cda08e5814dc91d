package clients

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

func exampleFile(name string) string { return filepath.Join(bin.Root, "docs", "example", name) }

// The three Python unit tests of the example application in docs/example pass.
func TestExamplePassesItsOwnTests(t *testing.T) {
	t.Parallel()
	out, err := command(t, []string{pathWithHolt()}, python(), "-B", "-m", "unittest", "discover", exampleFile("")).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Ran 3 tests") {
		t.Errorf("the tests ended with %v, want 3 passing tests:\n%s", err, out)
	}
}

// The script docs/example/run starts holt, the application and the worker. After SIGTERM, neither holt nor the
// application responds, and the temporary directory is gone.
func TestExampleStartsWithOneCommand(t *testing.T) {
	t.Parallel()
	log := harness.NewLog(t, "example")
	script := `export "` + pathWithHolt() + `" TMPDIR=$PWD
		fail() { echo "$1"; exit 1; }
		"` + exampleFile("run") + `" &
		curl -sf --retry 60 --retry-delay 1 --retry-all-errors localhost:8080 | grep Hello || fail "the application did not respond with Hello"
		curl -sf "localhost:7070/v1/znodes/shop/last/report?wait=1m" || fail "the worker wrote no report within a minute"
		kill $!; wait
		! holt health || fail "holt responds after SIGTERM, want it stopped"
		! curl -s localhost:8080 || fail "the application responds after SIGTERM, want it stopped"
		[ -z "$(ls -d tmp.*)" ] || fail "the temporary directory exists after SIGTERM, want it removed"`
	if status := bin.Shell(t, log, t.TempDir(), script).Exit(3 * time.Minute); status != 0 {
		t.Errorf("the script exited with status %d, want 0", status)
	}
}

// The example shop shows the current greeting and processes orders after a configuration change and its undo, after the Raft
// leader and the leading shop instance are killed, and after the cluster is wiped and seeded again.
func TestExampleSurvivesAReleaseAFailoverAndAWipe(t *testing.T) {
	t.Parallel()
	cluster := bin.NewCluster(t, 3, harness.Env{"HOLT_SEED": exampleFile("seed.yaml")}).Start()
	env := []string{pathWithHolt(), "HOLT_ENDPOINTS=" + strings.Join(cluster.URLs(0), ",")}
	start := func(name string, args ...string) (cmd *exec.Cmd, firstLine string) {
		cmd = command(t, env, name, args...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		cmd.Stderr = harness.NewLog(t, filepath.Base(name))
		out, err := cmd.StdoutPipe()
		check(t, err)
		check(t, cmd.Start())
		t.Cleanup(func() { cmd.Wait() })
		firstLine, err = bufio.NewReader(out).ReadString('\n')
		requireSuccess(t, fmt.Sprintf("reading the first line of %s %q", name, args), err)
		return cmd, strings.TrimSpace(firstLine)
	}
	first, _ := start(python(), exampleFile("app.py"), "0")
	worker, _ := start(exampleFile("worker")) // Its first line shows that the first instance leads.
	_, url := start(python(), exampleFile("app.py"), "0")

	type response struct {
		Greeting, Leader, Job string
		Instances             []string
	}
	decode := func(res *http.Response, err error) (r response) {
		requireSuccess(t, "a request to the shop", err)
		defer res.Body.Close()
		requireSuccess(t, "decoding the shop's response with the status "+res.Status, json.NewDecoder(res.Body).Decode(&r))
		return r
	}
	c := harness.NewClient(t, cluster.URLs(0)...)
	awaitJob := func(kind, atLeast string) {
		t.Helper()
		harness.EventuallyObserved(t, 2*time.Minute, fmt.Sprintf("the last processed %s is at least %q", kind, atLeast), func() (any, bool) {
			last, err := c.Get(t.Context(), "/shop/last/"+kind, client.Local)
			if err != nil {
				return err, false
			}
			return string(last.Data), string(last.Data) >= atLeast
		})
	}
	wantWorking := func(greeting string, instances int) {
		t.Helper()
		var job string
		what := fmt.Sprintf("the shop says %s, has %d instances of which one leads, and takes an order", greeting, instances)
		harness.EventuallyObserved(t, 2*time.Minute, what, func() (any, bool) {
			status := decode(http.Get(url))
			if status.Greeting == greeting && len(status.Instances) == instances && slices.Contains(status.Instances, status.Leader) {
				job = decode(http.Post(url, "", nil)).Job
			}
			return status, job != ""
		})
		awaitJob("order", job)
	}
	run := func(script string) (lastLine string) {
		cmd := command(t, env, "sh", "-c", script)
		cmd.Stderr = harness.NewLog(t, script)
		out, err := cmd.Output()
		requireSuccess(t, "running "+script, err)
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		return lines[len(lines)-1]
	}

	wantWorking("Hello", 2)
	if refusal := run("holt set /shop/config/report_seconds often 2>&1; test $? = 7"); !strings.Contains(refusal, "takes only a number") {
		t.Errorf("holt set printed %q, want a refusal that names the type", refusal)
	}
	undo := run("echo 'config: {greeting: Welcome}' | holt apply /shop -")
	wantWorking("Welcome", 2)
	run(undo)
	wantWorking("Hello", 2)

	survivors := cluster.Followers()
	cluster.Leader().Kill()
	check(t, first.Process.Kill())
	run("echo 'greeting: Again' | holt apply /shop/config -")
	wantWorking("Again", 1)

	for _, m := range survivors {
		m.Kill()
	}
	for _, m := range cluster.Members {
		m.Wipe()
	}
	cluster.Start()
	wantWorking("Hello", 1)
	awaitJob("report", "")

	check(t, worker.Process.Signal(syscall.SIGTERM))
	requireSuccess(t, "the worker's shutdown on SIGTERM", worker.Wait())
}
