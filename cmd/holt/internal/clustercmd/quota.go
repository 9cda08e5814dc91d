package clustercmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/setting"
)

type Quota struct {
	Set quotaSetCmd `cmd:"" exits:"5,6,7" help:"Set the quota of a subtree."`
	Get quotaGetCmd `cmd:"" exits:"3,6,7" help:"Show the quota of a subtree and its usage."`
	Rm  quotaRmCmd  `cmd:"" exits:"3,5,6,7" help:"Remove the quota of a subtree."`
	Ls  quotaLsCmd  `cmd:"" exits:"6,7" help:"List quotas and their usage."`
}

type quotaSetCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Path  string       `arg:"" help:"The root of the subtree. It need not exist." completes:"znode"`
	Count *int64       `placeholder:"N" help:"Maximum number of znodes, including the root of the subtree."`
	Bytes setting.Size `placeholder:"SIZE" help:"Maximum total size of their data, such as 1048576 or 64MiB."`
	Hard  bool         `help:"Reject writes that would exceed a limit. Without it, members only log a warning."`
}

// Help returns the detailed description for --help.
func (*quotaSetCmd) Help() string {
	return "The new quota replaces an earlier one at the same path completely: a limit that is not given is removed."
}

// Run sets the quota and prints it.
func (cmd *quotaSetCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	limits := wire.QuotaLimits{Count: cmd.Count, Hard: cmd.Hard}
	if cmd.Bytes.IsSet {
		limits.Bytes = &cmd.Bytes.Bytes
	}
	if limits.Count == nil && limits.Bytes == nil {
		return cli.Usagef("a quota needs --count, --bytes or both")
	}
	q, err := c.SetQuota(ctx, cmd.Path, limits)
	if err != nil {
		return err
	}
	return printQuotas(&cmd.ClientFlags, con.Out, *q)
}

type quotaGetCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Path string `arg:"" help:"The path to which the quota is attached." completes:"znode" slash:"ok"`
}

// Run prints the quota.
func (cmd *quotaGetCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	q, err := c.Quota(ctx, cmd.Path, cmd.Consistency)
	if err != nil {
		return err
	}
	return printQuotas(&cmd.ClientFlags, con.Out, *q)
}

type quotaRmCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Path string `arg:"" help:"The path to which the quota is attached." completes:"znode"`
}

// Run removes the quota.
func (cmd *quotaRmCmd) Run(ctx context.Context, c *client.Client) error {
	return c.RemoveQuota(ctx, cmd.Path)
}

type quotaLsCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Path string `arg:"" optional:"" default:"/" help:"List only the quotas at and below this path." completes:"znode" slash:"ok"`
}

// Run prints the quotas.
func (cmd *quotaLsCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	quotas, err := c.Quotas(ctx, cmd.Path, cmd.Consistency)
	if err != nil || len(quotas) == 0 {
		return err
	}
	return printQuotas(&cmd.ClientFlags, con.Out, quotas...)
}

// printQuotas prints a table, or one line of JSON for each quota.
func printQuotas(f *cli.ClientFlags, w io.Writer, quotas ...wire.Quota) error {
	if f.JSON {
		for _, q := range quotas {
			if err := cli.WriteJSON(w, q); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "KIND\tSTATE\tZNODES\tMAX ZNODES\tDATA\tMAX DATA\tPATH")
	for _, q := range quotas {
		kind, state, maxCount, maxBytes := "soft", "ok", "-", "-"
		if q.Hard {
			kind = "hard"
		}
		if q.Exceeded {
			state = "exceeded"
		}
		if q.Count != nil {
			maxCount = strconv.FormatInt(*q.Count, 10)
		}
		if q.Bytes != nil {
			maxBytes = cli.FormatSize(uint64(*q.Bytes))
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", kind, state, q.UsedCount, maxCount, cli.FormatSize(uint64(q.UsedBytes)), maxBytes, q.Path)
	}
	return t.Flush()
}

// fullPercent is the share of the size limit from which holt status reports the state as full. The state seldom reaches
// the limit exactly, because the write that would cross it is rejected.
const fullPercent = 95

// stateSizeLine returns the line of holt status that describes the size of the state. The limit must not be 0.
func stateSizeLine(s wire.StateSize) string {
	return fmt.Sprintf("state size %s of %s (%d%% of the quota)", cli.FormatSize(uint64(s.StateBytes)), cli.FormatSize(uint64(s.QuotaBytes)), s.StateBytes*100/s.QuotaBytes)
}

// stateSizeProblems describes a full state. It returns nil if there is enough space.
func stateSizeProblems(s wire.StateSize) []string {
	if s.QuotaBytes == 0 || s.StateBytes*100 < s.QuotaBytes*fullPercent {
		return nil
	}
	return []string{"the state is full or nearly full, and writes beyond its size limit are rejected: delete znodes or raise HOLT_QUOTA_BYTES"}
}
