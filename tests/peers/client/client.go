// Package client implements the small part of each service's protocol that the benchmark needs.
//
// The benchmark shares its CPUs with the servers, so an expensive client would lower the result of its service. The
// usual client libraries differ in cost by a factor of three. The clients in this package all work in the same way
// instead: the calling goroutine writes a request to a TCP connection and reads the response, and decodes only the
// fields that it needs. They never retry or reconnect.
package client

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a connection to one member of a cluster. It is not safe for concurrent use, and after an error the caller
// must close it. Paths and values must not contain characters that need escaping in a URL or in JSON.
type Conn interface {
	// Read returns the value of a path from the member's own state. The value is valid until the next call.
	Read(path string) ([]byte, error)
	// ReadLinearizable is like Read, but the value reflects every write that has been acknowledged.
	ReadLinearizable(path string) ([]byte, error)
	// Write replaces the value of an existing path.
	Write(path string, value []byte) error
	// Create creates the znodes in order, with as few transactions as the service allows.
	Create(znodes []Znode) error
	// IsLeader reports whether the member is the leader.
	IsLeader() (bool, error)

	// Watch registers Options.Shared watches on a path. Afterwards, only AwaitValue and Close may be called.
	Watch(path string) error
	// AwaitValue returns when every watch has delivered the value, which must be the next one that is written.
	AwaitValue(value []byte) error

	// OpenSessions opens Options.Shared sessions, which etcd calls leases.
	OpenSessions() error
	// RenewSessions renews all of the connection's sessions, and fails if one has expired.
	RenewSessions() error

	// Close closes the sessions and the connection.
	Close()
}

// Znode is a path with its value.
type Znode struct {
	Path  string
	Value []byte
}

// Options configures a connection.
type Options struct {
	// Timeout limits the time to connect, and the time of each request.
	Timeout time.Duration
	// SessionTimeout is the timeout of sessions. Every connection in ZooKeeper's protocol has a session.
	SessionTimeout time.Duration
	// Shared is the number of watches or sessions that share the connection. Zero means one. Only etcd can share a
	// connection among watches, and only etcd and holt's HTTP API can share one among sessions.
	Shared int
	// MinimalHeaders asks holt's HTTP API to omit a znode's metadata from the response to a read.
	MinimalHeaders bool
	// WatchOverHTTP2 makes a connection to holt's HTTP API use HTTP/2. Only Watch, AwaitValue and Close may then be called.
	WatchOverHTTP2 bool
	// From, if it is valid, is the local address of the connection.
	From netip.Addr
	// TLS is nil for a plaintext connection.
	TLS *tls.Config
	// Token, unless it is empty, is the token with which User logs in to holt.
	User, Token string
}

// Dialer connects to the member at addr, which has the form host:port.
type Dialer func(addr string, options Options) (Conn, error)

// socket is a buffered TCP connection.
type socket struct {
	Options
	addr string
	conn net.Conn
	in   *bufio.Reader
	out  []byte // the bytes that the next flush sends
	err  error  // the first I/O error; after it, the position in the stream is unknown
}

// dialSocket connects to addr. With TLS, it offers the given application protocols, and the first flush makes the handshake.
func dialSocket(addr string, options Options, protocols ...string) (socket, error) {
	dialer := net.Dialer{Timeout: options.Timeout, KeepAlive: -1}
	if options.From.IsValid() {
		dialer.LocalAddr, dialer.Control = &net.TCPAddr{IP: options.From.AsSlice()}, deferChoiceOfPort
	}
	conn, err := dialer.Dial("tcp", addr)
	if err != nil {
		return socket{}, err
	}
	if options.TLS != nil {
		config := options.TLS.Clone()
		config.NextProtos = protocols
		conn = tls.Client(conn, config)
	}
	options.Shared = max(options.Shared, 1)
	return socket{Options: options, addr: addr, conn: conn, in: bufio.NewReader(conn)}, nil
}

// deferChoiceOfPort lets a socket that binds an address share its port with connections to other servers.
func deferChoiceOfPort(_, _ string, c syscall.RawConn) (err error) {
	controlErr := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
	return errors.Join(controlErr, err)
}

// flush sends the pending bytes and restarts the timeout.
func (s *socket) flush() error {
	if s.err != nil {
		return s.err
	}
	s.restartTimeout()
	_, err := s.conn.Write(s.out)
	s.out = s.out[:0]
	return s.noteError(err)
}

func (s *socket) restartTimeout() { s.conn.SetDeadline(time.Now().Add(s.Timeout)) }

// noteError marks the socket as broken if err is not nil, and returns err.
func (s *socket) noteError(err error) error {
	if s.err == nil {
		s.err = err
	}
	return err
}
