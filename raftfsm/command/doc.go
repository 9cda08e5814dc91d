// Package command defines the contents of the Raft log and the ways in which a proposal can fail. A Command wraps
// transactions with the identity of their proposal, and an Entry groups commands into one Raft log entry.
//
// The encoding is versioned, and golden files ensure that every later version of holt can read an entry once it has
// been written. Input from clients and other members is decoded and validated before it is proposed, so a committed
// entry that cannot be decoded indicates a bug or a damaged disk.
package command
