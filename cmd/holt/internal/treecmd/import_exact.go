package treecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/plural"
	"holt/internal/zookeeper/migrate"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// exactReport is the output of import --exact --json.
type exactReport struct {
	*wire.Restored                    // nil unless the import was applied
	ZooKeeper      *migrate.Preflight `json:"zookeeper"`
}

// exactSources validates the flags of --exact and pairs the sources with their log directories.
func (cmd *Import) exactSources() ([]migrate.Source, error) {
	switch {
	case len(cmd.FromZookeeper) == 0:
		return nil, cli.Usagef("--exact requires --from-zookeeper")
	case cmd.Path != "/":
		return nil, cli.Usagef("--exact replaces the whole tree, so the path must be /")
	case cmd.ZookeeperUser != "" || cmd.ZookeeperPasswordFile != "":
		return nil, cli.Usagef("--exact reads the files of ZooKeeper, so it needs no login there")
	case cmd.KeyFlags != cli.KeyFlags{}:
		return nil, cli.Usagef("--exact takes no idempotency key; without --replace, repeating it is safe")
	}
	sources := make([]migrate.Source, len(cmd.FromZookeeper))
	var paired []*migrate.Source
	for i, path := range cmd.FromZookeeper {
		sources[i].Path = path
		// A zoo.cfg names its own dataLogDir, so it takes a --log-dir only if every source has one.
		if info, err := os.Stat(path); err != nil || info.IsDir() || len(cmd.LogDir) == len(sources) {
			paired = append(paired, &sources[i])
		}
	}
	if len(cmd.LogDir) > 0 && len(cmd.LogDir) != len(paired) {
		return nil, cli.Usagef("give --log-dir once for each --from-zookeeper that is a directory, in the same order")
	}
	for i, dir := range cmd.LogDir {
		paired[i].LogDir = dir
	}
	return sources, nil
}

// importExact implements --exact.
func (cmd *Import) importExact(ctx context.Context, con *cli.Console, c *client.Client) error {
	sources, err := cmd.exactSources()
	if err != nil {
		return err
	}
	shown := con.Progress("import", false)
	defer shown.End()
	state, report, err := migrate.ReadExact(ctx, sources, migrate.ExactOptions{
		DropACLs: cmd.DropACLs, Rehearsal: cmd.DryRun, Progress: shown.Step,
	})
	if err != nil {
		return err
	}
	if cmd.AllowMissing {
		report.AcceptLosses()
	}
	var done *wire.Restored
	switch {
	case cmd.DryRun:
		shown.Step("checking the cluster")
		if err := cmd.checkCluster(ctx, c, report); err != nil {
			report.Add(migrate.Blocker, "the cluster could not be checked: %v", err)
		} else if err := checkAccess(ctx, c, state.Tree, report); err != nil {
			report.Add(migrate.Warning, "some settings that can lock clients out could not be checked: %v", err)
		}
	case !report.Blocked():
		if done, err = cmd.sendExact(ctx, c, state, shown); err != nil {
			return err
		}
		_ = checkAccess(ctx, c, state.Tree, report) // The import has been applied, and its ACLs may now deny these requests.
	}
	shown.End()
	if err := cmd.printExact(con, report, done); err != nil || !report.Blocked() {
		return err
	}
	return cli.WithStatus(errors.New("the switch is blocked, and nothing was changed; --allow-missing accepts the loss of znodes and ACL entries"), cli.ExitLeftOut)
}

// sendExact encodes the state while it is being sent.
func (cmd *Import) sendExact(ctx context.Context, c *client.Client, state *znode.State, shown *cli.Progress) (*wire.Restored, error) {
	r, w := io.Pipe()
	defer r.Close() // This stops the encoder if the request has failed.
	go func() { w.CloseWithError(state.Encode(w)) }()
	done, err := c.ImportExact(ctx, shown.Track(r), cmd.Replace)
	switch {
	case errors.Is(err, client.NotEmpty):
		return nil, cli.WithAdvice(err, "clients may already be using this cluster; --replace discards its znodes and ends its sessions")
	case errors.Is(err, client.BadArguments): // The flags are valid, so this is not a usage error.
		return nil, cli.WithStatus(cli.WithAdvice(err, "the import was refused"), cli.ExitRefused)
	case errors.Is(err, client.OutcomeUnknown):
		return nil, cli.WithAdvice(err, "check with 'holt ls /', or repeat the import without --replace")
	}
	return done, err
}

// checkCluster adds the findings about the cluster that would receive the import.
func (cmd *Import) checkCluster(ctx context.Context, c *client.Client, report *migrate.Preflight) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	report.CheckCluster(cluster)
	identities, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(identities, func(id wire.Identity) bool { return id.Scheme == acl.Super.String() }) {
		report.Add(migrate.Warning, "this login is neither the superuser nor in the group superusers, "+
			"which the import needs if the cluster has HOLT_SUPER")
	}
	if cluster.AwaitingData { // The tree is empty, and cannot be read.
		return nil
	}
	root, err := c.Stat(ctx, "/", client.Linearizable)
	if err == nil && root.Stat.NumChildren > 0 && !cmd.Replace {
		report.Add(migrate.Blocker, "the cluster's tree is not empty; use a new cluster, or --replace")
	}
	return err
}

// checkAccess adds the findings about how the cluster treats ZooKeeper's clients. It checks as much as it can despite an error.
func checkAccess(ctx context.Context, c *client.Client, imported *znode.Tree, report *migrate.Preflight) error {
	members, membersErr := c.ZooKeeperPorts(ctx)
	accounts, accountsErr := c.Users(ctx)
	if len(members) > 0 {
		report.CheckMembers(members, accounts)
	} else if limits, err := c.Limits(ctx); err == nil { // Only a superuser may see the ports.
		report.CheckPort(limits)
	}
	policies, policiesErr := c.Policies(ctx, "/", client.Linearizable)
	if policiesErr == nil {
		report.CheckPolicies(policies.Policies, imported)
	}
	return cmp.Or(membersErr, accountsErr, policiesErr)
}

// printExact prints the report, and the result of the import if done is not nil. The settings are listed only in a dry run.
func (cmd *Import) printExact(con *cli.Console, report *migrate.Preflight, done *wire.Restored) error {
	if cmd.JSON {
		return cli.WriteJSON(con.Out, exactReport{done, report})
	}
	lines := report.Summary()
	for _, severity := range []migrate.Severity{migrate.Blocker, migrate.Warning, migrate.Setting} {
		for _, f := range report.Findings {
			if f.Severity == severity && (cmd.DryRun || severity != migrate.Setting) {
				lines = append(lines, fmt.Sprintf("%s: %s", f.Severity, f.Text))
			}
		}
	}
	if done != nil {
		lines = append(lines, fmt.Sprintf("Imported %s and %s; the cluster is at zxid %d.",
			plural.Count(done.Znodes, "znode"), plural.Count(report.Sessions, "session"), done.Zxid))
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(con.Out, cli.OneLine(line)); err != nil {
			return err
		}
	}
	return nil
}
