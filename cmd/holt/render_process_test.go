package main

import (
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/tests/needs"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// After SIGHUP, render --watch uses the changed template. If that is invalid, it continues with the previous one.
func TestRenderWatchRereadsTheTemplateOnHangup(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	put(e.server, "/port", "80")
	e.write("t", `old {{get "/port"}}`)
	p := e.start("holt render t -o out --watch --debounce 0s")
	awaitOutput := func(want string) {
		t.Helper()
		awaitValue(t, "the output file", want, func() string { return fileText(filepath.Join(e.dir, "out")) })
	}
	awaitOutput("old 80")

	e.write("t", `new {{get "/port"}}`)
	p.Signal(syscall.SIGHUP)
	awaitOutput("new 80")

	e.write("t", `{{broken`)
	e.remove("out")
	p.Signal(syscall.SIGHUP)
	p.Await("keeping the previous template")
	awaitOutput("new 80")
	put(e.server, "/port", "81")
	awaitOutput("new 81")

	p.Signal(syscall.SIGTERM)
	if status, _ := p.Exit(); status != cli.ExitDone {
		t.Errorf("exit status %d after SIGTERM, want 0", status)
	}
}

// The temporary file that render --check receives in HOLT_FILE has the same extension as the output file.
func TestRenderCheckSeesTheOutputsExtension(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	e.write("t", "text")
	if status, out := e.run(`holt render t -o out.yaml --check 'test "${HOLT_FILE##*.}" = yaml'`); status != cli.ExitDone {
		t.Errorf("exit status %d, output %q; want 0 from a check that requires the extension .yaml", status, out)
	}
}

// If the output file is a bind mount in a read-only directory, render overwrites it in place, but only after --check
// has passed.
func TestRenderWritesAMountPointInPlaceAfterTheCheck(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "unshare")
	t.Parallel()
	e := newScriptEnv(t, `set -e
mkdir etc; touch etc/out.conf
mount --bind etc etc; mount -o remount,bind,ro etc; mount --bind mounted etc/out.conf
holt render t -o etc/out.conf --check false 2>/dev/null || cat mounted
holt render t -o etc/out.conf --check 'grep -q new "${HOLT_FILE%.conf}.conf"' --reload 'cat mounted'`)
	e.write("t", "new")
	e.write("mounted", "old and longer,")
	if status, out := e.run("unshare --map-root-user --mount sh program"); status != cli.ExitDone || out != "old and longer,new" {
		t.Errorf("exit status %d and output %q, want 0 and the old contents followed by the new ones", status, out)
	}
}

func TestTheFirstSignalEndsASlowRender(t *testing.T) {
	tier.Slow(t)
	e := newScriptEnv(t, "")
	e.write("t", `{{range 1000000000000}}{{end}}`)
	requested := make(chan struct{}, 1)
	e.server.Before(func(http.ResponseWriter, *http.Request) {
		select {
		case requested <- struct{}{}:
		default:
		}
	})
	p := e.start("holt render t -o out")
	<-requested
	time.Sleep(200 * time.Millisecond) // An earlier signal would interrupt the request instead.
	p.Signal(syscall.SIGTERM)
	if status, _ := p.Exit(); status == cli.ExitDone || fileText(filepath.Join(e.dir, "out")) != "" {
		t.Errorf("exit status %d after SIGTERM, want a failure and no output file", status)
	}
}

