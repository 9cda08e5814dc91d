package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// A supervisingCommand is a way to make holt run a program.
type supervisingCommand struct {
	name string
	// line is a shell command line with %s in place of additional flags. It runs "sh program".
	line string
	// leased is set if the program runs under a session, so that --session-timeout determines its grace period.
	leased bool
	// terminatedStatus is holt's exit status after SIGTERM, if the program then exits with status 7.
	terminatedStatus int
	// variables are the names of the variables that describe the program's work.
	variables []string
	// portable is set if holt has the supervisor of systems other than Linux.
	portable bool
}

const onLinux = runtime.GOOS == "linux"

// daemonize returns a command line that runs line as far from its parent as this system's supervisor can follow.
func daemonize(line string) string {
	if onLinux {
		return "setsid " + line
	}
	return line
}

func supervisingCommands() []supervisingCommand {
	lock, event := []string{"HOLT_LOCK", "HOLT_FENCING_TOKEN", "HOLT_SESSION"}, []string{"HOLT_EVENT", "HOLT_PATH", "HOLT_ZXID"}
	session := []string{"HOLT_SESSION"}
	return []supervisingCommand{
		{"lock", "holt lock /x %s -- sh program", true, 7, lock, !onLinux},
		{"elect", "holt elect /x %s -- sh program", true, 7, lock, !onLinux},
		{"register", "holt register /x %s -- sh program", true, 7, session, !onLinux},
		{"register --keep-running", "holt register /x --keep-running %s -- sh program", false, 7, nil, !onLinux},
		{"queue take", "holt queue take /jobs %s -- sh program", true, 7, []string{"HOLT_DATA", "HOLT_PATH", "HOLT_ATTEMPT"}, !onLinux},
		{"barrier together", "holt barrier together /x 1 %s -- sh program", true, 7, session, !onLinux},
		{"once", "holt once /x --every 1h %s -- sh program", true, 7, session, !onLinux},
		{"watch --exec", "holt watch /x --initial %s --exec 'sh program'", false, 0, event, !onLinux},
		{"watch --restart", "holt watch /x --restart %s --exec 'sh program'", false, 0, event, !onLinux},
		{"watch --signal", "holt watch /x --signal HUP %s --exec 'sh program'", false, 0, event, !onLinux},
	}
}

// A scriptEnv is a server and a directory in which shell scripts can run holt.
type scriptEnv struct {
	t      *testing.T
	server *clienttest.Server
	dir    string
}

// newScriptEnv starts a server whose queue /jobs holds one item. The directory contains the file "program".
func newScriptEnv(t *testing.T, program string) *scriptEnv {
	t.Helper()
	e := &scriptEnv{t: t, server: clienttest.New(), dir: t.TempDir()}
	t.Cleanup(e.server.Close)
	e.server.Apply(znode.CreateOp(znode.MustPath("/jobs"), "", znode.Persistent))
	e.server.Apply(znode.CreateOp(znode.MustPath("/jobs/item-"), "sweep", znode.PersistentSequential))
	self, err := os.Executable()
	if err == nil {
		err = os.Symlink(self, filepath.Join(e.dir, "holt"))
	}
	if err != nil {
		t.Fatal(err)
	}
	e.write("program", program)
	return e
}

func (e *scriptEnv) write(name, text string) {
	e.t.Helper()
	if err := os.WriteFile(filepath.Join(e.dir, name), []byte(text), 0o600); err != nil {
		e.t.Fatal(err)
	}
}

func (e *scriptEnv) remove(name string) {
	e.t.Helper()
	if err := os.Remove(filepath.Join(e.dir, name)); err != nil {
		e.t.Fatal(err)
	}
}

const loginAsBob = " --user bob --password-file password "

// createForBob creates a znode with the data "classified" on which only bob has permissions, and bob's password file.
func (e *scriptEnv) createForBob(path, perms string) {
	e.t.Helper()
	e.write("password", "sesame\n")
	c, err := client.New(client.Config{Endpoints: []string{e.server.URL}, User: "bob", Password: "sesame"})
	if err == nil {
		defer c.Close()
		_, err = c.CreateAs(e.t.Context(), path, []byte("classified"), client.Making{ACL: "auth::" + perms})
	}
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *scriptEnv) bash(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir, cmd.Env = e.dir, []string{"PWD=" + e.dir, "PATH=" + e.dir + ":" + os.Getenv("PATH"), "HOLT_ENDPOINTS=" + e.server.URL}
	cmd.Env = append(cmd.Env, "GORACE=atexit_sleep_ms=0") // A race build would take a second to exit, which is too slow for a health check.
	return cmd
}

