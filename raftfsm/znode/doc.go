// Package znode is holt's replicated state machine: the tree of znodes, sessions and their watches, the ops that change
// them, and the events and history of those changes.
//
// The package is deterministic. The same transactions in the same order produce the same states, results and bytes on
// every member. It uses no clock, randomness, goroutines, logging or I/O, and never depends on map iteration order. The
// current time is an input that comes from the log.
//
//	Path, Prefix   parsed names; a value of either type is always valid
//	Op, Txn        a request: one or more ops that are applied atomically
//	Machine        the mutable state, owned by one goroutine; Apply turns a Txn into a Result
//	State          an immutable view of the machine, safe for any number of readers
//	EventBuffer    the events of the most recent transactions, from which watchers resume
//	Timeline       the retained changes of one path; State.Past reads earlier states
//
// Paths, stats, sequential names and the precedence of errors follow ZooKeeper; comments point out the differences. A
// rejected transaction is a Result rather than an error, because every member computes the same rejection at the same
// position in the log.
//
// Replication (raftfsm), the log encoding (command) and the client protocol (httpapi) are left to other packages.
package znode
