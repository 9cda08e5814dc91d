package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
	"holt/tests/needs"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// awaitRelease is a shell command that waits until the file "released" exists, or the test's directory is removed.
const awaitRelease = `while [ ! -e released ] && [ -e program ]; do sleep 0.05; done`

// runScript runs a script in bash, and returns its output once its background processes have closed that too.
func (e *scriptEnv) runScript(script string) string {
	e.t.Helper()
	p := processtest.Start(e.t, e.bash("{\n"+script+"\n} 2>&1 | cat"))
	p.Exit()
	return p.Output()
}

// Under lock, elect and the other subcommands that wrap a program, the program has the same output and exit status as
// when it runs directly. The cases cover file descriptors, limits, arguments, signals and background processes, and
// list the subcommands that differ by design.
func TestProgramsBehaveAsWithoutHolt(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const (
		// A worker has its own rules for the input, the status and the first SIGTERM.
		worker = "holt queue work /jobs --wait 0s --backoff 5m --"
		// A signal also cancels a barrier's wait for the other participants.
		barrier = "holt barrier together /x 1 --"
	)
	wrappers := []string{
		"holt lock /x --",
		"holt elect /x --",
		"holt once /x --every 1h --",
		"holt register /x --",
		"holt register /x --keep-running --",
		"holt queue take /jobs --",
		worker,
		barrier,
		"holt lock /x -- holt lock /y --",
	}
	// The server is a copy of a shell under another name, so that holt does not take it for one. It lets its worker
	// finish after a signal.
	const server = `trap 'echo signalled; : >released' TERM HUP; (: >ready; ` + awaitRelease + `; echo finished) & wait; wait`
	signalServer := func(signal, command string) string {
		return `cp /bin/sh server; "$@" ` + command + ` &
			until [ -e ready ] || [ ! -e program ]; do sleep 0.02; done; kill -` + signal + ` $!; wait $!`
	}
	for _, probe := range []struct {
		name      string
		script    string // "$@" is the wrapper
		want      string // a part of the output of a plain run
		needLinux bool
		except    []string // the wrappers that differ by design
	}{
		{name: "descriptors 3 and 4", script: `"$@" sh -c 'cat <&3 >&4' 3<<<key 4>&1`, want: "key"},
		{name: "descriptor 4 without 3", script: `"$@" sh -c 'cat <&4; cat <&5' 4<<<a 5<<<b`, want: "a\nb"},
		{name: "no other descriptors", script: `"$@" ls /proc/self/fd 3<&0 7<&0`, want: "7", needLinux: true},
		{name: "limits and umask", script: `ulimit -Sn 200; umask 027; "$@" sh -c 'ulimit -n; umask'`, want: "200"},
		{name: "arguments", script: `"$@" printf '[%s]' '' -- --json @a`, want: "[][--]"},
		{name: "unread input", script: `printf 'a\nb\n' | { "$@" sh -c 'read line'; cat; }`, want: "b", except: []string{worker}},
		{name: "SIGPIPE", script: `"$@" yes | true; echo $PIPESTATUS`, want: "141", except: []string{worker}},
		{name: "process substitution", script: `"$@" bash -c 'echo last > >(sleep 0.1; cat)'`, want: "last"},
		{name: "detached work", script: `"$@" sh -c '( (sleep 0.1; echo last) & ) &'`, want: "last"},
		{name: "a failed job's work", script: `"$@" sh -c '(sleep 0.1; echo last) & exit 3'`, want: "last", except: []string{worker}},
		{
			name: "SIGHUP", script: signalServer("HUP", "./server program"),
			want: "finished", needLinux: true, except: []string{barrier},
		},
		{
			name: "SIGTERM after exec", script: signalServer("TERM", "sh -c 'true; exec ./server program'"),
			want: "finished", needLinux: true, except: []string{worker, barrier},
		},
	} {
		t.Run(probe.name, func(t *testing.T) {
			if probe.needLinux && !onLinux {
				needs.Missing(t, "/proc (Linux has it)")
			}
			t.Parallel()
			run := func(wrapper string) string {
				script := "set -- " + wrapper + "\n{ " + probe.script + "; } | cat; echo status $PIPESTATUS"
				return newScriptEnv(t, server).runScript(script)
			}
			plain := run("env")
			if !strings.Contains(plain, probe.want) {
				t.Fatalf("a plain run printed %q, want it to contain %q", plain, probe.want)
			}
			for _, wrapper := range wrappers {
				if slices.Contains(probe.except, wrapper) {
					continue
				}
				if got := run(wrapper); got != plain {
					t.Errorf("under %q, the probe printed %q, want %q as in a plain run", wrapper, got, plain)
				}
			}
		})
	}
}