// start runs a command line in place of the shell, so that the process is holt itself.
func (e *scriptEnv) start(line string) *processtest.Process {
	e.t.Helper()
	return processtest.Start(e.t, e.bash("exec "+line))
}

// run runs a command line to its end and returns its exit status and output.
func (e *scriptEnv) run(line string) (int, string) {
	e.t.Helper()
	p := e.start(line)
	status, _ := p.Exit()
	return status, p.Output()
}

func (e *scriptEnv) startOnTerminal(script string) *processtest.Terminal {
	e.t.Helper()
	return processtest.StartOnTerminal(e.t, e.bash(script))
}

// processStat returns fields that begin with a process's state and its parent's ID, or nothing if there is no such process.
func processStat(pid string) []string {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		out, _ := exec.Command("ps", "-o", "state=", "-o", "ppid=", "-p", pid).Output()
		return strings.Fields(string(out))
	}
	stat, _ := os.ReadFile("/proc/" + pid + "/stat")
	return strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
}

func awaitDeath(t *testing.T, pids ...string) {
	t.Helper()
	for _, pid := range pids {
		processtest.Eventually(t, "process "+pid+" has exited", func() bool {
			stat := processStat(pid)
			return len(stat) == 0 || strings.HasPrefix(stat[0], "Z")
		})
	}
}

// stubbornProgram does not exit on SIGTERM. Neither do its child and a process in another session, which is an orphan.
const stubbornProgram = `
(trap '' TERM; echo "child $(exec sh -c 'echo $PPID')"; exec sleep 300) &
(setsid sh -c 'trap "" TERM; echo "daemon $$"; exec sleep 300' &)
trap 'sleep 0.3; echo cleaned up' TERM
echo "program $$"
wait; wait`

func awaitStubbornProgram(p *processtest.Process) []string {
	return []string{p.Await(`program (\d+)\s`), p.Await(`child (\d+)\s`), p.Await(`daemon (\d+)\s`)}
}

// guardianOf returns the process ID of the guardian above a process.
func guardianOf(t *testing.T, pid string) int {
	t.Helper()
	for stat := processStat(pid); len(stat) > 1; stat = processStat(stat[1]) {
		if name, _ := os.ReadFile("/proc/" + stat[1] + "/comm"); string(name) == "leash\n" {
			guardian, _ := strconv.Atoi(stat[1])
			return guardian
		}
	}
	t.Fatalf("process %s has no guardian", pid)
	return 0
}

// runConcurrently runs a subtest for each command at the same time. They mostly wait, so -parallel should not limit them.
func runConcurrently(t *testing.T, test func(*testing.T, supervisingCommand)) {
	var running sync.WaitGroup
	for _, c := range supervisingCommands() {
		running.Go(func() { t.Run(c.name, func(t *testing.T) { test(t, c) }) })
	}
	running.Wait()
}

// The guardian, a second holt process that supervises the program, does not initialize net/http. It starts while the
// lock is held, so it must start quickly.
func TestGuardianSkipsUnusedPackages(t *testing.T) {
	t.Parallel()
	_, trace := newScriptEnv(t, "").run("env GODEBUG=inittrace=1 holt lock /x -- true")
	for name, want := range map[string]int{"os": 2, "net/http": 1} {
		if got := strings.Count(trace, "init "+name+" @"); got != want {
			t.Errorf("package %s was initialized in %d processes, want %d", name, got, want)
		}
	}
}

// Each of supervisingCommands passes the same scenarios: SIGTERM lets the program clean up, nested holt commands
// inherit the login and variables, and prompts, Ctrl-C and Ctrl-Z work on a terminal. On Linux, no process survives
// kill -9 of holt or of its supervising process.
func TestAllSubcommandsSuperviseProgramsAlike(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	scenarios := terminalScenarios()
	scenarios["SIGTERM lets the program clean up"] = testTermination
	scenarios["the environment nests"] = testNestedEnvironment
	if onLinux {
		scenarios["nothing outlives kill -9 of holt"] = testKilledHolt
		scenarios["nothing outlives kill -9 of the guardian"] = testKilledGuardian
	}
	for name, test := range scenarios {
		t.Run(name, func(t *testing.T) { runConcurrently(t, test) })
	}
}

