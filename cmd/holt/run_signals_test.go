package main

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/tests/processtest"
	"holt/tests/tier"
)

const (
	// counter is the command line of a process that records its signals in the file that follows.
	counter = "holt " + processtest.CounterSubcommand + " "
	// repeatTime is how long a test waits for a signal that must not arrive.
	repeatTime = 400 * time.Millisecond
	// cleanupTime is a little less than the time after which holt follows SIGINT or SIGHUP with SIGTERM, if the program has
	// exited and one of its other processes has not.
	cleanupTime = 2 * time.Second
)

// newCounterEnv returns an environment in which "sh program" is a start script that does not use exec.
func newCounterEnv(t *testing.T) *scriptEnv {
	t.Helper()
	if !onLinux {
		t.Skip("other systems signal only the program's process group")
	}
	return newScriptEnv(t, counter+"server; exit")
}

// awaitCounters waits until the named processes are ready for signals.
func (e *scriptEnv) awaitCounters(names ...string) {
	e.t.Helper()
	for _, name := range names {
		processtest.Eventually(e.t, name+" is ready", func() bool { return fileText(filepath.Join(e.dir, name)) != "" })
	}
}

// pidOf returns the ID of a process that is ready for signals.
func (e *scriptEnv) pidOf(name string) string {
	pid, _, _ := strings.Cut(fileText(filepath.Join(e.dir, name)), "\n")
	return pid
}

// signalsOf returns the names of the signals that a process has received so far.
func (e *scriptEnv) signalsOf(name string) []string {
	lines := strings.Fields(fileText(filepath.Join(e.dir, name)))
	return slices.DeleteFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "SIG") })
}

func (e *scriptEnv) awaitSignals(name string, count int) {
	e.t.Helper()
	processtest.Eventually(e.t, name+" has received its signals", func() bool { return len(e.signalsOf(name)) >= count })
}

// expectSignals waits for as many signals as the process should have received, and then checks that no other follows.
func (e *scriptEnv) expectSignals(name string, want ...string) {
	e.t.Helper()
	e.awaitSignals(name, len(want))
	time.Sleep(repeatTime)
	if got := e.signalsOf(name); !slices.Equal(got, want) {
		e.t.Errorf("%s received %v, want %v", name, got, want)
	}
}

// A stopEvent is a way to ask a running command line to stop.
type stopEvent struct {
	name   string
	signal string
	kind   stopKind
	// start runs the command line, and returns the function that causes the event.
	start func(e *scriptEnv, line string) (cause func())
}

type stopKind int

const (
	toProcess stopKind = iota // a signal for the first process of the command line
	toJob                     // a signal for its whole process group
	loss                      // holt can no longer keep the lock, which has no counterpart without holt
)

func signalProcess(sig syscall.Signal) func(*scriptEnv, string) func() {
	return func(e *scriptEnv, line string) func() {
		p := e.start(line)
		return func() { p.Signal(sig) }
	}
}

func startForegroundJob(e *scriptEnv, line string) *processtest.Terminal {
	return e.startOnTerminal("set -m; trap : INT; " + line + "; read line")
}

func pressCtrlC(e *scriptEnv, line string) func() {
	term := startForegroundJob(e, line)
	return func() { term.Type("\x03") }
}

func killJob(e *scriptEnv, line string) func() {
	term := e.startOnTerminal("set -m; " + line + " & read line; kill %1; read line")
	return func() { term.Type("\n") }
}

func stopEvents() []stopEvent {
	return []stopEvent{
		{"SIGTERM", "SIGTERM", toProcess, signalProcess(syscall.SIGTERM)},
		{"SIGINT", "SIGINT", toProcess, signalProcess(syscall.SIGINT)},
		{"SIGHUP", "SIGHUP", toProcess, signalProcess(syscall.SIGHUP)},
		{"Ctrl-C", "SIGINT", toJob, pressCtrlC},
		{"kill %1", "SIGTERM", toJob, killJob},
		{"hangup", "SIGHUP", toJob, func(e *scriptEnv, line string) func() { return startForegroundJob(e, line).HangUp }},
		{"holt is killed", "SIGTERM", loss, signalProcess(syscall.SIGKILL)},
		{"the lock is lost", "SIGTERM", loss, func(e *scriptEnv, line string) func() {
			e.start(line)
			return func() { e.setReachable(false) }
		}},
	}
}

