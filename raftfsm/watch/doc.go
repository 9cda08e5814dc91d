// Package watch delivers the events of applied transactions to the subscribers on one member.
//
// The member publishes every new znode.State to a Hub. The hub's goroutine decodes the new records of the event buffer and finds
// the subscriptions that they match. A subscription is a cursor into the event buffer with a Filter. It also has a short
// queue, so a subscriber that keeps up never has to read the event buffer itself.
//
// A subscription receives the events that its filter selects, in zxid order, as one message per transaction. Nothing is
// delivered twice, and any gap is reported as lost. Its position is a zxid from which Subscribe can resume on any
// member. Publish never blocks: a slow or stuck subscriber only costs its queue, and reads from the event buffer once the
// queue is full.
//
// The package retains nothing for closed subscriptions. Reading znode data, checking ACLs and speaking HTTP are left to
// the caller.
//
// The hub notifies a subscriber through a channel or, more cheaply, by calling a function on a shared worker; see
// Subscription.SetPush.
//
// The lock order is Hub.mu, then Subscription.mu or pushQueue.mu. The mutexes of encodingCache and flushWaiters are
// taken with no other lock held. No lock is held while a message is encoded or pushed, or while one subscription scans
// the event buffer. Publish takes no lock.
package watch
