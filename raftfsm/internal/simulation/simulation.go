// Package simulation defines the access to a member that package raftfsmtest needs, and that no other program should have.
package simulation

import "github.com/hashicorp/raft"

// Hooks connects a member to a simulated cluster. The zero value has no effect.
type Hooks struct {
	// Started, if not nil, receives the library's instance as soon as it runs, so that its invariants can be checked.
	Started func(*raft.Raft)
	// TrailingLogs, unless it is zero, is the number of entries that are kept after a snapshot.
	TrailingLogs uint64
}