// holt lock forwards SIGTERM, SIGHUP and, on Linux, SIGINT to the child of its program as well. The program handles a
// signal only after that child has exited, as shells and make do, so it would otherwise never exit.
func TestLockForwardsSignalsToTheChildThatItsProgramWaitsFor(t *testing.T) {
	t.Parallel()
	parents := map[syscall.Signal]string{syscall.SIGTERM: "sh", syscall.SIGHUP: "bash"}
	if onLinux {
		parents[syscall.SIGINT] = "./parent"
	}
	for sig, parent := range parents {
		e := newScriptEnv(t, `trap 'exit 7' TERM HUP INT; sh -c 'trap exit INT; echo started; `+awaitRelease+`'`)
		e.run("cp /bin/sh parent")
		p := e.start("holt lock /x -- " + parent + " program")
		p.Await("started")
		p.Signal(sig)
		if status, _ := p.Exit(); status != 7 {
			t.Errorf("%s after %q: exit status %d, want 7", parent, sig, status)
		}
	}
}

// With --keep-background, a background process survives the release of the lock if the program succeeded. Without the
// flag, or if the program failed, holt stops that process before the release and names it in a warning.
func TestRemainingProcessesAreKeptOrNamed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const work = `sh -c '` + awaitRelease + `; : >finished' >/dev/null 2>&1 & echo "left $!"; exit $1`
	for _, test := range []struct {
		line, program string
		status        int
		kept          bool
	}{
		{"holt lock /x -- sh program 0", work, 0, false},
		{"holt lock /x --keep-background -- sh program 3", daemonize(work), 3, false},
		{"holt lock /x --keep-background -- sh program 0", work, 0, true},
		{"holt once /x --every 1h --keep-background -- sh program 0", daemonize(work), 0, true},
	} {
		t.Run(test.line, func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, test.program)
			p := e.start(test.line)
			pid := p.Await(`left (\d+)\n`)
			processtest.Eventually(t, "the lock is released", func() bool { return countChildren(e.server, "/x") == 0 })
			if running := len(processStat(pid)) > 0; running != test.kept {
				t.Errorf("after the release, the process is running: %t, want %t", running, test.kept)
			}
			status, _ := p.Exit()
			warning := regexp.MustCompile(`stopping .*(\(` + pid + `\)|process group)`)
			if named := warning.MatchString(p.Output()); status != test.status || named == test.kept {
				t.Errorf("exit status %d, process named in a warning: %t; want %d and %t", status, named, test.status, !test.kept)
			}
			if test.kept {
				e.write("released", "")
				awaitDeath(t, pid)
				if _, err := os.Stat(filepath.Join(e.dir, "finished")); err != nil {
					t.Errorf("Stat() = %v, want the file that the background process writes unless it is stopped", err)
				}
			}
		})
	}
}

// leavesWork is a program that exits with the status $1 and leaves background work, which prints "waiting" once the program
// is gone. The work outlasts the wait until it is released, so that a slow test still finds it running.
const leavesWork = `(trap '' TERM HUP; while kill -0 $$ 2>/dev/null; do sleep 0.05; done; holt get / >/dev/null; sleep 0.2; echo waiting
	` + awaitRelease + `) & exit $1`

// If Ctrl-C is typed while holt waits for the processes that its program left behind, the calling script dies from
// SIGINT.
func TestCtrlCDuringTheBackgroundWaitAbortsTheScript(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, c := range supervisingCommands() {
		if strings.HasPrefix(c.name, "watch") {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, leavesWork)
			term := e.startOnTerminal(strings.Replace(c.line, "%s", "", 1) + " 0; exit 42")
			term.Await("waiting")
			term.Type("\x03")
			term.Await(`\^C`)
			e.write("released", "")
			if status, sig := term.Exit(); sig != syscall.SIGINT {
				t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
			}
		})
	}
}

