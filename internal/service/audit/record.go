// Package audit writes the audit log: one JSON line for each write, denial, failed login and administrative action.
//
// Recording never waits for the destination. Lines are queued in a bounded buffer and written by one goroutine. Lines
// that do not fit in the buffer, or that the destination rejects, are dropped and counted, and the log reports each gap
// with a line of its own.
//
// The package does not decide which events are recorded; package service does.
package audit

import (
	"net/netip"
	"time"
)

// ResultOK is the Result of an operation that succeeded. Every other result is an error code of the API.
const ResultOK = "ok"

// Record is one line of the audit log. It has no field for data, passwords, hashes, tokens or session IDs, because
// reading the log must not grant any access. docs/reference/logs.md describes the fields for operators.
type Record struct {
	// Time and Member are filled in by Log.Record.
	Time   time.Time `json:"time"`
	Member string    `json:"member,omitempty"`

	// User is a user name whose credentials were verified.
	User string `json:"user,omitempty"`
	// UnverifiedUser is a user name that the client only claimed.
	UnverifiedUser string `json:"unverified_user,omitempty"`
	// Token holds the public IDs of the tokens that the client logged in with, separated by commas.
	Token string `json:"token,omitempty"`
	// Certificate is the subject of a verified client certificate.
	Certificate string     `json:"certificate,omitempty"`
	Address     netip.Addr `json:"address,omitzero"`
	Protocol    string     `json:"protocol,omitempty"`
	// Session is the public name of a session.
	Session string `json:"session,omitempty"`

	Op string `json:"op"`
	// Ops lists the ops of a transaction that has several. Ops[i] applies to Paths[i].
	Ops   []string `json:"ops,omitempty"`
	Paths []string `json:"paths,omitempty"`
	// Target names the object of an operation that is not a znode, such as a member.
	Target string `json:"target,omitempty"`
	// Change describes a change to an account, a policy or a quota.
	Change *Change `json:"change,omitempty"`
	// Revert means that the write is part of a revert.
	Revert bool `json:"revert,omitempty"`
	// Request is the protocol's name for a request that was denied, such as an HTTP route.
	Request string `json:"request,omitempty"`

	Result string `json:"result"`
	// FailedPath is the path that caused a transaction to be rejected.
	FailedPath string `json:"failed_path,omitempty"`
	Zxid       uint64 `json:"zxid,omitempty"`
	// Deleted is the number of znodes that were deleted.
	Deleted int `json:"deleted,omitempty"`
	// Replayed means that the result is the stored outcome of an earlier write with the same idempotency key.
	Replayed bool `json:"replayed,omitempty"`
	// Dropped is the number of missing lines, in a line that reports a gap.
	Dropped uint64 `json:"dropped,omitempty"`
}
