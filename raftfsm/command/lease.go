package command

import "holt/raftfsm/znode"

// Lease is the leader's view of a session. The remaining time is held in the leader's memory and is not replicated.
type Lease struct {
	// Owner is the session's public name, or 0 if the session is unknown.
	Owner znode.Owner
	// Alive reports whether the session can still be used. Once false, it never becomes true again, unless Refused or
	// Undecided is set.
	Alive bool
	// Refused means that the member did not ask the leader, because the session's user has lost access. All other fields
	// are then zero.
	Refused bool
	// Undecided means that the session was not renewed and is not known to have ended, so the caller must ask again. Only
	// TryKeepalive sets it. All other fields are then zero.
	Undecided bool
	// Timeout is the timeout of a live session in milliseconds.
	Timeout int64
	// ExpiresIn is the time in milliseconds for which the session is certain to stay alive without a renewal. It is
	// counted from the return of the call that produced the lease.
	ExpiresIn int64
	// Reason is why the session ended. It is 0 if the session never existed or ended too long ago.
	Reason znode.Reason
}

// SessionChange is the effect of an applied command on a session.
type SessionChange struct {
	Session *znode.Session
	Kind    ChangeKind
}

// ChangeKind is the kind of a SessionChange.
type ChangeKind uint8

// The kinds of change.
const (
	// SessionOpened means that the session was opened.
	SessionOpened ChangeKind = iota + 1
	// SessionUsed means that the session applied a transaction, which counts as a renewal.
	SessionUsed
	// SessionClosed means that the session ended.
	SessionClosed
)
