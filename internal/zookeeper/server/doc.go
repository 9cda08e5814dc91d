// Package server serves ZooKeeper's client protocol, for clients from 3.4 to 3.9.
//
// It parses requests, calls package service, and encodes the results, so logins, ACLs, policies, quotas and admission
// are the same as over HTTP. What it adds is ZooKeeper's model of a connection:
//
//   - Requests are applied and answered in order. A read sees the earlier writes of its connection and none of the
//     later ones (execute.go). Writes share one proposal (write.go), even with reads between them (read_batched.go).
//   - Watches belong to a connection and live in this member's memory (watch_index.go). Events and responses are sent
//     in zxid order, and an event precedes every response that reveals its change.
//   - A handshake takes the session over, so the writes of its older connections can no longer be applied
//     (handshake.go).
//   - A client believes in its session for as long as it receives anything, so nothing is sent without a recently
//     confirmed renewal (renewal.go), and output that is still in the kernel by then is discarded (output.go).
//   - The protocol has no code for an unknown outcome or a missing leader. Both close the connection.
//
// # Goroutines
//
// An idle connection has one goroutine, which reads frames. At any time, at most one goroutine is the connection's
// executor: it handles requests, owns the service.Caller, and decides the order of the output. The reading goroutine is
// the executor itself for requests that need no quorum. For the others, and for events, it starts a goroutine that
// exits when no work is left, so pings are still answered while a write waits for a leader (pings.go).
//
// Reading never waits for output, or a client that is slow to receive would seem to be silent (input.go). If the reading
// goroutine has to wait while it is the executor, it first starts its own successor.
package server
