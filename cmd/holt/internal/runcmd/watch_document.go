package runcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/raftfsm/background"
	"holt/raftfsm/znode"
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

// followDocument calls handle with the document as the data of an event, at the start and after each release. It uses
// long polls, which the ephemerals in the subtree do not wake.
func (cmd *Watch) followDocument(ctx context.Context, c *client.Client, con *cli.Console, handle func(zxid uint64, e client.Event) error) error {
	event := client.Event{Type: string(client.Open), Path: cmd.Paths[0]}
	var tag, reported string
	release := releaseOf(ctx, c, event.Path)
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
		if err == nil {
			previous := release
			release = releaseOf(ctx, c, event.Path)
			if release == previous && release.Znodes > 0 && reported == "" {
				body = event.Data
			} else { // The document must not be older than its release.
				body, read, err = c.DocumentJSON(ctx, event.Path, client.Local)
			}
		}
	}
	return ctx.Err()
}

// releaseOf returns the tag of a document without the parents that locks and registrations have created, which come and go
// without a release. It is zero if the subtree cannot be read.
func releaseOf(ctx context.Context, c *client.Client, path string) (tag znode.DocumentTag) {
	tree, err := c.Tree(ctx, path, client.TreeQuery{WithData: true})
	if err != nil {
		return tag
	}
	defer tree.Close()
	for range znode.MaxDocumentZnodes + 1 {
		line, err := tree.Next()
		if err == io.EOF {
			return tag
		}
		n, parseErr := client.ParseTreeLine(line)
		if err != nil || parseErr != nil || n.Stat == nil {
			break
		}
		isMereParent := n.Created > 0 && len(n.Data) == 0 && n.Stat.Type == "" && n.Stat.Version == 0
		if n.Mode != client.Ephemeral && !isMereParent {
			tag.Add(znode.Zxid(n.Stat.Mzxid))
		}
	}
	return znode.DocumentTag{}
}

// reportFailure prints an error that does not end the watch.
func (cmd *Watch) reportFailure(con *cli.Console, err error) {
	if cmd.JSON {
		_ = cli.WriteJSON(con.Err, cli.ProblemOf(err))
		return
	}
	fmt.Fprintln(con.Err, cli.FormatError("watch", err), "(still watching)")
}
