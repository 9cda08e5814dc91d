package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// export and snapshot save write through symbolic links and named pipes without replacing them, keep the mode of an
// existing file, and leave no temporary files.
func TestExportAndSavePreserveFileModesLinksAndPipes(t *testing.T) {
	serve(t)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := os.WriteFile(at("file"), []byte("before"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(at("file"), 0o644); err != nil {
		t.Fatal(err)
	}
	for name, to := range map[string]string{"link": "file", "dangling": "made"} {
		if err := os.Symlink(to, at(name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, subcommand := range [][]string{{"export", "/app", "-o"}, {"snapshot", "save", "--force"}} {
		for name, target := range map[string]string{"link": "file", "dangling": "made"} {
			mustExit(t, cli.ExitDone, "", append(subcommand, at(name))...)
			link, err := os.Lstat(at(name))
			if err != nil || link.Mode()&os.ModeSymlink == 0 {
				t.Errorf("after holt %v %s, Lstat() = %v, %v; want a symbolic link", subcommand, name, link, err)
			}
			if b, err := os.ReadFile(at(target)); err != nil || len(b) < 50 {
				t.Errorf("after holt %v %s, the link's target has %d bytes (%v), want at least 50", subcommand, name, len(b), err)
			}
		}
		if info, err := os.Stat(at("file")); err != nil {
			t.Errorf("after holt %v, Stat() = %v, want the file to exist", subcommand, err)
		} else if info.Mode().Perm() != 0o644 {
			t.Errorf("after holt %v, the file has the mode %#o, want it to keep 0644", subcommand, info.Mode().Perm())
		}
		pipe := at("pipe-" + subcommand[0])
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
		read := make(chan string, 1)
		go func() {
			b, err := os.ReadFile(pipe)
			if err != nil {
				t.Errorf("reading the pipe: %v", err)
			}
			read <- string(b)
		}()
		if subcommand[0] == "snapshot" {
			subcommand = subcommand[:2] // A pipe needs no --force, because no data is overwritten.
		}
		mustExit(t, cli.ExitDone, "", append(subcommand, pipe)...)
		if got := <-read; len(got) < 50 {
			t.Errorf("%v: read %q from the pipe, want at least 50 bytes", subcommand, got)
		}
		if info, err := os.Lstat(pipe); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
			t.Errorf("%v: the pipe is %v, %v; want it to remain a named pipe", subcommand, info, err)
		}
	}
	if left, err := filepath.Glob(at(".*")); err != nil || len(left) > 0 {
		t.Errorf("found the temporary files %v (%v), want none", left, err)
	}
}

// export, snapshot save and render can write to /dev/fd/N if N is a pipe, or a socket that is standard output.
func TestOutputGoesToAPipeThatHasNoPath(t *testing.T) {
	serve(t)
	for _, command := range []string{"export /app -o", "snapshot save", "render - -o"} {
		for _, kind := range []string{"a pipe", "a socket that is standard output"} {
			var stderr strings.Builder
			con := &cli.Console{In: strings.NewReader(`{{get "/app"}}`), Out: io.Discard, Err: &stderr}
			var fds [2]int
			var err error
			if kind == "a pipe" {
				err = syscall.Pipe(fds[:])
			} else {
				fds, err = syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
			}
			if err != nil {
				t.Fatal(err)
			}
			r := os.NewFile(uintptr(fds[0]), "reader")
			w := os.NewFile(uintptr(fds[1]), "writer")
			if kind != "a pipe" {
				con.Out = w
			}
			exit := execute(t.Context(), &commands{}, strings.Fields(fmt.Sprintf("%s /dev/fd/%d", command, fds[1])), con)
			w.Close()
			got, err := io.ReadAll(r) // The output is small enough for the kernel's buffer.
			r.Close()
			if exit != cli.ExitDone || err != nil || !strings.Contains(string(got), "one") {
				t.Errorf("holt %s to %s exited with %d (%s) and sent %q, %v; want 0 and the data", command, kind, exit, &stderr, got, err)
			}
		}
	}
}

// If the output path names the descriptor of the file that is standard output, the output is appended to that file.
func TestOutputToStdoutByNameAppendsToALog(t *testing.T) {
	serve(t)
	for _, command := range []string{"export /app -o", "snapshot save", "render - -o"} {
		log, err := os.CreateTemp(t.TempDir(), "log")
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(log, "earlier")
		con := &cli.Console{In: strings.NewReader(`{{get "/app"}}`), Out: log, Err: io.Discard}
		name := fmt.Sprint("/dev/fd/", log.Fd())
		exit := execute(t.Context(), &commands{}, append(strings.Fields(command), name), con)
		log.Close()
		got, err := os.ReadFile(log.Name())
		if exit != cli.ExitDone || !strings.HasPrefix(string(got), "earlier") || !strings.Contains(string(got), "one") {
			t.Errorf("holt %s exited with %d and left %q, %v; want 0, the earlier text and the data", command, exit, got, err)
		}
	}
}

// If standard output and standard error both go to the export file, holt export omits its summary, so that the file
// contains only the export.
func TestAnExportStaysIntactIfBothStreamsGoToItsFile(t *testing.T) {
	serve(t)
	for _, command := range []string{"export /app", "export /app -o OUT", "export /app --json -o OUT", "export /app --format yaml -o OUT"} {
		_, want, messages := holt(t.Context(), "", strings.Fields(strings.ReplaceAll(command, "OUT", "-"))...)
		if messages == "" {
			t.Errorf("holt %s printed nothing to a separate standard error, want a summary", command)
		}
		if exit, got := runWithMergedStreams(t, command); exit != cli.ExitDone || got != want {
			t.Errorf("holt %s >OUT 2>&1 exited with %d and wrote %q, want 0 and %q", command, exit, got, want)
		}
	}
}

func TestAnExportStillPrintsWarningsIfStdoutAndStderrAreOneFile(t *testing.T) {
	s := serve(t)
	s.Apply(znode.CreateOp(znode.MustPath("/app/container"), "", znode.Container))
	for _, command := range []string{"export /app --format yaml", "export /app --format yaml --json"} {
		if exit, got := runWithMergedStreams(t, command); exit != cli.ExitDone || !strings.Contains(got, "the YAML leaves out") {
			t.Errorf("holt %s exited with %d and wrote %q, want 0 and a warning about the mode", command, exit, got)
		}
	}
	refuseSyncs(s)
	if exit, got := runWithMergedStreams(t, "export /app -o OUT"); exit != cli.ExitUnreachable || !strings.Contains(got, "no_leader") {
		t.Errorf("without a leader, the export exited with %d and wrote %q, want 6 and the reason", exit, got)
	}
}

func TestAFailedExportStillPrintsItsErrorIfStdoutAndStderrAreOneFile(t *testing.T) {
	serve(t)
	if exit, got := runWithMergedStreams(t, "export /none -o OUT"); exit != cli.ExitNotFound || !strings.Contains(got, "no_node") {
		t.Errorf("the export of a missing znode exited with %d and wrote %q, want 3 and the error no_node", exit, got)
	}
}

// runWithMergedStreams runs a command whose standard output and standard error are one file, which it may name as OUT.
func runWithMergedStreams(t *testing.T, command string) (exit int, contents string) {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "out")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	args := strings.Fields(command)
	if i := slices.Index(args, "OUT"); i >= 0 {
		args[i] = file.Name()
	}
	exit = execute(t.Context(), &commands{}, args, &cli.Console{Out: file, Err: file})
	written, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	return exit, string(written)
}

func TestABackupStaysIntactIfStdoutAndStderrBothGoToItsFile(t *testing.T) {
	serve(t)
	file, err := os.CreateTemp(t.TempDir(), "backup")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	execute(t.Context(), &commands{}, []string{"snapshot", "save", "-"}, &cli.Console{Out: file, Err: file})
	var stderr strings.Builder
	con := &cli.Console{Out: io.Discard, Err: &stderr}
	if exit := execute(t.Context(), &commands{}, []string{"snapshot", "verify", file.Name()}, con); exit != cli.ExitDone {
		t.Errorf("verifying a backup that was saved with 2>&1: exit status %d (%s), want 0", exit, &stderr)
	}
}

// The name of a job's log has been mistyped, as in holt snapshot save nightly --force >>nightly.
func TestABackupIsNotAppendedToAnEarlierOne(t *testing.T) {
	serve(t)
	t.Chdir(t.TempDir())
	succeed(t, "snapshot save nightly")
	file, err := os.OpenFile("nightly", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := os.Symlink("nightly", "latest"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"nightly", "latest"} {
		if exit := execute(t.Context(), &commands{}, []string{"snapshot", "save", name, "--force"}, &cli.Console{Out: file, Err: io.Discard}); exit != cli.ExitUsage {
			t.Errorf("snapshot save %s >>nightly: exit status %d, want %d", name, exit, cli.ExitUsage)
		}
	}
	succeed(t, "snapshot verify nightly")
}

// Data arguments are stored byte for byte, even if they are not UTF-8. Paths and JSON must be valid UTF-8.
func TestArgumentsAreBytes(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "set /app caf\xe9", at: "/app=caf\xe9"},
		{args: "create /new caf\xe9\xff", out: "/new\n", at: "/new=caf\xe9\xff"},
		{args: "get /caf\xe9", exit: cli.ExitUsage, err: "UTF-8"},
		{args: `txn [{"op":"set","path":"/app","data":"caf` + "\xe9" + `"}]`, exit: cli.ExitUsage, err: "UTF-8", at: "/app=one"},
		{args: "watch /app --once --timeout 0s --exec caf\xe9", exit: cli.ExitUsage, err: "--timeout"},
	})
}

// A background process that the command of holt watch --exec started can still write to standard output after holt
// watch has returned.
func TestABackgroundProcessOfExecKeepsItsOutput(t *testing.T) {
	tier.Slow(t)
	serve(t)
	dir := t.TempDir()
	out, err := os.Create(filepath.Join(dir, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	gate := filepath.Join(dir, "gate")
	if err := syscall.Mkfifo(gate, 0o600); err != nil {
		t.Fatal(err)
	}
	background := `(read line <` + gate + `; echo first; echo "$line"; echo done >` + gate + `) &`
	exit := execute(t.Context(), &commands{}, []string{"watch", "/app", "--once", "--since", "0", "--exec", background},
		&cli.Console{In: strings.NewReader(""), Out: out, Err: io.Discard})
	if exit != cli.ExitDone {
		t.Fatalf("holt watch: exit status %d, want 0", exit)
	}
	if err := os.WriteFile(gate, []byte("second\n"), 0); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(gate); err != nil || string(b) != "done\n" {
		t.Errorf("the background process reported %q, %v; want done", b, err)
	}
	if b, err := os.ReadFile(out.Name()); err != nil || string(b) != "first\nsecond\n" {
		t.Errorf("the background process printed %q, %v; want the lines first and second", b, err)
	}
}
