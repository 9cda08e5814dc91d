package main

import (
	"context"
	"fmt"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type findCmd struct {
	clientFlags
	readFlags
	Text  string `arg:"" help:"What to look for, whatever the case of its letters. With a slash it is looked for in whole paths."`
	Path  string `arg:"" default:"/" help:"The znode at and below which to look (/ by default)." completes:"znode"`
	In    string `enum:"name,data,both" default:"both" help:"Where: in the name, in the data, or in both (default)."`
	Long  bool   `short:"l" help:"With what stands around it in the data."`
	Limit int    `placeholder:"N" help:"No more than so many."`
}

// Run prints what is found as it comes.
func (cmd *findCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.Limit < 0 {
		return usagef("--limit is a number from 1")
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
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

func (cmd *findCmd) line(con *console, f wire.Found) (err error) {
	switch {
	case cmd.JSON:
		err = writeJSON(con.out, f)
	case cmd.Long && f.In == "data":
		_, err = fmt.Fprintf(con.out, "%s  %s\n", f.Path, oneLine(f.Excerpt))
	default:
		_, err = fmt.Fprintln(con.out, f.Path)
	}
	if err == nil && con.terminal {
		err = con.flush() // who waits sees it as it comes
	}
	return err
}
