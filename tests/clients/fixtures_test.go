package clients

import (
	"bufio"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// pathWithHolt returns an assignment of PATH under which the fixtures find the program under test.
func pathWithHolt() string {
	return "PATH=" + filepath.Dir(bin.Path) + string(os.PathListSeparator) + os.Getenv("PATH")
}

// The Python and TypeScript test fixtures start a holt server. When the test runner is killed, the server stops and its
// directory is removed.
func TestFixturesWorkAndLeaveNothingBehindAKilledRunner(t *testing.T) {
	t.Parallel()
	for script, interpreter := range map[string]string{"fixture.py": python(), "fixture.js": "node"} {
		t.Run(script, func(t *testing.T) {
			temporary := t.TempDir()
			runner := command(t, []string{pathWithHolt(), "TMPDIR=" + temporary, "HOLT_HEARTBEAT=not inherited"}, interpreter, script)
			runner.Stderr = harness.NewLog(t, script)
			runner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			_, err := runner.StdinPipe()
			check(t, err)
			output, err := runner.StdoutPipe()
			check(t, err)
			check(t, runner.Start())
			defer func() { _ = runner.Wait() }() // It reports the signal.
			url, err := bufio.NewReader(output).ReadString('\n')
			requireSuccess(t, "reading the URL of the server that the fixture starts", err)
			countDirectories := func() int {
				entries, err := filepath.Glob(filepath.Join(temporary, "holt-test-*"))
				check(t, err)
				return len(entries)
			}
			if n := countDirectories(); n != 1 {
				t.Errorf("there are %d directories, want only that of the running server", n)
			}

			check(t, syscall.Kill(-runner.Process.Pid, syscall.SIGKILL))
			poller := testutil.Poller{Timeout: time.Minute, Interval: 10 * time.Millisecond}
			if !poller.Until(func() bool { return countDirectories() == 0 }) {
				t.Fatal("the server's directory still exists a minute after the runner was killed, want it removed")
			}
			if conn, err := net.Dial("tcp", strings.TrimPrefix(strings.TrimSpace(url), "http://")); err == nil {
				check(t, conn.Close())
				t.Error("the server accepts connections after the runner was killed, want it stopped")
			}
		})
	}
}

// directoryWithExample returns a new directory with one file, which holds the example of docs/guides/testing.md in a language.
func directoryWithExample(t *testing.T, language, file string) string {
	t.Helper()
	dir := t.TempDir()
	example := codeBlocks(readPage(t, "guides/testing.md"), language)[0]
	check(t, os.WriteFile(filepath.Join(dir, file), []byte(example), 0o644))
	return dir
}

// This test downloads pytest.
func TestThePythonServerFixtureWorksUnderPytest(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	requirePackages(t)
	check(t, shell(directoryWithExample(t, "python", "test_example.py"), `
		export "`+pathWithHolt()+`" project="`+project+`"
		if command -v micromamba; then
			micromamba create --yes --quiet --prefix "$PWD/env" --override-channels --channel conda-forge python=3.10 pip 'pytest=9'
		else
			"$PYTHON" -m venv env
			env/bin/python -m pip install --quiet 'pytest==9.*'
		fi
		env/bin/python -m pip install --quiet --no-index "$project"/dist/*.whl
		cp "$project/test_fixture.py" .
		export HOLT_TOKEN_FILE=missing HOLT_CA=missing # These belong to the developer's cluster.
		env/bin/python -m pytest --strict-markers -W error test_fixture.py test_example.py`))
}

// This test downloads Vitest.
func TestTheTypeScriptServerFixtureWorksUnderVitest(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	requirePackages(t)
	check(t, shell(directoryWithExample(t, "ts", "example.spec.ts"), `
		export "`+pathWithHolt()+`" project="`+project+`"
		echo '{"type": "module"}' >package.json
		npm install --prefer-offline --no-audit --no-fund vitest@4 "$project"/dist/*.tgz
		cp "$project/fixture.spec.js" fixture.spec.ts # Vitest translates "await using" only in TypeScript.
		echo 'app: {port: 8080}' >seed.yaml
		for pool in forks threads; do node_modules/.bin/vitest run --pool "$pool" --testTimeout 60000; done`))
}