// If Ctrl-C is typed while holt lock closes its session, the calling script dies from SIGINT.
func TestCtrlCDuringTheCleanupAbortsTheScript(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	closing, resume := make(chan struct{}, 1), make(chan struct{})
	e.server.Before(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && len(closing) == 0 {
			closing <- struct{}{}
			<-resume
		}
	})
	release := sync.OnceFunc(func() { close(resume) })
	defer release()
	term := e.startOnTerminal("holt lock /x -- true; exit 42")
	processtest.Eventually(t, "holt closes its session", func() bool { return len(closing) > 0 })
	term.Type("\x03")
	term.Await(`\^C`)
	release()
	if status, sig := term.Exit(); sig != syscall.SIGINT {
		t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
	}
}

// If Ctrl-C is typed while barrier together waits for the other participants to finish, the calling script dies from
// SIGINT.
func TestCtrlCWhileWaitingForTheOtherParticipantsAbortsTheScript(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, awaitRelease)
	other := e.start("holt barrier together /x 2 -- sh program")
	term := e.startOnTerminal("holt barrier together /x 2 -- echo finished; exit 42")
	term.Await("finished")
	const readyAndOther = 2
	processtest.Eventually(t, "the participant has left", func() bool { return countChildren(e.server, "/x") == readyAndOther })
	term.Type("\x03")
	if status, sig := term.Exit(); sig != syscall.SIGINT {
		t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
	}
	e.write("released", "")
	other.Exit()
}

// If a signal arrives while holt waits for the processes that its program left behind, holt exits with 128 plus the
// signal number, or with 0 for the first SIGTERM to queue work. The queue subcommands and once still record the
// program's success.
func TestSignalDuringTheBackgroundWaitSetsOnlyHoltsStatus(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	itemIsDone := func(e *scriptEnv) bool { return countChildren(e.server, "/jobs") == 0 }
	for _, test := range []struct {
		line     string
		signal   syscall.Signal
		status   int
		recorded func(*scriptEnv) bool
	}{
		{"lock /x -- sh program 0", syscall.SIGTERM, 143, nil},
		{"elect /x -- sh program 3", syscall.SIGHUP, 129, nil},
		{"register /x --drain 1h -- sh program 0", syscall.SIGTERM, 143, nil},
		{"register /x --keep-running -- sh program 0", syscall.SIGQUIT, 131, nil},
		{"barrier together /x 1 -- sh program 0", syscall.SIGTERM, 143, nil},
		{"queue take /jobs -- sh program 0", syscall.SIGTERM, 143, itemIsDone},
		{"queue work /jobs -- sh program 0", syscall.SIGINT, 130, itemIsDone},
		{"queue work /jobs -- sh program 0", syscall.SIGTERM, 0, itemIsDone}, // The first SIGTERM lets the job finish.
		{"once /x --every 1h -- sh program 0", syscall.SIGINT, 130, func(e *scriptEnv) bool {
			return strings.Contains(dataAt(e.server, "/x"), `"exit_status":0`)
		}},
	} {
		t.Run(test.line+"/"+test.signal.String(), func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, leavesWork)
			p := e.start("holt " + test.line)
			p.Await("waiting")
			p.Signal(test.signal)
			e.write("released", "")
			if status, _ := p.Exit(); status != test.status || strings.Contains(p.Output(), "exit status") {
				t.Errorf("got status %d and %q, want %d and no failed attempt", status, p.Output(), test.status)
			}
			if test.recorded != nil && !test.recorded(e) {
				t.Errorf("after the signal, /jobs has %d items and /x = %q, want the program's success recorded",
					countChildren(e.server, "/jobs"), dataAt(e.server, "/x"))
			}
		})
	}
}

// If the program traps Ctrl-C and exits with status 0, holt lock also exits with 0. The program receives the signal
// directly, and can exit before holt notices it.
func TestHandledCtrlCKeepsTheProgramsStatus(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `trap 'exit 0' INT; (trap '' INT; echo started; exec sleep 300) & wait`)
	term := e.startOnTerminal(`holt lock /x -- sh program; echo "status $?"`)
	term.Await("started")
	term.Type("\x03")
	if status := term.Await(`status (\d+)\s`); status != "0" {
		t.Errorf("after Ctrl-C, holt lock exited with status %s, want 0", status)
	}
}

