package znode

// Code is the result of an op: OK, or the reason that it was rejected. The set of codes is closed. String returns the
// name used on the wire.
type Code uint8

// The result codes. Where ZooKeeper has the same code, the wire name is ZooKeeper's name in lower case.
const (
	OK         Code = iota
	RolledBack      // not attempted, because an earlier op in the transaction was rejected
	BadArguments
	NoNode
	NodeExists
	BadVersion
	NotEmpty
	NoChildrenForEphemerals
	SessionExpired
	NoWatch
	QuotaExceeded
	StaleTerm   // a leader's decision reached the log after its term had ended
	SessionUsed // the session wrote after the leader had decided to expire it
	TooLarge    // the transaction exceeds its limit on recursive deletes, created parents or bytes read
	// IdempotencyMismatch means that the idempotency key was already used for a different transaction.
	IdempotencyMismatch
	// NoAuth means that an ACL or a policy denies the op to the caller.
	NoAuth
	// SessionMoved means that the transaction belongs to an older generation of its session.
	SessionMoved
	codes
)

var codeNames = [codes]string{
	OK: "ok", RolledBack: "rolled_back", BadArguments: "bad_arguments", NoNode: "no_node", NodeExists: "node_exists",
	BadVersion: "bad_version", NotEmpty: "not_empty", NoChildrenForEphemerals: "no_children_for_ephemerals",
	SessionExpired: "session_expired", NoWatch: "no_watch", QuotaExceeded: "quota_exceeded", StaleTerm: "stale_term",
	SessionUsed: "session_used", TooLarge: "too_large", IdempotencyMismatch: "idempotency_mismatch",
	NoAuth: "no_auth", SessionMoved: "session_moved",
}

func (c Code) String() string {
	if c < codes {
		return codeNames[c]
	}
	return "unknown"
}