// A countedProgram is a command line whose processes count their signals.
type countedProgram struct {
	name, line string
	plain      string   // the line without a nested holt, if it has one
	around     string   // a wrapper that runs holt itself; such a row has only the signals for its first process
	processes  []string // all of them receive a signal for the job
	// underHolt and withoutHolt are the processes that receive a signal for the first process. Under holt, SIGINT always
	// reaches all. The reference on supervised programs explains each difference.
	underHolt, withoutHolt []string
	repeats                bool // whether timeout(1) may deliver a signal twice without holt
	leavesJob              bool // whether not even a signal for the job arrives without holt
	long                   bool // whether the other rows show most of what this one does
}

func countedPrograms() []countedProgram {
	const (
		direct   = counter + "server"
		register = "holt register /a -- holt register /b --check true -- "
	)
	server, pipeline, pool := []string{"server"}, []string{"server", "logger"}, []string{"server", "worker"}
	return []countedProgram{
		{name: "direct", line: direct, processes: server, underHolt: server, withoutHolt: server},
		{name: "script with exec", line: "sh -c 'true; exec " + direct + "'", processes: server, underHolt: server, withoutHolt: server},
		{name: "script without exec", line: "sh program", processes: server, underHolt: server},
		{name: "timeout", line: "timeout 1h " + direct, processes: server, underHolt: server, withoutHolt: server, repeats: true},
		{
			name: "setsid behind timeout", line: "timeout 1h setsid " + direct,
			processes: server, underHolt: server, withoutHolt: server,
		},
		{name: "pipeline", line: "sh -c '" + direct + " | " + counter + "logger'", processes: pipeline, underHolt: pipeline},
		{name: "nested holt", line: "holt lock /y -- " + direct, plain: direct, processes: server, underHolt: server, withoutHolt: server},
		{name: "workers", line: direct + " worker", processes: pool, underHolt: server, withoutHolt: server},
		{
			name: "timeout in a script", line: "sh -c 'timeout 1h " + direct + "; exit'",
			processes: server, underHolt: server, leavesJob: true, long: true,
		},
		{
			name: "script behind timeout", line: "timeout 1h sh program",
			processes: server, underHolt: server, withoutHolt: server, repeats: true, long: true,
		},
		{
			name: "nested holt between scripts", line: "sh -c 'holt lock /y -- sh program; exit'", plain: "sh program",
			processes: server, underHolt: server, long: true,
		},
		{
			name: "workers under a nested register", line: register + direct + " worker", plain: direct + " worker",
			processes: pool, underHolt: server, withoutHolt: server, long: true,
		},
		{
			name: "workers under a nested holt", line: "holt lock /y -- " + direct + " worker", plain: direct + " worker",
			processes: pool, underHolt: server, withoutHolt: server,
		},
		{
			name: "timeout around holt", around: "timeout 1h ", line: direct,
			processes: server, underHolt: server, withoutHolt: server, repeats: true,
		},
	}
}

// Each process of a program receives a request to stop at most once, however the program was started and wherever the
// request came from. Each cell also runs without holt, to show where holt differs.
func TestEachProcessReceivesASignalOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	forEachCell(t, testSignalCell)
}

// forEachCell runs a test for each combination of an event and a program.
func forEachCell(t *testing.T, test func(*testing.T, stopEvent, countedProgram)) {
	for _, event := range stopEvents() {
		t.Run(event.name, func(t *testing.T) {
			t.Parallel()
			var cells sync.WaitGroup // They mostly wait, so -parallel should not limit them.
			for _, program := range countedPrograms() {
				if program.around == "" || event.kind == toProcess {
					cells.Go(func() { t.Run(program.name, func(t *testing.T) { test(t, event, program) }) })
				}
			}
			cells.Wait()
		})
	}
}

