package peer

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"holt/internal/base/certs"
)

// TLS configures encryption and mutual certificate authentication between members. The shared-secret handshake runs
// inside the TLS connection even if there is no secret, because it also exchanges member names and cluster IDs.
//
//	dialer → listener  TLS 1.3 handshake, in which both sides present a member certificate
//	listener → dialer  one byte to confirm the dialer's certificate; TLS itself sends no confirmation
//	dialer → listener  hello and the remaining messages, with each proof bound to this TLS connection
//
// A peer therefore needs both a certificate and the secret, and a man in the middle cannot relay a proof.
type TLS struct {
	// Now returns this member's current certificate and the CAs that are trusted for members. It is called for each
	// connection, so both can be rotated.
	Now func() *certs.Set
	// Optional accepts plaintext connections and falls back to plaintext when dialing a member without TLS. It is
	// intended for migrating a cluster. While it is set, an attacker that can modify traffic can downgrade a connection
	// to plaintext.
	Optional bool
}

const (
	// tlsRecord is the first byte of a TLS handshake. A hello starts with magic instead.
	tlsRecord = 0x16
	// tlsProtocol is the ALPN protocol name. It separates peer connections from other protocols that use the same
	// certificates.
	tlsProtocol = "holt-peer"
	// tlsBinding is the exporter label for the keying material that binds proofs to a TLS connection (RFC 8446, section
	// 7.5).
	tlsBinding = "EXPORTER-holt-peer"
	// certAccepted is the byte that a listener sends after it has accepted the dialer's certificate.
	certAccepted = 1
)

// Errors from setting up TLS on a connection.
var (
	errPlain      = errors.New("the peer connected without TLS, and HOLT_PEER_TLS_OPTIONAL is not set on this member")
	errTLS        = errors.New("the peer connected with TLS, but this member has no certificate (HOLT_PEER_TLS_CERT)")
	errNoTLS      = errors.New("the peer closed the connection; if it is running, its log has the reason")
	errForeignTLS = errors.New("the TLS handshake does not follow the holt peer protocol")

	errCertificate = errors.New("certificate")
)

// link is a plaintext or TLS connection that is ready for the shared-secret handshake.
type link struct {
	net.Conn
	cert    *x509.Certificate // the peer's certificate; nil without TLS
	binding []byte            // exported keying material; nil without TLS
}

// secret derives the key for the proofs on this connection from one form of the secret.
func (l *link) secret(form []byte) []byte {
	if l.cert == nil {
		return form
	}
	m := hmac.New(sha256.New, form)
	m.Write(l.binding)
	return m.Sum(nil)
}

func (l *link) secrets(forms [][]byte) [][]byte {
	out := make([][]byte, len(forms))
	for i, form := range forms {
		out[i] = l.secret(form)
	}
	return out
}

// permitsName reports whether the peer's certificate permits the given member name. Without TLS, every name is permitted.
func (l *link) permitsName(name string) bool { return l.cert == nil || certs.NamesMember(l.cert, name) }

// checkListener returns an error unless the listener's certificate belongs to the expected member or, if wanted is
// empty, to the member that responded.
func (l *link) checkListener(wanted, name string) error {
	if name = cmp.Or(wanted, name); l.permitsName(name) {
		return nil
	}
	return fmt.Errorf("%w: the peer presented the certificate %s, which does not belong to member %q", ErrAuth, certs.NameOf(l.cert), name)
}

// tlsConn is a TLS connection that closes immediately. crypto/tls would first send a close_notify alert, which can
// block for seconds. The alert is unnecessary because each frame carries its own length.
type tlsConn struct{ *tls.Conn }

func (s tlsConn) Close() error { return s.NetConn().Close() }

// prefixConn is a connection whose first bytes have already been read. Read returns those bytes first.
type prefixConn struct {
	net.Conn
	prefix []byte // the bytes that Read has not returned yet
}

func (b *prefixConn) Read(p []byte) (int, error) {
	if len(b.prefix) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.prefix)
	b.prefix = b.prefix[n:]
	return n, nil
}

