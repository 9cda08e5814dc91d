package treecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/internal/document"
	"holt/raftfsm/znode"
)

// This file serves only a cluster below version 14. Delete it once command.OldestVersion is 14.

// dropEarlyDeclarations keeps a source from declaring types if its plan has one that the cluster cannot store. It reports
// whether the source must therefore be planned again.
func dropEarlyDeclarations(ctx context.Context, c *client.Client, source *document.Tree, plan *document.Plan) bool {
	declares := slices.ContainsFunc(plan.Steps, func(s document.Step) bool { return s.NewType.IsDeclared() && s.NewType != s.OldType })
	return declares && cli.LacksDeclaredTypes(ctx, c) && source.DropDeclarations()
}

// dropEarlyRefusal lets a value replace a mapping if the planner has refused that with err, but the previous release would not
// have. It reports whether the source must therefore be planned again.
func dropEarlyRefusal(ctx context.Context, c *client.Client, source *document.Tree, err error) bool {
	return errors.Is(err, document.ErrKeysWouldStay) && cli.LacksDeclaredTypes(ctx, c) && source.AllowValuesOverMappings()
}

// parseAndCheckSlashes is like parseSource, but refuses the keys that document.UndecidedSlashes has let pass, unless the cluster
// still accepts them.
func (cmd *Apply) parseAndCheckSlashes(ctx context.Context, con *cli.Console, name string, root znode.Path, options document.Options) (*document.Tree, error) {
	tree, err := cmd.parseSource(ctx, con, name, root, options)
	if err != nil || tree.SlashError() == nil {
		return tree, err
	}
	c, err := cmd.Client()
	if err != nil {
		return nil, err
	}
	if _, err := c.Cluster(ctx); client.IsOutage(err) { // The source may be right for that cluster.
		return nil, err
	}
	if cli.LacksDeclaredTypes(ctx, c) {
		return tree, nil
	}
	if name == cli.Stdio {
		name = stdinName
	}
	return nil, fmt.Errorf("%s: %w", name, tree.SlashError())
}

// dropEarlyACLGuards leaves out the checks of ACLs, which Apply cannot make yet and a member of the previous release refuses.
func dropEarlyACLGuards(ctx context.Context, c *client.Client, options *document.GuardOptions) {
	options.ACLs = options.ACLs && !cli.LacksDeclaredTypes(ctx, c)
}