func testSignalCell(t *testing.T, event stopEvent, program countedProgram) {
	awaitsExpiry := event.name == "the lock is lost"
	if program.long || awaitsExpiry {
		tier.Long(t)
	}
	line := program.around + "holt lock /x -- " + program.line
	if !awaitsExpiry { // No lease may run out on a busy machine.
		line = strings.ReplaceAll(line, " -- ", " --session-timeout 10m -- ")
	}
	underHolt, withoutHolt := program.processes, program.processes
	switch {
	case event.kind == toProcess && event.signal == "SIGINT":
		withoutHolt = program.withoutHolt
	case event.kind == toProcess:
		underHolt, withoutHolt = program.underHolt, program.withoutHolt
	case program.leavesJob:
		withoutHolt = nil
	}
	check := func(how, line string, recipients []string, repeats bool) {
		for name, got := range countSignals(t, event, line, program.processes, recipients) {
			var want []string
			if slices.Contains(recipients, name) {
				want = []string{event.signal}
			}
			if repeats {
				got = slices.Compact(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s, the %s received %v, want %v", how, name, got, want)
			}
		}
	}
	// A timeout around holt sends each signal twice, and holt relays every SIGHUP so that no reload is lost.
	check("under holt", line, underHolt, program.around != "" && event.signal == "SIGHUP")
	if event.kind != loss {
		check("without holt", program.around+cmp.Or(program.plain, program.line), withoutHolt, program.repeats)
	}
}

// countSignals runs a command line, causes the event, and returns the signals that each of the processes has received in
// its whole life. It lets them exit soon after the recipients have received one.
func countSignals(t *testing.T, event stopEvent, line string, processes, recipients []string) map[string][]string {
	t.Helper()
	e := newCounterEnv(t)
	cause := event.start(e, line)
	e.awaitCounters(processes...)
	if strings.Contains(line, " /x ") {
		time.Sleep(repeatTime) // holt forwards a signal that arrives while it is starting the program, wherever it came from.
	}
	began := time.Now()
	cause()
	for _, name := range recipients {
		e.awaitSignals(name, 1)
	}
	time.Sleep(repeatTime)
	e.write("released", "")
	received := map[string][]string{}
	for _, name := range processes {
		awaitDeath(t, e.pidOf(name))
		received[name] = e.signalsOf(name)
		if event.signal != "SIGTERM" && time.Since(began) > cleanupTime { // On a busy machine, SIGTERM has become due.
			received[name] = slices.DeleteFunc(received[name], func(sig string) bool { return sig == "SIGTERM" })
		}
	}
	return received
}

// A script starts each program, and exits after the event. The program's processes survive every signal until holt kills
// them. Each has received SIGTERM by then, however many processes lie between it and holt.
func TestSIGTERMPrecedesSIGKILL(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	forEachCell(t, func(t *testing.T, event stopEvent, program countedProgram) {
		if program.long || event.name != "SIGTERM" {
			tier.Long(t)
		}
		e := newCounterEnv(t)
		e.write("script", "trap 'exit 130' INT; "+program.line+" & wait") // A shell postpones SIGINT for a foreground command.
		cause := event.start(e, program.around+"holt lock /x --session-timeout 18s -- sh script")
		e.awaitCounters(program.processes...)
		time.Sleep(repeatTime)
		cause()
		for _, name := range program.processes {
			awaitDeath(t, e.pidOf(name))
			if got := e.signalsOf(name); !slices.Contains(got, "SIGTERM") {
				t.Errorf("the %s was killed after it had received %v, want SIGTERM first", name, got)
			}
		}
	})
}

// holt watch forwards no signals, but stops its command. It must not add SIGTERM to a signal for the whole job.
func TestWatchDoesNotRepeatASignalForItsJob(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	server := []string{"server"}
	for _, event := range stopEvents() {
		if event.kind != toJob {
			continue
		}
		t.Run(event.name, func(t *testing.T) {
			t.Parallel()
			got := countSignals(t, event, "holt watch /x --restart --exec 'sh program'", server, server)["server"]
			if !slices.Equal(got, []string{event.signal}) {
				t.Errorf("the server received %v, want one %s", got, event.signal)
			}
		})
	}
}

// A user's second signal arrives, even after the first one has ended the script around the server.
func TestASecondSignalArrives(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, line := range []string{
		counter + "server", "sh program", "timeout 1h sh program", "sh -c 'holt lock /y --session-timeout 10m -- sh program; exit'",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			e := newCounterEnv(t)
			p := e.start("holt lock /x --session-timeout 10m -- " + line)
			e.awaitCounters("server")
			p.Signal(syscall.SIGTERM)
			e.expectSignals("server", "SIGTERM")
			p.Signal(syscall.SIGTERM)
			e.expectSignals("server", "SIGTERM", "SIGTERM")
		})
	}
}

