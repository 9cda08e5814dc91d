package peer

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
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

// refusals counts refused connections by cause.
type refusals struct {
	mu       sync.Mutex // guards the fields below
	count    [Causes]uint64
	logged   [Causes]uint64    // the count at the time of the last warning
	loggedAt [Causes]time.Time // the time of the last warning
}

// record counts a refusal. It returns the number of refusals to report in a warning now, or 0 if the last warning is too
// recent.
func (r *refusals) record(c Cause, now time.Time) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count[c]++
	if now.Sub(r.loggedAt[c]) < refusalLogInterval {
		return 0
	}
	unlogged := r.count[c] - r.logged[c]
	r.logged[c], r.loggedAt[c] = r.count[c], now
	return unlogged
}

// logRefusal logs a refused connection, with the number of refusals for the same cause since the last warning.
func (m *Mux) logRefusal(err error, c net.Conn) {
	level, cause := slog.LevelWarn, causeOf(err)
	n := m.refused.record(cause, time.Now())
	if n == 0 {
		level = slog.LevelDebug
	}
	m.log.Log(m.ctx, level, "connection refused", "remote", c.RemoteAddr().String(), "cause", cause.String(), "error", err, "times", max(n, 1))
}

// Counts holds statistics about incoming connections, from members and from other clients.
type Counts struct {
	Plain   int            // plaintext connections that are currently open
	Refused [Causes]uint64 // refused connections, indexed by Cause
}

// Counts returns the statistics of incoming connections. It never waits for a connection.
func (m *Mux) Counts() Counts {
	m.refused.mu.Lock()
	defer m.refused.mu.Unlock()
	return Counts{Plain: int(m.plain.Load()), Refused: m.refused.count}
}
