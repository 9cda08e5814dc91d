//go:build !windows

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// runningChild is the ephemeral child of a job's znode that exists while the job runs.
	runningChild = "/running"
	// earlyStartDivisor lets a run start up to a tenth of a period early, since callers are never exactly on time.
	earlyStartDivisor = 10
	// maxOnceConflicts bounds how often the record is read again because another host changed it first.
	maxOnceConflicts = 10
)

type onceCmd struct {
	clientFlags
	aclFlags
	runFlags
	Every            time.Duration `required:"" placeholder:"TIME" help:"The period of the job, such as 1h or 24h."`
	ConflictExitCode int           `placeholder:"N" help:"The exit status when the run is skipped (default 0)."`
	Verbose          bool          `help:"Print the reason to standard error when the run is skipped."`
	Path             string        `arg:"" help:"The znode that records the last run. It does not have to exist." completes:"znode"`
	Command          []string      `arg:"" name:"cmd" passthrough:"" help:"The command to run, after --."`
}

// Help returns the detailed help text.
func (cmd *onceCmd) Help() string {
	return `Put the same line in the crontab of several hosts, and only one of them runs CMD in each period. A call is skipped, with
exit status 0, if the last run is still in progress or started less than 90% of a period ago. Time is measured by the
clock of the cluster's leader, so the hosts' clocks do not have to agree. A failed run is not retried.

The znode records the host, start time and exit status of the last run as JSON. Delete it to allow a run at once.
` + runHelp
}

// runRecord is the data of a job's znode.
type runRecord struct {
	Host  string    `json:"host"`
	Start time.Time `json:"start"`
	// ExitStatus is nil while the job runs, and stays nil if its host dies.
	ExitStatus *int `json:"exit_status"`
}

func (r runRecord) encode() []byte {
	data, _ := json.Marshal(r) // these fields always encode
	return data
}

// Run runs the command unless it has already run in this period.
func (cmd *onceCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	if cmd.Every <= 0 {
		return usagef("--every must be more than 0")
	}
	if err := checkConflictExitCode(cmd.ConflictExitCode); err != nil {
		return err
	}
	claim := func(ctx context.Context, c *client.Client, s *client.Session) (*lease, error) {
		return cmd.claimPeriod(ctx, c, s, con)
	}
	return cmd.runWithLease(ctx, &cmd.clientFlags, cmd.Command, leaseRequest{acquire: claim})
}

// claimPeriod records the start of a run, or returns the exit status for a skipped run as its error. One transaction
// replaces the record that was read and creates the running child, so of several hosts only one can succeed.
func (cmd *onceCmd) claimPeriod(ctx context.Context, c *client.Client, s *client.Session, con *console) (*lease, error) {
	skip := func(reason string) error {
		if cmd.Verbose {
			fmt.Fprintln(con.err, sentence("once", errors.New("skipped: "+reason)))
		}
		return childStatus(cmd.ConflictExitCode)
	}
	// The session was opened a moment ago, and the leader stamped it with its own clock.
	info, err := s.Client().Session(ctx, string(s.ID))
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // the name is only informational
	record := runRecord{Host: host, Start: time.UnixMilli(info.Opened).UTC()}
	for range maxOnceConflicts {
		last, tag, err := cmd.readRecord(ctx, s.Client())
		if err != nil {
			return nil, err
		}
		if last != nil && record.Start.Sub(last.Start) < cmd.Every-cmd.Every/earlyStartDivisor {
			return nil, skip(fmt.Sprintf("the last run started at %s on %s", last.Start.Format(time.RFC3339), last.Host))
		}
		write := client.SetOp(cmd.Path, record.encode(), client.Tag(tag))
		if tag == "" {
			write = client.CreateOp(cmd.Path, record.encode(), client.Making{Parents: true, ACL: string(cmd.ACL)})
		}
		// The transaction is not cancelled halfway, because its outcome decides whether this host must run the job.
		done, err := s.Client().Txn(context.WithoutCancel(ctx), []wire.Op{
			write, client.CreateOp(cmd.Path+runningChild, []byte(host), client.Making{Mode: client.Ephemeral, ACL: string(cmd.ACL)}),
		})
		var failed *client.Error
		switch {
		case err == nil:
			return cmd.runLease(c, s, record, done.Results[0].Stat, con), nil
		case errors.As(err, &failed) && failed.Code() == client.NodeExists && failed.Problem.Path == cmd.Path+runningChild:
			return nil, skip("the last run is still in progress")
		case !errors.Is(err, client.BadVersion) && !errors.Is(err, client.NodeExists) && !errors.Is(err, client.NoNode):
			return nil, err
		}
	}
	return nil, fmt.Errorf("%s keeps being changed by other clients", cmd.Path)
}

// readRecord returns the record of the last run, or nil if there was none, and the znode's ETag if it exists.
func (cmd *onceCmd) readRecord(ctx context.Context, c *client.Client) (last *runRecord, tag string, err error) {
	z, err := c.Get(ctx, cmd.Path, client.Local) // a stale read makes the transaction fail, and is then repeated
	switch {
	case errors.Is(err, client.NoNode):
		return nil, "", nil
	case err != nil:
		return nil, "", err
	case len(bytes.TrimSpace(z.Data)) == 0:
		return nil, z.Tag, nil
	case json.Unmarshal(z.Data, &last) != nil || last == nil || last.Start.IsZero():
		return nil, "", fmt.Errorf("%s contains data that holt once did not write; use a different path", cmd.Path)
	case last.ExitStatus == nil:
		// The record was composed before its transaction, so the exact start is the znode's modification time.
		last.Start = time.UnixMilli(z.Stat.Mtime).UTC()
	}
	return last, z.Tag, nil
}

// runLease returns the lease for a run whose start has been recorded with the given stat.
func (cmd *onceCmd) runLease(c *client.Client, s *client.Session, record runRecord, stat *wire.Stat, con *console) *lease {
	return &lease{left: s.Left, finish: func(ctx context.Context, runErr error) error {
		status := exitCode(runErr)
		if child := childStatus(0); errors.As(runErr, &child) {
			status = int(child)
		}
		record.Start, record.ExitStatus = time.UnixMilli(stat.Mtime).UTC(), &status
		// The session may have been lost. The precondition alone protects the record of a later run.
		unchanged := client.Tag(fmt.Sprintf("%d.%d", stat.Version, stat.Czxid))
		_, err := c.Put(context.WithoutCancel(ctx), cmd.Path, record.encode(), unchanged)
		if err != nil && !errors.Is(err, client.BadVersion) && !errors.Is(err, client.NoNode) {
			fmt.Fprintln(con.err, sentence("once", fmt.Errorf("recording the exit status: %w", err)))
		}
		return runErr
	}}
}
