// Package sessions tracks session leases: the deadline by which each session must be renewed, and the expiry of
// sessions that miss it. Only leases belong here. The rules for what a session's client may do are in package service.
//
// The set of sessions is replicated state, which this package does not own. The time of each session's last renewal
// exists only in the leader's memory, so a renewal writes no log entry. Every member batches the renewals of its
// clients and sends them to the leader. The leader proposes the expiry of an overdue session, and the session ends when
// that proposal is committed.
//
// A renewal passes through these files:
//
//	leases.go         Keepalive; calls the local tracker on the leader, and the leader's OnAsk on other members
//	batcher.go        combines concurrent calls into one request
//	frame.go          encodes the requests and responses between members
//	leader.go         the tracker; takes over the leases in a new term and detects stalls
//	leader_renew.go   records renewals, has a quorum confirm leadership, and replies
//	leader_expiry.go  expires sessions that have passed their deadlines
//	leader_table.go   stores the leases and their deadlines
//
// # Guarantees
//
// An acknowledged renewal survives a change of leader. Before Keepalive reports a session as alive, the leader records
// the renewal, and then a quorum confirms its leadership. Any later leader therefore takes over after the renewal, and
// a new leader grants every session a full timeout.
//
// A session does not expire until its timeout has passed since its last acknowledged renewal. The remaining time that
// Keepalive and Lookup report never exceeds the real one, because the time in transit is subtracted.
//
// A silent session expires at most one second after its timeout. Each change of leader adds one timeout, and stalls of
// a leader add one more, however many there are. A stall means that clients may have been unable to renew: the leader's
// loop did not run for stallLimit, a quorum could not be reached, or a quorum or Apply took that long. These bounds hold as
// long as the log accepts the proposed expiries. At most MaxProposals are in flight, so that thousands of simultaneous
// expiries do not block the log.
//
// A takeover may shorten a session's timeout, but not a lease that was already granted. The leader keeps the earlier
// deadline, and a new leader, which cannot know that deadline, grants the longest timeout that the session has had.
//
// Once a session's expiry is proposed, no renewal is acknowledged until the outcome is known. If the expiry was
// certainly not applied, the session can be renewed again, and has at least retryPause to do so. If the outcome is
// unknown, the expiry is proposed again, and the session cannot be renewed under this leader.
//
// An expiry is bound to the leader's term and is rejected in any other term (see znode.ExpireSessionOp). It is also
// rejected if the session was used after the expiry was proposed, because a transaction that changes the state renews
// its session when it is applied, even while an expiry is in flight. A transaction that changes nothing, or is
// rejected, renews its session only on a best-effort basis, as Touch does.
//
// # Timing
//
// Deadlines use the monotonic clock. There is no goroutine or timer per session: one loop checks a heap of deadlines
// ten times a second. A renewal only records its time, and the heap is corrected when the session's old deadline comes
// up.
package sessions
