package znodecmd

import (
	"context"
	"fmt"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type Find struct {
	cli.ClientFlags
	cli.ReadFlags
	Text  string `arg:"" help:"The text to find, ignoring case. Text that contains a slash is matched against whole paths."`
	Path  string `arg:"" default:"/" help:"The root of the subtree to search (default /)." completes:"znode" slash:"ok"`
	In    string `enum:"name,data,both" default:"both" help:"Where to search: name, data or both."`
	Long  bool   `short:"l" help:"Show the data around each match."`
	Limit int    `short:"n" placeholder:"N" help:"Stop after N matches."`
}

// Run prints the matches as they arrive.
func (cmd *Find) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if cmd.Limit < 0 {
		return cli.Usagef("--limit must not be negative")
	}
	want := client.FindQuery{Text: cmd.Text, Consistency: cmd.Consistency}
	if cmd.In != "both" {
		want.In = cmd.In
	}
	found := 0
	for f, err := range c.Find(ctx, cmd.Path, want) {
		if err == nil {
			err = cmd.line(con, f)
		}
		if err != nil {
			return err
		}
		if found++; found == cmd.Limit {
			return nil
		}
	}
	return nil
}

func (cmd *Find) line(con *cli.Console, f wire.Found) (err error) {
	switch {
	case cmd.JSON:
		err = cli.WriteJSON(con.Out, f)
	case cmd.Long && f.In == "data":
		_, err = fmt.Fprintf(con.Out, "%s  %s\n", f.Path, cli.OneLine(f.Excerpt))
	default:
		_, err = fmt.Fprintln(con.Out, f.Path)
	}
	if err == nil && con.Terminal {
		err = con.Flush() // show each match immediately
	}
	return err
}
