// Package properties checks that the events a watcher received satisfy the watch guarantees. A Recording holds
// everything received on one stream, across any number of reconnections to any member. A Truth holds the actual effects
// of the transactions. Each check verifies one guarantee and returns an error that shows where the recording violates
// it. The checks correspond to etcd's watch validators, with additional checks for holt's resets and sessions.
//
// The checks are independent of the transport, so they apply equally to recordings from an in-process hub and from a
// connection to a server. They do not compare recordings with each other, and they check only ordering, never timing.
package properties
