package wire

// Code identifies an error. The set of codes is closed, and is the same in Go, on the wire and in openapi.yaml.
type Code string

// The error codes, in the order of their HTTP statuses.
const (
	BadArguments         Code = "bad_arguments"
	InvalidACL           Code = "invalid_acl"
	AuthFailed           Code = "auth_failed"
	NoAuth               Code = "no_auth"
	CrossOrigin          Code = "cross_origin"
	NoNode               Code = "no_node"
	NoWatch              Code = "no_watch"
	NoQuota              Code = "no_quota"
	NoPolicy             Code = "no_policy"
	NoMember             Code = "no_member"
	NoUser               Code = "no_user"
	NoToken              Code = "no_token"
	NoRoute              Code = "no_route"
	MethodNotAllowed     Code = "method_not_allowed"
	NodeExists           Code = "node_exists"
	NotEmpty             Code = "not_empty"
	NoChildrenEphemerals Code = "no_children_for_ephemerals"
	ReconfigInProgress   Code = "reconfig_in_progress"
	ReconfigUnsafe       Code = "reconfig_unsafe"
	SessionExpired       Code = "session_expired"
	HistoryExpired       Code = "history_expired"
	BadVersion           Code = "bad_version"
	UserExists           Code = "user_exists"
	TooLarge             Code = "too_large"
	WrongHost            Code = "wrong_host"
	IdempotencyMismatch  Code = "idempotency_mismatch"
	PreconditionRequired Code = "precondition_required"
	Throttled            Code = "throttled"
	Internal             Code = "internal"
	NotImplemented       Code = "not_implemented"
	NoLeader             Code = "no_leader"
	Behind               Code = "behind"
	ShuttingDown         Code = "shutting_down"
	OutcomeUnknown       Code = "outcome_unknown"
	QuotaExceeded        Code = "quota_exceeded"
	DiskFull             Code = "disk_full"
)
