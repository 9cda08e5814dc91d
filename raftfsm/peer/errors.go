package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
)

var (
	// ErrAuth means that the peer did not prove that it knows the cluster's secret, or that it closed the connection
	// before this member could prove the same.
	ErrAuth = errors.New("peer: authentication failed")
	// ErrConnLost means that the connection terminated. A call that fails with ErrConnLost but not ErrNotSent may have
	// been executed.
	ErrConnLost = errors.New("peer: connection lost")
	// ErrNotSent marks every failure in which the message is known not to have left this process.
	ErrNotSent = errors.New("peer: not sent")
	// ErrTooLarge means that a payload exceeds MaxPayload. The error also wraps ErrNotSent.
	ErrTooLarge = errors.New("peer: message too large")
	// ErrTooManyCalls means that MaxPendingCalls calls are already waiting for a response on the connection. The error
	// also wraps ErrNotSent.
	ErrTooManyCalls = errors.New("peer: too many calls in flight")
	// ErrTooManyTargets means that a pool already holds MaxTargets targets.
	ErrTooManyTargets = errors.New("peer: too many targets")
	// ErrClosed means that the Mux or the Pool was closed by its owner.
	ErrClosed = errors.New("peer: closed")
	// ErrFrame means that the received bytes are not a valid frame. The connection is unusable afterwards.
	ErrFrame = errors.New("peer: malformed frame")
)

// interruptedError is a handshake that ended because the connection broke or timed out. It matches ErrAuth, because the
// peer has proved nothing, but its text does not blame the credentials: usually the peer has stopped or is slow.
type interruptedError struct{ cause error }

func (e interruptedError) Error() string   { return "the connection was interrupted: " + e.cause.Error() }
func (e interruptedError) Unwrap() []error { return []error{ErrAuth, e.cause} }

// handshakeError returns the error for a step of a handshake that has failed.
func handshakeError(step string, err error) error {
	broken := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.Canceled) ||
		errors.As(err, new(net.Error))
	if broken && causeOf(err) == CauseOther {
		return interruptedError{fmt.Errorf("%s: %w", step, err)}
	}
	return fmt.Errorf("%w: %s: %w", ErrAuth, step, err)
}

// Refusal is the reason that an authenticated listener refused a connection.
type Refusal byte

// Refusal reasons. Their values are part of the wire protocol.
const (
	accepted Refusal = iota
	// WrongName means that the listener is not the member that the dialer expected.
	WrongName
	// WrongCluster means that the two members belong to different clusters.
	WrongCluster
	// SameName means that the dialer and the listener have the same name. Either a member dialed itself, or two members
	// share a name.
	SameName
	// NotServing means that the listener does not accept this kind of connection yet.
	NotServing
	// Busy means that the listener already has MaxConns connections.
	Busy
	// WrongCertificate means that the dialer's certificate does not match the member name that it claims.
	WrongCertificate
	// sameProcess means that Mux.OccupantOf has reached its own listener.
	sameProcess
)

// String describes the refusal for logs.
func (r Refusal) String() string {
	switch r {
	case accepted:
		return "accepted"
	case WrongName:
		return "wrong name"
	case WrongCluster:
		return "wrong cluster"
	case SameName, sameProcess:
		return "same name"
	case NotServing:
		return "not serving"
	case Busy:
		return "busy"
	case WrongCertificate:
		return "the certificate is another member's"
	}
	return fmt.Sprintf("refusal %d", byte(r))
}

// RefusedError reports that a listener authenticated the dialer but refused the connection. The information that it
// contains from the listener is authenticated.
type RefusedError struct {
	Reason  Refusal
	Wanted  string // the member that the dialer expected, or "" for any member
	Name    string // the member that responded
	Cluster string // that member's cluster ID, or "" if it does not know the ID yet
}

// Error names the member that responded and its reason for refusing.
func (e *RefusedError) Error() string {
	switch e.Reason {
	case WrongName:
		return fmt.Sprintf("peer: expected member %q, but the address belongs to member %q", e.Wanted, e.Name)
	case WrongCluster:
		return fmt.Sprintf("peer: member %q belongs to another cluster, %q", e.Name, e.Cluster)
	case SameName:
		return fmt.Sprintf("peer: the remote member is also named %q: either this member dialed itself or two members share a name", e.Name)
	}
	return fmt.Sprintf("peer: member %q refused the connection: %v", e.Name, e.Reason)
}

// RemoteError codes that this package generates.
const (
	CodeInternal    = "internal"     // the handler returned an error that is not a RemoteError
	CodeUnknownKind = "unknown_kind" // no route for this kind of call
	CodeTooLarge    = "too_large"    // the response does not fit in a frame
)

// RemoteError is a handler's error as the caller receives it. A handler can choose the code by returning a RemoteError.
// Any other error arrives with CodeInternal.
type RemoteError struct {
	Code string // at most 255 bytes
	Text string // truncated to MaxErrorText bytes
}

// Error returns the code and the text.
func (e *RemoteError) Error() string { return "peer: remote error " + e.Code + ": " + e.Text }

// notSent wraps err with ErrNotSent to show that the operation had no effect.
func notSent(err error) error { return fmt.Errorf("%w: %w", ErrNotSent, err) }

// connLost returns the error for a connection that terminated because of cause.
func connLost(cause error) error {
	if cause == nil || errors.Is(cause, ErrConnLost) {
		return ErrConnLost
	}
	return fmt.Errorf("%w: %w", ErrConnLost, cause)
}
