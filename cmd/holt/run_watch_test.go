package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// backgroundCommand is a subcommand that runs in a goroutine of the test.
type backgroundCommand struct {
	t      *testing.T
	cancel context.CancelFunc
	ended  chan int
	out    liveOutput
	err    liveOutput
}

// liveOutput collects the output of a subcommand, and can be read while it runs.
type liveOutput struct {
	testutil.Buffer
	grown chan struct{} // has a value when the buffer has grown
}

func (s *liveOutput) Write(p []byte) (int, error) {
	n, err := s.Buffer.Write(p)
	select {
	case s.grown <- struct{}{}:
	default:
	}
	return n, err
}

// start runs a command line in the background.
func start(t *testing.T, args ...string) *backgroundCommand {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r := &backgroundCommand{t: t, cancel: cancel, ended: make(chan int, 1), out: liveOutput{grown: make(chan struct{}, 1)}, err: liveOutput{grown: make(chan struct{}, 1)}}
	go func() {
		r.ended <- execute(ctx, &commands{}, args, &cli.Console{In: strings.NewReader(""), Out: &r.out, Err: &r.err})
	}()
	t.Cleanup(cancel)
	return r
}

// awaitOutput waits until standard output contains part.
func (r *backgroundCommand) awaitOutput(part string) {
	r.t.Helper()
	tooLong := time.After(time.Minute)
	for !strings.Contains(r.out.String(), part) {
		select {
		case <-r.out.grown:
		case exit := <-r.ended:
			r.ended <- exit
			if !strings.Contains(r.out.String(), part) {
				r.t.Fatalf("the subcommand exited with status %d, stdout %q and stderr %q before it printed %q", exit, r.out.String(), r.err.String(), part)
			}
		case <-tooLong:
			r.t.Fatalf("timed out with stdout %q and stderr %q while waiting for %q", r.out.String(), r.err.String(), part)
		}
	}
}

// awaitExit waits for the subcommand to return, and returns its exit status.
func (r *backgroundCommand) awaitExit() int {
	r.t.Helper()
	select {
	case exit := <-r.ended:
		return exit
	case <-time.After(time.Minute):
		r.t.Fatalf("the subcommand did not exit within a minute; stdout %q, stderr %q", r.out.String(), r.err.String())
		return -1
	}
}

// interrupt stops the subcommand as Ctrl-C does, and returns its exit status.
func (r *backgroundCommand) interrupt() int {
	r.t.Helper()
	r.cancel()
	return r.awaitExit()
}

func put(s *clienttest.Server, path, data string) { s.Apply(znode.PutOp(znode.MustPath(path), data)) }

// watch prints a line for each change until it is interrupted, and then exits with status 0.
func TestWatchFollows(t *testing.T) {
	s := serve(t)
	w := start(t, "watch", "/app", "--recursive", "--initial", "--data")
	w.awaitOutput("State /app/y \"\\xff\"\n")
	put(s, "/app", "two\nlines")
	put(s, "/app/new", "")
	s.Apply(znode.DeleteOp(znode.MustPath("/app/x")))
	w.awaitOutput("NodeDeleted")
	if exit := w.interrupt(); exit != cli.ExitDone || w.err.String() != "" {
		t.Errorf("exit status %d, stderr %q; want 0 and no message", exit, w.err.String())
	}
	want := "1 State /app \"one\"\n2 State /app/x \"é\"\n3 State /app/y \"\\xff\"\n" +
		"4 NodeDataChanged /app \"two\\nlines\"\n5 NodeCreated /app/new \"\"\n6 NodeDeleted /app/x\n"
	if got := w.out.String(); got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
}

