package znodecmd

import (
	"context"
	"errors"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type Create struct {
	cli.ClientFlags
	cli.ACLFlags
	cli.SessionFlags
	cli.OpenFlags
	cli.KeyFlags
	Path           string         `arg:"" help:"The znode to create. With --sequential, the prefix of its path, such as /queue/job-." completes:"znode"`
	Data           string         `arg:"" optional:"" empty:"ok" help:"The data (default: empty). Use - for standard input, @FILE for a file, and @@x for the text @x."`
	Sequential     bool           `short:"s" help:"Append an increasing sequence number to the path."`
	Ephemeral      bool           `short:"e" xor:"mode" help:"Delete the znode when the session ends. Without --session, holt opens a session and keeps running."`
	Mode           client.Mode    `xor:"mode" placeholder:"MODE" help:"One of persistent (the default), container (deleted some time after its last child is deleted) and persistent_with_ttl (see --ttl)."`
	TTL            *time.Duration `name:"ttl" placeholder:"TIME" help:"Delete the znode when its data has not been set for this long and it has no children. Implies --mode persistent_with_ttl."`
	Parents        bool           `help:"Create missing parents as persistent znodes."`
	SessionTimeout time.Duration  `placeholder:"TIME" help:"Timeout of the session that --ephemeral opens, which is how long the znode survives if holt is killed (default 30s)."`
}

// Help returns the detailed description for --help.
func (cmd *Create) Help() string {
	return `With --ephemeral and no --session, holt opens a session, creates the znode, prints its path and keeps running to renew
the session. When interrupted, it closes the session, which deletes the znode, and exits with status 0. If the session
ends earlier, or cannot be renewed within its timeout, holt exits with status 7. The znode has then been deleted or
soon will be.`
}

// Run creates the znode and prints its path.
func (cmd *Create) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if err := cmd.check(); err != nil {
		return err
	}
	data, err := cli.DataOf(cmd.Data, con)
	if err != nil {
		return err
	}
	if !cmd.Ephemeral || cmd.Session != "" {
		return cmd.Advise(cmd.create(ctx, cmd.Keyed(c), con, data))
	}
	s, err := cmd.OpenSession(ctx, c, cmd.SessionTimeout)
	if err != nil {
		return err
	}
	return cli.HoldSession(ctx, s, cmd.create(ctx, s.Client(), con, data))
}

func (cmd *Create) check() error {
	own := cmd.Ephemeral && cmd.Session == ""
	timed := cmd.Mode == client.PersistentWithTTL
	switch {
	case cmd.Mode != "" && cmd.Mode != client.Persistent && cmd.Mode != client.Container && !timed:
		return cli.Usagef("--mode must be persistent, container or persistent_with_ttl, not %s; for other modes use --sequential and --ephemeral", cmd.Mode)
	case cmd.SessionTimeout != 0 && !own:
		return cli.Usagef("--session-timeout applies only to --ephemeral without --session or HOLT_SESSION")
	case cmd.ChosenName() != "" && !own:
		return cli.Usagef("--session-name applies only to --ephemeral without --session or HOLT_SESSION")
	case cmd.IdempotencyKey != "" && own:
		return cli.Usagef("--idempotency-key with --ephemeral requires --session or HOLT_SESSION, because a retry would otherwise open a different session")
	case cmd.TTL != nil && (*cmd.TTL <= 0 || *cmd.TTL%time.Millisecond != 0):
		return cli.Usagef("--ttl must be a positive duration such as 10m, in whole milliseconds")
	case timed && cmd.TTL == nil:
		return cli.Usagef("--mode persistent_with_ttl requires --ttl")
	case cmd.TTL != nil && (cmd.Ephemeral || cmd.Mode != "" && !timed):
		return cli.Usagef("--ttl applies only to --mode persistent_with_ttl")
	case cmd.Sequential && cmd.Mode == client.Container:
		return cli.Usagef("a container znode cannot be sequential")
	}
	return nil
}

// create creates the znode through c and prints its path.
func (cmd *Create) create(ctx context.Context, c *client.Client, con *cli.Console, data []byte) error {
	how := client.Making{Mode: cmd.mode(), Parents: cmd.Parents, ACL: string(cmd.ACL)}
	if cmd.TTL != nil {
		how.TTL = *cmd.TTL
	}
	w, err := c.CreateAs(ctx, cmd.Path, data, how)
	switch {
	case errors.Is(err, client.NodeExists) && (how.Mode != client.Persistent || cmd.Mode != ""):
		return cli.WithAdvice(err, "if 'holt stat' shows that another session owns it, wait until that session ends; "+
			"otherwise it keeps its mode and TTL until you delete and create it in one 'holt txn'")
	case err != nil:
		return cli.SuggestParents(err)
	}
	if err := con.Report(wire.Written{Path: w.Path, Stat: w.Stat}, "%s\n", w.Path); err != nil {
		return err
	}
	return con.Flush()
}

func (cmd *Create) mode() client.Mode {
	switch {
	case cmd.Ephemeral && cmd.Sequential:
		return client.EphemeralSequential
	case cmd.Ephemeral:
		return client.Ephemeral
	case cmd.TTL != nil && cmd.Sequential:
		return client.PersistentSequentialWithTTL
	case cmd.TTL != nil:
		return client.PersistentWithTTL
	case cmd.Mode == client.Container:
		return client.Container
	case cmd.Sequential:
		return client.PersistentSequential
	}
	return client.Persistent
}
