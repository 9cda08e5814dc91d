//go:build !windows

// Package membercmd implements the subcommands that run a member or repair its data directory.
package membercmd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/internal/member"
	"holt/raftfsm/guard"
)

// Serve is holt serve.
type Serve struct {
	member.Config `embed:""`
}

// Help returns the detailed description for --help.
func (Serve) Help() string {
	return `Every flag has a matching environment variable; for example, HOLT_HTTP_ADDR sets --http-addr. Flags take precedence.
An empty variable counts as unset, and a misspelled one is an error. With no settings, holt runs a durable single-member
cluster that is reachable only from this machine.`
}

// Run serves until the process receives a signal or the disk fails.
func (s *Serve) Run(parsed *kong.Context, version cli.Version, con *cli.Console) error {
	given := make(map[string]bool)
	for _, f := range parsed.Flags() {
		given[f.Name] = f.Set
	}
	cfg, err := member.Load(s.Config, func(flag string) bool { return given[flag] })
	if err != nil {
		return err
	}
	guard.RestrictUmask(cfg.DataDir)
	con.Err = timedWriter{con.Err}
	log := cli.EscapeControls(os.Stderr)
	err = member.Run(cfg, member.Process{Version: string(version), Log: log, CheckLog: checkInChild, Fatal: func(why error) {
		fmt.Fprintln(con.Err, cli.FormatError("serve", why))
		if member.KindOf(why) == member.Misconfigured { // The data directory is intact.
			os.Exit(cli.ExitUsage)
		}
		os.Exit(cli.ExitUnusable)
	}})
	return withOwnerAdvice(cfg.DataDir, err)
}

// lastMessageTime limits the wait for standard error to accept the error with which a member exits.
const lastMessageTime = time.Second

// timedWriter abandons a write after lastMessageTime, so that a blocked standard error cannot keep a failed member alive.
type timedWriter struct{ out io.Writer }

func (w timedWriter) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	done := make(chan error, 1)
	go func() {
		_, err := w.out.Write(b)
		done <- err
	}()
	select {
	case err := <-done:
		return len(b), err
	case <-time.After(lastMessageTime):
		return 0, os.ErrDeadlineExceeded
	}
}
