package member

import (
	"errors"
	"net"
	"syscall"

	"holt/raftfsm"
	"holt/raftfsm/guard"
)

// Kind classifies the error that stopped a member, so that the caller can choose an exit status.
type Kind uint8

const (
	// Other is any error that has no more specific kind.
	Other Kind = iota
	// Misconfigured means that the configuration is invalid or cannot be used on this machine.
	Misconfigured
	// Transient means that the start failed for a reason that may be gone by the next attempt.
	Transient
	// Unusable means that the data directory is corrupt, belongs to another member, or holds state that this version
	// cannot read.
	Unusable
)

// KindOf classifies an error from Load, from Run, or from opening a data directory.
func KindOf(err error) Kind {
	var store *guard.StoreError
	switch {
	case errors.As(err, new(transientError)):
		return Transient
	case errors.As(err, new(configError)), errors.Is(err, raftfsm.ErrOldCluster):
		return Misconfigured
	case errors.Is(err, raftfsm.ErrTooOld), errors.Is(err, raftfsm.ErrContradicted), errors.As(err, &store):
		return Unusable
	}
	return Other
}

// configError marks an error as a configuration mistake.
type configError struct{ error }

// Unwrap returns the underlying error.
func (e configError) Unwrap() error { return e.error }

// transientError marks a startup error that may not recur on the next attempt.
type transientError struct{ error }

// Unwrap returns the underlying error.
func (e transientError) Unwrap() error { return e.error }

// transientErrnos are the system errors that count as transient: an address is in use or not assigned yet, the network
// is down, or a resource that other processes may release is exhausted.
var transientErrnos = []error{
	syscall.EADDRINUSE, syscall.EADDRNOTAVAIL, syscall.ENETDOWN, syscall.ENETUNREACH,
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.ENOSPC, syscall.EDQUOT,
}

// startError wraps a startup error in transientError if a retry may succeed. That includes DNS errors, because a host
// name may resolve later. An unusable data directory is never transient.
func startError(err error) error {
	if KindOf(err) == Unusable {
		return err
	}
	var unknownHost *net.DNSError
	transient := errors.As(err, &unknownHost)
	for _, errno := range transientErrnos {
		transient = transient || errors.Is(err, errno)
	}
	if transient {
		return transientError{err}
	}
	return err
}