// The program exits some time after holt has received SIGTERM, and leaves a process behind. holt lock waits for that
// process, but elect and register do not. The test detects the wait by the advice that holt prints after it.
func TestElectAndRegisterDoNotWaitForBackgroundProcessesAfterSIGTERM(t *testing.T) {
	tier.Slow(t)
	if !onLinux {
		needs.Missing(t, "/proc (Linux has it)") // Without it, the helper would receive SIGTERM too.
	}
	t.Parallel()
	const (
		drains = `sleep 300 & trap 'sleep 5.5; exit 0' TERM; echo started; wait`
		quits  = `sleep 300 & echo started; while holt get /x >/dev/null 2>&1; do sleep 0.1; done`
	)
	var subtests sync.WaitGroup // They only sleep, so they need not take turns.
	for _, test := range []struct {
		line, program string
		waits         bool
	}{
		{"elect /x", drains, false},
		{"register /x", drains, false},
		{"register /x --keep-running", drains, false},
		{"register /x --drain 1h", quits, false},
		{"lock /x", drains, true},
	} {
		subtests.Go(func() {
			t.Run(test.line, func(t *testing.T) {
				e := newScriptEnv(t, test.program)
				e.run("cp /bin/sh server")
				p := e.start("holt " + test.line + " -- ./server program")
				p.Await("started")
				p.Signal(syscall.SIGTERM)
				status, _ := p.Exit()
				if waited := strings.Contains(p.Output(), "make the command wait"); status != 0 || waited != test.waits {
					t.Errorf("got status %d and %q, want 0 and a wait: %t", status, p.Output(), test.waits)
				}
			})
		})
	}
	subtests.Wait()
}

// rejectRequestsAfter makes the server reject all requests once the program has created a file, as if a token had expired.
func (e *scriptEnv) rejectRequestsAfter(file string) {
	e.server.Before(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := os.Stat(filepath.Join(e.dir, file)); err == nil {
			rejectLogin(w)
		}
	})
}

func rejectLogin(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("Holt-Zxid", "0")
	w.WriteHeader(http.StatusUnauthorized)
	_, _ = io.WriteString(w, `{"status":401,"code":"auth_failed","detail":"the token has expired"}`)
}

// If requests are rejected after the program has run, holt warns and exits with the program's status. queue take and
// barrier together exit with 125 instead, and say that the command succeeded. Without a program, queue take prints the
// item and only warns if it cannot close its session.
func TestFailedCleanupDoesNotHideTheResult(t *testing.T) {
	t.Parallel()
	const notClosed = "warning: the command succeeded, but its session could not be closed"
	for _, test := range []struct {
		line   string
		status int
		want   string
	}{
		{"lock /x -- sh program 0", 0, notClosed},
		{"lock /x -- sh program 3", 3, "warning: the command failed, and its session could not be closed"},
		{"lock /x --json -- sh program 0", 0, `"detail":"` + notClosed},
		{"elect /x -- sh program 0", 0, notClosed},
		{"once /x --every 1h -- sh program 0", 0, "warning: recording the exit status"},
		{"register /x -- sh program 0", 0, notClosed},
		{"register /x --keep-running -- sh program 0", 0, notClosed},
		{"queue take /jobs -- sh program 0", cli.ExitNotRun, "the command succeeded"},
		{"barrier together /x 1 -- sh program 0", cli.ExitNotRun, "the command succeeded"},
	} {
		e := newScriptEnv(t, ": >ran; exit $1")
		e.rejectRequestsAfter("ran")
		if status, out := e.run("holt " + test.line); status != test.status || !strings.Contains(out, test.want) {
			t.Errorf("holt %s: got status %d and %q, want %d and %q", test.line, status, out, test.status, test.want)
		}
	}

	e := newScriptEnv(t, "")
	e.server.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/v1/sessions") {
			rejectLogin(w)
		}
	})
	if status, out := e.run("holt queue take /jobs"); status != 0 || !strings.HasPrefix(out, "sweepholt: "+notClosed) {
		t.Errorf("holt queue take: got status %d and %q, want 0, the item and a warning", status, out)
	}
}

// holt lock and queue work exit with their usual status if they have a warning or error to print, but standard error is
// a broken or full pipe.
func TestUnusableStderrDoesNotChangeTheStatus(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, setUp := range map[string]string{
		"broken": "mkfifo pipe; exec 8<>pipe 9>pipe 8<&-",
		"full":   "mkfifo pipe; exec 8<>pipe 9>pipe; yes >&9 8<&- 2>/dev/null & sleep 0.2",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for line, want := range map[string]string{
				`lock /x -- touch ran`: "0\n",
				`lock /x -- sh -c 'holt rm "$HOLT_LOCK"; exec sleep 300'`: "124\n",
				`queue work /jobs --wait 0s --backoff 5m -- false`:        "0\n",
			} {
				e := newScriptEnv(t, "")
				e.rejectRequestsAfter("ran")
				if got := e.runScript(setUp + "; holt " + line + " 2>&9; echo $?"); got != want {
					t.Errorf("holt %s: got the status %q, want %q", line, got, want)
				}
			}
		})
	}
}

