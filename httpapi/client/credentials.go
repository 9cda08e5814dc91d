package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/certs"
)

// tlsFilesMaxAge is how long the contents of the TLS files are reused, so that a burst of connections reads them once.
const tlsFilesMaxAge = 250 * time.Millisecond

// identity is a password or token and a client certificate, with the connections that use them. It is immutable.
type identity struct {
	password string
	expires  time.Time        // zero unless password is a JWT
	cert     *tls.Certificate // from Config.CertFile; nil without one
	http     *http.Client
	pools    *connPools // nil if Config.HTTP is used
}

// sameSubject reports whether two certificates, both of which may be nil, identify the same caller.
func sameSubject(a, b *tls.Certificate) bool {
	return a == b || a != nil && b != nil && bytes.Equal(a.Leaf.RawSubject, b.Leaf.RawSubject)
}

// credentials holds the client's current identity and reloads it from the configured files.
//
// Credentials that work are never replaced eagerly, because the files and the members are rarely updated at the same
// moment. The TLS files apply to new connections, and the password file is reread after a member rejects a request
// or when the JWT in it is about to expire.
type credentials struct {
	cfg       Config
	log       *slog.Logger
	names     *hostNames // shared by the connections of all identities
	plaintext assumedPlaintext
	identity  atomic.Pointer[identity]
	accepted  atomic.Bool               // whether a member has ever accepted a request
	renewedAt atomic.Pointer[time.Time] // when renewExpiringJWT last read the file

	mu        sync.Mutex // guards the fields below and serializes changes of identity
	tlsFiles  *certs.Set // the last usable contents of the TLS files
	tlsReadAt time.Time
}

// newCredentials reads the configured files for the first time. cfg.Timeout must be positive.
func newCredentials(cfg Config, log *slog.Logger) (c *credentials, err error) {
	cfg.TLS = cfg.TLS.Clone()
	if cfg.HTTP != nil {
		cfg.HTTP = new(*cfg.HTTP)
	}
	c = &credentials{cfg: cfg, log: log, names: newHostNames(cfg.Timeout), tlsReadAt: time.Now()}
	if c.tlsFiles, err = cfg.tlsFiles().Read(); err != nil {
		return nil, err
	}
	password := cmp.Or(cfg.Password, cfg.Token)
	if cfg.secretFile() != "" {
		if password, err = cfg.readSecretFile(); err != nil {
			return nil, err
		}
	}
	c.identity.Store(c.newIdentity(password, c.tlsFiles.Cert))
	return c, nil
}

// current returns the identity for a new request.
func (c *credentials) current() *identity {
	c.renewExpiringJWT()
	return c.identity.Load()
}

// next returns the identity for the next attempt of a request whose previous attempt used previous (nil if there was
// none). Members scope idempotency keys by password and certificate subject, so a write that may already have been
// applied is pinned to them: as another caller it would be applied a second time. All tokens of a user share one scope.
func (c *credentials) next(previous *identity, pinned bool) *identity {
	now := c.current()
	if pinned && previous != nil && (now.password != previous.password && !c.cfg.usesToken() || !sameSubject(now.cert, previous.cert)) {
		return previous
	}
	return now
}

// replaced reports whether err rejects the identity that a request used and a different identity is now available.
func (c *credentials) replaced(err *Error, used *identity, pinned bool) bool {
	return (err.Code() == AuthFailed || err.Code() == NoAuth) && c.next(used, pinned) != used
}

// mayRotate reports whether err is a failed login that an update of the credential files could fix.
func (c *credentials) mayRotate(err *Error) bool {
	return err.Code() == AuthFailed && (c.cfg.secretFile() != "" || c.cfg.CertFile != "")
}

// newIdentity builds the HTTP client of an identity. It follows no redirects, because a write that is sent to another
// address is no longer the write that the caller asked for.
func (c *credentials) newIdentity(password string, cert *tls.Certificate) *identity {
	id := &identity{password: password, expires: jwtExpiry(password), cert: cert, http: new(http.Client)}
	if c.cfg.HTTP != nil {
		*id.http = *c.cfg.HTTP
	} else {
		id.pools = &connPools{
			names:        c.names,
			dialAddress:  (&net.Dialer{Timeout: min(dialTimeout, c.cfg.Timeout/2)}).DialContext,
			newTransport: func(dial dialFunc) *http.Transport { return c.newTransport(cert, dial) },
			pools:        map[string]*connPool{},
		}
		id.http.Transport = id.pools
	}
	id.http.Transport = &loginTransport{c, password, cmp.Or(id.http.Transport, http.DefaultTransport)}
	id.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return id
}

