package service

import (
	"context"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Proposer applies transactions on the whole cluster.
type Proposer interface {
	// ProposeAllUntil applies the transactions in order, with no other transaction between them, and returns their
	// results once this member's state contains them. Each one succeeds or is rejected on its own, but either all of
	// them enter the log or none does. They must be valid, and within command.MaxBatchTxns, command.MaxBatchOps and
	// znode.BatchBytes.
	//
	// The errors are those of package command. ErrUnknown means that the transactions may still be applied; every other
	// error means that they were not and will not be. If ctx ends first, the error is ErrUnknown, or ErrNoLeader if they
	// were never proposed. Closing timeUp, which may be nil, has the same effect as ending ctx.
	ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error)
}

// Reader returns immutable states. None of its methods blocks a write or another read.
type Reader interface {
	// State returns this member's current state, which may be stale. The error is command.ErrBehind until the member
	// has caught up for the first time since it started.
	State() (*znode.State, error)
	// StateAt waits for a state of at least zxid. The error is command.ErrBehind if ctx ends first.
	StateAt(ctx context.Context, zxid znode.Zxid) (*znode.State, error)
	// Linearizable returns a state that contains every write acknowledged by any member before the call. It needs a
	// quorum. The error is command.ErrNoLeader if ctx ends first.
	Linearizable(ctx context.Context) (*znode.State, error)
}

// Sessions gives access to the leases of sessions, which the leader keeps. It can be used on any member.
type Sessions interface {
	// Keepalive renews sessions and returns their leases in the same order. A lease that is alive was renewed by a
	// confirmed leader; any other has ended for good. After an error, no session is known to have been renewed. The
	// error is command.ErrNoLeader if ctx ends first.
	Keepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error)
	// TryKeepalive is like Keepalive, but marks a lease as Undecided instead of waiting for that session alone.
	TryKeepalive(ctx context.Context, keys []znode.SessionKey) ([]command.Lease, error)
	// KeepaliveWithin is like Keepalive, but may wait up to delay for other renewals to join this one. Closing
	// timeUp has the same effect as ending ctx.
	KeepaliveWithin(ctx context.Context, keys []znode.SessionKey, delay time.Duration, timeUp <-chan struct{}) ([]command.Lease, error)
	// Lookup returns leases without renewing them.
	Lookup(ctx context.Context, owners []znode.Owner) ([]command.Lease, error)
	// Touch renews a session in the background, with best effort. It never waits.
	Touch(key znode.SessionKey)
}

// now returns the time with which the times in the state are comparable. That is the cluster's time if the Reader knows it.
func (s *Service) now() time.Time {
	if cluster, ok := s.reader.(interface{ Now() time.Time }); ok {
		return cluster.Now()
	}
	return time.Now()
}
