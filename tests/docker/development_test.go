package docker

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/ui"
	"holt/tests/zookeeper/zktest"
)

// recoveryTime is how long clients may take to have the new data once a wiped cluster is ready.
const recoveryTime = 30 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// developmentExample returns the first YAML block after a heading of docs/guides/development.md.
func developmentExample(t *testing.T, heading string) string {
	t.Helper()
	found := regexp.MustCompile("(?s)## " + heading + ".*?```yaml\n(.*?)```").FindStringSubmatch(readPage(t, "docs/guides/development.md"))
	if found == nil {
		t.Fatalf("the manual has no example under %q", heading)
	}
	return found[1]
}

// userProject is a directory in which a user runs the current Compose.
type userProject struct {
	t   *testing.T
	dir string
}

func newUserProject(t *testing.T) userProject {
	tier.Long(t)
	useCurrentCompose(t)
	build(t)
	p := userProject{t, t.TempDir()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.compose("logs", "--tail=40"))
		}
		p.compose("--profile=*", "down", "--volumes", "--timeout=1")
		// Compose would remove the tags of one image concurrently, which can fail.
		p.shell(`docker images --format '{{.Repository}}' "$COMPOSE_PROJECT_NAME-*" | xargs -r docker rmi`)
	})
	return p
}

// newClone returns a project with holt's sources, as a clone with umask 077 has them.
func newClone(t *testing.T) userProject {
	p := newUserProject(t)
	defer syscall.Umask(syscall.Umask(0o077))
	for part := range strings.FieldsSeq("docker-compose.yml Dockerfile .dockerignore LICENSE Makefile go.mod go.sum cmd httpapi internal raftfsm sessions web tests/docker") {
		copyAll(t, filepath.Join(docker.Root, part), filepath.Join(p.dir, part))
	}
	p.compose("build", "holt-1") // The other members then find its layers.
	return p
}

func (p userProject) write(name, text string) {
	check(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644))
}

func (p userProject) compose(args ...string) string {
	p.t.Helper()
	return must(p.t, append([]string{"compose", "--project-directory", p.dir}, args...)...)
}

func (p userProject) awaitLog(service, text string) {
	p.t.Helper()
	harness.Eventually(p.t, harness.ReadyTime, service+" logs "+text, func() bool {
		sleep(p.t.Context(), healthPause)
		return strings.Contains(p.compose("logs", service), text)
	})
}

const kazooWatcher = `
import sys
from kazoo.client import KazooClient
client = KazooClient("localhost:2181,localhost:2182,localhost:2183")
client.start()
client.DataWatch("/app/mode", lambda data, stat: print("value", data.decode(), "current"))
sys.stdin.read()
`

// startApplications starts programs on the host that print "value DATA current" for /app/mode. The drivers of tests/clients
// and holt register also keep a znode in /services.
func startApplications(t *testing.T, c *harness.Cluster) (drivers, watchers []*zktest.Program) {
	bin, err := harness.Build()
	check(t, err)
	t.Cleanup(func() { check(t, bin.Close()) })
	dir := t.TempDir()
	install := exec.Command("bash", "-euc", `
		go test -C "$0" -vet=off -c -o "$PWD/driver" ./tests/clients
		PYTHON="$0/.cache/python/bin/python" VERSION=v1.2.3 "$0/httpapi/clients/build" dist
		echo '{"type": "module"}' >package.json
		npm install --offline --no-audit --no-fund ./dist/*.tgz
		cp "$0"/tests/clients/testdata/driver.{py,js} .
		echo 'value {{get "/app/mode"}} current' >template`, docker.Root)
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("installing the clients: %v\n%s", err, out)
	}
	endpoints := strings.Join(c.URLs(0), ",")
	env := []string{"HOLT_ENDPOINTS=" + endpoints, "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + docker.Root + "/httpapi/clients/python/src"}
	host := zktest.New(t, bin, harness.Together(t))
	for name, program := range map[string][]string{
		"go": {"env", "HOLT_TEST_DRIVER=1", dir + "/driver"}, "python": {"/usr/bin/python3", dir + "/driver.py"}, "typescript": {"node", dir + "/driver.js"},
	} {
		driver := host.Run(name, env, append(program, endpoints, "60000", "10000")...)
		driver.Send("live /app/mode")
		driver.Send("register /services/" + name)
		drivers = append(drivers, driver)
	}
	host.Run("register", env, bin.Path, "register", "/services/command", "--keep-running", "--", "sleep", "3600")
	render := host.Run("render", env, bin.Path, "render", dir+"/template", "-o", "app.conf", "--watch", "--reload", "cat app.conf")
	kazoo := host.Run("kazoo", env, "/usr/bin/python3", "-c", kazooWatcher)
	return drivers, append([]*zktest.Program{render, kazoo}, drivers...)
}

// plainEventSource is a script that keeps the value of /app/mode in window.mode, without any of holt's code.
const plainEventSource = `(() => {
	const source = new EventSource("/v1/watch/app/mode");
	const read = async () => { window.mode = await (await fetch("/v1/znodes/app/mode")).text() };
	source.addEventListener("open", read, {once: true});
	source.addEventListener("reset", read);
	return true;
})()`