func terminalScenarios() map[string]func(*testing.T, supervisingCommand) {
	return map[string]func(*testing.T, supervisingCommand){
		"both ends of a pipeline can use the terminal": testTerminalInPipeline,
		"Ctrl-C aborts the calling script":             testCtrlCAbortsScript,
		"Ctrl-C at a nested prompt aborts the script":  testCtrlCAtNestedPrompt,
		"status 130 alone does not abort the script":   testStatus130,
		"closing the terminal ends a prompt":           testHangUpAtPrompt,
		"a background job waits for the terminal":      testPromptInBackground,
		"kill ends a job that waits for the terminal":  testKillInBackground,
		"a program can prompt behind a wrapper":        testPromptBehindWrapper,
		"each signal arrives once at a terminal":       testSignalsArriveOnce,
		"Ctrl-Z suspends the job and fg resumes it":    testSuspendAndResume,
	}
}

func testTermination(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, `trap 'sleep 0.3; echo cleaned up; exit 7' TERM; sleep 300 & echo "child $!"; wait`)
	p := e.start(fmt.Sprintf(c.line, ""))
	child := p.Await(`child (\d+)\n`)
	p.Signal(syscall.SIGTERM)
	if status, _ := p.Exit(); status != c.terminatedStatus || strings.Count(p.Output(), "cleaned up") != 1 {
		t.Errorf("after SIGTERM: exit status %d, output %q; want %d and one cleanup", status, p.Output(), c.terminatedStatus)
	}
	if len(processStat(child)) > 0 {
		t.Errorf("after holt has exited, the program's child %s still exists, want it stopped", child)
	}
}

func testKilledHolt(t *testing.T, c supervisingCommand) {
	flags := ""
	if c.leased {
		flags = "--session-timeout 15s"
	}
	// The terminal is the harder case, because the program has no process group of its own there.
	term := newScriptEnv(t, stubbornProgram).startOnTerminal(fmt.Sprintf(c.line, flags) + ` & read line; kill -9 $!; read line`)
	pids := awaitStubbornProgram(term.Process)
	term.Type("\n")
	term.Await("cleaned up") // SIGTERM comes first, with a grace period
	awaitDeath(t, pids...)
}

func testKilledGuardian(t *testing.T, c supervisingCommand) {
	p := newScriptEnv(t, stubbornProgram).start(fmt.Sprintf(c.line, ""))
	pids := awaitStubbornProgram(p)
	if err := syscall.Kill(guardianOf(t, pids[0]), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitDeath(t, pids...)
	p.Await("so the command was killed too")
}

func testNestedEnvironment(t *testing.T, c supervisingCommand) {
	// The program runs holt through two more levels of holt, in another directory. Only bob can read /secret.
	e := newScriptEnv(t, `cd /; holt register /inner -- holt barrier together /innermost 1 -- sh -c 'env; holt get /secret; echo " (finished)"'`)
	e.createForBob("/secret", "cdrwa")
	p := e.start("env -u HOLT_ENDPOINTS " + fmt.Sprintf(c.line, loginAsBob+" --endpoints "+e.server.URL))
	p.Await(`\(finished\)`)
	if !strings.Contains(p.Output(), "classified (finished)") {
		t.Errorf("the nested commands printed %q, want \"classified\", which only bob can read", p.Output())
	}
	for _, name := range c.variables {
		if !regexp.MustCompile(`(?m)^` + name + `=.`).MatchString(p.Output()) {
			t.Errorf("the environment of the innermost command lacks %s", name)
		}
	}
}

func testTerminalInPipeline(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, `echo "first prompt" >&2; read line </dev/tty; echo "program read $line"; exec sleep 300`)
	// The last command reads the keyboard while the program is still running, as a pager does.
	pager := `{ read line; echo "$line"; read key </dev/tty; echo "pager read $key"; }`
	term := e.startOnTerminal("set -m; echo input | " + fmt.Sprintf(c.line, "") + " | " + pager)
	term.Await("first prompt")
	term.Type("yes\n")
	term.Await("program read yes")
	term.Type("q\n")
	term.Await("pager read q")
	term.Type("\x03")
	term.Exit()
}

func testCtrlCAbortsScript(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, `echo "program $$"; read line </dev/tty`)
	term := e.startOnTerminal(fmt.Sprintf(c.line, "") + "; exit 42")
	pid := term.Await(`program (\d+)\s`)
	term.Type("\x03")
	if status, sig := term.Exit(); sig != syscall.SIGINT {
		t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
	}
	awaitDeath(t, pid)
	if n := e.server.State().Tree.Get(znode.MustPath("/x")); n != nil && (n.NumChildren() > 0 && c.name != "barrier together" || n.Owner() != 0) {
		t.Errorf("after holt exited, /x has %d children and the owner %v, want it released", n.NumChildren(), n.Owner())
	}
}

// promptingProgram reads a line from the terminal, prints its process ID, and waits for another line.
const promptingProgram = `read line </dev/tty; echo "program $$"; read line </dev/tty`

