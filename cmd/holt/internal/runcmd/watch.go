package runcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
)

type Watch struct {
	supervising
	cli.ClientFlags
	cli.DocumentFlags
	Paths     []string      `arg:"" name:"path" help:"The znodes to watch. They do not have to exist." completes:"znode" slash:"ok"`
	Recursive bool          `help:"Also watch all descendants."`
	Events    string        `enum:"all,data,children" default:"all" help:"Events to report: all (default), data (created, deleted, data changed) or children (children changed; not with --recursive)."`
	Data      bool          `help:"Include the data, as a quoted string."`
	Initial   bool          `help:"Print the current state first: one line with the word State for each znode."`
	Since     *uint64       `placeholder:"ZXID" help:"Report all changes after this zxid that are still in the members' event buffer."`
	Once      bool          `help:"Exit after the first change or reset."`
	Exec      string        `placeholder:"CMD" help:"Run CMD after each change instead of printing the change."`
	Restart   bool          `xor:"service" help:"With --exec: keep CMD running and restart it after each change."`
	Signal    string        `xor:"service" placeholder:"NAME" help:"With --exec: keep CMD running and send it this signal, such as HUP, after each change."`
	Debounce  time.Duration `placeholder:"TIME" help:"With --exec: act once on a burst of changes, after none has arrived for this long. The delay is at most ten times this value."`
}

// Help returns the detailed help text.
func (cmd *Watch) Help() string {
	return `Each change is printed on one line: its zxid, the event type, the path and, for a znode that was deleted with its
session, the reason. The watch resumes automatically on any member, without gaps or duplicates. If changes may have been
missed, it prints the word reset, and you should read the znodes again. --json prints each message as the server sent it.
Messages other than changes get an "event" field: open, bookmark, state or reset. To continue later, pass the zxid of
the last message to --since.

CMD is run by /bin/sh -c, one run at a time. HOLT_EVENT (such as NodeDataChanged), HOLT_PATH and HOLT_ZXID describe the
change. With --data, HOLT_DATA holds the data, unless the znode is gone or its data has NUL bytes or exceeds 64 KiB.
CMD runs once for each named path that has changed, for the last change at or below it. Changes that arrive during a run
are combined in the same way. With --initial, CMD first runs once for the current state of the first path (HOLT_EVENT is
open). After a reset, it runs for each path (HOLT_EVENT is reset).
If CMD fails, the failure is reported and the watch continues; with --once, the exit status is 1.

With --document, holt prints the subtree as one line of JSON, or passes it to CMD as HOLT_DATA, at the start and after
each change (HOLT_EVENT is DocumentChanged). If the document is deleted, becomes unreadable or outgrows HOLT_DATA, holt
reports that, leaves CMD as it is and keeps watching.

With --restart or --signal, CMD is a service that must stay in the foreground. It is started at once (HOLT_EVENT is
open), and restarted or signalled once after each transaction. If it exits on its own, holt exits with the same status.

When holt restarts CMD, exits or is killed, CMD and every process that it started are sent SIGTERM, and SIGKILL 5 seconds
later. Only background processes that a completed run of --once leaves behind keep running.

An interrupt ends the watch with exit status 0, or 1 if --once is still waiting for a change. --timeout applies only to
the first connection: after that, the watch reconnects until it is interrupted. Ctrl-C also ends a calling script.`
}

// Run reports changes until it is interrupted.
func (cmd *Watch) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	if cmd.Recursive && cmd.Events == "children" {
		return cli.Usagef("--events children cannot be used with --recursive, which reports the creation and deletion of each child")
	}
	if err := cmp.Or(cmd.checkExecFlags(), cmd.checkDocumentFlags()); err != nil {
		return err
	}
	c, err := cmd.DocumentClient(c)
	switch {
	case err != nil:
		return err
	case cmd.Exec != "":
		err = cmd.execOnChange(ctx, c, con)
	case cmd.Document:
		err = cmd.followDocument(ctx, c, con, func(_ uint64, e client.Event) error {
			_, err := fmt.Fprintf(con.Out, "%s\n", e.Data)
			return errors.Join(err, con.Flush())
		})
	default:
		err = cmd.follow(ctx, c, func(m client.Message) error { return errors.Join(cmd.print(con, m), con.Flush()) })
	}
	propagateCtrlCInScript(ctx)
	if errors.Is(err, context.Canceled) && !cmd.Once {
		return nil
	}
	return err
}

// propagateCtrlCInScript is like propagateCtrlC, for a subcommand that normally ends with an interrupt. An interactive
// shell gets the usual exit status.
func propagateCtrlCInScript(ctx context.Context) {
	if !leadsProcessGroup() {
		propagateCtrlC(ctx)
	}
}

// follow calls handle for each message of the watch.
func (cmd *Watch) follow(ctx context.Context, c *client.Client, handle func(client.Message) error) error {
	want := client.WatchOptions{Paths: cmd.Paths, Recursive: cmd.Recursive, Data: cmd.Data, Initial: cmd.Initial,
		Since: cmd.Since, Once: cmd.Once}
	if cmd.Events != "all" {
		want.Only = cmd.Events
	}
	for m, err := range c.Watch(ctx, want) {
		if err == nil {
			err = handle(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// print prints a message. Without --json, open and bookmark messages print nothing.
func (cmd *Watch) print(con *cli.Console, m client.Message) error {
	if cmd.JSON {
		return printMessage(con, m)
	}
	var b bytes.Buffer
	switch m.Kind {
	case client.State:
		fmt.Fprintf(&b, "%d State %s%s\n", m.Znode.Stat.Mzxid, m.Znode.Path, quotedData(m.Data))
	case client.Reset:
		fmt.Fprintf(&b, "%d reset %s\n", m.Zxid, cli.OneLine(m.Reason))
	}
	for _, e := range m.Events {
		fmt.Fprintf(&b, "%d %s %s", m.Zxid, e.Type, e.Path)
		if e.Cause != "" {
			b.WriteString(" " + e.Cause)
		}
		b.WriteString(quotedData(e.Data) + "\n")
	}
	_, err := con.Out.Write(b.Bytes())
	return err
}

// quotedData formats data for the end of a line. Quoting keeps it on that line.
func quotedData(data []byte) string {
	if data == nil {
		return ""
	}
	return fmt.Sprintf(" %q", data)
}

// printMessage prints a message as one line of JSON. The kind of a message other than a change is added as the first
// field.
func printMessage(con *cli.Console, m client.Message) error {
	var b bytes.Buffer
	if err := json.Compact(&b, m.JSON); err != nil {
		return err
	}
	line := b.Bytes()
	if m.Kind != client.Changed {
		line = append([]byte(fmt.Sprintf(`{"event":%q,`, string(m.Kind))), line[1:]...)
	}
	_, err := con.Out.Write(append(line, '\n'))
	return err
}
