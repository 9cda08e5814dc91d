package znodecmd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

type Rm struct {
	cli.ClientFlags
	cli.SessionFlags
	cli.KeyFlags
	Path      string `arg:"" help:"The znode to delete." completes:"znode"`
	Version   *int64 `xor:"when" placeholder:"N" help:"Delete the znode only if it has this version."`
	Tag       string `xor:"when" placeholder:"T" help:"Delete the znode only if it has this ETag, as printed by holt stat."`
	Recursive bool   `short:"r" help:"Delete the whole subtree in one transaction, which is limited to 10,000 znodes."`
	Batch     bool   `help:"With --recursive, use as many transactions as necessary, deleting the deepest znodes first."`
}

// Help returns the detailed description for --help.
func (cmd *Rm) Help() string {
	return `--recursive is atomic, but --recursive --batch is not. Other clients see the subtree shrink, and any znodes that they
create in it meanwhile are deleted too. You can interrupt --batch and run it again at any time. It reports its progress
on standard error every second.`
}

// Run deletes the znode. It prints nothing, except for the zxid with --json.
func (cmd *Rm) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	only, err := cmd.check()
	if err != nil {
		return err
	}
	if cmd.Batch {
		return cmd.prune(ctx, c, con)
	}
	writer := cmd.Keyed(c)
	var zxid uint64
	if cmd.Recursive {
		zxid, err = writer.DeleteTree(ctx, cmd.Path, only)
	} else {
		zxid, err = writer.Delete(ctx, cmd.Path, only)
	}
	switch {
	case cmd.Recursive && errors.Is(err, client.TooLarge):
		return cli.WithAdvice(err, "delete it in steps with --recursive --batch, which is not atomic")
	case errors.Is(err, client.NotEmpty):
		return cli.WithAdvice(err, "delete its children first, or use --recursive (-r) to delete them too")
	case err != nil:
		return cmd.Advise(err)
	case cmd.JSON:
		return cli.WriteJSON(con.Out, wire.Sync{Zxid: zxid})
	}
	return nil
}

func (cmd *Rm) check() (only client.Precondition, err error) {
	switch {
	case cmd.Path == "/":
		return only, cli.Usagef("the root znode / cannot be deleted; delete its children instead")
	case cmd.Batch && !cmd.Recursive:
		return only, cli.Usagef("--batch requires --recursive")
	case cmd.Batch && cmd.IdempotencyKey != "":
		return only, cli.Usagef("--idempotency-key applies to a single write and cannot be used with --batch")
	case cmd.Batch && (cmd.Version != nil || cmd.Tag != ""):
		return only, cli.Usagef("--version and --tag cannot be used with --batch, which is not atomic")
	}
	return versionOrTag(cmd.Version, cmd.Tag)
}

const (
	// pruneOps is the maximum number of operations in one transaction of rm --batch, and its page size for listing.
	pruneOps = 1000
	// pruneReportInterval is the interval between progress messages.
	pruneReportInterval = time.Second
)

// pruneLimits keeps a transaction with long paths within the size of a request that every member accepts.
var pruneLimits = wire.Limits{TxnOps: pruneOps, TxnBodyBytes: znode.BatchBytes}

// pruned is the output of rm --batch --json.
type pruned struct {
	Zxid         uint64 `json:"zxid"` // of the last transaction
	Deleted      int64  `json:"deleted"`
	Transactions int64  `json:"transactions"`
}

// pruner deletes a large subtree in steps. Each step is one transaction that deletes several subtrees. If the
// transaction is too large, or another client has deleted one of the subtrees, pruner halves their number. If a single
// subtree is too large, it deletes that subtree's children first.
type pruner struct {
	c    *client.Client
	step int // number of subtrees to delete in the next transaction
	pruned
	report func(at string)   // called after each step
	grew   func(path string) // called if a znode has more children after a pass than before it
}