// When the lock is lost or holt is killed, a process that holt may not signal is named in a warning, and the program's
// other processes are stopped. Without CAP_KILL, root may not signal another user's process, just as a user may not
// signal one behind sudo.
func TestAProcessThatCannotBeStoppedIsReported(t *testing.T) {
	tier.Integration(t)
	needs.Program(t, "setpriv")
	t.Parallel()
	const withoutKill = "setpriv --inh-caps -kill --bounding-set -kill "
	const asAnotherUser = "setpriv --reuid 65534 "
	if status, _ := newScriptEnv(t, "").run(withoutKill + asAnotherUser + "true"); status != 0 {
		needs.Missing(t, "root, to run a process as another user")
	}
	for _, event := range []string{"the lock is lost", "holt is killed"} {
		t.Run(event, func(t *testing.T) {
			e := newScriptEnv(t, `sleep 300 & echo "own $! $HOLT_LOCK"; `+asAnotherUser+`sh -c 'echo "foreign $$"; exec cat'; true`)
			// The grace period is longer than the test's patience, so the warning must not wait for its end.
			cmd := e.bash(withoutKill + `holt lock /x --session-timeout 10m -- sh program <&0 &
				echo "holt $!"; wait $!; echo "status $?"; cat`)
			input, err := cmd.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			p := processtest.Start(t, cmd)
			foreign := p.Await(`foreign (\d+)\n`)
			want := "status 137"
			if event == "holt is killed" {
				e.runScript("kill -9 " + p.Await(`holt (\d+)\n`))
			} else {
				e.server.Apply(znode.DeleteOp(znode.MustPath(p.Await(`own \d+ (\S+)\n`))))
				want = `could not be stopped.*\nstatus 124`
			}
			p.Await(`not permitted to stop "\w+" \(` + foreign + `\).*sudo holt`)
			awaitDeath(t, p.Await(`own (\d+) `))
			input.Close()
			p.Await(want)
		})
	}
}

// If the program is not found and its name looks like a whole command line, such as 'echo a | cat', the error suggests
// sh -c. The error for an ordinary missing program does not.
func TestAQuotedCommandLineSuggestsAShell(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	for _, subcommand := range []string{"lock /x", "once /x --every 1h", "queue work /jobs"} {
		for program, want := range map[string]bool{"'echo a | cat'": true, "'/bin/echo a'": true, "./missing": false} {
			status, out := e.run("holt " + subcommand + " -- " + program)
			if status != cli.ExitNoSuchProgram || strings.Contains(out, "sh -c") != want {
				t.Errorf("holt %s -- %s: got status %d and %q, want 127 and advice: %t", subcommand, program, status, out, want)
			}
		}
	}
}

// delayResponse makes the server hold back its response to the first request that matches, until wait has returned. Later
// requests are held back a little longer, so that no renewal overtakes that response.
func (e *scriptEnv) delayResponse(method, prefix string, wait func()) {
	var delaying atomic.Bool
	delivered := make(chan struct{})
	e.server.Before(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == method && strings.HasPrefix(r.URL.Path, prefix) && !delaying.Swap(true):
			r.Header.Set("Forwarded", "by=test")
			e.server.ServeHTTP(w, r) // The response stays in its buffer until this handler returns.
			wait()
			time.AfterFunc(500*time.Millisecond, func() { close(delivered) })
		case delaying.Load() && r.Header.Get("Forwarded") == "":
			<-delivered
		}
	})
}

// If the response that grants a lease arrives after the session has expired, the program is not started. The turn of holt once
// is given back, and the item of a queue is neither delayed nor moved to the dead letters.
func TestProgramIsNotStartedWithoutALease(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, tt := range []struct{ line, method, prefix, next string }{
		{"once /x --every 1h", http.MethodPost, "/v1/txn", "holt once /x --every 1h -- echo ran"},
		{"queue take /jobs --wait 0s --dead-letter /failed --max-attempts 1", http.MethodPut, "/v1/claims", "holt queue take /jobs --wait 0s -- echo ran"},
		{"lock /x --wait 0s", http.MethodPost, "/v1/locks", "holt lock /x -- echo ran"},
		{"register /x", http.MethodPost, "/v1/txn", "holt register /x -- echo ran"},
	} {
		t.Run(strings.Fields(tt.line)[0], func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, "")
			e.delayResponse(tt.method, tt.prefix, func() { time.Sleep(3500 * time.Millisecond) })
			status, out := e.run("holt " + tt.line + " --session-timeout 3s -- echo ran")
			if status != cli.ExitNotRun || strings.Contains(out, "ran\n") {
				t.Errorf("got status %d and %q, want 125 without a run of the program", status, out)
			}
			e.server.Advance(time.Minute)
			if _, out := e.run(tt.next); out != "ran\n" {
				t.Errorf("afterwards, %s printed %q, want its program to run", tt.next, out)
			}
		})
	}
}