// serverLink runs the server side of TLS on an accepted connection, or continues in plaintext if that is allowed.
func (t *TLS) serverLink(ctx context.Context, c net.Conn) (*link, error) {
	if t == nil {
		return &link{Conn: c}, nil
	}
	b := &prefixConn{Conn: c, prefix: make([]byte, len(magic))}
	if _, err := io.ReadFull(c, b.prefix); err != nil {
		return nil, handshakeError("reading the hello", err)
	}
	switch {
	case b.prefix[0] == tlsRecord:
	case string(b.prefix) != magic:
		return nil, fmt.Errorf("%w: %w", ErrAuth, errHello)
	case !t.Optional:
		if _, _, err := readHello(b); err == nil {
			_, _ = io.WriteString(c, tlsRequiredAlert) // The connection is refused either way.
		}
		return nil, fmt.Errorf("%w: %w", ErrAuth, errPlain)
	default:
		return &link{Conn: b}, nil
	}
	now := t.Now()
	l, err := tlsHandshake(ctx, tls.Server(b, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{tlsProtocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{*now.Cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: now.Roots,
		VerifyConnection: func(s tls.ConnectionState) error {
			if err := certs.IsMembers(s.PeerCertificates[0]); err != nil {
				return fmt.Errorf("%w: %w", errCertificate, err)
			}
			return nil
		},
	}))
	if err == nil {
		_, err = l.Write([]byte{certAccepted})
	}
	if err != nil {
		return nil, handshakeError("TLS", classifyTLSError(err))
	}
	return l, nil
}

// classifyTLSError classifies a TLS handshake error as a certificate problem, a network failure or a protocol violation.
func classifyTLSError(err error) error {
	explained := certs.Explain(err)
	switch {
	case errors.Is(err, errCertificate), errors.Is(err, io.EOF), errors.Is(err, context.Canceled):
		return err
	case certs.Explained(explained):
		return fmt.Errorf("%w: %w", errCertificate, explained)
	case errors.As(err, new(net.Error)):
		return err
	}
	return fmt.Errorf("%w: %w", errForeignTLS, err)
}

// clientLink runs the client side of TLS on a dialed connection. errNoTLS means that the peer sent no response at all.
func (t *TLS) clientLink(ctx context.Context, c net.Conn) (*link, error) {
	if t == nil {
		return &link{Conn: c}, nil
	}
	now := t.Now()
	tracker := &readTracker{Conn: c}
	l, err := tlsHandshake(ctx, tls.Client(tracker, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{tlsProtocol},
		// With the Certificates field, crypto/tls would send no certificate if the peer does not trust its CA, and
		// neither side could report which certificate is wrong.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return now.Cert, nil },
		// The certificate must match the member name rather than the host name. VerifyConnection performs all other
		// checks, and checkListener checks the name.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			return certs.Verify(now.Roots, time.Now(), s.PeerCertificates, x509.ExtKeyUsageServerAuth)
		},
	}))
	if err == nil {
		_, err = io.ReadFull(l, make([]byte, 1))
	}
	switch {
	case err == nil:
		return l, nil
	case !tracker.received && ctx.Err() == nil && !errors.Is(err, os.ErrDeadlineExceeded):
		return nil, interruptedError{fmt.Errorf("%w: %w", errNoTLS, err)}
	}
	return nil, handshakeError("TLS", classifyTLSError(err))
}

// readTracker is a connection that records whether the peer has sent any bytes.
type readTracker struct {
	net.Conn
	received bool
}

func (l *readTracker) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	l.received = l.received || n > 0
	return n, err
}

// tlsHandshake runs the TLS handshake and returns the resulting link.
func tlsHandshake(ctx context.Context, c *tls.Conn) (*link, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	s := c.ConnectionState()
	if s.NegotiatedProtocol != tlsProtocol {
		return nil, errForeignTLS
	}
	binding, err := s.ExportKeyingMaterial(tlsBinding, nil, sha256.Size)
	return &link{Conn: tlsConn{c}, cert: s.PeerCertificates[0], binding: binding}, err
}
