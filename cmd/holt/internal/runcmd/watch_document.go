package runcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/raftfsm/background"
)

const (
	// documentWait is the length of one wait for a change. An outage is reported when it has run out.
	documentWait = 20 * time.Second
	// documentRetryPause is the pause after a failed read of a document.
	documentRetryPause = time.Second
)

func (cmd *Watch) checkDocumentFlags() error {
	if cmd.Document && (len(cmd.Paths) > 1 || cmd.Since != nil || cmd.Events != "all") {
		return cli.Usagef("--document takes one path, and cannot be used with --since or --events")
	}
	return nil
}

// followDocument calls handle with the document as the data of an event, at the start and whenever it differs. It uses
// long polls, which the ephemerals in the subtree do not wake.
func (cmd *Watch) followDocument(ctx context.Context, c *client.Client, con *cli.Console, handle func(zxid uint64, e client.Event) error) error {
	event := client.Event{Type: string(client.Open), Path: cmd.Paths[0]}
	var tag, reported string
	body, read, err := c.DocumentJSON(ctx, event.Path, client.Local)
	for first := true; ctx.Err() == nil; first = false {
		switch {
		case err == nil:
			tag = read.Tag
			if cmd.Exec != "" && len(body) > maxEnvData {
				err = fmt.Errorf("the document at %s is too large for HOLT_DATA, which holds %d KiB; write it to a file with 'holt render'",
					event.Path, maxEnvData>>10)
			}
		case !errors.Is(err, client.NotModified):
			tag = ""
		}
		switch {
		case errors.Is(err, client.NotModified):
		case err != nil && first && !errors.Is(err, client.NoNode):
			return err
		case err != nil:
			if message := cli.FormatError("watch", err); message != reported {
				reported = message
				cmd.reportFailure(con, err)
			}
			background.Sleep(ctx, documentRetryPause)
		case bytes.Equal(body, event.Data):
			reported = ""
		default:
			reported = ""
			event.Data = body
			if err := handle(read.Zxid, event); err != nil || cmd.Once && !first {
				return err
			}
			event.Type = "DocumentChanged"
		}
		body, read, err = c.AwaitDocumentJSON(ctx, event.Path, tag, documentWait)
	}
	return ctx.Err()
}

// reportFailure prints an error that does not end the watch.
func (cmd *Watch) reportFailure(con *cli.Console, err error) {
	if cmd.JSON {
		_ = cli.WriteJSON(con.Err, cli.ProblemOf(err))
		return
	}
	fmt.Fprintln(con.Err, cli.FormatError("watch", err), "(still watching)")
}