func testCtrlCAtNestedPrompt(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, "holt lock /inner -- sh inner")
	e.write("inner", "trap 'exit 130' INT; "+promptingProgram)
	term := e.startOnTerminal("echo input | " + fmt.Sprintf(c.line, "") + "; exit 42")
	term.Type("first\n")
	pid := term.Await(`program (\d+)\s`)
	processtest.Eventually(t, "the program waits for input", func() bool { return processStat(pid)[0] == "S" })
	term.Type("\x03")
	if status, sig := term.Exit(); sig != syscall.SIGINT {
		t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
	}
}

func testStatus130(t *testing.T, c supervisingCommand) {
	if c.name == "watch --exec" {
		t.Skip("holt keeps watching after the command has exited")
	}
	e := newScriptEnv(t, "read line </dev/tty; exit 130")
	term := e.startOnTerminal(fmt.Sprintf(c.line, "") + `; read line; echo "script read $line"`)
	term.Type("first\nsecond\n")
	term.Await("script read second")
}

func testHangUpAtPrompt(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, promptingProgram+"; exec sleep 300")
	term := e.startOnTerminal(`echo input | sh -c 'echo "holt $$"; exec "$@"' sh ` + fmt.Sprintf(c.line, "") + "; exit 42")
	term.Type("first\n")
	pids := []string{term.Await(`holt (\d+)\s`), term.Await(`program (\d+)\s`)}
	term.HangUp()
	awaitDeath(t, pids...)
}

func testPromptInBackground(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, "sleep 0.2; "+promptingProgram)
	term := e.startOnTerminal("set -m; " + fmt.Sprintf(c.line, "") + ` & wait $!; echo "stopped with $?"; fg`)
	term.Await("stopped with 149")
	term.Type("first\n")
	term.Await(`program \d+`)
}

func testKillInBackground(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, "sleep 0.2; "+promptingProgram)
	term := e.startOnTerminal("set -m; " + fmt.Sprintf(c.line, "") + ` & wait $!; sleep 0.2; kill %1; echo "killed $!"; read line`)
	awaitDeath(t, term.Await(`killed (\d+)\s`))
}

// Like su and timeout, the wrapper keeps running when the terminal stops its child.
func testPromptBehindWrapper(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, "trap : TTIN; sh inner")
	e.write("inner", promptingProgram)
	term := e.startOnTerminal(fmt.Sprintf(c.line, "") + " | cat")
	term.Type("first\n")
	term.Await(`program \d+`)
}

func testSignalsArriveOnce(t *testing.T, c supervisingCommand) {
	// The program handles the signals, and waits for half a second after each in case it is repeated.
	e := newScriptEnv(t, `trap 'echo "(INT)"; got=1' INT; trap 'echo "(TERM)"; got=1' TERM; sleep 0.2
for round in 1 2; do
	got=; echo "round $round"
	until [ "$got" ]; do sleep 0.1 & wait $!; done
	sleep 0.5 & wait $!; wait $!
done 2>/dev/null; echo finished`)
	term := e.startOnTerminal("exec " + fmt.Sprintf(c.line, ""))
	term.Await("round 1")
	term.Type("\x03") // reaches the whole process group
	if c.terminatedStatus != 0 {
		term.Await("round 2")
		term.Signal(syscall.SIGTERM) // reaches only holt
		term.Await("finished")
	} else {
		term.Await(`\(TERM\)`) // holt watch stops its command after an interrupt
	}
	interrupts := 1
	if c.portable && c.terminatedStatus == 0 {
		interrupts = 0 // The command has not used the terminal, and holt watch forwards no signals.
	}
	if out := term.Output(); strings.Count(out, "(INT)") != interrupts || strings.Count(out, "(TERM)") != 1 {
		t.Errorf("got the output %q, want %d SIGINT and one SIGTERM", out, interrupts)
	}
}

func testSuspendAndResume(t *testing.T, c supervisingCommand) {
	e := newScriptEnv(t, promptingProgram+`; echo "program read $line"`)
	term := e.startOnTerminal("set -m; " + fmt.Sprintf(c.line, "") + `; echo "suspended with $?"; read line; fg`)
	term.Type("first\n")
	pid := term.Await(`program (\d+)\s`)
	if c.portable {
		time.Sleep(500 * time.Millisecond) // The SIGCONT that comes with the terminal would cancel a simultaneous Ctrl-Z.
	}
	term.Type("\x1a")
	term.Await("suspended with 148")
	processtest.Eventually(t, "the program is stopped", func() bool { return processStat(pid)[0] == "T" })
	term.Type("\nagain\n")
	term.Await("program read again")
}

