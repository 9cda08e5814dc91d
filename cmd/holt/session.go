package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// Time limits for closing a session that a subcommand opened. closeWait applies after a normal exit or an interrupt.
// lostWait applies if the session is already lost, when the cluster is unlikely to respond.
const (
	closeWait = 5 * time.Second
	lostWait  = time.Second
)

// sessionFlags are the flags of subcommands that can act on behalf of a session.
type sessionFlags struct {
	Session string `env:"HOLT_SESSION" placeholder:"ID" help:"Act on behalf of this session and renew it. The request fails if the session has ended."`
}

// as returns a client that acts on behalf of the session, or c itself if no session was given.
func (f *sessionFlags) as(c *client.Client) *client.Client {
	if f.Session == "" {
		return c
	}
	return c.As(client.SessionID(f.Session))
}

type sessionCmd struct {
	Open      sessionOpenCmd      `cmd:"" exits:"5,6,7" help:"Open a session and print its secret ID."`
	Keepalive sessionKeepaliveCmd `cmd:"" help:"Renew sessions and print their remaining time."`
	Close     sessionCloseCmd     `cmd:"" exits:"5,6,7" help:"Close a session, given its secret ID."`
	Kill      sessionKillCmd      `cmd:"" exits:"5,6,7" help:"End any session by its public name, or all with an address or label."`
	Ls        sessionLsCmd        `cmd:"" help:"List all sessions."`
	Show      sessionShowCmd      `cmd:"" help:"Show a session without renewing it."`
}

type sessionOpenCmd struct {
	clientFlags
	keyFlags
	openFlags
	SessionTimeout time.Duration `placeholder:"TIME" help:"How long the session lasts without being renewed, such as 10s. The server sets the limits and the default of 30s."`
	Keep           bool          `help:"Renew the session until interrupted, then close it. Exit with status 7 if the session ends first."`
}

// Help returns the detailed description for --help.
func (*sessionOpenCmd) Help() string {
	return "Keep the ID secret: anyone who has it can act as the session."
}

// Run opens a session.
func (cmd *sessionOpenCmd) Run(ctx context.Context, con *console) error {
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	writer, err := cmd.keyed(c)
	if err != nil {
		return err
	}
	s, err := cmd.openSession(ctx, writer, cmd.SessionTimeout)
	if err != nil {
		return cmd.advise(err)
	}
	if cmd.JSON {
		err = writeJSON(con.out, wire.SessionOpened{ID: string(s.ID), Owner: s.Owner, TimeoutMs: s.Timeout.Milliseconds()})
	} else {
		_, err = fmt.Fprintln(con.out, string(s.ID))
	}
	if err == nil {
		err = con.flush()
	}
	if err == nil && !cmd.Keep {
		s.Leave()
		return nil
	}
	return hold(ctx, s, err)
}

// openFlags are the flags of subcommands that open a session.
type openFlags struct {
	SessionName string `placeholder:"NAME" help:"A label for the session, shown in session lists and lock queues."`
}

func (f *openFlags) openSession(ctx context.Context, c *client.Client, timeout time.Duration) (*client.Session, error) {
	if timeout < 0 {
		return nil, usagef("--session-timeout must be positive")
	}
	return c.OpenNamedSession(ctx, f.SessionName, timeout)
}

// hold keeps a session alive until ctx is cancelled and then closes it. If err is not nil, it closes the session
// immediately and returns err. An interrupt is not an error.
func hold(ctx context.Context, s *client.Session, err error) error {
	wait := closeWait
	if err == nil {
		select {
		case <-ctx.Done():
		case <-s.Lost():
			err, wait = s.Err(), lostWait
		}
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait)
	defer cancel()
	if cerr := s.Close(closing); err == nil {
		err = cerr
	}
	return err
}

type sessionKeepaliveCmd struct {
	clientFlags
	IDs []string `arg:"" optional:"" name:"id" env:"HOLT_SESSION" help:"The IDs of the sessions."`
}

// Run renews the sessions in one request.
func (cmd *sessionKeepaliveCmd) Run(ctx context.Context, con *console) error {
	if len(cmd.IDs) == 0 {
		return usagef("no session given; pass its ID or set HOLT_SESSION")
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	ids := make([]client.SessionID, len(cmd.IDs))
	for i, id := range cmd.IDs {
		ids[i] = client.SessionID(id)
	}
	all, err := c.Keepalive(ctx, ids...)
	if err != nil {
		return err
	}
	for _, r := range all {
		if r.Err != nil && err == nil {
			err = r.Err
		}
		if perr := cmd.print(con, r); perr != nil {
			return perr
		}
	}
	return err
}

func (cmd *sessionKeepaliveCmd) print(con *console, r client.Renewal) error {
	switch {
	case cmd.JSON:
		out := wire.KeepaliveResult{ID: string(r.ID)}
		if r.Err == nil {
			out.Kept = &wire.Kept{TimeoutMs: r.Timeout.Milliseconds(), ExpiresInMs: r.ExpiresIn.Milliseconds(), NextKeepaliveMs: r.Next.Milliseconds()}
		} else {
			p := problemOf(r.Err)
			out.Code, out.Reason = p.Code, p.Reason
		}
		return writeJSON(con.out, out)
	case r.Err != nil:
		_, err := fmt.Fprintln(con.out, "over:", problemOf(r.Err).Reason)
		return err
	}
	_, err := fmt.Fprintf(con.out, "expires in %v, renew in %v\n", r.ExpiresIn, r.Next)
	return err
}

type sessionCloseCmd struct {
	clientFlags
	ID string `arg:"" optional:"" env:"HOLT_SESSION" help:"The ID of the session. Its ephemeral znodes and watches are deleted immediately."`
}

// Run closes the session.
func (cmd *sessionCloseCmd) Run(ctx context.Context) error {
	switch {
	case cmd.ID == "":
		return usagef("no session given; pass its ID or set HOLT_SESSION")
	case isOwner(cmd.ID):
		return usagef("%s is a public name, not a session ID; use 'holt session kill' to end a session by name", cmd.ID)
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return c.CloseSession(ctx, client.SessionID(cmd.ID))
}

// isOwner reports whether s has the form of a session's public name, such as s17.
func isOwner(s string) bool {
	digits, ok := strings.CutPrefix(s, "s")
	return ok && digits != "" && strings.Trim(digits, "0123456789") == ""
}