// After docker compose down -v and a start with a new seed, running clients and the web UI show the new value, and services
// register again. Locks are reported as lost, new fencing tokens are higher, and ETags do not repeat.
func TestApplicationsOutlastAWipeOfTheComposeCluster(t *testing.T) {
	p, c := newClone(t), cluster(t)
	p.write(".env", "HOLT_SEED=./seed.yaml\n")
	p.write("docker-compose.override.yml",
		strings.Replace(developmentExample(t, "Run your application"), "my-app", "holt\n    command: [export, /app, --format=yaml]", 1))
	upWith := func(mode string) {
		p.write("seed.yaml", strings.Replace(developmentExample(t, "Seed the cluster"), "strict", mode, 1))
		p.compose("up", "--detach", "holt-1", "holt-2", "holt-3")
		awaitReady(t, c.Members[0])
	}
	upWith("strict")
	drivers, watchers := startApplications(t, c)
	tab := startBrowser(t).Open(t, c.Members[0].URL+"/ui/#/tree/app/mode", ui.Options{})
	tab.Until("the EventSource exists", plainEventSource)
	awaitMode := func(mode string) {
		tab.See(mode, "Live")
		tab.Until("the EventSource has the value", fmt.Sprintf("window.mode === %q", mode))
		for _, w := range watchers {
			w.Await("the program has the value "+mode, func() bool { return w.Log.Has("value " + mode + " current") })
		}
		for _, name := range []string{"go", "python", "typescript", "command"} {
			harness.Eventually(t, zktest.Patience, name+" is registered", func() bool { return c.Members[0].Status("/v1/znodes/services/"+name) == http.StatusOK })
		}
	}
	awaitMode("strict")
	for i, driver := range drivers {
		driver.Ask(fmt.Sprint("lock /lock-", i), "held ")
	}
	p.compose("up", "--detach")
	p.awaitLog("app", "strict")
	lastZxid := c.Zxid()
	_, before, _ := c.Members[0].Get("/v1/znodes/app/regions")

	p.compose("down", "-v")
	upWith("relaxed")
	readyAt := time.Now()
	awaitMode("relaxed")
	t.Logf("all clients recovered within %v", time.Since(readyAt))
	if time.Since(readyAt) > recoveryTime {
		t.Errorf("the clients took %v to recover, want at most %v", time.Since(readyAt), recoveryTime)
	}
	if _, after, _ := c.Members[0].Get("/v1/znodes/app/regions"); after.Get("ETag") == before.Get("ETag") {
		t.Errorf("/app/regions has the ETag %s both before and after the wipe, want different ETags", after.Get("ETag"))
	}
	for i, driver := range drivers {
		driver.Expect("lost ")
		driver.Ask(fmt.Sprint("lock /lock-", i), "held ")
		held := regexp.MustCompile(`(?m)^held (\d+)`).FindAllStringSubmatch(driver.Log.String(), -1)
		if token, _ := strconv.ParseUint(held[1][1], 10, 64); token <= lastZxid {
			t.Errorf("the fencing token of /lock-%d after the wipe is %d, want more than the old cluster's zxid %d", i, token, lastZxid)
		}
	}
	p.compose("up", "--detach")
	p.awaitLog("app", "relaxed")
}

// The compose file starts without a .env file. If HOLT_SEED in .env names a missing, unreadable or malformed file, the log
// explains the mistake. A seed directory, a custom peer secret and HOLT_CORS_ORIGINS work together.
func TestVariablesOfTheComposeFile(t *testing.T) {
	p, first := newClone(t), cluster(t).Members[0]
	p.compose("up", "--wait", "holt-1", "holt-2")
	p.compose("exec", "holt-2", "holt", "ls", "/")
	p.compose("down", "-v")

	p.write("bad.yaml", "a: 1\na: 2\n")
	check(t, os.WriteFile(filepath.Join(p.dir, "private.yaml"), nil, 0o600))
	for _, mistake := range [][2]string{{"mistyped", "is an empty directory"}, {"private.yaml", "readable by user 65532"}, {"bad.yaml", "bad.yaml: line 2"}} {
		p.write(".env", "HOLT_SEED=./"+mistake[0])
		p.compose("up", "--detach")
		p.awaitLog("holt-1", mistake[1])
	}

	p.write("mistyped/file", "from a directory")
	p.write("my.secret", "a secret of the user's own")
	p.write(".env", "HOLT_SEED=../"+filepath.Base(p.dir)+"/mistyped/\nHOLT_PEER_SECRET_FILE=./my.secret\nHOLT_CORS_ORIGINS=http://localhost:5173\n")
	p.compose("up", "--wait")
	req, err := http.NewRequest(http.MethodGet, first.URL+"/v1/znodes/file", nil)
	check(t, err)
	req.Header.Set("Origin", "http://localhost:5173")
	res, err := http.DefaultClient.Do(req)
	check(t, err)
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK || res.Header.Get("Access-Control-Allow-Origin") == "" {
		t.Errorf("a front end's request got %s with %v, want 200 with Access-Control-Allow-Origin", res.Status, res.Header)
	}
}

// aCleanStartIsReadyForDevelopment checks the first things that a new user sees.
func aCleanStartIsReadyForDevelopment(t *testing.T, c *harness.Cluster) {
	logs := compose(t, "logs", "--no-color")
	if !strings.Contains(logs, "ui=http://localhost:7071/ui/") || !strings.Contains(logs, "began with a seed") {
		t.Errorf("the log lacks the published address of the web UI, or the empty seed:\n%s", logs)
	}
	if strings.Contains(logs, "firewall") { // A busy machine can cause other warnings.
		t.Errorf("the log warns about members that were still starting:\n%s", logs)
	}
	// The ID of a container is a name without a dot that HOLT_ALLOWED_HOSTS does not list.
	id := container(t, c.Members[1].Name)
	must(t, "exec", id, "holt", "ls", "--endpoints=http://"+id[:12]+":7070", "/")
}
