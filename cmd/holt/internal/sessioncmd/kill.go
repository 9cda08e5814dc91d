package sessioncmd

import (
	"context"
	"errors"
	"fmt"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/plural"
)

type sessionKillCmd struct {
	cli.ClientFlags
	Owner string `arg:"" optional:"" help:"The session's public name, such as s17. This is the ephemeral_owner of its znodes."`
	From  string `placeholder:"ADDRESS" help:"End all sessions that were opened from this IP address or CIDR range."`
	Name  string `placeholder:"NAME" help:"End all sessions with exactly this label, as given with --session-name."`
	Of    string `placeholder:"USER" help:"End all sessions of this user."`
}

// Help returns the detailed description for --help.
func (*sessionKillCmd) Help() string {
	return "A session must match all of --from, --name and --of that are given. 'holt session ls -l' shows the addresses, labels and users."
}

// Run ends the session or the matching sessions.
func (cmd *sessionKillCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	filter, err := cmd.filter()
	if err != nil {
		return err
	}
	if cmd.Owner != "" {
		err := c.KillSession(ctx, cmd.Owner)
		if errors.Is(err, client.SessionExpired) {
			return cli.WithAdvice(err, "run 'holt session ls' to list the live sessions")
		}
		return err
	}
	killed, err := c.KillSessions(ctx, filter)
	switch {
	case err != nil && killed > 0:
		return fmt.Errorf("after killing %s: %w", plural.Count(killed, "session"), err)
	case err != nil:
		return err
	}
	return con.Report(wire.SessionsKilled{Killed: killed}, "sessions killed: %d\n", killed)
}

// filter validates the arguments and returns the filter, which is zero if a public name was given.
func (cmd *sessionKillCmd) filter() (f client.SessionFilter, err error) {
	f = client.SessionFilter{From: cmd.From, Name: cmd.Name, User: cmd.Of}
	switch bulk := f != (client.SessionFilter{}); {
	case bulk && cmd.Owner != "":
		return f, cli.Usagef("pass either a session's public name or --from, --name and --of, not both")
	case !bulk && cmd.Owner == "":
		return f, cli.Usagef("no session given; pass its public name, --from, --name or --of")
	case !bulk && !isOwner(cmd.Owner):
		return f, cli.Usagef("expected a session's public name, such as s17; use 'holt session close' to end a session by ID")
	}
	return f, nil
}
