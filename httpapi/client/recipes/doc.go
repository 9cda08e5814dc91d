// Package recipes implements common coordination patterns: an up-to-date copy of a subtree, a configuration value,
// group membership, a counter, barriers and a queue. Locks and elections are methods of client.Session.
//
// Each recipe consists of ordinary znodes that any client can read and write, and each type documents its layout. Types
// that follow changes keep their last known state while the cluster is unreachable. A call that blocks returns when its
// context is done.
package recipes
