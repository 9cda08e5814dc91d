package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"
)

// Limits and timeouts. Where Config has a field of the same name, the constant is its default.
const (
	// HandshakeTimeout limits the duration of the whole handshake, even if bytes keep arriving slowly.
	HandshakeTimeout = 5 * time.Second
	// DialTimeout limits name resolution and connection setup, before the handshake. It is short so that the address of
	// a member that has moved is soon resolved again.
	DialTimeout = 2 * time.Second
	// resolvePatience is how long a dial waits for a name server before it tries the member's last verified address.
	resolvePatience = 100 * time.Millisecond
	// MaxHandshakes is the maximum number of unauthenticated connections. Further connections are closed immediately.
	MaxHandshakes = 64
	// MaxConns is the maximum number of open accepted connections. Further connections are refused with Busy.
	MaxConns = 1024
	// MaxName is the maximum length in bytes of a member name or a cluster ID.
	MaxName = 255
	// RaftBacklog is the maximum number of connections that wait for Raft to accept them. Further connections are
	// closed.
	RaftBacklog = 64
	// RequestStallTimeout is how long an incoming Raft request, such as a snapshot,
	// may go without delivering a byte before its connection is closed.
	RequestStallTimeout = time.Second

	// MaxFrame is the maximum length in bytes of a frame, excluding its length field.
	MaxFrame = 65 << 20
	// MaxPayload is the maximum length in bytes of the payload of a request, a response or a push.
	MaxPayload = MaxFrame - maxFrameHead
	// MaxErrorText is the maximum length in bytes of the text of a RemoteError.
	MaxErrorText = 4 << 10
	// QueueFrames and QueueBytes limit the send queue of a connection. Senders block when either limit is reached, but
	// an empty queue accepts a frame of any size. The queue refills while its previous contents are being written, so a
	// connection buffers at most twice these amounts.
	QueueFrames = 4096
	QueueBytes  = 4 << 20
	// MaxConcurrentCalls is the maximum number of unordered handlers that run concurrently for one connection. At the
	// limit, reading from the connection pauses.
	MaxConcurrentCalls = 256
	// MaxPendingCalls is the maximum number of calls that wait for a response on one connection. Further calls fail
	// with ErrTooManyCalls.
	MaxPendingCalls = 1 << 16

	// MaxTargets is the maximum number of targets in a Pool.
	MaxTargets = 256
	// BackoffMin and BackoffMax bound the delay between a Pool's attempts to dial a target. The delay doubles after
	// each failure, and jitter reduces it by up to half.
	BackoffMin = 10 * time.Millisecond
	BackoffMax = 500 * time.Millisecond

	// KeepAlive is how long a connection may be idle before TCP probes it. UserTimeout is how long sent bytes may
	// remain unacknowledged before the connection is considered dead (Linux only). A connection is also considered dead
	// if the receiver's buffers are full and it reads nothing for UserTimeout.
	// UserTimeout also counts from the last packet of an idle connection, so it must leave time for several probes.
	KeepAlive   = 2 * time.Second
	UserTimeout = 5 * time.Second
)

// Target is a member to connect to.
type Target struct {
	Name string // the expected member name; "" accepts any member
	Addr string // host:port; the host is resolved at each dial
}

// String formats the name and the address for logs.
func (t Target) String() string {
	if t.Name == "" {
		return t.Addr
	}
	return t.Name + "@" + t.Addr
}

// DialFunc opens an unauthenticated connection, like net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// Config configures a Mux.
type Config struct {
	// Name is this member's name, 1 to MaxName bytes.
	Name string
	// Cluster is the ID of this member's cluster, or "" if it is not known yet. An empty ID is not checked in the
	// handshake. Mux.SetCluster changes the ID.
	Cluster string
	// Secret is shared by all members. An attacker that listens at a member's address can test guesses of the secret
	// offline, so it must be at least 16 random bytes rather than a word. It may be empty only if LoopbackOnly is set
	// or TLS is required.
	Secret []byte
	// FormerSecret is the previous secret during a rotation, or nil. It is also accepted from dialers, and it is tried when a
	// listener rejects Secret.
	FormerSecret []byte
	// TLS enables encryption and mutual certificate authentication on all connections, in addition to the secret or
	// instead of it. Nil disables both.
	TLS *TLS
	// LoopbackOnly restricts listening and dialing to loopback addresses.
	LoopbackOnly bool

	// BindAddr is the host:port to listen on, unless Listener is given.
	BindAddr string
	// Listener replaces the TCP listener; the Mux closes it.
	Listener net.Listener
	// Dial replaces net.Dialer.
	Dial DialFunc

	// HandshakeTimeout and MaxHandshakes replace the constants of the same name
	// when they are not zero.
	HandshakeTimeout time.Duration
	MaxHandshakes    int

	// Logger receives connection events. It is required.
	Logger *slog.Logger
}

// Validate returns an error if the Config is invalid.
func (c *Config) Validate() error {
	switch {
	case c.Name == "" || len(c.Name) > MaxName:
		return fmt.Errorf("peer: member name must be 1 to %d bytes long, got %d", MaxName, len(c.Name))
	case len(c.Cluster) > MaxName:
		return fmt.Errorf("peer: cluster ID must be at most %d bytes long, got %d", MaxName, len(c.Cluster))
	case len(c.Secret) == 0 && !c.LoopbackOnly && (c.TLS == nil || c.TLS.Optional):
		return errors.New("peer: a secret or TLS is required unless all members are on this machine")
	case c.Listener == nil && c.BindAddr == "":
		return errors.New("peer: no address to listen on")
	case c.HandshakeTimeout < 0 || c.MaxHandshakes < 0:
		return errors.New("peer: handshake limits must not be negative")
	case c.Logger == nil:
		return errors.New("peer: a logger is required")
	}
	return nil
}

// secretForms returns the forms of the secret that a handshake may use.
func (c *Config) secretForms() [][]byte {
	if len(c.FormerSecret) == 0 { // An empty secret would admit any dialer.
		return [][]byte{c.Secret}
	}
	return [][]byte{c.Secret, c.FormerSecret}
}

// withDefaults returns a copy of c with defaults for the unset fields.
func (c Config) withDefaults() Config {
	if c.HandshakeTimeout == 0 {
		c.HandshakeTimeout = HandshakeTimeout
	}
	if c.MaxHandshakes == 0 {
		c.MaxHandshakes = MaxHandshakes
	}
	return c
}