// If Ctrl-C is typed while holt waits for a lock, an election, a queue item, a barrier or a change, the calling script
// dies from SIGINT.
func TestCtrlCWhileWaitingAbortsTheScript(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"holt lock /held -- true", "holt elect /held -- true", "holt queue take /empty", "holt queue take /empty -- true",
		"holt barrier wait /jobs", "holt barrier together /step 2 -- true", "holt watch /x --once",
	} {
		t.Run(line, func(t *testing.T) {
			e := newScriptEnv(t, "")
			e.start("holt lock /held -- sh -c 'echo held; sleep 300'").Await("held")
			before := len(e.server.Requests())
			term := e.startOnTerminal(line + "; exit 42")
			processtest.Eventually(t, "holt is waiting", func() bool {
				for _, r := range e.server.Requests()[before:] {
					if r.URL.Path == "/v1/watch" || r.URL.Query().Has("wait") && !strings.HasPrefix(r.URL.Path, "/v1/znodes/held/") {
						return true
					}
				}
				return false
			})
			term.Type("\x03")
			if status, sig := term.Exit(); sig != syscall.SIGINT {
				t.Errorf("after Ctrl-C, the script ended with status %d and %v, want it to die from SIGINT", status, sig)
			}
		})
	}
}

// A password that was typed at the prompt reaches nested commands, which must not ask again.
func TestTypedPasswordReachesNestedCommands(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	e.createForBob("/secret", "cdrwa")
	term := e.startOnTerminal("holt lock /x --user bob -- holt get /secret")
	term.Await("bob: ")
	term.Type("sesame\n")
	term.Await("classified")
}

// After each change, watch --signal signals only the process that handles the signal. A wrapping shell, the other
// commands of a pipeline and that process's children would die from it.
func TestWatchSignalReachesOnlyTheService(t *testing.T) {
	if !onLinux {
		t.Skip("other systems signal the whole process group")
	}
	t.Parallel()
	for _, c := range []struct{ signal, exec string }{
		{"HUP", "sh program"},
		{"USR1", "cd . && NAME=value sh program; echo exited"},
		{"HUP", "sh program 2>&1 | cat"},
		{"USR2", `bash -c "trap true EXIT; sh program; true"`},
		{"HUP", "sleep 0.5; sh program"}, // the first change arrives before there is a handler
	} {
		t.Run(c.exec, func(t *testing.T) {
			e := newScriptEnv(t, `sleep 300 & worker=$!
trap 'n=$((n+1)); echo "reload $n"' HUP USR1 USR2
while kill -0 $worker; do wait $worker; done`)
			p := e.start(fmt.Sprintf("holt watch /x --signal %s --exec 'echo started; %s'", c.signal, c.exec))
			p.Await("started")
			for _, n := range []string{"1", "2"} {
				put(e.server, "/x", n)
				p.Await("reload " + n)
			}
			p.Stop()
		})
	}
}

// watch --restart starts the service again only after the old instance has finished shutting down, even though the
// shell around that instance exits at once.
func TestWatchRestartGivesAGracePeriod(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `trap 'sleep 0.5; echo "stopped"; exit' TERM; sleep 300 & echo "started for $HOLT_EVENT"; wait`)
	p := e.start("holt watch /x --restart --exec 'sh program; true'")
	p.Await("started for open\n")
	put(e.server, "/x", "new")
	p.Await("started for NodeCreated\n")
	if want := "started for open\nstopped\nstarted for NodeCreated\n"; p.Output() != want {
		t.Errorf("across a restart, the service printed %q, want %q", p.Output(), want)
	}
}

// A background process that one run of watch --exec starts survives later runs. It dies when holt watch receives
// SIGTERM or SIGKILL.
func TestWatchKeepsBackgroundProcessesUntilItExits(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		e := newScriptEnv(t, daemonize(`sleep 300 & echo "$HOLT_EVENT $!"`))
		p := e.start("holt watch /x --initial --exec 'sh program'")
		first := p.Await(`open (\d+)\n`)
		put(e.server, "/x", "new")
		second := p.Await(`NodeCreated (\d+)\n`)
		if len(processStat(first)) == 0 {
			t.Errorf("after the second run, the first run's background process %s is gone, want it still running", first)
		}
		p.Signal(sig)
		awaitDeath(t, first, second)
	}
}

// If holt lock is started with nohup on a terminal, its program survives a SIGHUP to its process group.
func TestNohupProtectsTheProgramAtATerminal(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `echo started; kill -HUP 0; echo survived`)
	e.startOnTerminal("set -m; nohup holt lock /y -- sh program >log; cat log").Await("survived")
}
