package raftfsm

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holt/internal/base/background"
	"holt/raftfsm/command"
)

const (
	// memberCheckPause is the interval between checks for pending promotions and demotions.
	memberCheckPause = time.Second
	// steadyChecks is how many consecutive checks must find a member caught up before it is promoted.
	steadyChecks = 3
	// roleChangeGrace is how long a promotion or demotion may be pending before it is reported.
	roleChangeGrace = time.Minute
)

// promoteMembers runs on every member but acts only on the leader. It promotes joining members that have caught up, and
// demotes voters that are marked as observers.
func (n *Node) promoteMembers() {
	pending := make(map[string]*pendingMember)
	tick := time.NewTicker(memberCheckPause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		if _, leads := n.LeaderTerm(); !leads {
			for _, p := range pending {
				p.status.Clear()
			}
			clear(pending)
			continue
		}
		n.checkMembers(pending)
	}
}

// pendingMember tracks a member that is waiting for promotion or demotion.
type pendingMember struct {
	passed int // consecutive checks that found it caught up
	status *background.Status
}

// checkMembers checks all members once for pending promotions and demotions.
func (n *Node) checkMembers(pending map[string]*pendingMember) {
	all := n.servers()
	for name := range pending {
		if i := indexOf(all, name); i < 0 || all[i].Voter != all[i].Observer {
			pending[name].status.Clear()
			delete(pending, name)
		}
	}
	var reports map[string]Report // fetched at most once, and only if a promotion is pending
	commit := n.raft.CommitIndex()
	for _, s := range all {
		if s.Voter != s.Observer {
			continue
		}
		p := pending[s.Name]
		if p == nil {
			p = &pendingMember{status: background.Track(n.log.With("member", s.Name), background.Task{
				Name: "role_change", Peer: s.Name, Problem: "cannot promote or demote " + s.Name + " yet", Grace: roleChangeGrace,
				Action: "check that " + s.Name + " catches up and that all voters respond; 'holt status' shows both",
			})}
			pending[s.Name] = p
		}
		if s.Voter {
			n.completeChange(p, s, func(ctx context.Context, e *edit, i int) error { return e.demote(ctx, i, s.raw) })
			continue
		}
		if reports == nil {
			reports = n.Reports(n.ctx)
		}
		r, answers := reports[s.Name]
		if p.caughtUpSteadily(r, answers, commit) {
			n.completeChange(p, s, func(ctx context.Context, e *edit, i int) error { return e.promote(ctx, i) })
		}
	}
}

// caughtUpSteadily records one check and reports whether the member has passed steadyChecks consecutive ones.
func (p *pendingMember) caughtUpSteadily(r Report, answers bool, commit uint64) bool {
	if answers && r.Ready && r.AppliedIndex+maxLag >= commit {
		p.passed++
		return p.passed >= steadyChecks
	}
	p.passed = 0
	if answers {
		p.status.Report(errors.New("it has not caught up"), "applied", r.AppliedIndex, "committed", commit)
	} else {
		p.status.Report(errors.New("it does not respond"))
	}
	return false
}

// completeChange performs the member's pending promotion or demotion, unless another change is in progress. After a
// failure, the next check tries again.
func (n *Node) completeChange(p *pendingMember, s server, do func(ctx context.Context, e *edit, i int) error) {
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	default:
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, changeTimeout)
	defer cancel()
	e, err := n.edit(ctx)
	if err == nil {
		if i := indexOf(e.all, s.Name); i >= 0 && e.all[i] == s {
			err = do(ctx, e, i)
		}
	}
	p.status.Report(err)
}

// promote makes member i a voter, provided that it has caught up and that the new quorum is reachable.
func (e *edit) promote(ctx context.Context, i int) error {
	s := e.all[i]
	commit := e.raft.CommitIndex()
	if a, answers := e.askVoters(ctx, e.all[i:i+1])[s.Name]; !answers || a.lastIndex+maxLag < commit {
		return command.Refuse(command.ChangeUnsafe, "%q has fallen behind", s.Name)
	}
	if err := e.checkQuorum(ctx, append(votersOf(slices.Clone(e.all)), s)); err != nil {
		return err
	}
	return e.step(ctx, "promoted", s.Name, func() raft.IndexFuture {
		return e.raft.AddVoter(raft.ServerID(s.Name), s.raw, e.index, enqueueTimeout)
	})
}
