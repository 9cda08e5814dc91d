package treecmd

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/document"
)

// applyInParts is the advice for a change that does not fit in a transaction.
const applyInParts = "nothing was changed; apply smaller subtrees one at a time, or use 'holt import' and 'holt rm --recursive --batch', which are not atomic"

// applyPlan is a plan that fits within the limits of a cluster.
type applyPlan struct {
	*document.Plan
	maxOps int
}

// plan compares the source with a linearizable read of the subtree.
func (cmd *Apply) plan(ctx context.Context, c *client.Client, tree *document.Tree) (*applyPlan, error) {
	planner := document.NewPlanner(tree, cmd.Prune)
	leftOut, err := visitSubtree(ctx, c, cmd.Path, planner)
	if err != nil {
		return nil, err
	}
	if cmd.Prune && leftOut > 0 {
		return nil, cli.LocalProblem(wire.NoAuth, cmd.Path, "nothing was changed, because --prune must read all of %s, and you lack read permission on %d of its znodes", cmd.Path, leftOut)
	}
	p := new(applyPlan)
	if p.Plan, err = planner.Finish(); err != nil {
		return nil, explainRefusal(cmd.Path, err)
	}
	if len(p.Steps) == 0 {
		return p, nil
	}
	if p.CreatesRoot() && isBelowACL(ctx, c, tree.Znodes[0].Path) {
		p.Exposed = cmd.Path
	}
	if err := p.checkLimits(ctx, c, cmd.Path); err != nil || leftOut == 0 {
		return p, err
	}
	return p, p.checkAbsent(ctx, c)
}

// visitSubtree shows a subtree to a planner, and returns the number of znodes that the caller may not read.
func visitSubtree(ctx context.Context, c *client.Client, root string, planner *document.Planner) (leftOut int64, _ error) {
	live, err := liveSide(ctx, c, root, client.TreeQuery{WithData: true, WithACL: true, Consistency: client.Linearizable}, true)
	if err != nil {
		return 0, err
	}
	defer live.close()
	live.allowLeftOut = true
	for {
		if err := live.advance(); err != nil || live.node == nil {
			return live.leftOut, err
		}
		n := live.node
		path, err := znode.ParsePath(n.Path)
		if err != nil {
			return 0, err
		}
		planner.Visit(document.Live{
			Path: path, Data: string(n.Data), Tag: znode.Tag{Version: n.Stat.Version, Czxid: znode.Zxid(n.Stat.Czxid)},
			Mzxid: znode.Zxid(n.Stat.Mzxid), Children: n.Stat.NumChildren, Created: n.Created,
			Ephemeral: isEphemeral(n), HasACL: !sameACL(n.ACL, openACL),
		})
	}
}

// isBelowACL reports whether the nearest ancestor of path that exists is known to have an ACL.
func isBelowACL(ctx context.Context, c *client.Client, path znode.Path) bool {
	parent, err := c.ACL(ctx, path.Parent().String(), client.Local)
	if errors.Is(err, client.NoNode) && !path.IsRoot() {
		return isBelowACL(ctx, c, path.Parent())
	}
	return err == nil && !sameACL(parent.ACL, openACL)
}

// explainRefusal rewords an error of the planner.
func explainRefusal(root string, err error) error {
	if e, ok := errors.AsType[*document.EphemeralError](err); ok {
		problem := cli.LocalProblem(wire.BadArguments, e.Path.String(), "%v", e)
		return cli.WithStatus(cli.WithAdvice(problem, "nothing was changed; remove it from the source"), cli.ExitRefused)
	}
	if errors.Is(err, document.ErrUnreadableList) {
		return cli.LocalProblem(wire.NoAuth, root, "nothing was changed, because %v", err)
	}
	return cli.Usagef("the source is one empty znode, so --prune would delete everything below %s; use 'holt rm --recursive' for that", root)
}

// checkLimits fails if the steps are too many or have too much data, so that a dry run reports that too.
func (p *applyPlan) checkLimits(ctx context.Context, c *client.Client, root string) error {
	limits, err := c.Limits(ctx)
	if err != nil {
		return err
	}
	p.maxOps = int(limits.TxnOps)
	var total int64
	for _, step := range p.Steps {
		size := int64(len(step.New))
		if size > limits.DataBytes {
			return cli.LocalProblem(wire.TooLarge, step.Path.String(), "nothing was changed, because %s would have %d bytes, and the limit is %d", step.Path, size, limits.DataBytes)
		}
		total += size
	}
	if len(p.Steps) > p.maxOps || total > limits.TxnBytes {
		return cli.WithAdvice(cli.LocalProblem(wire.TooLarge, root, "the change has %d steps and %d bytes, but the limit of a transaction is %d ops and %d bytes",
			len(p.Steps), total, limits.TxnOps, limits.TxnBytes), applyInParts)
	}
	return nil
}

