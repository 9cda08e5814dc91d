package peer

import (
	"crypto/tls"
	"errors"
	"net"
	"time"
)

// refusalLogInterval is the minimum interval between warnings about refusals with the same cause. The log is rate-limited
// because unauthenticated clients can cause any number of refusals.
const refusalLogInterval = time.Second

// errTooManyHandshakes means that MaxHandshakes handshakes are already in progress.
var errTooManyHandshakes = errors.New("too many handshakes in progress")

// Cause classifies the reason that an incoming connection was refused.
type Cause uint8

// Refusal causes. Causes is the number of them.
const (
	CauseOther       Cause = iota // the connection failed or timed out
	CauseStranger                 // the client does not speak the peer protocol
	CausePlain                    // the client used plaintext where TLS is required, or TLS where it is not configured
	CauseCertificate              // the client's certificate is invalid, or the client rejected this member's certificate
	CauseSecret                   // the client does not know the secret, or it replayed a handshake
	CauseCrowd                    // too many handshakes were in progress
	Causes
)

var causeNames = [Causes]string{"other", "stranger", "plain", "certificate", "secret", "crowd"}

func (c Cause) String() string { return causeNames[c] }

func causeOf(err error) Cause {
	var header tls.RecordHeaderError
	switch {
	case errors.Is(err, errHello), errors.Is(err, errForeignTLS), errors.As(err, &header):
		return CauseStranger
	case errors.Is(err, errPlain), errors.Is(err, errTLS):
		return CausePlain
	case errors.Is(err, errSecret):
		return CauseSecret
	case errors.Is(err, errTooManyHandshakes):
		return CauseCrowd
	case errors.Is(err, errCertificate):
		return CauseCertificate
	}
	return CauseOther
}

// logRefusal counts and logs a refused connection, with the number of refusals for the same cause since the last warning.
func (m *Mux) logRefusal(err error, c net.Conn) {
	cause := causeOf(err)
	m.refused[cause].Add(1)
	level, times := m.warnings.Record(cause)
	m.log.Log(m.ctx, level, "connection refused", "remote", c.RemoteAddr().String(), "cause", cause.String(), "error", err, "times", times)
}

// Counts holds statistics about incoming connections, from members and from other clients.
type Counts struct {
	Plain   int            // plaintext connections that are currently open
	Refused [Causes]uint64 // refused connections, indexed by Cause
}

// Counts returns the statistics of incoming connections. It never waits for a connection.
func (m *Mux) Counts() Counts {
	counts := Counts{Plain: int(m.plain.Load())}
	for cause := range m.refused {
		counts.Refused[cause] = m.refused[cause].Load()
	}
	return counts
}