func (c *credentials) newTransport(cert *tls.Certificate, dial dialFunc) *http.Transport {
	t := &http.Transport{
		DialContext:            dial,
		MaxIdleConnsPerHost:    maxIdleConns,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes,
		DisableCompression:     true,
		ExpectContinueTimeout:  continueTimeout,
		TLSClientConfig:        c.cfg.TLS.Clone(),
		TLSHandshakeTimeout:    min(handshakeTimeout, c.cfg.Timeout/2),
	}
	if c.cfg.tlsFiles() == (certs.Files{}) {
		return t
	}
	t.DialTLSContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		plain, err := t.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, t.TLSHandshakeTimeout)
		defer cancel()
		conn := tls.Client(plain, c.tlsConfig(addr, cert))
		if err := conn.HandshakeContext(ctx); err != nil {
			plain.Close()
			return nil, err
		}
		return conn, nil
	}
	return t
}

// tlsConfig returns the settings of a new connection to addr for the identity that was created with cert.
func (c *credentials) tlsConfig(addr string, cert *tls.Certificate) *tls.Config {
	files := c.readTLSFiles(tlsFilesMaxAge)
	if sameSubject(cert, files.Cert) {
		cert = files.Cert
	} else {
		c.switchTo(c.current().password, files.Cert) // One pool of connections must not mix callers.
	}
	config := cmp.Or(c.cfg.TLS.Clone(), new(tls.Config))
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(addr)
	}
	if files.Roots != nil {
		config.RootCAs = files.Roots
	}
	if cert != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil }
	}
	return config
}

// readTLSFiles returns the contents of the TLS files, read at most maxAge ago. While the files are unusable, for example
// between the replacement of a certificate and that of its key, it returns their last usable contents.
func (c *credentials) readTLSFiles(maxAge time.Duration) *certs.Set {
	c.mu.Lock()
	last, fresh := c.tlsFiles, time.Since(c.tlsReadAt) < maxAge
	if !fresh {
		c.tlsReadAt = time.Now()
	}
	c.mu.Unlock()
	if fresh {
		return last
	}
	set, err := c.cfg.tlsFiles().Reread(last)
	if err != nil {
		c.log.Info("failed to reload the TLS files; keeping their previous contents", "error", err)
		return last
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tlsFiles = set
	return set
}

// reload rereads the credential files after a member has rejected a request with the given status.
func (c *credentials) reload(status int) {
	now := c.current()
	password, cert := now.password, now.cert
	if c.cfg.secretFile() != "" {
		if read, err := c.cfg.rereadSecretFile(); err != nil {
			c.log.Info("failed to reload the password or token file; keeping its previous contents", "error", err)
		} else {
			password = read
		}
	}
	if cert != nil && status != http.StatusTooManyRequests {
		cert = c.readTLSFiles(0).Cert // An open connection may have outlived its certificate.
	}
	c.switchTo(password, cert)
}

// secretFile returns the name of the file with the password or the token, or "".
func (cfg Config) secretFile() string { return cmp.Or(cfg.PasswordFile, cfg.TokenFile) }

func (cfg Config) readSecretFile() (string, error) {
	if cfg.TokenFile != "" {
		return ReadTokenFile(cfg.TokenFile)
	}
	return certs.ReadPasswordFile(cfg.PasswordFile)
}

// rereadSecretFile reads the file again, unless it is a pipe or a device, where a second read could block forever.
func (cfg Config) rereadSecretFile() (string, error) {
	if info, err := os.Stat(cfg.secretFile()); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", cfg.secretFile())
	}
	return cfg.readSecretFile()
}

// switchTo makes subsequent requests use the given password and certificate. Requests in flight continue.
func (c *credentials) switchTo(password string, cert *tls.Certificate) {
	c.mu.Lock()
	old := c.identity.Load()
	unchanged := password == old.password && (cert == nil || cert.Leaf.Equal(old.cert.Leaf))
	if !unchanged {
		c.identity.Store(c.newIdentity(password, cert))
	}
	c.mu.Unlock()
	if !unchanged {
		old.closeIdleConnections()
		c.log.Info("reloaded the credentials from their files")
	}
}

func (id *identity) closeIdleConnections() {
	if id.pools != nil {
		id.pools.discardAll()
	}
}

// loginTransport adds the login to each request and reloads the credentials when a member rejects one.
type loginTransport struct {
	credentials *credentials
	password    string
	next        http.RoundTripper
}

func (t *loginTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	user := t.credentials.cfg.User
	if user != "" || t.password != "" {
		limit := min(handshakeTimeout, t.credentials.cfg.Timeout/3) // A frozen member must leave time for the next one.
		if refusal, err := t.credentials.plaintext.check(r, t.next, limit); refusal != nil || err != nil {
			if r.Body != nil {
				r.Body.Close()
			}
			return refusal, err
		}
	}
	if user != "" {
		r = r.Clone(r.Context()) // A RoundTripper must not modify its argument.
		r.SetBasicAuth(user, t.password)
	} else if t.password != "" { // Without a user, it is a token.
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.password)
	}
	res, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	switch res.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests: // Failed logins are rate-limited.
		t.credentials.reload(res.StatusCode)
	default:
		if !t.credentials.accepted.Load() && !isForeignSuccess(res) {
			t.credentials.accepted.Store(true)
		}
	}
	return res, nil
}