// checkAbsent fails if a znode only seems to be new because the caller cannot read it.
func (p *applyPlan) checkAbsent(ctx context.Context, c *client.Client) error {
	var checks []wire.Op
	for _, step := range p.Steps {
		if step.Action == document.Add {
			checks = append(checks, client.CheckOp(step.Path.String(), client.CreateOnly()))
		}
	}
	if checks == nil {
		return nil
	}
	_, err := c.Commit(ctx, checks)
	return explainApply(err)
}

// commit applies a plan that has been printed. If only its guards fail, it replaces the plan with a new one, and prints
// the additional steps. It never overwrites a change to a znode whose step has been printed.
func (cmd *Apply) commit(ctx context.Context, con *cli.Console, c *client.Client, tree *document.Tree, plan *applyPlan) (zxid uint64, _ error) {
	options := document.GuardOptions{Whole: cmd.Prune, Documents: supportsDocuments(ctx, c), MaxOps: plan.maxOps}
	for attempt := 1; ; attempt++ {
		ops := plan.Ops(acl.List{})
		guards := plan.Guards(ops, options)
		zxid, failure := c.Commit(ctx, cmd.wireOps(slices.Concat(guards, ops)))
		e, ok := errors.AsType[*client.Error](failure)
		guardFailed := ok && e.Problem.Failed != nil && *e.Problem.Failed < len(guards)
		if !guardFailed || attempt == document.MaxAttempts {
			return zxid, explainApply(failure)
		}
		next, err := cmd.plan(ctx, c, tree)
		if err != nil {
			return 0, err
		}
		additional := stepsWithout(next.Steps, plan.Steps)
		if len(next.Steps) != len(plan.Steps)+len(additional) || isBelowRemoval(additional, plan.Steps) {
			return 0, explainApply(failure)
		}
		if err := cmd.printSteps(con, additional); err != nil {
			return 0, err
		}
		*plan = *next
	}
}

// supportsDocuments reports whether the cluster is known to be at version 12 or later.
func supportsDocuments(ctx context.Context, c *client.Client) bool {
	cluster, err := c.Cluster(ctx)
	return err == nil && cluster.ClusterVersion >= int(command.VersionOf(znode.DocumentRules))
}

// stepsWithout returns the steps that are not among the others.
func stepsWithout(steps, others []document.Step) []document.Step {
	known := make(map[document.Step]bool, len(others))
	for _, step := range others {
		known[step] = true
	}
	return slices.DeleteFunc(slices.Clone(steps), func(s document.Step) bool { return known[s] })
}

// isBelowRemoval reports whether one of steps concerns a child of a znode that an earlier plan removes. That plan's delete
// would have failed too, and not only its guards.
func isBelowRemoval(steps, earlier []document.Step) bool {
	parents := make(map[znode.Path]bool, len(steps))
	for _, step := range steps {
		parents[step.Path.Parent()] = true
	}
	return slices.ContainsFunc(earlier, func(s document.Step) bool { return s.Action == document.Remove && parents[s.Path] })
}

// wireOps converts the ops and guards of a plan for the client.
func (cmd *Apply) wireOps(ops []znode.Op) []wire.Op {
	converted := make([]wire.Op, len(ops))
	for i, op := range ops {
		w := wire.Op{Op: op.Kind.String(), Path: op.Path.String()}
		switch {
		case op.Kind == znode.Create:
			w = client.CreateOp(w.Path, []byte(op.Data), client.Making{Parents: op.Parents, ACL: string(cmd.ACL)})
		case op.Kind == znode.CheckDocument:
			w = client.CheckDocumentOp(w.Path, op.If[0].DocumentTag().String())
		case len(op.If) > 0:
			w.Version = &op.If[0].Version
			w.Czxid = new(uint64(op.If[0].Czxid))
		}
		if op.Kind == znode.Set {
			w.Data = new(op.Data)
		}
		converted[i] = w
	}
	return converted
}

// raiseCounters applies the Raises of a plan. A client's transaction has no such op, so each is an import of the znode
// that leaves its data alone.
func (cmd *Apply) raiseCounters(ctx context.Context, c *client.Client, plan *applyPlan) error {
	for _, op := range plan.Raises {
		line := mustMarshal(wire.TreeLine{Path: op.Path.String(), Mode: string(client.Persistent), Created: op.Created, Data: new("")})
		open := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(line) + "\n")), nil }
		if _, err := c.LoadTree(ctx, op.Path.String(), open, client.LoadOptions{}); err != nil {
			return err
		}
	}
	return nil
}
