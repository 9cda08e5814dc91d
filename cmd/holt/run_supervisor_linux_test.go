package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/raftfsm/znode"
	"holt/tests/needs"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// buildWithPortableSupervisor builds holt with the supervisor that macOS gets, and returns the binary's directory.
func buildWithPortableSupervisor(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, data []byte, err error) string {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	source, err := os.ReadFile("internal/leash/guard_other.go")
	_, unconstrained, _ := strings.Cut(string(source), "\n")
	overlay, err := json.Marshal(map[string]map[string]string{
		"Replace": {"internal/leash/guard_linux.go": write("guard.go", []byte(unconstrained), err)},
	})
	build := exec.Command("go", "build", "-buildvcs=false", "-overlay="+write("overlay.json", overlay, err), "-o", dir, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building holt: %v\n%s", err, out)
	}
	return dir
}

// holt is built with the process supervisor that systems other than Linux use. With it, each subcommand that runs a
// program must pass terminalScenarios, which cover prompts, pipelines, Ctrl-C, Ctrl-Z and a closed terminal.
func TestThePortableSupervisorPassesTheTerminalScenarios(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := buildWithPortableSupervisor(t)
	for name, test := range terminalScenarios() {
		t.Run(name, func(t *testing.T) {
			runConcurrently(t, func(t *testing.T, c supervisingCommand) {
				c.line = "env PATH='" + dir + `':"$PATH" ` + c.line
				c.portable = true
				test(t, c)
			})
		})
	}
	t.Run("a server behind a script gets one SIGTERM", func(t *testing.T) {
		e := newCounterEnv(t)
		p := e.start(dir + "/holt lock /x --session-timeout 10m -- sh program")
		e.awaitCounters("server")
		p.Signal(syscall.SIGTERM)
		e.expectSignals("server", "SIGTERM")
	})
}

// After its guardian has been killed, holt kills the program of a nested holt too, before it releases its lock.
func TestNothingUnderANestedHoltOutlivesTheOuterGuardian(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `echo "outer $PPID"; exec holt lock /y --session-timeout 10m -- sh inner`)
	e.write("inner", stubbornProgram)
	p := e.start("holt lock /x -- sh program")
	pids := awaitStubbornProgram(p)
	e.runScript("kill -9 " + p.Await(`outer (\d+)\n`))
	awaitDeath(t, pids...)
}

// A leftover process that has cleared its environment is found by its process group after the guardian has been killed.
func TestALeftoverWithoutItsEnvironmentDoesNotOutliveTheGuardian(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `env -i sh -c 'echo "leftover $$"; exec sleep 300' & echo "program $$"`)
	p := e.start("holt watch /x --initial --exec 'exec sh program'")
	leftover := p.Await(`leftover (\d+)\n`)
	awaitDeath(t, p.Await(`program (\d+)\n`))
	if err := syscall.Kill(guardianOf(t, leftover), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitDeath(t, leftover)
}

// A guardian that has been sent SIGSTOP still stops the program when the lock is lost.
func TestAStoppedGuardianIsResumed(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `kill -STOP $PPID; echo "program $$ $HOLT_LOCK"; exec sleep 300`)
	p := e.start("holt lock /x -- sh program")
	e.server.Apply(znode.DeleteOp(znode.MustPath(p.Await(`program \d+ (\S+)\n`))))
	awaitDeath(t, p.Await(`program (\d+) `))
}

// Without a terminal too, a job behind setsid(1) runs to its end, and its status counts.
func TestAJobBehindSetsidIsSupervised(t *testing.T) {
	t.Parallel()
	if status, out := newScriptEnv(t, "sleep 0.1; exit 7").run("holt lock /x -- setsid sh program"); status != 7 {
		t.Errorf("got status %d and %q, want the job's status of 7", status, out)
	}
}

// runInPIDNamespace runs a script as the first process of a new PID namespace, and returns its output.
func (e *scriptEnv) runInPIDNamespace(script string) string {
	e.t.Helper()
	needs.Program(e.t, "unshare")
	const unshare = "unshare --pid --mount-proc --kill-child "
	if status, _ := e.run(unshare + "true"); status != 0 {
		needs.Missing(e.t, "root, to create a PID namespace")
	}
	e.write("script", script)
	_, out := e.run(unshare + "bash script")
	return out
}

