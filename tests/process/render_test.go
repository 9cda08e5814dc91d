package process

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/tour"
)

// nginxHowTo returns the text of docs/guides/nginx.md, and a PATH that has holt and nginx. The page uses console
// blocks and "nginx test:" steps, so that TestTheExamplesOfTheManual, which has no nginx, ignores it.
func nginxHowTo(t *testing.T) (page, path string) {
	t.Helper()
	nginx, dir := filepath.Join(bin.Root, ".cache/bin/nginx"), t.TempDir()
	needs.Program(t, nginx)
	// As root, nginx would switch to a user that a user namespace does not have.
	wrapper := fmt.Sprintf("#!/bin/sh\nexec %q -e stderr -g \"user root; $NGINX_GLOBALS\" \"$@\"\n", nginx)
	// The wrapper is written by a child process, because a file that this process has open for writing cannot be executed
	// while a parallel test forks.
	if out, err := exec.Command("sh", "-c", `printf %s "$1" >"$2" && chmod +x "$2"`, "sh", wrapper, filepath.Join(dir, "nginx")).CombinedOutput(); err != nil {
		t.Fatalf("writing the wrapper for nginx: %v: %s", err, out)
	}
	return readFile(t, "docs/guides/nginx.md"), dir + ":" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH")
}

// saveNginxTemplate writes the template of the how-to into dir, with addr as its listen address.
func saveNginxTemplate(t *testing.T, section, dir, addr string) {
	t.Helper()
	_, template, _ := strings.Cut(section, "```nginx\n")
	template, _, _ = strings.Cut(template, "```")
	if err := os.WriteFile(filepath.Join(dir, "nginx.tmpl"), []byte(strings.Replace(template, "127.0.0.1:8080", addr, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheNginxExampleOfTheManualWorks(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "python3")
	section, path := nginxHowTo(t)
	steps := tour.Steps(strings.NewReplacer("```console", "```sh", "<!-- nginx test:", "<!-- test:").Replace(section))
	if len(steps) < 10 {
		t.Fatalf("the nginx section has %d steps, want at least 10", len(steps))
	}
	dir := t.TempDir()
	saveNginxTemplate(t, section, dir, "127.0.0.1:8080")
	runExamples(t, "nginx.md", dir, fmt.Sprintf("PATH=%q\n", path)+startMember(t, "holt serve"), steps, examplesTime)
}

// A real nginx, configured as in the how-to, follows servers that register and deregister under constant load.
// One holt member is killed during the test. No request may fail.
func TestNginxFollowsRegisteredServersUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	section, path := nginxHowTo(t)
	cluster := bin.NewCluster(t, 3, nil).Start()
	dir, addr := t.TempDir(), bin.NewMember(t, "nginx").HTTPAddr // an address that no other test uses
	log := harness.NewLog(t, "commands")
	// start runs a command in the background, and returns a function that stops it. It is also stopped when the test ends.
	start := func(line string) (stop func()) {
		cmd := exec.Command("sh", "-c", "exec "+line)
		cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, log, log, endTime
		cmd.Env = []string{"PATH=" + path, "NGINX_GLOBALS=daemon off;", "HOLT_ENDPOINTS=" + strings.Join(cluster.URLs(0), ",")}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		stop = sync.OnceFunc(func() { cmd.Process.Signal(syscall.SIGTERM); cmd.Wait() })
		t.Cleanup(stop)
		return stop
	}
	configured := func(b *backend) bool {
		conf, _ := os.ReadFile(filepath.Join(dir, "nginx.conf"))
		return strings.Contains(string(conf), "server "+b.addr+";")
	}
	add := func(number int) *backend {
		b := startBackend(t)
		b.deregister = start(fmt.Sprintf("holt register /services/web/s%d --data %s --keep-running -- sleep 600", number, b.addr))
		return b
	}

	saveNginxTemplate(t, section, dir, addr)
	old := add(0)
	start(regexp.MustCompile(`\$ (holt render .*--watch.*) 2>render.log &`).FindStringSubmatch(section)[1])
	harness.Eventually(t, harness.ReadyTime, "the first server is configured", func() bool { return configured(old) })
	start("nginx -p . -c nginx.conf")
	harness.Eventually(t, harness.ReadyTime, "nginx serves", func() bool { return fetchThroughNginx(http.DefaultClient, addr) == nil })

	var clients sync.WaitGroup
	var finished atomic.Bool
	var requests atomic.Int64
	stopLoad := func() { finished.Store(true); clients.Wait() }
	defer stopLoad()
	for i := range 4 {
		c := &http.Client{Timeout: harness.ReadyTime, Transport: &http.Transport{DisableKeepAlives: i%2 == 0}}
		clients.Go(func() {
			defer c.CloseIdleConnections()
			for ; !finished.Load(); requests.Add(1) {
				if err := fetchThroughNginx(c, addr); err != nil {
					t.Errorf("a request through nginx failed with %v, want every request to succeed", err)
					return
				}
			}
		})
	}
	rounds := 4
	if harness.Long() {
		rounds = 40
	}
	for round := 1; round <= rounds; round++ {
		if round == 3 {
			cluster.Leader().Kill()
		}
		next := add(round)
		harness.Eventually(t, harness.ReadyTime, fmt.Sprintf("the new server %d gets requests", round), func() bool { return next.served.Load() >= 20 })
		if round%2 == 0 {
			old.stop() // This server exits while it is still registered.
		}
		old.deregister()
		harness.Eventually(t, harness.ReadyTime, fmt.Sprintf("the old server %d leaves the configuration", round-1), func() bool { return !configured(old) })
		old.stop()
		old = next
	}
	stopLoad()
	t.Logf("%d requests during %d rewrites of the configuration", requests.Load(), strings.Count(log.String(), "holt render: wrote"))
}

// backend is a web server behind nginx.
type backend struct {
	addr             string
	served           atomic.Int64
	stop, deregister func()
}

func startBackend(t *testing.T) *backend {
	t.Helper()
	listener, err := net.Listen("tcp", bin.NewMember(t, "backend").HTTPAddr)
	if err != nil {
		t.Fatal(err)
	}
	b := &backend{addr: listener.Addr().String()}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(5 * time.Millisecond) // so that requests are in flight during every reload
		b.served.Add(1)
		io.WriteString(w, "ok")
	})}
	go server.Serve(listener)
	b.stop = func() { server.Close() }
	t.Cleanup(b.stop)
	return b
}

func fetchThroughNginx(c *http.Client, addr string) error {
	res, err := c.Get("http://" + addr)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && string(body) != "ok" {
		err = fmt.Errorf("%s: %q", res.Status, body)
	}
	return err
}
