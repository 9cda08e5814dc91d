package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type Policy struct {
	Set policySetCmd `cmd:"" exits:"5,6,7" help:"Attach a policy to a path, replacing any that is attached there."`
	Get policyGetCmd `cmd:"" help:"Print the policy in effect at a path."`
	Rm  policyRmCmd  `cmd:"" exits:"3,5,6,7" help:"Remove the policy that is attached to a path."`
	Ls  policyLsCmd  `cmd:"" exits:"6,7,10" help:"List the policies at and below a path."`
}

const policyWarningsHelp = `Warnings on standard error name the identities that gain access, and the policies below PATH, which stay in force.`

type policySetCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Path    string   `arg:"" help:"The root of the subtree. It does not have to exist." completes:"znode"`
	Entries []string `arg:"" name:"entry" help:"An entry of the form scheme:id:perms, such as group:pay:cdrwa or world:anyone:r."`
}

// Help returns the detailed description for --help.
func (*policySetCmd) Help() string {
	return `A policy covers the path and every znode below it, now and later. An operation must pass both the nearest policy and
the znode's own ACL. A policy replaces the policies above it; it does not add to them.

You must be the superuser, or have the admin permission (a) in the policy that is currently in effect at PATH.

` + policyWarningsHelp
}

// Run sets the policy and prints it.
func (cmd *policySetCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	entries, err := client.ParseACL(cmd.Entries...)
	if err != nil {
		return cli.Usage(err)
	}
	survey := surveyPolicy(ctx, c, cmd.Path)
	policy, err := c.SetPolicy(ctx, cmd.Path, entries)
	if err != nil {
		return err
	}
	survey.warnAboutSet(con.Err, policy)
	noteEmptyGroups(con.Err, policy, func(group string) bool { return mayHaveAccount(ctx, c, group) })
	if !strings.Contains(policy.May, "a") && !cmd.JSON {
		fmt.Fprintln(con.Err, "warning: this policy does not grant you the admin permission, so you cannot change or remove it")
	}
	return printPolicies(&cmd.ClientFlags, con.Out, policy, *policy)
}

// mayHaveAccount reports whether an account is in a group. It returns true if the caller may not list the accounts.
func mayHaveAccount(ctx context.Context, c *client.Client, group string) bool {
	users, err := c.Users(ctx)
	return err != nil || slices.ContainsFunc(users, func(u wire.User) bool { return slices.Contains(u.Groups, group) })
}

type policyGetCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Path string `arg:"" help:"Any path. The output names the path to which its policy is attached." completes:"znode" slash:"ok"`
}

// Run prints the policy.
func (cmd *policyGetCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	policy, err := c.Policy(ctx, cmd.Path, cmd.Consistency)
	if err != nil {
		return err
	}
	return printPolicies(&cmd.ClientFlags, con.Out, policy, *policy)
}

type policyRmCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Path string `arg:"" help:"The path. Its subtree falls under the next policy above it, or under none." completes:"znode"`
}

// Help returns the detailed description for --help.
func (*policyRmCmd) Help() string { return policyWarningsHelp }

// Run removes the policy.
func (cmd *policyRmCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	survey := surveyPolicy(ctx, c, cmd.Path)
	if err := c.RemovePolicy(ctx, cmd.Path); err != nil {
		return err
	}
	survey.warnAboutRemoval(con.Err)
	return nil
}

type policyLsCmd struct {
	cli.ClientFlags
	cli.ReadFlags
	Path string `arg:"" default:"/" help:"The subtree whose policies to list (default /)." completes:"znode" slash:"ok"`
}

// Run prints the policies that the caller may read, and fails if there are others.
func (cmd *policyLsCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	list, err := c.Policies(ctx, cmd.Path, cmd.Consistency)
	if err != nil {
		return err
	}
	if err := printPolicies(&cmd.ClientFlags, con.Out, list, list.Policies...); err != nil || list.LeftOut == 0 {
		return err
	}
	return cli.WithStatus(cli.WithAdvice(fmt.Errorf("the list is incomplete: you may not read %d of the policies", list.LeftOut), ""), cli.ExitLeftOut)
}

// printPolicies prints one line for each policy, with the arguments of policy set. With --json, it prints response.
func printPolicies(f *cli.ClientFlags, w io.Writer, response any, policies ...wire.Policy) error {
	if f.JSON {
		return cli.WriteJSON(w, response)
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, policy := range policies {
		fmt.Fprintf(table, "%s\t%s\n", cli.OneLine(policy.Path), strings.Join(cli.FormatACL(policy.ACL), " "))
	}
	return table.Flush()
}

type Whoami struct {
	cli.ClientFlags
	cli.ReadFlags
	Path string `arg:"" optional:"" empty:"ok" help:"Also print your permissions on this path, and the policy and ACL that determine them." completes:"znode" slash:"ok"`
}

// Run prints the caller's identities, one per line, and then the permissions.
func (cmd *Whoami) Run(ctx context.Context, con *cli.Console, c *client.Client) (err error) {
	me := &wire.WhoAmI{}
	if cmd.Path == "" {
		me.Identities, err = c.WhoAmI(ctx)
	} else {
		me, err = c.WhoAmIAt(ctx, cmd.Path, cmd.Consistency)
	}
	switch {
	case err != nil:
		return err
	case cmd.JSON:
		return cli.WriteJSON(con.Out, me)
	}
	var out strings.Builder
	for _, id := range me.Identities {
		out.WriteString(cli.OneLine(strings.TrimSuffix(id.Scheme+":"+id.ID, ":")) + "\n")
	}
	if a := me.Access; a != nil {
		fmt.Fprintf(&out, "\npermissions on %s: %s\n", cli.OneLine(a.Path), cmp.Or(a.May, "none"))
		describeGrant(&out, "policy", a.Policy)
		describeGrant(&out, "ACL", a.ACL)
	}
	_, err = io.WriteString(con.Out, out.String())
	return err
}

func describeGrant(w io.Writer, source string, g *wire.Grant) {
	if g != nil {
		fmt.Fprintf(w, "  the %s of %s grants: %s\n", source, cli.OneLine(g.Path), cmp.Or(g.May, "none"))
	}
}
