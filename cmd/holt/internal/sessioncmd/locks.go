package sessioncmd

import (
	"context"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// maxLockEntries is the number of holders, and also of waiters, that a member lists for one lock at most.
	maxLockEntries = 100
	// lockRowsPerTable bounds the rows that are kept in memory to align their columns.
	lockRowsPerTable = 1000
)

type Locks struct {
	cli.ClientFlags
	cli.ReadFlags
	Path    string `arg:"" default:"/" help:"List only the locks at or below this path (default /)." completes:"znode" slash:"ok"`
	Text    string `empty:"ok" help:"List only the locks whose path contains this text, ignoring case."`
	Waiting bool   `help:"List only the locks that have waiters."`
	Long    bool   `short:"l" help:"Print a line for each holder and waiter, up to 100 of each per lock."`
}

// Help returns the detailed description for --help.
func (*Locks) Help() string {
	return "The list includes the locks, elections and semaphores of Curator, kazoo and go-zookeeper. A lock is listed while it has a " +
		"holder or a waiter, and only if you may read it. AGE is the time since the session joined the queue. " +
		"'holt session show' describes a session."
}

// Run prints the locks, page by page.
func (cmd *Locks) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	want := client.LocksQuery{Path: cmd.Path, Text: cmd.Text, Entries: 1, Consistency: cmd.Consistency}
	if cmd.Long {
		want.Entries = maxLockEntries
	} else if cmd.JSON {
		want.Entries = 0
	}
	table := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	var rows []string
	flush := func() error {
		if len(rows) == 0 {
			return nil
		}
		fmt.Fprintf(table, "%s\n%s\n", cmd.header(), strings.Join(rows, "\n"))
		rows = nil
		return table.Flush()
	}
	for lock, err := range c.Locks(ctx, want) {
		switch {
		case err != nil:
			_ = flush() // The error of the request is the one to report.
		case cmd.Waiting && lock.WaiterCount == 0:
		case cmd.JSON:
			err = cli.WriteJSON(con.Out, lock)
		default:
			if rows = append(rows, cmd.rows(&lock, time.Now())...); len(rows) >= lockRowsPerTable {
				err = flush()
			}
		}
		if err != nil {
			return err
		}
	}
	return flush()
}

func (cmd *Locks) header() string {
	if cmd.Long {
		return "LOCK\tKIND\tSTATE\tMODE\tAGE\tSESSION"
	}
	return "LOCK\tKIND\tHOLDERS\tWAITERS\tAGE\tFIRST HOLDER"
}

// rows returns the lines of one lock, with tabs between the columns.
func (cmd *Locks) rows(lock *wire.LockSummary, now time.Time) (rows []string) {
	name := cli.OneLine(lock.Path) + "\t" + cli.OneLine(lock.Kind)
	if !cmd.Long {
		holders, first := fmt.Sprint(lock.HolderCount), "-\t-"
		if lock.Limit > 0 {
			holders += fmt.Sprintf("/%d", lock.Limit)
		}
		if len(lock.Holders) > 0 {
			first = lockEntryColumns(&lock.Holders[0], now)
		}
		return []string{fmt.Sprintf("%s\t%s\t%d\t%s", name, holders, lock.WaiterCount, first)}
	}
	add := func(state string, entries []wire.LockPlace, total int) {
		for i := range entries {
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s", name, state, cli.OneLine(entries[i].Mode), lockEntryColumns(&entries[i], now)))
		}
		if omitted := total - len(entries); omitted > 0 {
			rows = append(rows, fmt.Sprintf("%s\t%s\t-\t-\tand %d more", name, state, omitted))
		}
	}
	add("holding", lock.Holders, lock.HolderCount)
	add("waiting", lock.Waiting, lock.WaiterCount)
	return rows
}

// lockEntryColumns returns the age of a queue entry and a description of its session.
func lockEntryColumns(e *wire.LockPlace, now time.Time) string {
	session := e.Owner
	for _, field := range [][2]string{{"name", e.Name}, {"user", e.User}, {"from", e.From}, {"holder", e.Holder}} {
		if field[1] != "" {
			session += " " + field[0] + "=" + field[1]
		}
	}
	if e.Data != "" && e.Encoding == "utf8" {
		session += fmt.Sprintf(" data=%q", e.Data)
	}
	age := max(0, now.Sub(time.UnixMilli(e.Since))).Truncate(time.Second)
	return age.String() + "\t" + cli.OneLine(session)
}
