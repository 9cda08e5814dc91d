package treecmd

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"holt/cmd/holt/access"
	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/source"
	"holt/cmd/holt/plural"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// maxShownBytes limits a value that a plan shows.
	maxShownBytes = 100
	// applyInParts is the advice for a change that does not fit in a transaction.
	applyInParts = "nothing was changed; apply smaller subtrees one at a time, or use 'holt import' and 'holt rm --recursive --batch', which are not atomic"
)

// applyPlan holds the steps that make a subtree, as it was read at one zxid, match a source.
type applyPlan struct {
	root   string
	source *source.Tree
	prune  bool

	steps    []*applyStep // parents first
	unlisted string       // a znode that only prune would remove, or ""

	ephemerals map[string]bool
	spared     map[string]bool // the znodes that prune must leave
}

// applyStep is one line of a plan. Its op fails unless the znode is still as it was read.
type applyStep struct {
	access.Step
	op wire.Op
}

func (s *applyStep) line(con *cli.Console) string {
	name := cli.Printable(s.Name)
	if value := s.Old + s.New; s.Action != access.Change && value != emptyValue {
		name += ": " + value
	}
	switch s.Action {
	case access.Add:
		return con.Painted(cli.Green, "+ "+name)
	case access.Remove:
		return con.Painted(cli.Red, "- "+name)
	}
	return con.Painted(cli.Yellow, "~ "+name+": "+s.Old+" -> "+s.New)
}

const emptyValue = `""`

// describeValue returns short text in a printable form, and otherwise the size.
func describeValue(data []byte) string {
	switch {
	case len(data) == 0:
		return emptyValue
	case len(data) <= maxShownBytes && utf8.Valid(data):
		return cli.Printable(string(data))
	}
	return "(" + plural.Count(len(data), "byte") + ")"
}

// sourceSide returns a cursor over a source. The data of a znode is nil if the source gives none.
func sourceSide(tree *source.Tree) *treeSide {
	rest := slices.Clone(tree.Znodes)
	slices.SortFunc(rest, func(a, b source.Znode) int {
		if treeLess(a.Path.String(), b.Path.String()) {
			return -1
		}
		return 1 // The paths are distinct.
	})
	return &treeSide{nextZnode: func() (*client.TreeNode, error) {
		if len(rest) == 0 {
			return nil, io.EOF
		}
		n := &client.TreeNode{Path: rest[0].Path.String()}
		if rest[0].HasData {
			n.Data = []byte(rest[0].Data)
		}
		rest = rest[1:]
		return n, nil
	}}
}

// build compares the source with a linearizable read of the subtree.
func (p *applyPlan) build(ctx context.Context, c *client.Client) error {
	p.ephemerals = make(map[string]bool)
	p.spared = make(map[string]bool)
	wanted := sourceSide(p.source)
	live, err := liveSide(ctx, c, p.root, client.TreeQuery{WithData: true, Consistency: client.Linearizable}, true)
	if err != nil {
		return err
	}
	defer live.close()
	live.allowLeftOut = true
	if err := mergeSides(live, wanted, p.compare); err != nil {
		return err
	}
	if p.prune && live.leftOut > 0 {
		return cli.LocalProblem(wire.NoAuth, p.root, "nothing was changed, because --prune must read all of %s, and you lack read permission on %d of its znodes", p.root, live.leftOut)
	}
	p.steps = slices.DeleteFunc(p.steps, func(s *applyStep) bool { return s.Action == access.Remove && p.spared[s.Name] })
	if len(p.steps) == 0 {
		return nil
	}
	// The export of an empty znode has the key ".", and must still apply to its origin.
	if len(p.source.Znodes) == 1 && p.source.Znodes[0].Data == "" && p.steps[len(p.steps)-1].Action == access.Remove {
		return cli.Usagef("the source is one empty znode, so --prune would delete everything below %s; use 'holt rm --recursive' for that", p.root)
	}
	if err := p.checkLimits(ctx, c); err != nil || live.leftOut == 0 {
		return err
	}
	return p.checkAbsent(ctx, c)
}