// If a late response leaves less of the lease than the grace period, the program starts after a renewal and is not stopped.
func TestProgramAwaitsARenewalAfterALateResponse(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, tt := range []struct{ line, method, prefix, want string }{
		{"once /x --every 1h", http.MethodPost, "/v1/txn", "ran\n"},
		{"queue take /jobs", http.MethodPut, "/v1/claims", "ran 1\n"},
	} {
		t.Run(strings.Fields(tt.line)[0], func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, "sleep 0.3; echo ran $HOLT_ATTEMPT")
			e.delayResponse(tt.method, tt.prefix, func() { time.Sleep(10500 * time.Millisecond) })
			if status, out := e.run("holt " + tt.line + " --timeout 1m --session-timeout 15s -- sh program"); status != cli.ExitDone || out != tt.want {
				t.Errorf("got status %d and %q, want 0 and %q", status, out, tt.want)
			}
		})
	}
}

// A claim that ends before its program has started does not bring the item closer to the dead letters.
func TestUnstartedItemKeepsItsAttempt(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		flags      string
		fault      func(e *scriptEnv)
		wantClaims int32
	}{
		"the claim expires":   {"--session-timeout 30s", func(e *scriptEnv) { e.server.Apply(znode.DeleteOp(znode.MustPath("/jobs/item-0000000000/taken"))) }, 2},
		"the session is lost": {"--session-timeout 3s", func(*scriptEnv) { time.Sleep(3500 * time.Millisecond) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, "echo ran $HOLT_ATTEMPT")
			var claims atomic.Int32
			var failing, failed atomic.Bool
			e.server.Before(func(w http.ResponseWriter, r *http.Request) {
				switch isClaim := strings.HasPrefix(r.URL.Path, "/v1/claims"); {
				case r.Header.Get("Forwarded") != "":
				case isClaim && r.Method == http.MethodPost:
					r.Header.Set("Forwarded", "by=test")
					e.server.ServeHTTP(w, r)
					if w.Header().Get("Idempotent-Replayed") == "" {
						claims.Add(1)
					}
				case isClaim && !failed.Swap(true):
					failing.Store(true)
					tt.fault(e)
					failing.Store(false)
				case failing.Load():
					w.WriteHeader(http.StatusBadGateway)
				}
			})
			status, out := e.run("timeout 30 holt queue take /jobs --dead-letter /failed --max-attempts 1 " + tt.flags + " -- sh program")
			if status != cli.ExitDone || out != "ran 1\n" || claims.Load() != tt.wantClaims {
				t.Errorf("got status %d and %q after %d claims, want 0 and a first attempt after %d", status, out, claims.Load(), tt.wantClaims)
			}
		})
	}
}

// If the transaction of holt once is applied but never confirmed, the job still runs exactly once in its period: in that call
// while its session lasts, and otherwise in the next one.
func TestOnceKeepsItsPeriodAfterAnUnknownOutcome(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, sessionEnds := range []bool{false, true} {
		e := newScriptEnv(t, "")
		e.server.Before(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/txn" || r.Header.Get("Forwarded") != "" {
				return
			}
			r.Header.Set("Forwarded", "by=test")
			e.server.ServeHTTP(httptest.NewRecorder(), r)
			if sessionEnds {
				e.server.Advance(time.Minute)
			}
			_, _ = io.WriteString(w, `{"status":"maintenance"}`)
		})
		const line = "holt once /x --every 1h --timeout 3s -- echo ran"
		_, first := e.run(line)
		e.server.Before(nil)
		_, second := e.run(line)
		if strings.Contains(first, "ran\n") == sessionEnds || strings.Contains(second, "ran\n") != sessionEnds {
			t.Errorf("two calls printed %q and %q, want one run, which is in the second call = %t", first, second, sessionEnds)
		}
	}
}