// After SIGTERM, render finishes a reload that is running or due. If it cannot, it says so and fails, because the next
// process repeats no reload that may have stopped this one.
func TestRenderFinishesItsReloadAfterSIGTERM(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const reload = `echo reloading; ` + awaitRelease + `; echo reloaded`
	release := func(e *scriptEnv, _ *processtest.Process) { e.write("released", "") }
	for _, test := range []struct {
		name, flags, reload string
		afterwards          func(*scriptEnv, *processtest.Process)
		status              int
		want                string
	}{
		{"running", "--watch", reload, release, cli.ExitDone, "reloaded"},
		{"running without --watch", "", reload, release, cli.ExitDone, "reloaded"},
		{"due", "--watch", `[ -e failed ] && exec echo reloaded; : >failed; echo reloading; ` + awaitRelease + `; exit 3`, release, cli.ExitDone, "reloaded"},
		{"failing", "--watch", `echo reloading; ` + awaitRelease + `; exit 3`, release, cli.ExitFailed, "--reload failed: exit status 3\n"},
		{"hanging", "--watch", reload, nil, cli.ExitFailed, "did not finish within 10s"},
		{
			"a second signal", "--watch", reload, func(_ *scriptEnv, p *processtest.Process) { p.Signal(syscall.SIGTERM) },
			cli.ExitFailed, "--reload failed: holt was interrupted",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.name == "hanging" {
				tier.Long(t)
			}
			t.Parallel()
			e := newScriptEnv(t, test.reload)
			e.write("t", "text")
			p := e.start("holt render t -o out --reload 'sh program' " + test.flags)
			p.Await("reloading")
			p.Signal(syscall.SIGTERM)
			time.Sleep(repeatTime)
			if test.afterwards != nil {
				test.afterwards(e, p)
			}
			if status, _ := p.Exit(); status != test.status || !strings.Contains(p.Output(), test.want) {
				t.Errorf("got status %d and %q, want %d and %q", status, p.Output(), test.status, test.want)
			}
			if _, out := e.run("holt render t -o out --reload 'echo reloaded'"); out != "" {
				t.Errorf("a start without a change printed %q, want no reload", out)
			}
		})
	}
}

// A single render gets SIGTERM while its reload is starting a daemon. The daemon outlives holt only if holt succeeds.
func TestAStoppedRenderKeepsItsDaemonOnlyAfterASuccess(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for reloadStatus, want := range map[string]int{"0": cli.ExitDone, "3": cli.ExitFailed} {
		t.Run("the reload exits with "+reloadStatus, func(t *testing.T) {
			t.Parallel()
			const daemon = `sh -c 'echo $$ >daemon; until [ -e asked ] || [ ! -e daemon ]; do sleep 0.05; done; echo alive >answer'`
			e := newScriptEnv(t, daemonize(daemon)+` >/dev/null 2>&1 & `+awaitRelease+`; exit `+reloadStatus)
			e.write("t", "text")
			p := e.start("holt render t -o out --reload 'sh program'")
			e.awaitCounters("daemon")
			p.Signal(syscall.SIGTERM)
			time.Sleep(repeatTime)
			e.write("released", "")
			if status, _ := p.Exit(); status != want {
				t.Fatalf("got status %d and %q, want %d", status, p.Output(), want)
			}
			e.write("asked", "")
			awaitDeath(t, e.pidOf("daemon"))
			if survived := fileText(filepath.Join(e.dir, "answer")) != ""; survived != (want == cli.ExitDone) {
				t.Errorf("after status %d, the daemon has outlived holt: %t, want that only after a success", want, survived)
			}
		})
	}
}

// timeout(1) sends a signal to its command and then to its group. That is not a second signal of the user's.
func TestRenderTakesSignalsInQuickSuccessionForOne(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, `echo reloading; `+awaitRelease+`; echo reloaded`)
	e.write("t", "text")
	p := e.start("holt render t -o out --watch --reload 'sh program'")
	p.Await("reloading")
	p.Signal(syscall.SIGTERM)
	time.Sleep(10 * time.Millisecond)
	p.Signal(syscall.SIGTERM)
	time.Sleep(repeatTime)
	e.write("released", "")
	if status, _ := p.Exit(); status != cli.ExitDone {
		t.Errorf("got status %d and %q, want a finished reload", status, p.Output())
	}
}

// The file on disk gets its reload even while a later change is rejected.
func TestRenderRetriesAReloadWhileALaterChangeFailsItsCheck(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, "")
	put(e.server, "/v", "good")
	e.write("t", `{{get "/v"}}`)
	p := e.start(`holt render t -o out --watch --debounce 0s --check 'grep -q good "$HOLT_FILE"' --reload 'cp out service/'`)
	p.Await("--reload failed")
	put(e.server, "/v", "bad")
	p.Await("--check failed")
	e.run("mkdir service")
	awaitValue(t, "the service's copy", "good", func() string { return fileText(filepath.Join(e.dir, "service", "out")) })
}
