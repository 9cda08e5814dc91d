//go:build !windows

package main

import (
	"context"
	"errors"
	"fmt"

	"holt/httpapi/client"
)

type electCmd struct {
	clientFlags
	runFlags
	Observe bool     `help:"Print each leader's data, a line each, an empty one while nobody leads; run nothing."`
	Data    string   `placeholder:"TEXT" help:"What others learn of this candidate, such as its address."`
	Path    string   `arg:"" help:"The election, a znode that need not exist." completes:"znode"`
	Command []string `arg:"" optional:"" name:"cmd" passthrough:"" help:"What to run while this candidate leads, behind --."`
}

// Help is the end of the help text.
func (cmd *electCmd) Help() string {
	return `The command waits until it leads, and runs CMD. When CMD ends, the next candidate leads. CMD has HOLT_FENCING_TOKEN, which is
greater than that of every leader before.
` + runHelp
}

// Run leads, or watches who does.
func (cmd *electCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if !cmd.Observe {
		return cmd.whileLocked(ctx, &cmd.clientFlags, cmd.Path, client.LockOptions{Data: []byte(cmd.Data)}, nil, cmd.Command)
	}
	if len(cmd.Command) > 0 || cmd.Data != "" {
		return usagef("--observe runs nothing, and is no candidate")
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	for leader, err := range c.Leaders(ctx, cmd.Path) {
		switch {
		case errors.Is(err, context.Canceled):
			return nil // interrupted
		case err != nil:
			return err
		}
		if cmd.JSON {
			err = writeJSON(con.out, map[string]any{"path": leader.Path, "data": string(leader.Data), "fencing_token": leader.Token})
		} else {
			_, err = fmt.Fprintln(con.out, oneLine(string(leader.Data)))
		}
		if err == nil {
			err = con.flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
