package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
)

// Time limits for closing a session that a subcommand opened. closeWait applies after a normal exit or an interrupt.
// lostWait applies if the session is already lost, when the cluster is unlikely to respond.
const (
	closeWait = 5 * time.Second
	lostWait  = time.Second
)

// SessionFlags tie all clients of a subcommand to a session, such as that of an enclosing holt lock. Every subcommand
// that writes embeds them next to ClientFlags, unless it only manages sessions or holds a lease through its own.
type SessionFlags struct {
	Session string `env:"HOLT_SESSION" placeholder:"ID" help:"Act on behalf of this session and renew it. The request fails if the session has ended."`
}

func (f *SessionFlags) sessionFlags() *SessionFlags { return f }

// OpenFlags are the flags of subcommands that open a session.
type OpenFlags struct {
	SessionName *string `placeholder:"NAME" empty:"ok" help:"A label for the session, shown in session lists and lock queues. A session that runs a program defaults to HOST:PID PROGRAM."`

	defaultName string // applies unless the flag is given, even with an empty value
}

// maxHostBytes limits the host in a session's default name, which leaves room for the process ID and the program.
const maxHostBytes = 64

// ChosenName returns the value of --session-name, or "" if the flag is absent.
func (f *OpenFlags) ChosenName() string {
	if f.SessionName == nil {
		return ""
	}
	return *f.SessionName
}

// NameAfter sets the default name of the sessions that are opened to run a command.
func (f *OpenFlags) NameAfter(command []string) {
	host, _ := os.Hostname() // The name is only for display.
	f.defaultName = defaultSessionName(host, os.Getpid(), command)
}

// defaultSessionName returns a valid session name such as "web-1:4711 backup.sh". Other clients can read it, so it omits
// the arguments. It also omits a program that does not exist, which may be a whole command line that was quoted by mistake.
func defaultSessionName(host string, pid int, command []string) string {
	name := fmt.Sprintf("%s:%d", printablePrefix(host, maxHostBytes), pid)
	if len(command) > 0 {
		if _, err := exec.LookPath(command[0]); err == nil {
			name += " " + filepath.Base(command[0])
		}
	}
	return printablePrefix(name, znode.MaxSessionNameBytes)
}

// printablePrefix returns up to limit bytes of text as valid UTF-8, without the characters that are not printable.
func printablePrefix(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, text)
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// OpenSession opens a session with the chosen or the default name.
func (f *OpenFlags) OpenSession(ctx context.Context, c *client.Client, timeout time.Duration) (*client.Session, error) {
	if timeout < 0 {
		return nil, Usagef("--session-timeout must be positive")
	}
	if f.SessionName != nil || f.defaultName == "" {
		return c.OpenNamedSession(ctx, f.ChosenName(), timeout)
	}
	return c.OpenNamedSession(ctx, f.defaultName, timeout)
}

// HoldSession keeps a session alive until ctx is cancelled and then closes it. If err is not nil, it closes the session
// immediately and returns err. An interrupt is not an error.
func HoldSession(ctx context.Context, s *client.Session, err error) error {
	if err == nil {
		select {
		case <-ctx.Done():
		case <-s.Lost():
			err = s.Err()
		}
	}
	return cmp.Or(err, CloseSession(ctx, s))
}

// CloseSession closes a session even if ctx is done.
func CloseSession(ctx context.Context, s *client.Session) error {
	wait := closeWait
	if s.Err() != nil {
		wait = lostWait
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait)
	defer cancel()
	return s.Close(ctx)
}
