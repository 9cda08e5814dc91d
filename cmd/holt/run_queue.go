//go:build !windows

package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
)

type queueCmd struct {
	Put  queuePutCmd  `cmd:"" help:"Add an item at the end of a queue and print its path."`
	Take queueTakeCmd `cmd:"" help:"Wait for an item and print it, or run a command for it."`
}

type queuePutCmd struct {
	clientFlags
	keyFlags
	Path string `arg:"" help:"The queue, a znode that need not exist." completes:"znode"`
	Data string `arg:"" optional:"" help:"The item: the argument itself, - for standard input, @file for a file, @@x for @x."`
}

// Run adds the item.
func (cmd *queuePutCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	data, err := dataOf(cmd.Data, con)
	if err != nil {
		return err
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	writer, err := cmd.keyed(c)
	if err != nil {
		return err
	}
	path, err := recipes.Put(ctx, writer, cmd.Path, data)
	switch {
	case err != nil:
		return cmd.advise(err)
	case cmd.JSON:
		return writeJSON(con.out, map[string]string{"path": path})
	}
	_, err = fmt.Fprintln(con.out, path)
	return err
}

type queueTakeCmd struct {
	clientFlags
	runFlags
	Wait    *time.Duration `placeholder:"TIME" help:"How long to wait for an item, 0s for not at all; without, as long as it takes."`
	Path    string         `arg:"" help:"The queue, a znode that need not exist." completes:"znode"`
	Command []string       `arg:"" optional:"" name:"cmd" passthrough:"" help:"What to run for the item, behind --."`
}

// Help is the end of the help text.
func (cmd *queueTakeCmd) Help() string {
	return `Without CMD the item is removed from the queue and its data printed as it is: it is worked on at most once, and not at all if whoever reads it
dies. Exit code 3 if none came in time.

With CMD the item is removed when CMD ends with 0. Otherwise, and if this command dies, somebody else gets it: it is worked on at least
once. CMD has the data in HOLT_DATA, unless it has NUL bytes or is longer than 64 KiB, and the item itself at HOLT_PATH.
` + runHelp
}

// Run takes an item.
func (cmd *queueTakeCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.Wait != nil && *cmd.Wait < 0 {
		return usagef("--wait cannot be negative")
	}
	if len(cmd.Command) > 0 {
		return cmd.during(ctx, &cmd.clientFlags, cmd.Command, cmd.take)
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := cmd.openSession(ctx, c, cmd.SessionTimeout)
	if err != nil {
		return err
	}
	i, err := cmd.wait(ctx, cmd.queue(s).TakeOnce)
	if err == nil {
		err = errors.Join(cmd.print(con, i), con.flush())
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
	defer cancel()
	return errors.Join(err, s.Close(closing))
}

func (cmd *queueTakeCmd) queue(s *client.Session) *recipes.Queue {
	q := recipes.NewQueue(s, cmd.Path)
	q.Try = cmd.Wait != nil && *cmd.Wait == 0
	return q
}

// errNoItem ends a wait for an item.
var errNoItem = errors.New("no item came in time")

// wait takes an item, if one comes in time.
func (cmd *queueTakeCmd) wait(ctx context.Context, take func(context.Context) (*recipes.Item, error)) (*recipes.Item, error) {
	if cmd.Wait != nil && *cmd.Wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, *cmd.Wait, errNoItem)
		defer cancel()
	}
	i, err := take(ctx)
	if errors.Is(err, recipes.ErrEmpty) || err != nil && errors.Is(context.Cause(ctx), errNoItem) {
		return nil, advisedStatus{fmt.Errorf("%s had no item within %s", cmd.Path, *cmd.Wait), exitNotFound}
	}
	return i, err
}

// print prints the data as it is, or as JSON has it.
func (cmd *queueTakeCmd) print(con *console, i *recipes.Item) error {
	if !cmd.JSON {
		_, err := con.out.Write(i.Data)
		return err
	}
	data, encoding := string(i.Data), wire.UTF8
	if !utf8.Valid(i.Data) {
		data, encoding = base64.StdEncoding.EncodeToString(i.Data), wire.Base64
	}
	return writeJSON(con.out, map[string]string{"path": i.Path, "data": data, "encoding": encoding})
}

// take takes an item for a command.
func (cmd *queueTakeCmd) take(ctx context.Context, s *client.Session) (*lease, error) {
	i, err := cmd.wait(ctx, func(ctx context.Context) (*recipes.Item, error) { return cmd.queue(s).Take(ctx, s.Timeout) })
	if err != nil {
		return nil, err
	}
	k := &keptItem{Item: i, session: s, ended: make(chan struct{})}
	ctx, k.stop = context.WithCancel(context.WithoutCancel(ctx))
	env := []string{"HOLT_PATH=" + i.Path}
	if len(i.Data) <= maxEnvData && !bytes.ContainsRune(i.Data, 0) {
		env = append(env, "HOLT_DATA="+string(i.Data))
	}
	if err := k.extend(ctx); err != nil {
		return nil, err
	}
	go k.keep(ctx)
	return &lease{left: k.left, env: env, end: k.end}, nil
}

// keptItem is an item that is kept for a command for as long as that runs.
type keptItem struct {
	*recipes.Item
	session *client.Session
	stop    context.CancelFunc
	ended   chan struct{} // closed when nothing extends it any more

	mu    sync.Mutex // guards until
	until time.Time  // it is certainly this command's before then
}

// keep extends the time for the item until ctx ends, or somebody else has it.
func (k *keptItem) keep(ctx context.Context) {
	defer close(k.ended)
	for every := time.NewTicker(k.session.Timeout / 4); ; {
		select {
		case <-every.C:
			if err := k.extend(ctx); errors.Is(err, recipes.ErrTaken) {
				return
			}
		case <-ctx.Done():
			every.Stop()
			return
		}
	}
}

// extend counts from when it was asked for, which is before the servers do.
func (k *keptItem) extend(ctx context.Context) error {
	asked := time.Now()
	err := k.Extend(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case err == nil:
		k.until = asked.Add(k.session.Timeout)
	case errors.Is(err, recipes.ErrTaken):
		k.until = asked
	}
	return err
}

// left is how long the command may go on.
func (k *keptItem) left() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return min(k.session.Left(), max(0, time.Until(k.until)))
}

// end removes the item if the command has done it, or else lets somebody else have it.
func (k *keptItem) end(ctx context.Context, how error) error {
	k.stop()
	<-k.ended
	ctx = context.WithoutCancel(ctx)
	if how != nil {
		_ = k.Return(ctx) // if that fails, the item is free when its time is over
		return how
	}
	err := k.Done(ctx)
	switch {
	case errors.Is(err, recipes.ErrTaken):
		return advisedStatus{err, exitLost}
	case err != nil:
		return notRun(err)
	}
	return nil
}
