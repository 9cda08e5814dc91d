//go:build !windows

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"holt/httpapi/client"
)

type registerCmd struct {
	clientFlags
	runFlags
	Data       string        `placeholder:"TEXT" help:"The data of the znode, such as an address."`
	Check      string        `placeholder:"CHECK" help:"The znode is there only while this line of shell succeeds."`
	CheckEvery time.Duration `default:"5s" placeholder:"TIME" help:"How often to check, and how long a check may take."`
	Path       string        `arg:"" help:"The znode, made with its parents." completes:"znode"`
	Command    []string      `arg:"" name:"cmd" passthrough:"" help:"What to run, behind --."`
}

// Help is the end of the help text.
func (cmd *registerCmd) Help() string {
	return `The command makes an ephemeral znode, runs CMD, and ends with it: then the znode is gone.
` + runHelp
}

// Run runs the command while the znode is there.
func (cmd *registerCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.CheckEvery <= 0 {
		return usagef("--check-every must be more than 0")
	}
	checking, stop := context.WithCancel(context.WithoutCancel(ctx))
	var checks sync.WaitGroup
	defer checks.Wait()
	defer stop()
	return cmd.during(ctx, &cmd.clientFlags, cmd.Command, func(ctx context.Context, s *client.Session) (*lease, error) {
		if cmd.Check == "" {
			return &lease{left: s.Left}, cmd.appear(ctx, s)
		}
		checks.Go(func() { cmd.follow(checking, s, con) })
		return &lease{left: s.Left}, nil
	})
}

// appear makes the znode.
func (cmd *registerCmd) appear(ctx context.Context, s *client.Session) error {
	_, err := s.Client().CreateAs(ctx, cmd.Path, []byte(cmd.Data), client.Making{Mode: client.Ephemeral, Parents: true})
	return err
}

// follow has the znode come and go with what the check says, and tells each change.
func (cmd *registerCmd) follow(ctx context.Context, s *client.Session, con *console) {
	for there := false; ctx.Err() == nil && s.Err() == nil; {
		begun := time.Now()
		var err error
		switch failed := cmd.check(ctx); {
		case ctx.Err() != nil:
			return
		case failed == nil && !there:
			err = cmd.appear(ctx, s)
			there = err == nil
		case failed != nil && there:
			if _, err = s.Client().Delete(ctx, cmd.Path, client.Any()); err == nil || errors.Is(err, client.NoNode) {
				there, err = false, fmt.Errorf("%s is gone: the check fails: %w", cmd.Path, failed)
			}
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintln(con.err, sentence("register", err))
		}
		select {
		case <-time.After(cmd.CheckEvery - time.Since(begun)):
		case <-ctx.Done():
		}
	}
}

// check runs the check once, with all that it starts.
func (cmd *registerCmd) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmd.CheckEvery)
	defer cancel()
	sh := shell(ctx, cmd.Check)
	sh.Cancel = func() error { killGroup(sh); return nil }
	return sh.Run()
}
