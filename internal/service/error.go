package service

import (
	"errors"

	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Code classifies an Error. The codes are spelled as in the HTTP API; other protocols map them to their own.
type Code string

// The codes of the errors that the Service returns. A rejected transaction has a znode.Code in its result instead.
const (
	BadArguments   Code = "bad_arguments"
	InvalidACL     Code = "invalid_acl"
	AuthFailed     Code = "auth_failed"
	NoAuth         Code = "no_auth"
	NoNode         Code = "no_node"
	SessionExpired Code = "session_expired"
	TooLarge       Code = "too_large"
	Throttled      Code = "throttled"
	Internal       Code = "internal"
	NoLeader       Code = "no_leader"
	Behind         Code = "behind"
	ShuttingDown   Code = "shutting_down"
	DiskFull       Code = "disk_full"
	// SessionMoved occurs only for a Caller with a Generation, and therefore never over HTTP.
	SessionMoved Code = "session_moved"
	// OutcomeUnknown is the only code after which a write may still be applied.
	OutcomeUnknown Code = "outcome_unknown"
)

// Error describes a failed operation in terms that every protocol can encode.
type Error struct {
	Code Code
	// Detail is a message for people. It never contains a secret.
	Detail string
	// Path is the znode that the error is about, or "".
	Path string
	// Denial names the missing permission and the ACL or policy that decided, if that is the reason for the code NoAuth.
	Denial *znode.Denial
	// Zxid is the state in which the operation failed, if HasZxid is set.
	Zxid    znode.Zxid
	HasZxid bool
	// Reason is the reason why the session ended, for the code SessionExpired.
	Reason string
	// Replayed means that the error is the stored outcome of an earlier write with the same idempotency key.
	Replayed bool
	// Applied means that the write was applied earlier, but its effects ended with its session.
	Applied bool
	// Evicted means, for the code OutcomeUnknown, that the idempotency key was used before and its outcome is no longer stored.
	// This request was not applied, and a repetition gets the same error.
	Evicted bool
	// Oldest is a state in which the read would succeed, for the code HistoryExpired. It is nil if no history is kept.
	Oldest *znode.Moment
	// Limit is the limit on the size of a write that was exceeded, and Size is that size. Either may be 0 if it is unknown.
	Limit, Size int64

	// audited means that the error describes a rejected transaction, which is already in the audit log.
	audited bool
	// earlierClaim is znode.Result.EarlierClaim, if Evicted is set.
	earlierClaim znode.Zxid
}

func (e *Error) Error() string { return string(e.Code) + ": " + e.Detail }

func (e *Error) at(z znode.Zxid) *Error {
	e.Zxid, e.HasZxid = z, true
	return e
}

// httpAdvice begins the part of a detail that names a parameter of the HTTP API. It equals wire.HTTPAdvice, so the command omits
// that part.
const httpAdvice = "; over HTTP, "

// backendErrors maps the errors of a Proposer, a Reader and Sessions to codes. The first match counts.
var backendErrors = []struct {
	err  error
	code Code
}{
	{command.ErrUnknown, OutcomeUnknown}, // This must be first, so that it is never reported as "not applied".
	{command.ErrNoLeader, NoLeader},
	{command.ErrAlone, Behind}, // It wraps ErrBehind and has a more helpful message.
	{command.ErrSick, Behind},  // So do these six.
	{command.ErrNoFiles, Behind},
	{command.ErrEmpty, Behind},
	{command.ErrSecondCluster, Behind},
	{command.ErrOtherCluster, Behind},
	{command.ErrLineageMismatch, Behind},
	{command.ErrBehind, Behind},
	{command.ErrShuttingDown, ShuttingDown},
	{command.ErrThrottled, Throttled},
	{command.ErrDiskFull, DiskFull},
}

// ErrorOf classifies an error of this package or of the packages login and limits. Any other error gets the code
// Internal and no detail: the protocol should log it and not show it to the client.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	for _, known := range backendErrors {
		if errors.Is(err, known.err) {
			return &Error{Code: known.code, Detail: known.err.Error()}
		}
	}
	if e, ok := errors.AsType[*limits.FullError](err); ok {
		return &Error{Code: Throttled, Detail: e.Error()}
	}
	switch e, ok := errors.AsType[*login.Error](err); {
	case !ok:
		return &Error{Code: Internal}
	case e.Transient:
		return &Error{Code: Behind, Detail: e.Detail}
	case e.Throttled:
		return &Error{Code: Throttled, Detail: e.Detail}
	default:
		return &Error{Code: AuthFailed, Detail: e.Detail}
	}
}