// --since replays the changes after a zxid, --events filters them, and --once exits after the first.
func TestWatchSinceAndOnce(t *testing.T) {
	for args, want := range map[string]string{
		"watch /app --once --since 3":                    "4 NodeDataChanged /app\n",
		"watch /app --once --since 3 --events children":  "5 NodeChildrenChanged /app\n",
		"watch /app/new /none --once --since 3":          "5 NodeCreated /app/new\n",
		"watch /app/new --once --since 5":                "6 NodeDataChanged /app/new\n",
		"watch /app --recursive --once --since 4 --data": "5 NodeCreated /app/new\n",
	} {
		t.Run(args, func(t *testing.T) {
			s := serve(t)
			put(s, "/app", "two")
			put(s, "/app/new", "n")
			put(s, "/app/new", "m")
			if exit, out, err := holt(t.Context(), "", strings.Fields(args)...); exit != cli.ExitDone || out != want || err != "" {
				t.Errorf("exit status %d, output %q, stderr %q; want 0, %q and no message", exit, out, err, want)
			}
		})
	}
}

func TestWatchJSONPrintsTheOpenEventAndEachChange(t *testing.T) {
	s := serve(t)
	put(s, "/app", "two")
	exit, out, err := holt(t.Context(), "", "watch", "/app", "--json", "--data", "--once", "--since", "3")
	var opened, changed map[string]any
	lines := strings.Split(out, "\n")
	if exit != cli.ExitDone || len(lines) != 3 {
		t.Fatalf("exit status %d, output %q, stderr %q; want 0 and two lines", exit, out, err)
	}
	if e1, e2 := json.Unmarshal([]byte(lines[0]), &opened), json.Unmarshal([]byte(lines[1]), &changed); e1 != nil || e2 != nil {
		t.Fatalf("watch --json printed %q (decoding: %v, %v), want two JSON objects", out, e1, e2)
	}
	if opened["event"] != "open" || opened["zxid"] != 3.0 || changed["event"] != nil || changed["zxid"] != 4.0 {
		t.Errorf("printed %q, want an open event at zxid 3 and a change at zxid 4", out)
	}
}

func TestWatchReportsInvalidArgumentsAndAnUnreachableServer(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "watch app", exit: cli.ExitUsage, err: "must begin with /"},
		{args: "watch", exit: cli.ExitUsage, err: "holt watch: "},
		{args: "watch /a//b", exit: cli.ExitUsage, err: "(bad_arguments)"},
		{args: "watch /a --events strange", exit: cli.ExitUsage, err: "--events"},
		{args: "watch /a --recursive --events children", exit: cli.ExitUsage, err: "--recursive"},
		{args: "watch /a --since -1", exit: cli.ExitUsage, err: "--since"},
		{args: "watch /a --timeout 100ms --endpoints " + processtest.RefusingAddr(t), exit: cli.ExitUnreachable, err: "(unreachable)"},
	})
}

// watch --once fails if it is interrupted before a change.
func TestWatchOnceInterrupted(t *testing.T) {
	serve(t)
	w := start(t, "watch", "/app", "--once", "--json")
	w.awaitOutput("open")
	if exit := w.interrupt(); exit != cli.ExitFailed || !strings.Contains(w.err.String(), `"no response: context canceled"`) {
		t.Errorf("with --json: exit status %d, stderr %q; want 1 and an error about the interrupt", exit, w.err.String())
	}
	w = start(t, "watch", "/app", "--once", "--initial")
	w.awaitOutput("State /app")
	if exit := w.interrupt(); exit != cli.ExitFailed || w.err.String() != "holt watch: interrupted\n" {
		t.Errorf("with --initial: exit status %d, stderr %q; want 1 and an error about the interrupt", exit, w.err.String())
	}
}

