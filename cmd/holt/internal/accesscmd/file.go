package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"holt/cmd/holt/internal/access"
	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/plural"
)

// maxUnlistedWarnings limits the rules that holt access apply names as missing from the file.
const maxUnlistedWarnings = 20

type Access struct {
	Export accessExportCmd `cmd:"" exits:"6,7" help:"Print the users, groups, policies and quotas as a file."`
	Apply  accessApplyCmd  `cmd:"" exits:"3,5,6,7" help:"Make the users, groups, policies and quotas match a file."`
}

type accessExportCmd struct{ cli.ClientFlags }

// Help returns the detailed description for --help.
func (*accessExportCmd) Help() string {
	return `The file is YAML, or JSON with --json. It holds no passwords, tokens or hashes, so it can be kept in version control.
Only a superuser can export it.`
}

// PrintsExactly reports whether the output is YAML, in which an escape could change a value.
func (cmd *accessExportCmd) PrintsExactly() bool { return !cmd.JSON }

// Run prints the file.
func (cmd *accessExportCmd) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	rules, _, err := readAccessRules(ctx, c)
	switch {
	case err != nil:
		return err
	case cmd.JSON:
		return rules.WriteJSON(con.Out)
	}
	return rules.WriteYAML(con.Out)
}

// readAccessRules returns the latest rules of the cluster, and the name in HOLT_SUPER.
func readAccessRules(ctx context.Context, c *client.Client) (_ *access.Rules, superuser string, err error) {
	policies, err := c.Policies(ctx, "/", client.Linearizable) // The following reads are at least as recent.
	if err != nil {
		return nil, "", err
	}
	quotas, err := c.Quotas(ctx, "/", client.Linearizable)
	if err != nil {
		return nil, "", err
	}
	users, err := c.UserList(ctx)
	if err != nil {
		return nil, "", err
	}
	rules, err := access.FromCluster(users.Users, policies.Policies, quotas)
	return rules, users.Superuser, err
}

type accessApplyCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	File   string `arg:"" help:"A YAML or JSON file in the form that 'holt access export' prints, or - for standard input." completes:"file"`
	DryRun bool   `help:"Print the plan and change nothing. The exit status is 0 if the plan is empty, 1 if it is not, and 2 after any error."`
	Prune  bool   `help:"Also remove the users, policies and quotas that the file does not list."`
}

// Help returns the detailed description for --help.
func (*accessApplyCmd) Help() string {
	return `Prints one line for each step: + adds, ~ changes and - removes. An invalid file changes nothing, and so does one that would
take the superuser's rights from you. The steps are separate writes. If one fails, run the command again to finish.

A new user has no password and no token until you run 'holt user passwd' or 'holt token create'.`
}

// Run plans the changes and applies them.
func (cmd *accessApplyCmd) Run(ctx context.Context, con *cli.Console) error {
	err := cmd.planAndApply(ctx, con)
	if cmd.DryRun && err != nil && !errors.Is(err, cli.ErrDifferent) {
		return cli.DiffError{Err: err}
	}
	return err
}

func (cmd *accessApplyCmd) planAndApply(ctx context.Context, con *cli.Console) error {
	in, err := cli.OpenInput(ctx, con, cmd.File)
	if err != nil {
		return err
	}
	defer in.Close()
	file, err := cli.Interruptibly(con, func() (*access.Rules, error) { return access.Parse(in) })
	if errors.Is(err, context.Canceled) {
		return err
	}
	if err != nil {
		return cmd.invalidFile(err)
	}
	if cmd.DryRun {
		cmd.Session = "" // Only writes need the session.
	}
	c, err := cmd.Client()
	if err != nil {
		return err
	}
	plan, err := cmd.plan(ctx, c, file)
	if err != nil {
		return err
	}
	if err := errors.Join(cmd.printPlan(con, plan), con.Flush()); err != nil {
		return err
	}
	warnAboutPlan(ctx, c, con.Err, plan)
	if cmd.DryRun && len(plan.Steps) > 0 {
		return cli.ErrDifferent
	}
	for i, step := range plan.Steps {
		if err := step.Apply(ctx, c); err != nil {
			fmt.Fprintf(con.Err, "stopped after %d of %s, at: %s\n", i, plural.Count(len(plan.Steps), "step"), cli.Printable(step.String()))
			return err
		}
	}
	return nil
}

func (cmd *accessApplyCmd) invalidFile(err error) error {
	name := cmd.File
	if name == cli.Stdio {
		name = "standard input"
	}
	return cli.WithStatus(fmt.Errorf("%s: %w; nothing was changed", name, err), cli.ExitUsage)
}

func (cmd *accessApplyCmd) plan(ctx context.Context, c *client.Client, file *access.Rules) (*access.Plan, error) {
	cluster, superuser, err := readAccessRules(ctx, c)
	if err != nil {
		return nil, err
	}
	identities, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	options := access.Options{Prune: cmd.Prune, Superuser: superuser}
	if i := slices.IndexFunc(identities, func(id wire.Identity) bool { return id.Scheme == "user" }); i >= 0 {
		options.Caller = identities[i].ID
	}
	plan, err := access.NewPlan(file, cluster, options)
	if err != nil {
		return nil, cmd.invalidFile(err)
	}
	return plan, nil
}

func (cmd *accessApplyCmd) printPlan(con *cli.Console, plan *access.Plan) (err error) {
	if len(plan.Steps) == 0 && !cmd.JSON {
		_, err = fmt.Fprintln(con.Out, "no changes")
	}
	for _, step := range plan.Steps {
		if err := con.Report(step, "%s\n", cli.Printable(step.String())); err != nil {
			return err
		}
	}
	return err
}

// warnAboutPlan gives the warnings of holt policy and holt user add for the plan as a whole, and names the rules that
// stay in force although the file does not list them.
func warnAboutPlan(ctx context.Context, c *client.Client, w io.Writer, plan *access.Plan) {
	cluster, _ := c.Cluster(ctx) // It is nil if it is unknown.
	var added []string
	for _, step := range plan.Steps {
		if step.Kind == access.KindUser && step.Action == access.Add {
			added = append(added, step.Name)
		}
		if step.Kind != access.KindPolicy {
			continue
		}
		before, after := plan.PoliciesAt(step.Name)
		survey := policySurvey{path: step.Name, before: before, inherited: after}
		if step.Action == access.Remove {
			survey.warnAboutRemoval(w)
			continue
		}
		survey.lookForZnodes(ctx, c, cluster, client.Local)
		survey.warnAboutSet(w, after)
		noteEmptyGroups(w, after, plan.HasAccount)
	}
	for _, user := range plan.Demoted {
		warnAboutSessions(ctx, c, w, user)
	}
	warnAboutFileUsers(ctx, c, w, added...)
	named := plan.Unlisted[:min(len(plan.Unlisted), maxUnlistedWarnings)]
	for _, step := range named {
		warnLine(w, "the %s %s is not in the file, and stays unless you add --prune", step.Kind, cli.Printable(step.Name))
	}
	if more := len(plan.Unlisted) - len(named); more > 0 {
		warnLine(w, "the file also omits %d more; --prune --dry-run lists them all", more)
	}
}
