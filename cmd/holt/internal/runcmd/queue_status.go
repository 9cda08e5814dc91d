//go:build !windows

package runcmd

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"text/tabwriter"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// listedPerState is how many items of each state are shown, except that all running ones are.
	listedPerState = 10
	// maxStatusPages bounds the search for those items.
	maxStatusPages = 50
)

type queueStatusCmd struct {
	cli.ClientFlags
	Path string `arg:"" help:"The znode of the queue. It does not have to exist." completes:"znode"`
}

// Run prints the numbers of items, the running items, and the first of the others.
func (cmd *queueStatusCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	q, err := readQueue(ctx, c, cmp.Or(strings.TrimSuffix(cmd.Path, "/"), "/"))
	if err != nil {
		return err
	}
	if cmd.JSON {
		return cli.WriteJSON(con.Out, q)
	}
	table := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	if q.LowerBounds {
		fmt.Fprint(table, "at least ")
	}
	fmt.Fprintf(table, "%d ready, %d running, %d delayed, %d held", q.Ready, q.Running, q.Delayed, q.Held)
	if q.Ready > 0 {
		fmt.Fprintf(table, "; the oldest ready item was added %s ago", wholeSeconds(q.OldestReadyAgeMs))
	}
	fmt.Fprintln(table)
	if len(q.Items) > 0 {
		fmt.Fprintln(table, "ITEM\tID\tSTATE\tATTEMPT\tSINCE\tWORKER OR REASON")
	}
	for _, item := range q.Items {
		if item.State == "delayed" {
			item.State += " for " + wholeSeconds(item.ExpiresInMs).String()
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%d\t%s\t%s\n", cli.Printable(path.Base(item.Path)), item.ID, item.State, item.Attempt,
			cli.FormatTime(item.Since), cli.Printable(cmp.Or(item.Worker, item.Reason, item.Owner, "-")))
	}
	if more := q.Ready + q.Running + q.Delayed + q.Held - int64(len(q.Items)); more > 0 {
		fmt.Fprintf(table, "and %d more\n", more)
	}
	return table.Flush()
}

func wholeSeconds(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}

// readQueue returns the status of a queue with the items to show, which may be behind many delayed ones.
func readQueue(ctx context.Context, c *client.Client, queue string) (*wire.Queue, error) {
	page, err := c.QueueStatus(ctx, queue, "", client.Local)
	if err != nil {
		return nil, err
	}
	q := *page
	q.Items = []wire.QueueItem{}
	q.Next = ""
	missing := map[string]int64{
		"running": q.Running, "ready": min(q.Ready, listedPerState), "delayed": min(q.Delayed, listedPerState), "held": min(q.Held, listedPerState),
	}
	for pages := 1; err == nil; pages++ {
		for _, item := range page.Items {
			if missing[item.State] > 0 {
				missing[item.State]--
				q.Items = append(q.Items, item)
			}
		}
		if missing["running"]+missing["ready"] == 0 || page.Next == "" || pages == maxStatusPages {
			break
		}
		page, err = c.QueueStatus(ctx, queue, page.Next, client.Local)
	}
	return &q, err
}
