//go:build !windows

package runcmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

type Elect struct {
	cli.ClientFlags
	cli.ACLFlags
	runFlags
	Wait    *time.Duration `placeholder:"TIME" help:"How long to wait to be elected; 0s does not wait. By default there is no limit."`
	Observe bool           `help:"Print each leader's data on a line, or an empty line while there is no leader. Do not run a command."`
	Data    string         `placeholder:"TEXT" empty:"ok" help:"Text that describes this candidate to others, such as its address."`
	Path    string         `arg:"" help:"The znode of the election. It does not have to exist." completes:"znode"`
	Command cli.Program    `arg:"" optional:"" name:"cmd" help:"The command to run while this candidate is the leader, after --."`
}

// Help returns the detailed help text.
func (cmd *Elect) Help() string {
	return `Waits until this candidate is the leader, then runs CMD. When CMD exits, the next candidate becomes the leader.
HOLT_FENCING_TOKEN holds a number that is greater than that of every earlier leader.
` + runHelp
}

// Run takes part in the election, or observes it.
func (cmd *Elect) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if cmd.Observe {
		return cmd.observe(ctx, con, c)
	}
	if len(cmd.Command) == 0 {
		return cli.ErrNoProgram
	}
	lock := Lock{ACLFlags: cmd.ACLFlags, Wait: cmd.Wait, Data: cmd.Data, Path: cmd.Path}
	lead := func(ctx context.Context, c *client.Client, s *client.Session) (*lease, error) {
		l, err := lock.acquire(ctx, c, s)
		if err != nil {
			return nil, err
		}
		l.options = append(l.options, asService)
		return l, nil
	}
	return cmd.runWithLease(ctx, con, &cmd.ClientFlags, cmd.Command, leaseRequest{acquire: lead, wait: cmd.Wait, retry: true})
}

// observe prints each leader until it is interrupted.
func (cmd *Elect) observe(ctx context.Context, con *cli.Console, c *client.Client) error {
	if len(cmd.Command) > 0 || cmd.Data != "" || cmd.ACL != "" || cmd.Wait != nil {
		return cli.Usagef("--observe cannot be used with a command or --data, --acl or --wait")
	}
	defer propagateCtrlCInScript(ctx)
	for leader, err := range c.Leaders(ctx, cli.TrimSlash(cmd.Path)) {
		switch {
		case errors.Is(err, context.Canceled):
			return nil // interrupted
		case err != nil:
			return err
		}
		result := map[string]any{"path": leader.Path, "data": string(leader.Data), "fencing_token": leader.Token}
		if err := cmp.Or(con.Report(result, "%s\n", cli.OneLine(string(leader.Data))), con.Flush()); err != nil {
			return err
		}
	}
	return nil
}
