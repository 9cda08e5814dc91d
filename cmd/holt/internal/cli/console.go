// Package cli holds what the subcommands of holt share: the console, the flags that connect to a cluster, and the mapping
// from errors to messages and exit statuses. Each group of subcommands imports it, and no group imports another.
package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"golang.org/x/term"

	"holt/internal/base/atomicfile"
	"holt/raftfsm/acl"
)

// Colour is the ANSI code of a text colour.
type Colour string

const (
	Red    Colour = "31"
	Green  Colour = "32"
	Yellow Colour = "33"
)

// wantsColours reports whether standard output should be coloured. It honours the NO_COLOR convention.
func wantsColours() bool {
	return isTerminal(os.Stdout) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// Painted returns line in the given colour, or unchanged if the console does not use colours.
func (con *Console) Painted(c Colour, line string) string {
	if !con.Colours {
		return line
	}
	return "\x1b[" + string(c) + "m" + line + "\x1b[m"
}

// Flush writes any buffered output.
func (con *Console) Flush() error {
	if b, ok := con.Out.(*bufio.Writer); ok {
		if err := b.Flush(); err != nil {
			return fmt.Errorf("writing the result: %w", err)
		}
	}
	return nil
}

// warn prints a warning, except with --json, where standard error carries only problem documents.
func (con *Console) warn(text string) {
	if !con.json {
		fmt.Fprintln(con.Err, "holt: warning: "+text)
	}
}

// Stdio is the file name that means standard input or standard output.
const Stdio = "-"

// IsStdout reports whether file is Stdio, or a name such as /dev/stdout for the pipe, socket or file that is standard output.
// Opening that name would fail for a socket and for a pipe of another user, and replacing it would destroy a log.
func (con *Console) IsStdout(file string) bool {
	if file == Stdio {
		return true
	}
	named, err := os.Stat(file)
	return err == nil && con.writesTo(named)
}

// MergesStreams reports whether standard error goes to the same pipe, socket or file as standard output, as after 2>&1.
func (con *Console) MergesStreams() bool {
	stderr, ok := con.Err.(*os.File)
	if !ok {
		return false
	}
	info, err := stderr.Stat()
	return err == nil && con.writesTo(info)
}

// writesTo reports whether standard output is the given pipe, socket or file.
func (con *Console) writesTo(info os.FileInfo) bool {
	out, ok := con.under.(*os.File)
	if !ok || info.Mode()&os.ModeDevice != 0 {
		return false
	}
	own, err := out.Stat()
	return err == nil && os.SameFile(info, own)
}

// Save calls write to produce a file atomically, or to write to standard output, and shows the progress.
func (con *Console) Save(subcommand, file string, write func(io.Writer) error) error {
	toStdout := con.IsStdout(file)
	shown := con.Progress(subcommand, toStdout)
	defer shown.End()
	counted := func(w io.Writer) error { return write(io.MultiWriter(w, shown)) }
	if toStdout {
		return errors.Join(counted(con.Out), con.Flush())
	}
	return atomicfile.Write(file, counted)
}

// ChildOutput returns the standard output to give to a child process. It is the underlying file if there is one, because a
// pipe would close when holt exits and the child may outlive holt.
func (con *Console) ChildOutput() io.Writer {
	if f, ok := con.under.(*os.File); ok {
		return f
	}
	return con.Unbuffered()
}

// Version is the version of this program. A subcommand that needs it takes it as a parameter of Run.
type Version string

// Unbuffered returns standard output as a writer that flushes after every write.
func (con *Console) Unbuffered() io.Writer { return flushed{con} }

// Console holds the standard streams of a subcommand.
type Console struct {
	In   io.Reader // for child processes; a subcommand reads from Input
	Out  io.Writer
	Err  io.Writer
	json bool // errors are written as JSON (--json)

	Terminal bool // err is a terminal
	Colours  bool // out is a terminal that shows colours
	InShell  bool // the input holds the commands of holt shell

	under io.Writer       // the unbuffered writer underneath out
	done  <-chan struct{} // closed when the subcommand is interrupted
}

// OSConsole returns the standard streams of the process.
func OSConsole() *Console {
	return &Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Terminal: isTerminal(os.Stderr), Colours: wantsColours()}
}

// Execute calls subcommand with a console whose output is buffered, reports the error under the name that it returns, and
// returns the exit status. args decides the format of an error that occurs before the flags have been parsed.
func (con *Console) Execute(ctx context.Context, args []string, subcommand func(*Console) (name string, err error)) int {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	out := bufio.NewWriterSize(con.Out, pipeBytes)
	if f, ok := mayBlock(con.Out); ok {
		out.Reset(interruptibleOutput{f, ctx.Done()})
	}
	own := *con
	own.Out = out
	own.under = con.Out
	own.json = slices.Contains(args, "--json")
	own.done = ctx.Done()
	defer own.awaitMessages()
	name, err := subcommand(&own)
	if ferr := out.Flush(); err == nil && ferr != nil {
		err = fmt.Errorf("writing the result: %w", ferr)
	}
	if err == nil {
		return ExitDone
	}
	if errors.Is(err, ErrDifferent) {
		return ExitFailed // the differences have been printed
	}
	if status, ok := errors.AsType[ChildStatus](err); ok {
		return int(status)
	}
	own.PrintError(name, err)
	if errors.As(err, new(DiffError)) {
		return ExitUsage // as in diff(1), status 1 is reserved for trees that differ
	}
	return ExitCode(err)
}

// PrintError writes err to standard error as a line of text, or with --json as a problem document.
func (con *Console) PrintError(subcommand string, err error) {
	// Errors quote their arguments, and a token is easily given in place of a path or the name of its file.
	if con.json {
		p := ProblemOf(err)
		p.Detail, p.Path = acl.MaskTokens(p.Detail), acl.MaskTokens(p.Path)
		_ = WriteJSON(con.Err, p)
	} else {
		fmt.Fprintln(con.Err, acl.MaskTokens(FormatError(subcommand, err)))
	}
}

// SavesToTerminal reports whether Save would write the named file to a terminal. Other devices, such as /dev/null, do
// not count.
func (con *Console) SavesToTerminal(file string) bool {
	if file == Stdio {
		f, ok := con.under.(*os.File)
		return ok && term.IsTerminal(int(f.Fd()))
	}
	if info, err := os.Stat(file); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	f, err := os.OpenFile(file, os.O_WRONLY|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false // Save reports the error.
	}
	defer f.Close()
	return term.IsTerminal(int(f.Fd()))
}

// ReadsTerminal reports whether standard input is a terminal.
func (con *Console) ReadsTerminal() bool { return isTerminal(con.In) }

// isTerminal reports whether stream is a character device, which is taken to mean a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// StopSignals returns the signals that stop a client subcommand gracefully. SIGHUP is one of them unless the process was
// started with SIGHUP ignored, as nohup does.
func StopSignals() []os.Signal {
	all := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}

// flushed writes to the console's output and flushes after every write.
type flushed struct{ con *Console }

func (f flushed) Write(p []byte) (int, error) {
	n, err := f.con.Out.Write(p)
	return n, errors.Join(err, f.con.Flush())
}
