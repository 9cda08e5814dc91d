package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"holt/cmd/holt/complete"
	"holt/cmd/holt/prompt"
)

type shellCmd struct {
	Endpoints    []string `placeholder:"URL" help:"Members to ask, for all commands; as HOLT_ENDPOINTS."`
	User         string   `placeholder:"NAME" help:"Who asks, for all commands; as HOLT_USER."`
	PasswordFile string   `placeholder:"FILE" completes:"file" help:"File with the password of --user, for all commands; as HOLT_PASSWORD_FILE."`
	History      string   `default:"~/.holt_history" placeholder:"FILE" completes:"file" help:"Where lines are kept (default ~/.holt_history). Those that begin with a space are not."`
}

// Help returns the detailed description for --help.
func (*shellCmd) Help() string {
	return `Each line is a command of holt without its first word, such as ls /app, with quotes as in a shell. Tab completes commands, flags and
paths of znodes; the arrows bring back earlier lines. Ctrl-C ends the command that runs, exit or Ctrl-D the shell.

Where standard input is no terminal its lines are run in turn, and the exit code is that of the last.`
}

// Run runs lines until there are no more.
func (cmd *shellCmd) Run(ctx context.Context, con *console) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt) // between two commands it means nothing
	defer signal.Stop(interrupts)
	for name, value := range map[string]string{
		"HOLT_ENDPOINTS": strings.Join(cmd.Endpoints, ","), "HOLT_USER": cmd.User, "HOLT_PASSWORD_FILE": cmd.PasswordFile,
	} {
		if value != "" {
			os.Setenv(name, value)
		}
	}
	if in, ok := con.in.(*os.File); ok && prompt.Usable(in) {
		p := prompt.New(in, os.Stdout, "holt> ", cmd.History, func(line string) []string { return candidates(ctx, line) })
		return runLines(ctx, con, p.Read)
	}
	in := bufio.NewScanner(con.in)
	in.Buffer(nil, maxInput)
	return runLines(ctx, con, func(context.Context) (string, error) {
		if !in.Scan() {
			return "", errors.Join(in.Err(), io.EOF)
		}
		return in.Text(), nil
	})
}

// runLines runs one line after the other. The error is the exit code of the last.
func runLines(ctx context.Context, con *console, next func(context.Context) (string, error)) error {
	code := exitDone
	for {
		line, err := next(ctx)
		words, _ := complete.SplitBash(strings.TrimSpace(line) + " ")
		words = words[:len(words)-1]
		switch {
		case errors.Is(err, io.EOF), err == nil && len(words) == 1 && (words[0] == "exit" || words[0] == "quit"):
			if code != exitDone {
				return childStatus(code)
			}
			return nil
		case err != nil:
			return err
		case len(words) == 0 || words[0][0] == '#':
			continue
		case words[0] == "help":
			words = []string{"--help"}
		case words[0] == "holt":
			words = words[1:]
		}
		code = runLine(ctx, con, words)
	}
}

// runLine runs a command, which an interrupt ends.
func runLine(ctx context.Context, con *console, words []string) int {
	if words[0] == "shell" {
		fmt.Fprintln(con.err, "holt shell: this is one")
		return exitUsage
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	own := *con
	own.out = con.handed()
	return execute(ctx, &cli{}, words, &own)
}

// candidates are what the last word of a line may become, as the scripts of other shells learn it.
func candidates(ctx context.Context, line string) (all []string) {
	words, _ := complete.SplitBash(line)
	var out bytes.Buffer
	execute(ctx, &cli{}, append([]string{"complete", "zsh", "--"}, words...), &console{in: strings.NewReader(""), out: &out, err: io.Discard})
	for found := range strings.Lines(out.String()) {
		if word, _, ok := strings.Cut(found, "\t"); ok {
			all = append(all, word)
		}
	}
	return all
}
