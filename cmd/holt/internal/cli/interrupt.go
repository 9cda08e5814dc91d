package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"golang.org/x/term"
)

const (
	// outputGrace is how long an interrupted subcommand waits for a reader that has stopped reading its output.
	outputGrace = 2 * time.Second
	// pipeBytes is the usual capacity of a pipe.
	pipeBytes = 64 << 10
)

// receivedKey is the context key of a channel that keeps the first signal that NotifyContext has received.
type receivedKey struct{}

// NotifyContext is like signal.NotifyContext, but its context also supports Signalled.
func NotifyContext(parent context.Context, signals ...os.Signal) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(parent, signals...)
	received := make(chan os.Signal, 1)
	signal.Notify(received, signals...)
	return context.WithValue(ctx, receivedKey{}, received), func() {
		signal.Stop(received)
		stop()
	}
}

// Signalled reports whether this process has been sent one of the signals of NotifyContext, even if that signal has not
// cancelled ctx yet.
func Signalled(ctx context.Context) bool {
	FlushSignals()
	received, _ := ctx.Value(receivedKey{}).(chan os.Signal)
	return len(received) > 0
}

// Interruptibly returns the result of read, which may wait for a terminal or a pipe or parse for a long time, unless the
// subcommand is interrupted. read is then abandoned, so it must not write files or output.
func Interruptibly[T any](con *Console, read func() (T, error)) (T, error) {
	return awaitCall(con.done, 0, read)
}

// awaitCall returns the result of call, which may block in a system call that signals do not end. If done is closed,
// it waits for at most grace, and then abandons the call.
func awaitCall[T any](done <-chan struct{}, grace time.Duration, call func() (T, error)) (none T, _ error) {
	var result T
	returned := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		returned <- err
	}()
	var expired <-chan time.Time
	for {
		select {
		case err := <-returned:
			return result, err
		case <-done:
			done = nil
			expired = time.After(grace)
		case <-expired:
			return none, context.Canceled
		}
	}
}

// mayBlock returns stream as a file, and reports whether it can block indefinitely, as pipes and terminals do.
func mayBlock(stream any) (*os.File, bool) {
	f, ok := stream.(*os.File)
	if !ok {
		return nil, false
	}
	info, err := f.Stat()
	return f, err == nil && !info.Mode().IsRegular()
}

// interruptibleOutput is a pipe or a terminal that cannot keep an interrupted subcommand from exiting.
type interruptibleOutput struct {
	file *os.File
	done <-chan struct{}
}

func (o interruptibleOutput) Write(p []byte) (int, error) {
	return awaitCall(o.done, outputGrace, func() (int, error) { return o.file.Write(p) })
}

// Input returns standard input as a reader that fails with context.Canceled once ctx is cancelled.
func (con *Console) Input(ctx context.Context) io.Reader { return con.input(ctx.Done()) }

func (con *Console) input(done <-chan struct{}) io.Reader {
	switch f, blocks := mayBlock(con.In); {
	case blocks:
		return con.newInput(f, done)
	case f != nil:
		return regularInput{f, done}
	}
	return con.In
}

// regularInput is a regular file whose reads fail after an interrupt, which ends any parser that reads it piece by piece.
type regularInput struct {
	file *os.File
	done <-chan struct{}
}

func (in regularInput) Read(p []byte) (int, error) {
	if isClosed(in.done) {
		return 0, context.Canceled
	}
	return in.file.Read(p)
}

func (in regularInput) Close() error { return in.file.Close() }

// Open is like os.Open, but an interrupt ends the reading, and the wait for a file such as /dev/stdin or a named pipe.
func (con *Console) Open(name string) (io.ReadCloser, error) {
	if info, err := os.Stat(name); err != nil || info.Mode().IsRegular() {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		return regularInput{f, con.done}, nil
	}
	f, err := Interruptibly(con, func() (*os.File, error) { return os.Open(name) })
	if err != nil {
		return nil, err
	}
	return con.newInput(f, con.done), nil
}

// interruptibleInput reads from a pipe or a terminal. It never reads ahead, so the rest is left for other readers.
type interruptibleInput struct {
	file     *os.File
	done     <-chan struct{}
	signals  chan os.Signal // receives a signal before done is closed
	terminal bool
	buffer   []byte // an abandoned read must not write to the caller's buffer
	err      error  // the error that ended the input
}

func (con *Console) newInput(f *os.File, done <-chan struct{}) *interruptibleInput {
	in := &interruptibleInput{file: f, done: done, terminal: term.IsTerminal(int(f.Fd())), buffer: make([]byte, pipeBytes)}
	in.signals = make(chan os.Signal, 1)
	signal.Notify(in.signals, StopSignals()...)
	if in.terminal && (con.Terminal || !con.json) {
		fmt.Fprintf(con.Err, "holt: reading standard input from the terminal; press %s to finish, or Ctrl-C to cancel\n", endOfInputKey)
	}
	return in
}

func (in *interruptibleInput) Read(p []byte) (n int, _ error) {
	if in.err == nil {
		n, in.err = in.read(in.buffer[:min(len(p), len(in.buffer))])
	}
	return copy(p, in.buffer[:n]), in.err
}

func (in *interruptibleInput) read(p []byte) (int, error) {
	n, err := awaitCall(in.done, 0, func() (int, error) {
		// An abandoned read of the terminal would take the next line away from holt shell.
		for in.terminal && !isClosed(in.done) && !awaitInput(in.file) {
		}
		if isClosed(in.done) {
			return 0, context.Canceled
		}
		return in.file.Read(p)
	})
	if err == nil {
		return n, nil
	}
	// Ctrl-C also kills the producer of a pipe, and the end of its output can overtake the signal. The truncated input
	// must not pass for complete.
	FlushSignals()
	signal.Stop(in.signals) // It waits for the signals that are being delivered.
	if len(in.signals) > 0 || isClosed(in.done) {
		return 0, context.Canceled
	}
	return n, err
}

func (in *interruptibleInput) Close() error {
	signal.Stop(in.signals)
	return in.file.Close()
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
