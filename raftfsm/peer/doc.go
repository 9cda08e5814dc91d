// Package peer manages the connections between the members of a cluster. A single TCP port carries both the Raft
// transport and the calls that members make to each other.
//
// The package gives three guarantees. First, peers are authenticated: each side proves that it knows the cluster's
// secret, with a proof that is valid for one connection only, before any byte of either protocol is read
// (handshake.go). Second, resources are bounded: there are limits on unauthenticated connections, queues, frames and
// calls in flight, and a full queue blocks the caller instead of using more memory. Third, a call has one of three
// outcomes: a response, an error that wraps [ErrNotSent] and therefore had no effect, or any other error, after which
// the outcome is unknown.
//
// If certificates are configured, all traffic uses TLS (secure.go). Otherwise traffic is not encrypted, and the bytes
// after the handshake are not protected against an attacker on the network path, so the members should run on a private
// network. The package never retries a call and does not interpret payloads.
//
// A process creates one [Mux] with [Listen]. Raft uses [Mux.RaftLayer]. Incoming calls are handled by the routes passed
// to [Mux.Serve]. Outgoing calls are made on a [Conn], which most callers get from a [Pool].
package peer
