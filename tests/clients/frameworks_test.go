package clients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/testutil"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

var installFrameworks = sync.OnceValue(func() error { return shell(bin.Root, "tests/scripts/install-frameworks") })

// frameworkProgram returns a program from the environment that has PostgreSQL, SQLAlchemy and gunicorn. It downloads them once.
func frameworkProgram(t *testing.T, name string) string {
	t.Helper()
	needs.Program(t, "micromamba")
	check(t, installFrameworks())
	return filepath.Join(bin.Root, ".cache", "frameworks", "bin", name)
}

// startPostgreSQL starts a database that trusts the user postgres, and returns its address.
func startPostgreSQL(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	unprivileged := func(name string, args ...string) *exec.Cmd {
		args = append([]string{frameworkProgram(t, name)}, args...)
		if os.Geteuid() == 0 { // PostgreSQL refuses to run as root. In a namespace, it keeps its access to the checkout.
			needs.Program(t, "unshare")
			args = append([]string{"unshare", "--map-user=nobody"}, args...)
		}
		cmd := command(t, nil, args[0], args[1:]...)
		cmd.Stderr = harness.NewLog(t, name)
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // This also ends its children.
		return cmd
	}
	requireSuccess(t, "initdb", unprivileged("initdb", "--no-sync", "--username=postgres", "--auth=trust", dir).Run())
	address := zktest.FreeAddrs(t, 1)[0]
	host, port, _ := net.SplitHostPort(address)
	server := unprivileged("postgres", "-D", dir, "-h", host, "-p", port, "-k", "", "-F")
	check(t, server.Start())
	t.Cleanup(func() { server.Wait() })
	harness.Eventually(t, 2*time.Minute, "PostgreSQL is ready", func() bool {
		return command(t, nil, frameworkProgram(t, "pg_isready"), "-h", host, "-p", port, "-U", "postgres").Run() == nil
	})
	return address
}

// The leader of the asyncio guide runs a slow UPDATE through SQLAlchemy and asyncpg, and loses its leadership. PostgreSQL
// stops the statement, and the leader's next statement on the same engine works.
func TestALostLeadershipCancelsAStatementInPostgreSQL(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "shop.py"), []byte(codeBlocks(readPage(t, "guides/asyncio.md"), "python")[1]), 0o644))
	env := []string{"HOLT_ENDPOINTS=" + m.URL, "SHOP_ADDRESS=a", "PYTHONPATH=" + dir + ":" + filepath.Join(project, "site-packages")}
	for _, roundTrip := range []time.Duration{2 * time.Millisecond, 400 * time.Millisecond} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			database := startPostgreSQL(t)
			distant := testutil.Relay{Target: func() string { return database }, RoundTrip: roundTrip}.Start(t, "127.0.0.1:0")
			if out, err := command(t, env, frameworkProgram(t, "python"), "database_leader.py", database, distant).CombinedOutput(); err != nil {
				t.Errorf("the leader ended with %v, want success:\n%s", err, out)
			}
		})
	}
}

// Under gunicorn --preload -k gevent, eight requests look up holt's name and take locks at once, and a live value that the
// master has opened keeps updating in the worker. If the master is patched too, its threads survive in the worker, where they
// must not update the value a second time.
func TestAPreloadedClientWorksUnderGevent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("patched in the worker", func(t *testing.T) { testGevent(t, "") })
	t.Run("patched in the master", func(t *testing.T) { testGevent(t, "import gevent.monkey\ngevent.monkey.patch_all()\n") })
}

func testGevent(t *testing.T, configuration string) {
	file := filepath.Join(t.TempDir(), "configuration.py")
	check(t, os.WriteFile(file, []byte(configuration), 0o644))
	m := bin.NewMember(t, "a").Start().Ready()
	put(t, m.Client(), "/colour", "blue")
	local := testutil.Relay{Target: func() string { return m.HTTPAddr }}.Start(t, "127.0.0.1:0")
	address := zktest.FreeAddrs(t, 1)[0]
	env := []string{"HOLT_ENDPOINTS=" + strings.Replace(local, "127.0.0.1", "localhost", 1), "HOME=" + t.TempDir()}
	cmd := command(t, env, frameworkProgram(t, "gunicorn"), "-c", file, "--preload", "-k", "gevent", "-b", address, "preloaded_app:app")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Stderr = harness.NewLog(t, "gunicorn")
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	awaitText(t, "http://"+address, "blue")
	var requests sync.WaitGroup
	for n := range 8 {
		requests.Go(func() {
			if _, err := fetch(fmt.Sprintf("http://%s/locks/%d", address, n)); err != nil {
				t.Errorf("request %d failed: %v, want it served", n, err)
			}
		})
	}
	requests.Wait()
	put(t, m.Client(), "/colour", "red")
	awaitText(t, "http://"+address, "red")
	harness.EventuallyObserved(t, time.Minute, "the master and the worker have one stream each", func() (any, bool) {
		streams := m.Metric("holt_streams")
		return streams, streams == 2
	})
}