// prune implements rm --recursive --batch.
func (cmd *Rm) prune(ctx context.Context, c *client.Client, con *cli.Console) error {
	if _, err := c.Stat(ctx, cmd.Path, client.Local); err != nil {
		return err
	}
	p := &pruner{c: c, step: 1}
	reported := time.Now()
	p.report = func(at string) {
		if time.Since(reported) >= pruneReportInterval && !cmd.JSON {
			reported = time.Now()
			fmt.Fprintln(con.Err, cli.OneLine(fmt.Sprintf("holt rm: %s deleted so far, now at %s", plural.Count(p.Deleted, "znode"), at)))
		}
	}
	p.grew = func(path string) {
		if !cmd.JSON {
			fmt.Fprintf(con.Err, "holt rm: children of %s are created faster than they are deleted; stop the program that creates them\n", cli.OneLine(path))
		}
	}
	_, err := p.removeFirst(ctx, []string{cmd.Path})
	switch {
	case err != nil && p.Deleted > 0 && !cmd.JSON:
		fmt.Fprintf(con.Err, "holt rm: deleted %s; run the command again to delete the rest\n", plural.Count(p.Deleted, "znode"))
		return err
	case err != nil:
		return err
	case cmd.JSON:
		return cli.WriteJSON(con.Out, p.pruned)
	}
	return nil
}

// removeFirst deletes the first few of the given subtrees, and returns their number. It returns 0 if one of them no longer
// exists, since the list is then out of date.
func (p *pruner) removeFirst(ctx context.Context, paths []string) (int, error) {
	for {
		n := min(p.step, len(paths))
		ops := make([]wire.Op, n)
		for i := range ops {
			ops[i] = wire.Op{Op: "delete", Path: paths[i], Recursive: true}
		}
		ops = cli.Batches(ops, pruneLimits, pruneOps)[0]
		n = len(ops)
		done, err := p.c.Txn(ctx, ops)
		switch {
		case err == nil:
			p.count(done)
			p.report(paths[n-1])
			p.step = min(max(p.step, n+n/2+1), pruneOps)
			return n, nil
		case errors.Is(err, client.NoNode):
			p.report(paths[0])
			p.step = max(n/2, 1)
			return 0, nil
		case errors.Is(err, client.TooLarge) && n > 1:
			p.step = n / 2
		case errors.Is(err, client.TooLarge):
			if err := p.removeChildren(ctx, paths[0]); err != nil {
				return 0, err
			}
			paths = paths[:1]
		default:
			return 0, err
		}
	}
}

// removeChildren makes one pass over the children of a znode, and lists them again for each transaction. The pass ends after
// as many children as the znode had at first, so that a producer cannot prolong it. It may leave children behind: once few
// enough remain, the recursive delete of the znode removes them, and no other client can conflict with that.
func (p *pruner) removeChildren(ctx context.Context, path string) error {
	var initial, passed int64
	var after, resume string // the last name that the pass has left behind, and the one that followed it then
	for {
		page, err := p.c.Children(ctx, path, client.ChildrenQuery{Limit: pruneOps, After: after})
		switch {
		case errors.Is(err, client.NoNode):
			return nil
		case err != nil:
			return err
		case len(page.Children) == 0:
			return nil
		case passed == 0:
			initial = page.Stat.NumChildren
		case passed >= initial:
			if page.Stat.NumChildren > initial {
				p.grew(path)
			}
			return nil
		}
		children := page.Children
		for len(children) > 1 && children[0].Name < resume { // New children must not keep the pass from reaching older ones.
			children = children[1:]
		}
		n, err := p.removeFirst(ctx, childPaths(path, children))
		if err != nil {
			return err
		}
		if n == 0 {
			// Other clients are deleting here, as workers do at the head of a queue, so skip ahead. A fixed distance could
			// skip the same large subtree in every pass.
			n = 1 + rand.IntN(len(children))
		}
		if n == len(children) && page.Next == "" {
			return nil
		}
		passed += int64(n)
		after = children[n-1].Name
		resume = children[min(n, len(children)-1)].Name
	}
}

func childPaths(parent string, children []client.Child) []string {
	paths := make([]string, len(children))
	for i, child := range children {
		paths[i] = strings.TrimSuffix(parent, "/") + "/" + child.Name
	}
	return paths
}

// count adds a committed transaction to the totals.
func (p *pruner) count(done *client.TxnDone) {
	p.Zxid = done.Zxid
	p.Transactions++
	for _, r := range done.Results {
		if r.Deleted != nil {
			p.Deleted += *r.Deleted
		}
	}
}