// The command of watch --exec receives each change in environment variables, which override inherited ones. If the
// command fails, holt reports that and keeps watching.
func TestWatchExec(t *testing.T) {
	s := serve(t)
	t.Setenv("HOLT_DATA", "another's")
	w := start(t, "watch", "/app", "--initial", "--data", "--exec", `echo "$HOLT_EVENT $HOLT_PATH $HOLT_ZXID ${HOLT_DATA-none}."; exit 3`)
	w.awaitOutput("open /app 3 one.\n")
	put(s, "/app", "c; echo $(id)")
	w.awaitOutput("NodeDataChanged /app 4 c; echo $(id).\n")
	if exit := w.interrupt(); exit != cli.ExitDone {
		t.Errorf("exit status %d after an interrupt, want 0", exit)
	}
	if e := w.err.String(); !strings.HasPrefix(e, "holt watch: --exec: exit status 3\n") {
		t.Errorf("stderr %q, want a report of the command's exit status 3", e)
	}
}

// With watch --debounce, twenty quick changes cause one run of the command, for the last zxid. --debounce is rejected
// if it is negative or given without --exec.
func TestWatchDebounceRunsTheCommandOnceForABurst(t *testing.T) {
	s := serve(t)
	for n := range 20 {
		put(s, "/app", fmt.Sprint(n))
	}
	w := start(t, "watch", "/app", "--since", "3", "--debounce", "500ms", "--exec", `echo $HOLT_ZXID`)
	w.awaitOutput("23\n")
	if exit := w.interrupt(); exit != cli.ExitDone || w.out.String() != "23\n" {
		t.Errorf("exit status %d, output %q, stderr %q; want 0 and one run, for zxid 23", exit, w.out.String(), w.err.String())
	}
	runCommandCases(t, []commandCase{
		{args: "watch /app --debounce 1s", exit: cli.ExitUsage, err: "--debounce requires --exec"},
		{args: "watch /app --debounce=-1s --exec true", exit: cli.ExitUsage, err: "cannot be negative"},
	})
}

// watch --once --data --exec passes the data in HOLT_DATA, but leaves that variable unset if the data is too long or
// contains a NUL. If the command fails, holt exits with status 1.
func TestWatchExecOnce(t *testing.T) {
	binary, long := "a\x00b", strings.Repeat("x", 64<<10+1)
	for data, want := range map[string]string{"two": "two", binary: "none", long: "none", "": ""} {
		s := serve(t)
		put(s, "/app", data)
		exit, out, err := holt(t.Context(), "", "watch", "/app", "--since", "3", "--once", "--data", "--exec", `printf %s "${HOLT_DATA-none}"`)
		if exit != cli.ExitDone || out != want || err != "" {
			t.Errorf("with the data %.20q: exit status %d, output %.20q, stderr %q; want 0, %q and no message", data, exit, out, err, want)
		}
		if exit, _, err := holt(t.Context(), "", "watch", "/app", "--since", "3", "--once", "--exec", "exit 3"); exit != cli.ExitFailed || !strings.Contains(err, "exit status 3") {
			t.Errorf("with a failing command: exit status %d, stderr %q; want 1 and the command's status", exit, err)
		}
	}
}

// After an interrupt, watch stops its running command with SIGTERM and exits with status 0.
func TestWatchExecInterrupted(t *testing.T) {
	s := serve(t)
	w := start(t, "watch", "/app", "--exec", `trap "echo ended; exit" TERM; sleep 60 & echo begun; wait`, "--since", "3")
	put(s, "/app", "two")
	w.awaitOutput("begun")
	if exit := w.interrupt(); exit != cli.ExitDone || w.out.String() != "begun\nended\n" || w.err.String() != "" {
		t.Errorf("exit status %d, output %q, stderr %q; want 0, a command that handled SIGTERM, and no message", exit, w.out.String(), w.err.String())
	}
}

// With --data, the program of watch --exec gets the znode's data in HOLT_DATA at its first start under --initial,
// --restart or --signal, and when a change of the children restarts it.
func TestWatchPassesTheDataToEveryStart(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--initial", "--restart --initial", "--signal HUP", "--restart"} {
		e := newScriptEnv(t, `echo "$HOLT_EVENT=${HOLT_DATA-unset}."; exec sleep 300`)
		put(e.server, "/config", "v1")
		p := e.start("holt watch /config --data " + flags + " --exec 'sh program'")
		p.Await(`open=v1\.`)
		if flags == "--restart" {
			put(e.server, "/config/child", "")
			p.Await(`NodeChildrenChanged=v1\.`)
		}
	}
}