// compare plans the step for one path. Either znode may be nil.
func (p *applyPlan) compare(live, wanted *client.TreeNode) error {
	if live != nil && isEphemeral(live) {
		p.ephemerals[live.Path] = true
	}
	switch {
	case wanted == nil:
		p.planRemoval(live)
		return nil
	case live == nil:
		p.add(access.Add, "", describeValue(wanted.Data), client.CreateOp(wanted.Path, wanted.Data, client.Making{Parents: wanted.Path == p.root}))
		return p.refuseEphemeral(path.Dir(wanted.Path))
	case wanted.Data != nil && string(wanted.Data) != string(live.Data):
		p.add(access.Change, describeValue(live.Data), describeValue(wanted.Data), client.SetOp(live.Path, wanted.Data, client.Tag(live.Stat.Tag())))
		return p.refuseEphemeral(live.Path)
	}
	return nil
}

func (p *applyPlan) add(action, from, to string, op wire.Op) {
	p.steps = append(p.steps, &applyStep{access.Step{Action: action, Kind: "znode", Name: op.Path, Old: from, New: to}, op})
}

// planRemoval handles a znode that the source lacks. A descendant may still cause it to be spared.
func (p *applyPlan) planRemoval(n *client.TreeNode) {
	below := strings.TrimPrefix(n.Path, strings.TrimSuffix(p.root, "/"))
	switch {
	case isEphemeral(n), p.source.FromDirectory && strings.Contains(below, "/."):
		for at := path.Dir(n.Path); !p.spared[at]; at = path.Dir(at) {
			p.spared[at] = true
		}
	case p.prune:
		p.add(access.Remove, describeValue(n.Data), "", client.DeleteOp(n.Path, client.Tag(n.Stat.Tag())))
	case n.Stat.NumChildren == 0:
		p.unlisted = n.Path
	}
}

func (p *applyPlan) refuseEphemeral(at string) error {
	if !p.ephemerals[at] {
		return nil
	}
	problem := cli.LocalProblem(wire.BadArguments, at, "%s is ephemeral and belongs to a session", at)
	return cli.WithStatus(cli.WithAdvice(problem, "nothing was changed; remove it from the source"), cli.ExitRefused)
}

// ops returns the transaction. The deletes come first, so that they make room under a quota.
func (p *applyPlan) ops() []wire.Op {
	ops := make([]wire.Op, 0, len(p.steps))
	for _, step := range slices.Backward(p.steps) {
		if step.Action == access.Remove {
			ops = append(ops, step.op)
		}
	}
	for _, step := range p.steps {
		if step.Action != access.Remove {
			ops = append(ops, step.op)
		}
	}
	return ops
}

// checkLimits fails if the steps are too many or have too much data, so that a dry run reports that too.
func (p *applyPlan) checkLimits(ctx context.Context, c *client.Client) error {
	limits, err := c.Limits(ctx)
	if err != nil {
		return err
	}
	var total int64
	for _, step := range p.steps {
		size := int64(dataBytes(step.op))
		if size > limits.DataBytes {
			return cli.LocalProblem(wire.TooLarge, step.Name, "nothing was changed, because %s would have %d bytes, and the limit is %d", step.Name, size, limits.DataBytes)
		}
		total += size
	}
	if int64(len(p.steps)) > limits.TxnOps || total > limits.TxnBytes {
		return cli.WithAdvice(cli.LocalProblem(wire.TooLarge, p.root, "the change has %d steps and %d bytes, but the limit of a transaction is %d ops and %d bytes",
			len(p.steps), total, limits.TxnOps, limits.TxnBytes), applyInParts)
	}
	return nil
}

// checkAbsent fails if a znode only seems to be new because the caller cannot read it.
func (p *applyPlan) checkAbsent(ctx context.Context, c *client.Client) error {
	var checks []wire.Op
	for _, step := range p.steps {
		if step.Action == access.Add {
			checks = append(checks, client.CheckOp(step.Name, client.CreateOnly()))
		}
	}
	if checks == nil {
		return nil
	}
	_, err := c.Commit(ctx, checks)
	return explainApply(err)
}