// After a signal for the whole job that holt does not forward, a SIGTERM for holt alone still reaches the program.
func TestASignalForTheJobDoesNotHideTheNextOneForHolt(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, test := range []struct {
		subcommand, program, first string
		want                       []string
	}{
		{"lock /x", counter + "server", "USR1", nil},
		{"queue work /jobs", counter + "server", "TERM", []string{"SIGTERM"}},
		{"queue work /jobs --session-timeout 10m", "sh program", "TERM", []string{"SIGTERM"}},
	} {
		t.Run(test.subcommand, func(t *testing.T) {
			t.Parallel()
			e := newCounterEnv(t)
			term := e.startOnTerminal("set -m; holt " + test.subcommand + " -- " + test.program + " & read line; kill -" +
				test.first + " %1; read line; kill $!; read line")
			e.awaitCounters("server")
			term.Type("\n")
			e.expectSignals("server", test.want...)
			term.Type("\n")
			e.expectSignals("server", append(test.want, "SIGTERM")...)
		})
	}
}

// The loss of the lock is a new reason to stop, so it sends SIGTERM even to a program that has survived an earlier one.
func TestALossSendsSIGTERMAfterAForwardedOne(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newCounterEnv(t)
	p := e.start("holt lock /x --session-timeout 10m -- " + counter + "server")
	e.awaitCounters("server")
	p.Signal(syscall.SIGTERM)
	e.expectSignals("server", "SIGTERM")
	p.Signal(syscall.SIGKILL)
	e.expectSignals("server", "SIGTERM", "SIGTERM")
}

// SIGHUP ends the start script, but the server may take it for a request to reload. It gets SIGTERM before SIGKILL.
func TestAServerThatSurvivesItsScriptAndSIGHUPGetsSIGTERM(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newCounterEnv(t)
	p := e.start("holt lock /x --session-timeout 10m -- sh program")
	e.awaitCounters("server")
	p.Signal(syscall.SIGHUP)
	e.expectSignals("server", "SIGHUP", "SIGTERM")
}

// A server that has received SIGTERM runs its cleanup undisturbed, although its script has died and holt stops what remains.
func TestTheCleanupOfAServerBehindAScriptIsNotSignalled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newCounterEnv(t)
	e.write("server", `trap '`+counter+`cleanup; exit' TERM; sleep 300 & echo started; wait`)
	e.write("program", `trap 'until [ -s cleanup ]; do sleep 0.05; done; exit' TERM; sh server & wait`)
	p := e.start("holt lock /x --session-timeout 10m -- sh program")
	p.Await("started")
	p.Signal(syscall.SIGTERM)
	p.Await("stopping what the command left running")
	e.expectSignals("cleanup")
	p.Signal(syscall.SIGINT) // A second signal of the user's reaches the whole group.
	e.expectSignals("cleanup", "SIGINT")
}

