// Package service implements the operations of clients, independently of any protocol.
//
// A protocol package parses a request, describes its sender as a Caller, calls the Service, and encodes the result or
// the Error. Every rule about clients lives here or in the packages login and limits, so that no protocol or route can
// skip one:
//
//   - Reads wait for the requested consistency and for the last zxid that the caller has seen (read.go).
//   - A View shows the caller only the znodes that it may read (view.go). View.Unchecked is the only way around it.
//   - Every write takes one path to the Raft log, bound to the caller's session and identity (write.go). Permissions
//     for writes are checked when the log entry is applied, so an ACL cannot change between the check and the write.
//   - The login and the data limit are checked for every transaction before it is proposed (write_prepare.go), and for
//     a backup before it is restored (restore.go).
//   - A cluster that awaits a restore or an import serves only its administration (restore.go).
//   - A Pipeline keeps the writes of one connection in order (pipeline.go).
//   - Old versions are read, listed and reverted under both their own and the current permissions (history*.go).
//   - A request in a session fails once the session has ended, and renews it otherwise (session.go).
//   - A Subscription delivers only the events that the caller may see, and AwaitEvents keeps a response from
//     overtaking the events that precede it (events*.go).
//   - Large responses are charged to the caller until they have been sent (response_memory.go).
//   - Writes, denials, failed logins and administrative actions are recorded in the audit log (audit.go).
//
// A write has three possible outcomes, which are never confused. It was applied or rejected, and there is a
// znode.Result; it was certainly not applied, and there is an error; or its outcome is unknown, and the error has the
// code OutcomeUnknown. ErrorOf classifies every error that this package returns.
//
// The package does not know how the tree is replicated. It declares the interfaces that it needs in backend.go.
// tests/conformance checks the rules on every route and opcode.
package service
