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

	"holt/raftfsm/certs"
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
	// taken is the byte that a listener sends after it has accepted the dialer's certificate.
	taken = 1
)

// Errors from setting up TLS on a connection.
var (
	errPlain  = errors.New("it comes without TLS, and HOLT_PEER_TLS_OPTIONAL is not set here")
	errTLS    = errors.New("it comes with TLS, and this member has no certificate (HOLT_PEER_TLS_CERT)")
	errNoTLS  = errors.New("the other side does not speak TLS, or hung up")
	errRawTLS = errors.New("it speaks TLS, but not as a member does")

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

// vouches reports whether the peer's certificate permits the given member name. Without TLS, every name is permitted.
func (l *link) vouches(name string) bool { return l.cert == nil || certs.NamesMember(l.cert, name) }

// checkListener returns an error unless the listener's certificate belongs to the expected member or, if wanted is
// empty, to the member that responded.
func (l *link) checkListener(wanted, name string) error {
	if name = cmp.Or(wanted, name); l.vouches(name) {
		return nil
	}
	return fmt.Errorf("%w: at the other end is the certificate %s, not that of member %q", ErrAuth, certs.NameOf(l.cert), name)
}

// secured is a TLS connection that closes immediately. crypto/tls would first send a close_notify alert, which can
// block for seconds. The alert is unnecessary because each frame carries its own length.
type secured struct{ *tls.Conn }

func (s secured) Close() error { return s.NetConn().Close() }

// begun is a connection whose first bytes have already been read. Read returns those bytes first.
type begun struct {
	net.Conn
	ahead []byte // the bytes that Read has not returned yet
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.ahead) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.ahead)
	b.ahead = b.ahead[n:]
	return n, nil
}

// welcome runs the server side of TLS on an accepted connection, or continues in plaintext if that is allowed.
func (t *TLS) welcome(ctx context.Context, c net.Conn) (*link, error) {
	if t == nil {
		return &link{Conn: c}, nil
	}
	b := &begun{Conn: c, ahead: make([]byte, len(magic))}
	if _, err := io.ReadFull(c, b.ahead); err != nil {
		return nil, fmt.Errorf("%w: reading the hello: %w", ErrAuth, err)
	}
	switch {
	case b.ahead[0] == tlsRecord:
	case string(b.ahead) != magic:
		return nil, fmt.Errorf("%w: %w", ErrAuth, errHello)
	case !t.Optional:
		return nil, fmt.Errorf("%w: %w", ErrAuth, errPlain)
	default:
		return &link{Conn: b}, nil
	}
	now := t.Now()
	l, err := handshake(ctx, tls.Server(b, &tls.Config{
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
		_, err = l.Write([]byte{taken})
	}
	if err != nil {
		return nil, fmt.Errorf("%w: TLS: %w", ErrAuth, ofTLS(err))
	}
	return l, nil
}

// ofTLS classifies a TLS handshake error as a certificate problem, a network failure or a protocol violation.
func ofTLS(err error) error {
	explained := certs.Explain(err)
	switch {
	case errors.Is(err, errCertificate), errors.Is(err, io.EOF), errors.Is(err, context.Canceled):
		return err
	case certs.Explained(explained):
		return fmt.Errorf("%w: %w", errCertificate, explained)
	case errors.As(err, new(net.Error)):
		return err
	}
	return fmt.Errorf("%w: %w", errRawTLS, err)
}

// enter runs the client side of TLS on a dialed connection. errNoTLS means that the peer sent no response at all.
func (t *TLS) enter(ctx context.Context, c net.Conn) (*link, error) {
	if t == nil {
		return &link{Conn: c}, nil
	}
	now := t.Now()
	heard := &listening{Conn: c}
	l, err := handshake(ctx, tls.Client(heard, &tls.Config{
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
	case !heard.any && ctx.Err() == nil && !errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("%w: %w: %w", ErrAuth, errNoTLS, err)
	}
	return nil, fmt.Errorf("%w: TLS: %w", ErrAuth, ofTLS(err))
}

// listening is a connection that records whether the peer has sent any bytes.
type listening struct {
	net.Conn
	any bool
}

func (l *listening) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	l.any = l.any || n > 0
	return n, err
}

// handshake runs the TLS handshake and returns the resulting link.
func handshake(ctx context.Context, c *tls.Conn) (*link, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	s := c.ConnectionState()
	if s.NegotiatedProtocol != tlsProtocol {
		return nil, errRawTLS
	}
	binding, err := s.ExportKeyingMaterial(tlsBinding, nil, sha256.Size)
	return &link{Conn: secured{c}, cert: s.PeerCertificates[0], binding: binding}, err
}
