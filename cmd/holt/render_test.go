//go:build !windows

package main

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
	"holt/tests/tier"
)

// renderDir changes into a new directory that contains the template "t".
func renderDir(t *testing.T, template string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("t", []byte(template), 0o600); err != nil {
		t.Fatal(err)
	}
}

func fileText(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

func TestRenderReadsATemplateFromAFileOrStdinAndRejectsInvalidArguments(t *testing.T) {
	renderDir(t, `{{get "/app"}}`)
	runCommandCases(t, []commandCase{
		{args: "render t", out: "one"},
		{args: "render - -o -", in: `{{ls "/app"}}`, out: "[x y]"},
		{args: "render -", in: `a{{get "/none"}}`, exit: cli.ExitNotFound, err: "stdin:1:3"},
		{args: "render -", in: `{{get`, exit: cli.ExitUsage, err: "unclosed action"},
		{args: "render none", exit: cli.ExitUsage, err: "no such file"},
		{args: "render t --watch", exit: cli.ExitUsage, err: "require --output"},
		{args: "render t -o t", exit: cli.ExitUsage, err: "the template itself"},
		{args: "render t -o .", exit: cli.ExitUsage, err: "not a regular file"},
		{args: "render t -o /dev/null --check true", exit: cli.ExitUsage, err: "must be a regular file"},
		{args: "render t -o none/out --watch", exit: cli.ExitUsage, err: "not an accessible directory"},
		{args: "render t -o out --mode 999", exit: cli.ExitUsage, err: "--mode"},
		{args: "render t -o out --debounce=-1s", exit: cli.ExitUsage, err: "--debounce"},
	})
}

// render replaces the output file and runs --reload only if the read succeeds, the contents differ and --check passes.
// The file keeps its mode. A failed reload is reported, leaves the new contents in place, and is repeated until it succeeds.
func TestRenderReplacesOnlyWithValidChangedContents(t *testing.T) {
	s := serve(t)
	renderDir(t, `{{get "/app/x"}}`)
	x := znode.MustPath("/app/x")
	expect := func(status int, message, contents, reloads string, more ...string) {
		t.Helper()
		exit, out, err := holt(t.Context(), "", append([]string{"render", "t", "-o", "out",
			"--check", `! grep -q bad "$HOLT_FILE"`, "--reload", `cat "$HOLT_FILE" >>reloads`}, more...)...)
		if exit != status || !strings.Contains(out+err, message) || fileText("out") != contents || fileText("reloads") != reloads {
			t.Errorf("holt render %q: exit status %d, output %q, file %q, reloads %q; want %d, output with %q, file %q, reloads %q",
				more, exit, out+err, fileText("out"), fileText("reloads"), status, message, contents, reloads)
		}
		var want []string
		if strings.Contains(message, "--reload failed") {
			want = []string{".out.reload-failed"}
		}
		if left, _ := filepath.Glob(".out*"); !slices.Equal(left, want) {
			t.Errorf("holt render %q left the hidden files %q, want %q", more, left, want)
		}
	}
	expect(0, `"changed":true`, "é", "é", "--json", "--mode", "640")
	before, _ := os.Stat("out")
	expect(0, `"changed":false`, "é", "é", "--json")
	if after, _ := os.Stat("out"); !os.SameFile(before, after) {
		t.Error("holt render replaced the file although its contents were unchanged, want the same inode")
	}
	s.Apply(znode.SetOp(x, "bad"))
	expect(cli.ExitFailed, "--check failed", "é", "é")
	expect(cli.ExitFailed, "within 200ms", "é", "é", "--check", "sleep 60", "--command-timeout", "200ms")
	s.Apply(znode.DeleteOp(x))
	expect(cli.ExitNotFound, "/app/x does not exist", "é", "é")
	s.Apply(znode.CreateOp(x, "2", znode.Persistent))
	s.Node.Fail(apitest.Faults{Linearizable: command.ErrNoLeader})
	expect(cli.ExitUnreachable, "(no_leader)", "é", "é", "--timeout", "200ms")
	expect(0, "", "2", "é2", "--consistency", "local")
	if after, _ := os.Stat("out"); os.SameFile(before, after) || after.Mode().Perm() != 0o640 {
		t.Errorf("the file has the mode %v (same inode: %t), want a new inode with the mode 0640", after.Mode(), os.SameFile(before, after))
	}
	s.Apply(znode.SetOp(x, "3"))
	expect(cli.ExitFailed, "was replaced, but --reload failed", "3", "é2", "--consistency", "local", "--reload", "exit 9")
	expect(cli.ExitFailed, "--reload failed in an earlier run", "3", "é2", "--consistency", "local", "--reload", "exit 9")
	expect(0, "", "3", "é23", "--consistency", "local")
	expect(0, "", "3", "é23", "--consistency", "local")
}

// SIGINT can end the reload before it has cancelled the subcommand's context, which here it never does. holt must still stop
// the background processes of its commands. The check starts one, so that it exists before the signal is sent.
func TestAnInterruptedRenderLeavesNothingRunning(t *testing.T) {
	serve(t)
	renderDir(t, "text")
	var log testutil.Buffer // The output of both commands is copied to it at the same time.
	exit := execute(t.Context(), &commands{}, []string{
		"render", "t", "-o", "out", "--check", "sleep 300 >/dev/null 2>&1 & echo $! >daemon",
		"--reload", "kill -INT " + strconv.Itoa(os.Getpid()) + "; sleep 300",
	}, &cli.Console{Out: &log, Err: &log})
	if exit == cli.ExitDone || !strings.Contains(log.String(), "holt was interrupted") {
		t.Fatalf("got status %d and %q, want a failure that names the interruption", exit, &log)
	}
	pid := strings.TrimSpace(fileText("daemon"))
	if pid == "" {
		t.Fatal("the check has recorded no process ID")
	}
	awaitDeath(t, pid)
}

// render --watch debounces changes, and recovers from a missing znode, a failed check, a failed reload and an outage.
func TestRenderWatch(t *testing.T) {
	tier.Slow(t)
	s := serve(t)
	renderDir(t, `{{get "/app/v"}};`)
	var log testutil.Buffer
	ctx, interrupt := context.WithCancel(t.Context())
	exited := make(chan int, 1)
	go func() {
		exited <- execute(ctx, &commands{}, []string{"render", "t", "-o", "out", "--watch", "--debounce", "300ms", "--timeout", "2s",
			"--check", `! grep -q bad "$HOLT_FILE"`, "--reload", "! rm fail-once 2>/dev/null && cat out >>reloads"}, &cli.Console{Out: &log, Err: &log})
	}()
	defer func() {
		interrupt()
		if <-exited != cli.ExitDone {
			t.Errorf("render --watch failed after an interrupt, want exit status 0; it printed:\n%s", &log)
		}
	}()
	await := func(message, reloads string) {
		t.Helper()
		poller := testutil.Poller{Timeout: 30 * time.Second, Interval: 10 * time.Millisecond}
		if !poller.Until(func() bool { return strings.Contains(log.String(), message) && fileText("reloads") == reloads }) {
			t.Fatalf("reloaded %q, want %q and the message %q in:\n%s", fileText("reloads"), reloads, message, &log)
		}
		if !strings.HasSuffix(reloads, fileText("out")) {
			t.Fatalf("the file has %q after the reloads %q, want the contents of the last reload", fileText("out"), reloads)
		}
	}
	v := znode.MustPath("/app/v")
	await("/app/v does not exist", "")
	s.Apply(znode.CreateOp(v, "first", znode.Persistent))
	await("up to date again", "first;")

	for i := range 20 {
		s.Apply(znode.SetOp(v, strconv.Itoa(i+1)))
		time.Sleep(2 * time.Millisecond)
	}
	await("", "first;20;")

	s.Apply(znode.SetOp(v, "bad"))
	await("--check failed", "first;20;")

	os.WriteFile("fail-once", nil, 0o600)
	s.Apply(znode.SetOp(v, "retried"))
	await("--reload failed", "first;20;retried;")

	s.Before(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	s.Apply(znode.SetOp(v, "during the outage"))
	await("(unreachable)", "first;20;retried;")
	s.Before(nil)
	await("", "first;20;retried;during the outage;")
}

func TestShellQuoteInATemplatePreservesSpecialCharactersForSh(t *testing.T) {
	const value = "pa$$w0rd 'a' \"b\" `echo c` $(echo d) \\ ~ * é\t\n#\n"
	put(serve(t), "/secret", value)
	_, script, _ := holt(t.Context(), `V={{get "/secret" | shellQuote}}; printf %s "$V"`, "render", "-")
	if got, err := exec.Command("sh", "-c", script).Output(); err != nil || string(got) != value {
		t.Errorf("%s printed %q, %v, want %q", script, got, err, value)
	}
}

func TestRenderRepeatsNoReloadWithoutItsFile(t *testing.T) {
	serve(t)
	renderDir(t, `{{get "/missing"}}`)
	if err := os.WriteFile(".out.reload-failed", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	mustExit(t, cli.ExitNotFound, "", "render", "t", "-o", "out", "--reload", "echo reloaded >reloads")
	if got := fileText("reloads"); got != "" {
		t.Errorf("the reload has written %q, want it not to run", got)
	}
}