// A cleanup is spared beyond half of the grace period, even if it starts in the same tick of /proc's clock as its SIGTERM
// arrives. The server's trap starts it at once.
func TestASlowCleanupIsNotSignalled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, line := range []string{"sh server", "holt lock /y --session-timeout 10m -- sh server"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			e := newCounterEnv(t)
			e.write("server", `trap '`+counter+`cleanup; exit' TERM; sleep 300 & echo started; wait`)
			p := e.start("holt lock /x --session-timeout 18s -- sh -c '" + line + "; exit'")
			p.Await("started")
			time.Sleep(repeatTime)
			p.Signal(syscall.SIGTERM)
			e.awaitCounters("cleanup")
			awaitDeath(t, e.pidOf("cleanup"))
			if got := e.signalsOf("cleanup"); len(got) > 0 {
				t.Errorf("the cleanup received %v before the end of the grace period, want no signal", got)
			}
		})
	}
}

// A process that has survived its script may not pass SIGTERM on. Those below it still get one before SIGKILL.
func TestAProcessBelowASurvivorGetsSIGTERMBeforeSIGKILL(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, line := range []string{"holt register /a --drain 1h -- " + counter + "server", "sh wrapper"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			e := newCounterEnv(t)
			e.write("wrapper", "trap : TERM; setsid "+counter+"server; exit")
			p := e.start("holt lock /x --session-timeout 12s -- sh -c '" + line + "; exit'")
			e.awaitCounters("server")
			time.Sleep(repeatTime)
			p.Signal(syscall.SIGTERM)
			e.expectSignals("server", "SIGTERM")
		})
	}
}

// With --kill-after, timeout(1) must receive the signal itself, or it would never send SIGKILL.
func TestTimeoutStillKillsAfterAForwardedSignal(t *testing.T) {
	t.Parallel()
	e := newCounterEnv(t)
	p := e.start("holt lock /x -- timeout -s INT -k 0.1 1h " + counter + "server")
	e.awaitCounters("server")
	p.Signal(syscall.SIGTERM)
	if status, _ := p.Exit(); status != 137 {
		t.Errorf("exit status %d, want 137", status)
	}
}

// newTimeoutEnv returns an environment in which ./timeout is a copy of bash, which has no handler for SIGTERM. Its first
// operand names its script, so both "./timeout 1h" and "./timeout -k 1m 1h" run the server.
func newTimeoutEnv(t *testing.T) *scriptEnv {
	t.Helper()
	e := newCounterEnv(t)
	e.run(`cp "$BASH" timeout`)
	for _, script := range []string{"1h", "1m"} {
		e.write(script, counter+"server; exit")
	}
	return e
}

// /proc shows no handler for the timeout of uutils, which waits in sigwait and passes the signal on. holt signals only its
// command.
func TestAPlainTimeoutWithoutAHandlerIsBypassed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newTimeoutEnv(t)
	p := e.start("holt lock /x --session-timeout 10m -- ./timeout 1h")
	e.awaitCounters("server")
	p.Signal(syscall.SIGTERM)
	e.expectSignals("server", "SIGTERM")
	e.write("released", "")
	if status, _ := p.Exit(); status != 0 {
		t.Errorf("exit status %d, want 0 from a timeout that has received no signal", status)
	}
}

// With --kill-after, timeout(1) receives the signal. One without a handler may die and pass nothing on.
func TestTheCommandOfATimeoutWithKillAfterAndNoHandlerIsSignalled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newTimeoutEnv(t)
	p := e.start("holt lock /x --session-timeout 10m -- sh -c './timeout -k 1m 1h; exit'")
	e.awaitCounters("server")
	p.Signal(syscall.SIGTERM)
	e.expectSignals("server", "SIGTERM")
	e.write("released", "")
}

