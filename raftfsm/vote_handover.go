package raftfsm

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holt/raftfsm/command"
)

// successorTimeout limits the first search for a reachable voter, so that a stopping member does not wait for one that
// is down.
const successorTimeout = 200 * time.Millisecond

// HandOver transfers leadership to another voter, if this member is the leader and there is one. Call it before
// stopping a member, so that requests in flight move to the new leader.
func (n *Node) HandOver(ctx context.Context) error {
	if !n.leads() || len(n.voters()) < 2 {
		return nil
	}
	return n.handOver(ctx, "")
}

// handOver transfers leadership to the named voter, or to the most up-to-date voter if to is empty. It returns the same
// errors as makeChange.
func (n *Node) handOver(ctx context.Context, to string) error {
	if !n.leads() {
		return errNotReady
	}
	if to == n.cfg.Name {
		return nil
	}
	next, err := n.chooseSuccessor(ctx, to)
	if err != nil {
		return err
	}
	n.log.Info("transferring leadership", "to", next.Name)
	done := make(chan error, 1)
	go func() { done <- n.raft.LeadershipTransferToServer(raft.ServerID(next.Name), next.raw).Error() }()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	case <-n.stop:
		return command.ErrShuttingDown
	}
	switch {
	case err == nil:
		return nil
	case !n.leads(), notInLog(err):
		n.noteTransferRefusal(err)
		return errNotReady
	}
	return command.Refuse(command.ChangeUnsafe, "%q did not take over: %v", next.Name, err)
}

// chooseSuccessor returns the named voter if it is able to take over, or the most up-to-date voter if to is empty.
func (n *Node) chooseSuccessor(ctx context.Context, to string) (next server, err error) {
	all := n.servers()
	if to == "" {
		return n.mostUpToDate(ctx, votersOf(all))
	}
	i := indexOf(all, to)
	switch {
	case i < 0:
		return next, command.Refuse(command.ChangeNoMember, "there is no member %q", to)
	case !all[i].Voter:
		return next, command.Refuse(command.ChangeInvalid, "%q is not a voter, so it cannot be the leader", to)
	}
	commit := n.raft.CommitIndex()
	status, answers := n.askSuccessors(ctx, all[i:i+1], askVotersTimeout)[to]
	switch {
	case !answers:
		return next, command.Refuse(command.ChangeUnsafe, "%q is unreachable", to)
	case status.unfit:
		return next, command.Refuse(command.ChangeUnsafe, "%q is not making progress; see its /readyz", to)
	case status.lastIndex+maxLag < commit:
		return next, command.Refuse(command.ChangeUnsafe, "%q is %d entries behind", to, commit-status.lastIndex)
	}
	return all[i], nil
}

// mostUpToDate returns the reachable voter with the longest log, excluding this member and those that are unfit to lead. A
// voter with free disk space takes precedence.
func (n *Node) mostUpToDate(ctx context.Context, voters []server) (best server, err error) {
	if len(voters) < 2 {
		return best, command.Refuse(command.ChangeInvalid, "there is no other voter")
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(s server) bool { return s.Name == n.cfg.Name })
	for _, timeout := range []time.Duration{successorTimeout, askVotersTimeout} {
		answers := n.askSuccessors(ctx, others, timeout)
		var leading *successor
		for _, s := range others {
			c, ok := answers[s.Name]
			if ok && !c.neverVoted && !c.unfit && (leading == nil || c.outranks(leading)) {
				best, leading = s, &c
			}
		}
		if leading != nil {
			return best, nil
		}
	}
	return best, command.Refuse(command.ChangeUnsafe, "no other voter is reachable and healthy")
}

// successor is the status of a voter that might become the leader.
type successor struct {
	voterStatus
	unfit    bool
	diskFull bool
}

func (s *successor) outranks(other *successor) bool {
	if s.diskFull != other.diskFull {
		return other.diskFull
	}
	return s.lastIndex > other.lastIndex
}

// askSuccessors returns, by name, the statuses that arrive within timeout.
func (n *Node) askSuccessors(ctx context.Context, voters []server, timeout time.Duration) map[string]successor {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return askEach(voters, func(s server) (successor, error) {
		status, err := n.dialVoter(ctx, s.target())
		if err != nil {
			return successor{}, err
		}
		// A missing report does not rule out a voter that has just responded.
		report, _ := n.askReport(ctx, s.target())
		return successor{status, report.Health != nil && report.Health.UnfitToLead, report.DiskFull}, nil
	})
}
