//go:build !windows

package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/shellwords"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

func TestApply(t *testing.T) {
	const applied = `applied \d changes? at zxid 4\n`
	large := "a: &a " + strings.Repeat("x", 1<<20)
	tryAll(t, []verbCase{
		{args: "apply /app -", in: "x: é\ny: !!binary /w==", out: "no changes\n", at: "/app=one"},
		{args: "apply /app -", in: "x: 010", out: "~ /app/x: é -> 010\n" + applied, err: "--prune", at: "/app/y=\xff"},
		{args: "apply /app - --prune", in: "x: é", out: `- /app/y: \(1 byte\)\n` + applied, at: "/app/y=(none)"},
		{args: "apply / - --prune", in: ".: root", out: "(?s).*" + applied, at: "/app=(none)"},
		{args: "apply /a/b -", in: `c: "\e"`, out: `\+ /a/b\n\+ /a/b/c: \\x1b\n` + applied, at: "/a/b/c=\x1b"},
		{args: "apply /app/x - --json", in: ".:", out: `{"action":"change","kind":"znode","name":"/app/x","old":"é","new":"\"\""}` + "\n", err: `{"zxid":4}`, at: "/app/x="},
		{args: "apply /new - --dry-run", exit: 1, out: `\+ /new\n`, at: "/new=(none)"},
		{args: "apply /new missing --dry-run", exit: 2, err: "no such file"},
		{args: "apply /new missing", exit: 1, err: "no such file"},
		{args: "apply /app/ -", exit: 2, err: "must not end"},
		{args: "apply /new -", in: "a: 1\na: 2", exit: 2, err: "standard input: line 2", at: "/new=(none)"},
		{args: "apply /app - --prune", in: `.: ""`, exit: 2, err: "empty", at: "/app/x=é"},
		{args: "apply /app - --prune", in: "{}", exit: 2, err: "empty", at: "/app/x=é"},
		{args: "apply /app - --prune", in: `[{"a":1}]`, exit: 2, err: "no keys", at: "/app/x=é"},
		{args: "apply /new -", in: large + "x", exit: cli.ExitRefused, err: "the limit is 1048576", at: "/new=(none)"},
		{args: "apply /new -", in: large + "\nb: *a\nc: *a\nd: *a\ne: *a", exit: cli.ExitRefused, err: "4194304 bytes", at: "/new=(none)"},
		{args: "export /app --format yaml", out: ".: one\nx: \"é\"\n\"y\": !!binary /w==\n", err: "3 znodes"},
		{args: "export /app --format yaml --no-data", exit: 2, err: "cannot be combined"},
		{args: "import /app", in: `{"path":"/","data":"two"}`, out: ".*1 kept.*\n", err: "--replace", at: "/app=one"},
		{args: "diff /app/x -", in: `{"path":"/","data":"é","stat":{"later":1}}`},
	})
}

// writeHook calls a function for every write.
type writeHook func()

func (f writeHook) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestApplyChangesNothingAfterAConflict(t *testing.T) {
	for _, rival := range []string{"set /app/x 2", "set /app/y 2", "rm /app/x", "rm /app/x;create /app/x", "create /app/y/child", "create /app/z"} {
		t.Run(rival, func(t *testing.T) {
			s := serve(t)
			var stderr bytes.Buffer
			afterPlan := writeHook(func() {
				for line := range strings.SplitSeq(rival, ";") {
					succeed(t, line)
				}
			})
			con := &cli.Console{In: strings.NewReader("{a: 1, x: 1, z: 1}"), Out: afterPlan, Err: &stderr}
			status := execute(t.Context(), &commands{}, strings.Fields("apply /app - --prune"), con)
			if status != cli.ExitPrecondition || dataAt(s, "/app/a") != "(none)" || dataAt(s, "/app/y") == "(none)" {
				t.Errorf("got status %d (%s), want 4 and no change", status, &stderr)
			}
		})
	}
}