// HOLT_DATA holds the current data after a change of the children, and after the reset event that a restored backup
// causes, even if the first read fails. It is unset only after the znode is deleted.
func TestWatchExecAlwaysGetsTheCurrentData(t *testing.T) {
	s := serve(t)
	backup := s.State()
	w := start(t, "watch", "/app", "--since", "3", "--data", "--exec", `echo "$HOLT_EVENT=${HOLT_DATA-unset}."`)
	s.Apply(znode.PutOp(znode.MustPath("/app"), "two"), znode.PutOp(znode.MustPath("/app/child"), ""))
	w.awaitOutput("NodeChildrenChanged=two.")

	var refused atomic.Bool
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/znodes/app" && !refused.Swap(true) {
			refuseWithoutLeader(w)
		}
	})
	if _, err := s.Node.Restore(t.Context(), backup, true); err != nil {
		t.Fatal(err)
	}
	w.awaitOutput("reset=one.")
	s.Apply(znode.DeleteTreeOp(znode.MustPath("/app")))
	w.awaitOutput("NodeDeleted=unset.")
	if exit := w.interrupt(); exit != cli.ExitDone || strings.Count(w.out.String(), "unset") != 1 {
		t.Errorf("watch exited with %d after the runs %q, want 0 and data in all but the last", exit, w.out.String())
	}
}

// Ctrl-C during watch, render --watch or elect --observe makes the calling script die from SIGINT. If holt runs
// directly on the terminal, it exits with status 0.
func TestCtrlCOnAWatchingSubcommandAbortsAScriptOrExitsWithZero(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"holt watch /x", "holt render program --watch -o out", "holt elect /x --observe"} {
		for script, want := range map[string]bool{line + "; exit 42": true, "exec " + line: false} {
			e := newScriptEnv(t, `{{get "/x"}}`)
			put(e.server, "/x", "")
			term := e.startOnTerminal(script)
			processtest.Eventually(t, "holt is watching", func() bool {
				return slices.ContainsFunc(e.server.Requests(), func(r *http.Request) bool { return r.URL.Path == "/v1/watch" })
			})
			term.Type("\x03")
			if status, sig := term.Exit(); (sig == syscall.SIGINT) != want || !want && status != 0 {
				t.Errorf("%q ended with status %d and signal %v, want SIGINT in a script and otherwise status 0", script, status, sig)
			}
		}
	}
}

// A restored backup resets a watch. watch --exec --once then runs its command for each watched path with the restored
// data. It continues after a failed run, but exits with status 1.
func TestWatchExecRunsForEachPathAfterAReset(t *testing.T) {
	s := serve(t)
	put(s, "/routes", "old")
	backup := s.State()
	put(s, "/routes", "new")
	if _, err := s.Node.Restore(t.Context(), backup, true); err != nil {
		t.Fatal(err)
	}
	exit, out, _ := holt(t.Context(), "", "watch", "/app", "/routes", "--since", "5", "--once", "--data",
		"--exec", `echo $HOLT_EVENT $HOLT_PATH $HOLT_DATA; [ $HOLT_PATH = /routes ]`)
	if want := "reset /app one\nreset /routes old\n"; out != want || exit != cli.ExitFailed {
		t.Errorf("watch printed %q and exited with %d, want %q and the failure of the first run", out, exit, want)
	}
}

