// Package raftfsm implements one member of a holt cluster. A [Node] replicates transactions with hashicorp/raft,
// applies them to the tree and publishes states for reading. docs/design/README.md follows a request through all
// packages.
//
// The packages below it hold the state machine, the log and the connections between members. Nothing that concerns a client's
// protocol or its login belongs here.
//
// The package guarantees that an acknowledged transaction is not lost as long as a quorum keeps its disks, that a
// transaction is applied at most once, and that ErrUnknown is never returned for a known outcome. It does not depend on
// HTTP. It knows only the replicated state of sessions; an implementation of [Sessions] tracks their leases.
//
// Files are grouped by prefix:
//
//	node, config  opening and closing a member, and proposing a transaction
//	propose       queueing, batching and forwarding proposals, and resolving them after a lost connection
//	fsm           applying committed entries, which decides whether a write takes effect
//	read          the published state, its waiters and the read index
//	snapshot      snapshots, and restoring a backup through the log
//	members       membership, membership changes and the comparison of state digests
//	vote          elections, leadership transfer and the voting rights of a member with a new data directory
//	health        judging this member's progress, and giving up leadership for lack of it
//	sessions      the operations that lease tracking needs from this member and from the leader
//	clock         the cluster's time
//	settings      the size limits that the leader derives from the members' capacities
//	storage       the data directory and free disk space
//	offline       changes to the data directory of a stopped member
//	status        statistics and status reports
//	upgrade       enabling new rules once all members support them
//	raft          the logger, the transport and the filters around hashicorp/raft
package raftfsm
