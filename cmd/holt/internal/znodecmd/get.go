// Package znodecmd implements the subcommands that read and write znodes and their history.
package znodecmd

import (
	"context"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

type Get struct {
	cli.ClientFlags
	cli.ReadFlags
	cli.PastFlags
	cli.SessionFlags
	Path string `arg:"" help:"The znode, such as /app/config." completes:"znode" slash:"ok"`
}

// Run prints the data.
func (cmd *Get) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	at, err := cmd.Moment()
	if err != nil {
		return err
	}
	if cmd.JSON {
		z, err := c.At(at).GetJSON(ctx, cmd.Path, cmd.Consistency)
		if err != nil {
			return err
		}
		return cli.WriteJSON(con.Out, z)
	}
	z, err := c.At(at).Get(ctx, cmd.Path, cmd.Consistency)
	if err != nil {
		return err
	}
	_, err = con.Out.Write(z.Data)
	return err
}