// A command has left a daemon behind, and its ID now belongs to another group. Killing the guardian kills only the daemon.
func TestAKilledGuardianLeavesAGroupWithAReusedIDAlone(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	e := newScriptEnv(t, `[ -e ids ] && exec touch ran-again; setsid sleep 300 & echo $$ $PPID $! >next; mv next ids`)
	out := e.runInPIDNamespace(`set -m
		holt watch /x --initial --exec 'exec sh program' >/dev/null 2>&1 &
		until [ -e ids ]; do sleep 0.05; done
		read command guardian daemon <ids
		holt set /x again
		until [ -e ran-again ]; do sleep 0.05; done # holt has noticed the exit of the first command.
		sleep 0.1
		for attempt in $(seq 20); do
			echo $((command - 1)) >/proc/sys/kernel/ns_last_pid
			sleep 300 &
			[ $! = $command ] && echo reused && break
		done
		kill -9 $guardian
		while [ -e /proc/$daemon ]; do sleep 0.05; done
		kill $command; wait $command; echo "the stranger exited with $?"`)
	if !strings.Contains(out, "reused\n") || !strings.Contains(out, "the stranger exited with 143") {
		t.Errorf("the script printed %q, want a process with the reused ID that lives until its SIGTERM", out)
	}
}

// With hidepid, /proc omits a process whose program its user may not read, as it omits ssh-agent. holt still stops it.
func TestADaemonThatProcHidesIsStopped(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "setpriv")
	t.Parallel()
	e := newScriptEnv(t, `setsid ./hidden 300 >/dev/null 2>&1 & while [ -e /proc/$! ]; do sleep 0.05; done`)
	// The other user cannot reach the test's directories by their names, so the files are copied to a private /mnt.
	out := e.runInPIDNamespace(`set -e
		mount -t tmpfs tmpfs /mnt; cp -L holt program /mnt; cp "$(command -v sleep)" /mnt/hidden
		cd /mnt; chmod 755 holt program; chmod 111 hidden
		mount -t proc -o hidepid=2 proc /proc
		setpriv --reuid 65534 --regid 65534 --clear-groups ./holt lock /x -- sh program`)
	if !strings.Contains(out, `left running: "hidden process"`) {
		t.Errorf("holt printed %q, want it to name and stop the hidden process", out)
	}
}

// A check that holt may not kill has failed at its timeout. No other check starts until it has exited, and it does not keep
// holt from exiting. Without CAP_KILL, root may not signal another user's process.
func TestACheckThatCannotBeKilledFailsAtItsTimeout(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "setpriv")
	t.Parallel()
	const withoutKill = "setpriv --inh-caps -kill --bounding-set -kill "
	const asAnotherUser = "setpriv --reuid 65534 "
	e := newScriptEnv(t, serverProgram)
	if status, _ := e.run(withoutKill + asAnotherUser + "true"); status != 0 {
		needs.Missing(t, "root, to run a process as another user")
	}
	e.run("mkfifo pipe")
	e.write("check", `[ -e stuck ] || exit 0; `+asAnotherUser+`sh -c 'echo hanging; exec cat' <pipe >>hangs; exit 1`)
	hangs := func() int { return strings.Count(fileText(filepath.Join(e.dir, "hangs")), "hanging") }
	hang := func() *os.File { // The check hangs until the file is closed.
		pipe, err := os.OpenFile(filepath.Join(e.dir, "pipe"), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { pipe.Close() })
		e.write("stuck", "")
		return pipe
	}
	p := e.start(withoutKill + "holt register /web/a --data up --check 'sh check' --check-every 1s -- sh program")
	e.awaitData("/web/a", "up")
	pipe := hang()
	e.awaitData("/web/a", "(none)")
	p.Await("the check cannot be stopped")
	processtest.Eventually(t, "a check hangs", func() bool { return hangs() > 0 })
	time.Sleep(1500 * time.Millisecond)
	if hangs() != 1 {
		t.Errorf("%d checks are hanging, want 1", hangs())
	}

	e.remove("stuck")
	pipe.Close()
	e.awaitData("/web/a", "up")

	hang()
	processtest.Eventually(t, "another check hangs", func() bool { return hangs() > 1 })
	p.Signal(syscall.SIGTERM)
	if status, _ := p.Exit(); status != 143 {
		t.Errorf("exit status %d after SIGTERM, want the server's 143", status)
	}
}

// A Go program catches every signal from its start, but dies from SIGHUP until it has asked for it.
func TestWatchSignalGivesAGoProgramTimeToInstallItsHandler(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newCounterEnv(t)
	began := time.Now()
	e.start("holt watch /x --signal HUP --exec '" + counter + "server'")
	e.awaitCounters("server")
	put(e.server, "/x", "new")
	e.awaitSignals("server", 1)
	if waited := time.Since(began); waited < 5*time.Second {
		t.Errorf("the signal arrived after %v, want it no sooner than 5s after the start", waited)
	}
}
