// Package znodecmd implements the subcommands that read and write znodes and their history.
package znodecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

type Get struct {
	cli.ClientFlags
	cli.ReadFlags
	cli.PastFlags
	cli.SessionFlags
	cli.DocumentFlags
	Wait time.Duration `placeholder:"TIME" help:"If the znode does not exist, wait this long for it before exiting with status 3."`
	Path string        `arg:"" help:"The znode, such as /app/config." completes:"znode" slash:"ok"`
}

// PrintsExactly reports whether the output is raw data.
func (cmd *Get) PrintsExactly() bool { return !cmd.JSON && !cmd.Document }

// Run prints the data.
func (cmd *Get) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	at, err := cmd.Moment()
	switch {
	case err != nil:
		return err
	case cmd.Wait < 0:
		return cli.Usagef("--wait cannot be negative")
	case cmd.Wait > 0 && at != "":
		return cli.Usagef("--wait cannot be used with --at")
	}
	if c, err = cmd.DocumentClient(c.At(at)); err != nil {
		return err
	}
	switch {
	case cmd.Document:
		return cmd.printDocument(ctx, con, c)
	case cmd.JSON:
		return cmd.printJSON(ctx, con, c)
	}
	deadline := time.Now().Add(cmd.Wait)
	z, err := c.Get(ctx, cmd.Path, cmd.Consistency)
	if cmd.keepsWaiting(err, deadline) {
		z, err = c.Await(ctx, cmd.Path, "", time.Until(deadline))
	}
	if err != nil {
		return err
	}
	_, err = con.Out.Write(z.Data)
	return err
}

// keepsWaiting reports whether a long poll follows a read that has ended with err. A poll outlasts a missing quorum, but it is
// local, so it cannot replace a linearizable read.
func (cmd *Get) keepsWaiting(err error, deadline time.Time) bool {
	outage := errors.Is(err, client.NoLeader) || errors.Is(err, client.Behind) || errors.Is(err, client.ShuttingDown)
	mayPass := errors.Is(err, client.NoNode) || outage && cmd.Consistency != client.Linearizable
	return mayPass && time.Now().Before(deadline)
}

func (cmd *Get) printDocument(ctx context.Context, con *cli.Console, c *client.Client) error {
	deadline := time.Now().Add(cmd.Wait)
	body, _, err := c.DocumentJSON(ctx, cmd.Path, cmd.Consistency)
	if cmd.keepsWaiting(err, deadline) {
		body, _, err = c.AwaitDocumentJSON(ctx, cmd.Path, "", time.Until(deadline))
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(con.Out, "%s\n", body)
	return err
}

func (cmd *Get) printJSON(ctx context.Context, con *cli.Console, c *client.Client) error {
	deadline := time.Now().Add(cmd.Wait)
	z, err := c.GetJSON(ctx, cmd.Path, cmd.Consistency)
	for cmd.keepsWaiting(err, deadline) {
		if _, err := c.Await(ctx, cmd.Path, "", time.Until(deadline)); err != nil {
			return err
		}
		z, err = c.GetJSON(ctx, cmd.Path, cmd.Consistency)
	}
	if err != nil {
		return err
	}
	return cli.WriteJSON(con.Out, z)
}
