package sessioncmd

import (
	"cmp"
	"context"
	"fmt"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type sessionLsCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Of          string `placeholder:"USER" help:"List only the sessions of this user."`
	Long        bool   `short:"l" help:"Also show each session's client address and label."`
	Connections bool   `short:"c" help:"Also show the member that each ZooKeeper client is connected to, and its number of watches. This asks every member in --endpoints, or all members with --discover."`
}

// Help returns the detailed description for --help.
func (*sessionLsCmd) Help() string {
	return "The columns are the public name, the timeout, the time until the session expires, and the time it was opened. " +
		"A line ends with user=NAME if the session has a user, and with from=ADDRESS if it belongs to a ZooKeeper client."
}

// Run prints one line per session, page by page.
func (cmd *sessionLsCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	var connections map[string]*wire.SessionConnection
	if cmd.Connections {
		var err error
		if connections, err = findConnections(ctx, &cmd.ClientFlags); err != nil {
			return err
		}
	}
	for s, err := range c.SessionsOf(ctx, cmd.Of) {
		if err != nil {
			return err
		}
		s.Connection = cmp.Or(connections[s.Owner], s.Connection)
		if err := con.Report(s, "%s\n", cmd.line(&s)); err != nil {
			return err
		}
	}
	return nil
}

func (cmd *sessionLsCmd) line(s *wire.SessionRow) string {
	line := fmt.Sprintf("%-10s %8s %8s  %s", s.Owner, span(&s.TimeoutMs), span(s.ExpiresInMs), cli.FormatTime(s.Opened))
	if cmd.Connections {
		line += connectionColumns(s.Connection)
	}
	if cmd.Long {
		line += fmt.Sprintf("  %-15s  %s", cmp.Or(s.From, "-"), cmp.Or(s.Name, "-"))
	}
	if s.User != "" {
		line += "  user=" + cli.OneLine(s.User)
	}
	if s.Name == zooKeeperSessionName && s.From != "" && !cmd.Long {
		line += "  from=" + s.From
	}
	return line
}

// span formats milliseconds as seconds. It returns "?" for nil, which means that no leader could supply the value.
func span(ms *int64) string {
	if ms == nil {
		return "?"
	}
	return fmt.Sprintf("%.1fs", float64(*ms)/1000)
}

type sessionShowCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Session string `arg:"" optional:"" env:"HOLT_SESSION" help:"The session's public name, such as s17, or its ID."`
}

// Run prints the session, its ephemerals and its watches.
func (cmd *sessionShowCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if cmd.Session == "" {
		return cli.Usagef("no session given; pass its public name or ID, or set HOLT_SESSION")
	}
	s, err := c.Session(ctx, cmd.Session)
	if err == nil {
		err = addConnection(ctx, &cmd.ClientFlags, s)
	}
	switch {
	case err != nil:
		return err
	case cmd.JSON:
		return cli.WriteJSON(con.Out, s)
	}
	return writeSession(con, s)
}

func writeSession(con *cli.Console, s *wire.Session) error {
	type line struct{ name, is string }
	lines := []line{{"owner", s.Owner}, {"timeout", span(&s.TimeoutMs)}, {"expires_in", span(s.ExpiresInMs)}, {"opened", cli.FormatTime(s.Opened)}}
	if s.Name != "" {
		lines = append(lines, line{"name", s.Name})
	}
	if s.User != "" {
		lines = append(lines, line{"user", cli.OneLine(s.User)})
	}
	if s.Name == zooKeeperSessionName && s.From != "" {
		lines = append(lines, line{"from", s.From})
	}
	if c := s.Connection; c != nil {
		lines = append(lines, line{"connection", c.Address + " to " + c.Member})
	}
	for _, p := range s.Ephemerals {
		lines = append(lines, line{"ephemeral", p})
	}
	for _, w := range s.Watches {
		lines = append(lines, line{"watch", w.Mode + " " + w.Path})
	}
	for _, l := range lines {
		if _, err := fmt.Fprintf(con.Out, "%-16s %s\n", l.name, l.is); err != nil {
			return err
		}
	}
	return nil
}
