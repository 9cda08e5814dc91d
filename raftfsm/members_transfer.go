package raftfsm

import (
	"cmp"
	"context"
	"errors"

	"holt/raftfsm/command"
)

// Transfer transfers leadership to the named voter, or to the best successor if to is empty. It can be called on any member.
// It calls at most one election, and reports what this member learns of it in time:
//
//   - nil if the named voter leads or, without a name, any member but the old leader does;
//   - a *command.ChangeError that names the winner if another member, which can be the old leader, has won a later term;
//   - ErrUnknown otherwise.
//
// If it calls no election, the possible errors are *command.ChangeError, ErrNoLeader and ErrShuttingDown.
func (n *Node) Transfer(ctx context.Context, to string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	firstLeader := ""
	for {
		r := n.role()
		firstLeader = cmp.Or(firstLeader, r.leader)
		if completesTransfer(r.leader, firstLeader, to) {
			return nil
		}
		_, err := n.askChange(ctx, r, change{Kind: changeTransfer, Member: command.MemberSpec{Name: to}, Term: r.term})
		if to != r.leader && mayHaveCalledElection(err) {
			return n.awaitWinner(ctx, r, to)
		}
		if err == nil || errors.As(err, new(*command.ChangeError)) {
			return err
		}
		if err := n.pauseChange(ctx); err != nil {
			return err
		}
	}
}

// completesTransfer reports whether leader has replaced from, and is the member that a transfer names, if it names one.
func completesTransfer(leader, from, to string) bool {
	return leader != "" && leader != from && (to == "" || leader == to)
}

// mayHaveCalledElection reports whether an election can follow an attempt to transfer leadership that returned err.
func mayHaveCalledElection(err error) bool {
	return err == nil || errors.Is(err, command.ErrUnknown) || errors.As(err, new(electionPendingError))
}

// awaitWinner returns the result of a transfer that the leader of before may have accepted.
func (n *Node) awaitWinner(ctx context.Context, before role, to string) error {
	var winner string
	decided := n.pollHandover(ctx, func() bool {
		now := n.role()
		winner = now.leader
		return winner != "" && now.term > before.term
	})
	switch {
	case !decided:
		return command.ErrUnknown
	case completesTransfer(winner, before.leader, to):
		return nil
	case winner == before.leader:
		return command.Refuse(command.ChangeUnsafe, "%q won the election and is the leader again", winner)
	}
	return command.Refuse(command.ChangeUnsafe, "%q won the election instead of the requested member", winner)
}
