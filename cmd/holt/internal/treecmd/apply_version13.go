package treecmd

import (
	"context"
	"slices"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/internal/document"
)

// This file serves only a cluster below version 14. Delete it once command.OldestVersion is 14.

// dropEarlyDeclarations keeps a source from declaring types if its plan has one that the cluster cannot store. It reports
// whether the source must therefore be planned again.
func dropEarlyDeclarations(ctx context.Context, c *client.Client, source *document.Tree, plan *document.Plan) bool {
	declares := slices.ContainsFunc(plan.Steps, func(s document.Step) bool { return s.NewType.IsDeclared() && s.NewType != s.OldType })
	return declares && cli.LacksDeclaredTypes(ctx, c) && source.DropDeclarations()
}

// dropEarlyACLGuards leaves out the checks of ACLs, which Apply cannot make yet and a member of the previous release refuses.
func dropEarlyACLGuards(ctx context.Context, c *client.Client, options *document.GuardOptions) {
	options.ACLs = options.ACLs && !cli.LacksDeclaredTypes(ctx, c)
}