// When its time is up, timeout(1) signals holt and then its own process group. That is one request to stop, so a worker's job
// continues, and a registration drains. The kernel often merges the two signals, so the test also sends them itself.
func TestTimeoutAroundHoltCountsAsOneSignal(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ways := map[string]func(*scriptEnv, string) (cause func()){
		"timeout": func(e *scriptEnv, line string) func() {
			return signalProcess(syscall.SIGALRM)(e, "timeout 1h "+line)
		},
		"timeout --foreground at a terminal": func(e *scriptEnv, line string) func() {
			term := e.startOnTerminal("set -m; timeout --foreground 1h " + line + " & read line; kill -ALRM $!; read line")
			return func() { term.Type("\n") }
		},
		"two signals": func(e *scriptEnv, line string) func() {
			p := e.start(line)
			return func() {
				p.Signal(syscall.SIGTERM)
				time.Sleep(20 * time.Millisecond)
				p.Signal(syscall.SIGTERM)
			}
		},
	}
	for way, start := range ways {
		for _, subcommand := range []string{"queue work /jobs", "register /x --drain 1h"} {
			t.Run(way+"/"+subcommand, func(t *testing.T) {
				t.Parallel()
				const trials = 3 // On a busy machine, the second signal can come late enough to count.
				for range trials {
					e := newCounterEnv(t)
					cause := start(e, "holt "+subcommand+" --session-timeout 10m -- "+counter+"server")
					e.awaitCounters("server")
					cause()
					time.Sleep(repeatTime)
					if len(e.signalsOf("server")) == 0 {
						return
					}
				}
				t.Errorf("the server received a signal in each of %d trials, want none", trials)
			})
		}
	}
}

// At a terminal, each Ctrl-C reaches the program directly, however quickly it repeats, and hides no later signal for holt.
func TestAQuickSecondCtrlCHidesNoSignal(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newCounterEnv(t)
	term := startForegroundJob(e, `sh -c 'echo $$ >holder; exec holt lock /x --session-timeout 10m -- `+counter+`server'`)
	e.awaitCounters("server")
	time.Sleep(repeatTime)
	term.Type("\x03")
	time.Sleep(50 * time.Millisecond)
	term.Type("\x03")
	e.awaitSignals("server", 1)
	time.Sleep(cleanupTime)
	before := len(e.signalsOf("server")) // On a busy machine, the kernel may have merged the two.
	e.run("sh -c 'kill -INT " + e.pidOf("holder") + "'")
	e.awaitSignals("server", before+1)
}

// The inner of two nested registrations follows its check and drains, while the outer one lasts until the server exits.
func TestNestedRegistrationsDrainAndStopTheServerOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, flags := range []string{"", "--keep-running"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			e := newCounterEnv(t)
			p := e.start("holt register /alive --data up " + flags + " -- holt register /ready --data up " + flags +
				" --check 'test -e server' --check-every 1s --check-failures 100 --drain 1h -- " + counter + "server")
			e.awaitData("/ready", "up")
			p.Signal(syscall.SIGTERM)
			e.awaitData("/ready", "(none)")
			e.expectSignals("server")
			p.Signal(syscall.SIGTERM)
			e.expectSignals("server", "SIGTERM")
			e.awaitData("/alive", "up")
			e.write("released", "")
			if status, _ := p.Exit(); status != 0 || dataAt(e.server, "/alive") != "(none)" {
				t.Errorf("exit status %d and /alive = %q, want 0 and no znode", status, dataAt(e.server, "/alive"))
			}
		})
	}
}

// SIGQUIT ends the wait for a lock like the other signals, so the waiter leaves the queue.
func TestSIGQUITRemovesAWaiterFromTheQueue(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	e.start("holt lock /x -- sh -c 'echo held; sleep 300'").Await("held")
	p := e.start("holt lock /x -- true")
	processtest.Eventually(t, "the second holt waits", func() bool { return countChildren(e.server, "/x") == 2 })
	p.Signal(syscall.SIGQUIT)
	if status, _ := p.Exit(); status != 125 || countChildren(e.server, "/x") != 1 {
		t.Errorf("exit status %d and %d entries, want 125 and only the holder's", status, countChildren(e.server, "/x"))
	}
}