// watch --document --once prints the subtree as a JSON document, and exits after the next version that differs from it.
// It rejects two paths, an invalid path and --since.
func TestWatchDocumentPrintsEachNewVersion(t *testing.T) {
	s := serve(t)
	put(s, "/shop", "")
	put(s, "/shop/a", "1")
	w := start(t, "watch", "--document", "/shop", "--once")
	w.awaitOutput("\n")
	put(s, "/shop/a", "1")
	s.Apply(znode.PutOp(znode.MustPath("/shop/a"), "2"), znode.PutOp(znode.MustPath("/shop/b"), "true"))
	w.awaitOutput(`{"a":1}` + "\n" + `{"a":2,"b":true}` + "\n")
	if exit := w.awaitExit(); exit != cli.ExitDone {
		t.Errorf("watch --once exited with %d, want 0: %s", exit, w.err.String())
	}
	runCommandCases(t, []commandCase{
		{args: "watch --document /a /b", exit: cli.ExitUsage, err: "one path"},
		{args: "watch --document /a --since 1", exit: cli.ExitUsage, err: "--since"},
		{args: "watch --document /a//b", exit: cli.ExitUsage, err: "(bad_arguments)"},
	})
}

// With --restart, a document that is missing, too large or not UTF-8 is reported, and causes no start or restart.
func TestWatchDocumentStartsItsServiceOnlyForUsableDocuments(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, `echo "$HOLT_EVENT=${HOLT_DATA-unset}" >>starts; echo "starts:" $(cat starts); exec sleep 300`)
	p := e.start("holt watch --document /shop --restart --exec 'sh program'")
	p.Await("does not exist")
	e.server.Apply(znode.PutOp(znode.MustPath("/shop"), ""), znode.PutOp(znode.MustPath("/shop/a"), "1"))
	p.Await("starts: open")
	put(e.server, "/shop/a", strings.Repeat("x", 64<<10))
	p.Await("too large for HOLT_DATA")
	put(e.server, "/shop/a", "\xff")
	p.Await("UTF-8")
	put(e.server, "/shop/a", "2")
	p.Await(`starts: open=\{"a":1\} DocumentChanged=\{"a":2\}`)
}

// Creating an ephemeral znode and its empty parents in the subtree, as a lock does, makes watch --document print no new
// version. The parents appear with the next change of a value.
func TestWatchDocumentDoesNotReportALockAsANewVersion(t *testing.T) {
	s := serve(t)
	succeed(t, "set /shop/a 1 --parents")
	w := start(t, "watch", "--document", "/shop")
	w.awaitOutput("\n")
	t.Setenv("HOLT_SESSION", succeed(t, "session open --session-timeout 10m"))
	succeed(t, "create /shop/locks/job/me --ephemeral --parents")
	time.Sleep(200 * time.Millisecond) // Otherwise the watch may see both changes at once.
	put(s, "/shop/a", "2")
	w.awaitOutput(`{"a":1}` + "\n" + `{"a":2,"locks":{"job":""}}` + "\n")
	w.interrupt()
}

// A member's advice names a parameter of the HTTP API, for which the command has no flag.
func TestWatchDocumentDoesNotAdviseAFormat(t *testing.T) {
	serve(t)
	if _, messages := mustExit(t, cli.ExitUsage, "", "watch", "--document", "/app"); strings.Contains(messages, "format=") {
		t.Errorf("for data that is not UTF-8, the watch printed %q, want no parameter", messages)
	}
}

// The watch reports an outage only after a whole long poll.
func TestWatchDocumentDoesNotAdviseAConsistency(t *testing.T) {
	tier.Long(t)
	s := serve(t)
	s.Node.LoseQuorum()
	defer s.Node.Fail(apitest.Faults{})
	w := start(t, "watch", "--document", "/app/x", "--timeout=1s")
	testutil.Poller{Timeout: 2 * time.Minute, Interval: 100 * time.Millisecond}.Require(t, "the watch reports the outage", func() bool {
		return strings.Contains(w.err.String(), "(still watching)")
	})
	w.cancel()
	w.awaitExit()
	if messages := w.err.String(); strings.Contains(messages, "consistency") {
		t.Errorf("without a quorum, the watch printed %q, want no advice about the consistency", messages)
	}
}
