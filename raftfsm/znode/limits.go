package znode

// Limits of the state machine. Limits on a request's own size are checked when it arrives, and Apply relies on that
// check.
const (
	// MaxPathBytes limits the length of a path in UTF-8 bytes.
	MaxPathBytes = 1<<16 - 1
	// MaxPathDepth limits the number of names in a path.
	MaxPathDepth = 128
	// MaxDataBytes limits the data of one znode, however a server is configured. DefaultDataBytes is the limit of a
	// server that is not configured otherwise. See TxnLimitsFor for the limits that follow from the configured one.
	MaxDataBytes     = 16 << 20
	DefaultDataBytes = 1 << 20
	// MaxKeyedTxnWork limits the work of a transaction with an idempotency key, whose results are stored.
	MaxKeyedTxnWork = DefaultDataBytes / minOpBytes
	// MaxTags limits the number of alternatives in one precondition.
	MaxTags = 16

	// MaxSessions limits the number of live sessions.
	MaxSessions = 250_000
	// MaxSessionNameBytes limits the length of the name that a client gives its session.
	MaxSessionNameBytes = 128
	// MaxSessionEphemerals limits the ephemeral znodes of one session, which are all deleted in a single transaction.
	MaxSessionEphemerals = 500_000
	// MaxSessionWatches limits the watches of one session.
	MaxSessionWatches = 10_000
	// MaxWatches limits the total watches of all sessions.
	MaxWatches = 1_000_000
	// MinSessionTimeout and MaxSessionTimeout bound a session's timeout in milliseconds. A server may be configured
	// with a narrower range.
	MinSessionTimeout = 100
	MaxSessionTimeout = 24 * 3600 * 1000
	// MaxTombstones limits the number of ended sessions that are remembered.
	MaxTombstones = 100_000
	// TombstoneTime is the minimum time in milliseconds that an ended session is remembered, unless MaxTombstones is
	// reached first.
	TombstoneTime = 3600 * 1000

	// MaxTTL limits a znode's time to live in milliseconds. It is about 34 years, as in ZooKeeper.
	MaxTTL = 1<<40 - 1
	// ContainerGrace is how long a container that has never had a child is kept, in milliseconds.
	ContainerGrace = 5 * 60 * 1000
	// ContainerLinger is how long a container is kept after its last child is deleted, in milliseconds. Without the
	// delay, a client that uses one child after another would have to recreate the container each time. ZooKeeper
	// sweeps once a minute, so its delay varies.
	ContainerLinger = 10 * 1000
	// MaxTreeDelete limits the znodes that recursive deletes remove in one transaction, which every member applies in a
	// single step.
	MaxTreeDelete = 10_000
	// MaxParents limits the missing parents that one transaction creates. Each parent stores its full path, so a small
	// request could otherwise use a lot of memory. A parent counts once for each LegacyPathBytes of its path.
	MaxParents = 10_000
	// MaxReadBytes limits the data and child names that the reads in one transaction return. From the
	// first read of a value above DefaultDataBytes on, the limit is MaxLargeReadBytes.
	MaxReadBytes      = 4 << 20
	MaxLargeReadBytes = MaxReadBytes + MaxDataBytes
	// MaxACLChangeBytes limits the data of the znodes whose ACL one transaction sets, because each change stores a
	// previous version with all of the data. No transaction before EighthRules can exceed it.
	MaxACLChangeBytes = LegacyTxnOps * LegacyDataBytes
	// MaxKeptReadBytes replaces MaxReadBytes for a transaction with an idempotency key, whose results are stored.
	MaxKeptReadBytes = 64 << 10
	// MaxCreated limits the count of children ever created that an import may set.
	MaxCreated = 1 << 53

	// MaxOutcomes limits the number of stored outcomes of transactions with an idempotency key.
	MaxOutcomes = 500_000
	// MaxOutcomeBytes limits the total size of the stored outcomes.
	MaxOutcomeBytes = 128 << 20
	// OutcomeTime is how long an outcome is stored, in milliseconds. It is kept longer while its session is alive, and
	// evicted earlier if either limit above is reached.
	OutcomeTime = 10 * 60 * 1000
)

// The limits before EighthRules. A member that does not know those rules cannot decode a transaction that exceeds them.
const (
	LegacyPathBytes         = 4096
	LegacyDataBytes         = 1 << 20
	LegacyTxnOps            = 1024
	LegacyTxnBytes          = 4 << 20
	LegacySessionEphemerals = 10_000
)

// SessionEphemerals returns the limit on the ephemeral znodes of one session under these rules.
func (r Rules) SessionEphemerals() int {
	if r < EighthRules {
		return LegacySessionEphemerals
	}
	return MaxSessionEphemerals
}

// MaxTxnOps and MaxTxnBytes are the size of a transaction that every member accepts, whatever its cluster version and
// its configuration.
const (
	MaxTxnOps   = LegacyTxnOps
	MaxTxnBytes = LegacyTxnBytes
)
