package znodecmd

import (
	"context"
	"errors"
	"fmt"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type Ls struct {
	cli.ClientFlags
	cli.ReadFlags
	cli.PastFlags
	Path      string `arg:"" default:"/" help:"The znode whose children to list (default /)." completes:"znode" slash:"ok"`
	Long      bool   `short:"l" help:"Also show the version, number of children, data size and modification time."`
	Recursive bool   `short:"R" help:"List the full paths of all descendants, parents before children."`
	Prefix    string `empty:"ok" help:"List only the direct children whose names start with this prefix."`

	omitted int64 // the znodes left out so far because the caller may not read them
}

// Run prints the children page by page, so memory use does not depend on their number.
func (cmd *Ls) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	at, err := cmd.Moment()
	if err != nil {
		return err
	}
	pages := cmd.newPageReader(c.At(at))
	defer pages.wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := cmd.list(ctx, pages, con, cmd.Path); err != nil || cmd.omitted == 0 {
		return err
	}
	return cli.LeftOut(cmd.omitted)
}

// list prints the children of dir, whose first page must be the next one in pages.
func (cmd *Ls) list(ctx context.Context, pages *pageReader, con *cli.Console, dir string) error {
	for {
		page, err := pages.next(ctx)
		if errors.Is(err, client.NoNode) && dir != cmd.Path {
			return nil // the znode was deleted after its parent was listed
		}
		if err != nil {
			return err
		}
		if err := cmd.listPage(ctx, pages, con, dir, page.Children); err != nil {
			return err
		}
		if page.LeftOut > 0 {
			if err := cmd.reportOmitted(con, dir, page.LeftOut); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
	}
}

// reportOmitted counts and reports the unreadable children of one page.
func (cmd *Ls) reportOmitted(con *cli.Console, dir string, n int64) error {
	cmd.omitted += n
	if cmd.JSON {
		return nil
	}
	err := con.Flush()
	fmt.Fprintf(con.Err, "omitted %d of the children of %s, which you may not read\n", n, cli.OneLine(dir))
	return err
}

func (cmd *Ls) listPage(ctx context.Context, pages *pageReader, con *cli.Console, dir string, children []client.Child) error {
	for _, child := range children {
		path := childPath(dir, child)
		if err := cmd.line(con, path, child); err != nil {
			return err
		}
		if pages.descendsInto(child) {
			if err := cmd.list(ctx, pages, con, path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (cmd *Ls) line(con *cli.Console, path string, child client.Child) error {
	name := child.Name
	if cmd.Recursive {
		name = path
	}
	if (cmd.JSON || cmd.Long || cmd.Recursive) && child.Stat == nil {
		return fmt.Errorf("the server sent no stat for %s", path)
	}
	var err error
	s := child.Stat
	switch {
	case cmd.JSON:
		err = cli.WriteJSON(con.Out, wire.Written{Path: path, Stat: *s})
	case cmd.Long:
		_, err = fmt.Fprintf(con.Out, "%7d %7d %8d  %s  %s\n", s.Version, s.NumChildren, s.DataLength, cli.FormatTime(s.Mtime), name)
	default:
		_, err = fmt.Fprintln(con.Out, name)
	}
	return err
}
