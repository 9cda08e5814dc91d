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
	z, err := c.Get(ctx, cmd.Path, cmd.Consistency)
	if errors.Is(err, client.NoNode) && cmd.Wait > 0 {
		z, err = c.Await(ctx, cmd.Path, "", cmd.Wait)
	}
	if err != nil {
		return err
	}
	_, err = con.Out.Write(z.Data)
	return err
}

func (cmd *Get) printDocument(ctx context.Context, con *cli.Console, c *client.Client) error {
	body, _, err := c.DocumentJSON(ctx, cmd.Path, cmd.Consistency)
	if errors.Is(err, client.NoNode) && cmd.Wait > 0 {
		body, _, err = c.AwaitDocumentJSON(ctx, cmd.Path, "", cmd.Wait)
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
	for errors.Is(err, client.NoNode) && time.Now().Before(deadline) {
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