func TestApplySparesEphemeralsAndSkippedNames(t *testing.T) {
	serve(t)
	t.Setenv("HOLT_SESSION", succeed(t, "session open --session-timeout 10m"))
	succeed(t, `txn [{"op":"put","path":"/app/lock/a/me","data":"","mode":"ephemeral","parents":true}]`)
	for _, line := range []string{"/app/lock/old", "/app/sub/.git/HEAD --parents", "/app/box --mode container --acl world:anyone:rw"} {
		succeed(t, "create "+line)
	}
	dir := t.TempDir()
	ends(t, cli.ExitUsage, "", "apply", "/app", dir, "--prune")
	if err := os.WriteFile(filepath.Join(dir, "box"), []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	ends(t, 0, "", "apply", "/app", dir, "--prune")
	ends(t, cli.ExitRefused, "lock/a/me: 1", "apply", "/app", "-")
	ends(t, cli.ExitRefused, "lock/a/me/child: 1", "apply", "/app", "-")
	ends(t, cli.ExitRefused, "a: 1", "apply", "/app/lock/a/me/child", "-")
	got, stderr := ends(t, 0, "", "export", "/app", "--format", "yaml")
	const want = ".: one\nbox: new\nlock:\n  a: \"\"\nsub:\n  \".git\":\n    HEAD: \"\"\n"
	if got != want || !strings.Contains(stderr, "1 ephemeral, 1 ACL and 1 mode") {
		t.Errorf("the export is %q with the message %q, want %q and one omission of each kind", got, stderr, want)
	}
}

func TestApplyWithAnUnreadableZnode(t *testing.T) {
	serve(t)
	succeed(t, "acl set /app/y world:anyone:w")
	ends(t, cli.ExitRefused, "x: 1", "apply", "/app", "-", "--prune")
	ends(t, cli.ExitRefused, "y: 1", "apply", "/app", "-")
	ends(t, cli.ExitDone, "z: 1", "apply", "/app", "-")
}

func TestApplyPrintsItsUndoCommand(t *testing.T) {
	prepareSubcommand(t)
	endpoints := os.Getenv("HOLT_ENDPOINTS") + "/"
	apply := func(path string) (undo []string) {
		out, _ := ends(t, 0, "{.: 1, a/b: 2}", "apply", path, "-", "--prune", "--endpoints", endpoints)
		_, line, _ := strings.Cut(out, "\nholt ")
		undo, err := shellwords.Split(strings.TrimSpace(line))
		if err != nil || !strings.Contains(line, endpoints) {
			t.Fatalf("got %q (%v), want a command with the endpoints", out, err)
		}
		return undo
	}
	before := succeed(t, "export --format yaml")
	for _, path := range []string{"/jobs", "/it's $new/below"} {
		ends(t, 0, "", apply(path)...)
		if after := succeed(t, "export --format yaml"); after != before {
			t.Errorf("after the undo at %s, the tree is\n%s\nwant\n%s", path, after, before)
		}
	}
	undo := apply("/app")
	succeed(t, "set /app later")
	ends(t, cli.ExitPrecondition, "", undo...)
}

func TestApplyReadsBackRandomExports(t *testing.T) {
	pieces := append(strings.Fields(`a b no null ~ 010 1.10 << . - --- ... ? : # ' " \ * & ! | > % @ = [ { , é 😀`),
		" ", " ", "\n", "\n", "\n", "\n", "\r", "\t", "\x00", "\x1a", "\x7f", "\xff", "\u0085", "\u00a0", "\u2028", "\ufeff", "\ufffd", strings.Repeat("k", 1100))
	s := serve(t)
	for _, seed := range tier.SeedRange(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func(most int) string {
			var b strings.Builder
			for range random.IntN(most + 1) {
				b.WriteString(pieces[random.IntN(len(pieces))])
			}
			return b.String()
		}
		root := fmt.Sprint("/seed", seed)
		paths := []znode.Path{znode.MustPath(root)}
		s.Apply(znode.PutOp(paths[0], text(2)))
		for range seed % 20 * 30 {
			if path, err := znode.ParsePath(paths[random.IntN(len(paths))].Child(text(3)).String()); err == nil {
				s.Apply(znode.PutOp(path, text(6)))
				paths = append(paths, path)
			}
		}
		document, _ := ends(t, 0, "", "export", root, "--format", "yaml")
		ends(t, 0, document, "apply", root+"-copy", "-")
		ends(t, 0, "", "diff", root, root+"-copy")
		zxid := s.State().Zxid
		if out, _ := ends(t, 0, document, "apply", root, "-", "--prune"); s.State().Zxid != zxid {
			t.Errorf("seed %d: applying the export changed its origin:\n%s", seed, out)
		}
	}
}
