package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/internal/base/textfile"
	"holt/internal/member/statefulset"
)

const (
	// resizeRetryEvery is the pause after a failed or refused step.
	resizeRetryEvery = time.Second
	// unchangedWait limits the search for a leader if the numbers of replicas are unchanged.
	unchangedWait = 15 * time.Second
	// maxRevisionBytes limits the size of the file in --revision-from.
	maxRevisionBytes = 1 << 10
)

type clusterResizeCmd struct {
	cli.ClientFlags
	cli.SessionFlags
	Voters    string        `arg:"" help:"The voters' StatefulSet and its new number of replicas, such as holt=5."`
	Observers string        `arg:"" optional:"" help:"The same for the observers, such as holt-observer=0. Without it, observers are left alone."`
	From      string        `placeholder:"FILE" completes:"file" help:"The pods' HOLT_REPLICAS_FILE. If it has the same numbers or does not exist, an unreachable cluster is not an error."`
	Wait      time.Duration `default:"2m" help:"How long to retry a step that fails or is unsafe; 0s tries once."`

	Revision     string `placeholder:"TEXT" and:"revision" help:"A checksum of the voters' new pod template."`
	RevisionFrom string `placeholder:"FILE" and:"revision" completes:"file" help:"A file with the previous checksum. If it differs, the pods will restart, and the command refuses if that would lose the quorum."`

	resizer statefulset.Resizer
}

// Help returns the detailed description for --help.
func (*clusterResizeCmd) Help() string {
	return `The Helm chart runs this before each upgrade and rollback. It adds the missing pods, which vote once they have
caught up. It removes the surplus pods one at a time, highest first, and refuses if the remaining voters have no
healthy quorum. It is safe to repeat.`
}

// Run changes the membership and prints each step.
func (cmd *clusterResizeCmd) Run(ctx context.Context, con *cli.Console) error {
	want, err := statefulset.Parse(cmd.Voters + " " + cmd.Observers)
	if err != nil {
		return cli.Usage(err)
	}
	if cmd.Wait < 0 {
		return cli.Usagef("--wait cannot be negative")
	}
	unchanged := false
	if cmd.From != "" {
		current, err := statefulset.ReadFile(cmd.From)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return cli.Usagef("--from: %w", err)
		}
		unchanged = err != nil || current == want
	}
	restart, err := cmd.restartsPods()
	if err != nil {
		return cli.Usagef("--revision-from: %w", err)
	}
	if unchanged { // The upgrade may be the repair of a release that does not work, so it must not be blocked.
		err := retryResize(ctx, min(cmd.Wait, unchangedWait), func(ctx context.Context) error {
			return cmd.withLeader(ctx, func(*client.Client, *wire.ClusterReport) error { return nil })
		})
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(con.Err, "holt cluster resize: the numbers of replicas are unchanged, and the membership was not checked: %s\n", cli.OneLine(err.Error()))
			if restart {
				return cmd.checkRestart(ctx, want.Voters)
			}
			return nil
		}
	}
	for done := false; !done; {
		err := retryResize(ctx, cmd.Wait, func(ctx context.Context) (err error) {
			done, err = cmd.step(ctx, con, want, restart)
			return err
		})
		if errors.As(err, new(*statefulset.UnsafeError)) {
			return cli.WithStatus(err, cli.ExitRefused)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRestart refuses a rolling update that would lose the quorum. It needs no login, so it also works if the update changes the
// superuser's password. It checks nothing unless the endpoints are the voters' pods, which the chart lists in order.
func (cmd *clusterResizeCmd) checkRestart(ctx context.Context, voters statefulset.Set) error {
	urls, _ := (&Health{Endpoints: cmd.URLs()}).targets()
	if len(urls) != voters.Count {
		return nil
	}
	secure, _ := cli.TLSFiles{CA: cmd.CA}.Config() // The CA may not exist before the upgrade. No pod then counts as ready.
	err := retryResize(ctx, cmd.Wait, func(ctx context.Context) error {
		return statefulset.CheckRestart(voters, func(i int) bool { return checkHealth(ctx, urls[i], secure, healthWait) == nil })
	})
	if err != nil && ctx.Err() == nil {
		return cli.WithStatus(err, cli.ExitRefused)
	}
	return ctx.Err()
}

// restartsPods reports whether the pod template changes. Without a previous revision, there are no pods to restart.
func (cmd *clusterResizeCmd) restartsPods() (bool, error) {
	previous, err := textfile.Read(cmd.RevisionFrom, maxRevisionBytes)
	if cmd.RevisionFrom == "" || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return strings.TrimSpace(string(previous)) != cmd.Revision, err
}

// step makes one change, or prints the result and returns true if none is needed.
func (cmd *clusterResizeCmd) step(ctx context.Context, con *cli.Console, want statefulset.Replicas, restart bool) (done bool, err error) {
	err = cmd.withLeader(ctx, func(leader *client.Client, report *wire.ClusterReport) error {
		change, err := cmd.resizer.Step(ctx, leader, report, want, restart)
		if err != nil {
			return err
		}
		done = change == ""
		switch {
		case done && cmd.JSON:
			return cli.WriteJSON(con.Out, report)
		case done:
			fmt.Fprintf(con.Out, "the membership matches %s\n", want)
		case !cmd.JSON:
			fmt.Fprintln(con.Out, cli.OneLine(change))
		}
		return nil
	})
	return done, err
}

// withLeader calls f with a client of the leader and its report. Another member's view of the membership may be stale.
func (cmd *clusterResizeCmd) withLeader(ctx context.Context, f func(*client.Client, *wire.ClusterReport) error) error {
	var failure error
	for _, endpoint := range cmd.URLs() { // A member that is cut off responds too, but knows no leader.
		var url string
		if url, failure = cmd.leaderURL(ctx, endpoint); failure != nil {
			continue
		}
		leader, err := cmd.ConnectTo(url)
		if err != nil {
			return err
		}
		report, err := leader.ClusterReport(ctx)
		if err == nil && report.Leader != report.Name {
			err = fmt.Errorf("%s is no longer the leader", report.Name)
		}
		if err == nil {
			err = f(leader, report)
		}
		leader.Close()
		return err
	}
	return failure
}

// leaderURL asks the member at endpoint for the leader.
func (cmd *clusterResizeCmd) leaderURL(ctx context.Context, endpoint string) (string, error) {
	c, err := cmd.ConnectTo(endpoint)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, cli.UnreachableFor)
	defer cancel()
	cl, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(cl.Members, func(m wire.Member) bool { return m.Leader }); i >= 0 {
		return cl.Members[i].URL, nil
	}
	return "", cli.WithStatus(fmt.Errorf("%s knows no leader; start the stopped members first", cl.Name), cli.ExitUnreachable)
}

// retryResize repeats attempt until it succeeds, a retry cannot help, or wait has passed. An attempt in flight may finish.
func retryResize(ctx context.Context, wait time.Duration, attempt func(context.Context) error) error {
	for deadline := time.Now().Add(wait); ; {
		err := attempt(ctx)
		hopeless := cli.ExitCode(err) == cli.ExitUsage || errors.Is(err, client.AuthFailed) || errors.Is(err, client.NoAuth) ||
			errors.Is(err, client.SessionExpired)
		if err == nil || hopeless || time.Until(deadline) < resizeRetryEvery {
			return err
		}
		if !background.Sleep(ctx, resizeRetryEvery) {
			return ctx.Err()
		}
	}
}
