// Package client is the Go client of holt's HTTP interface.
//
// It promises that a call is sent again, to the next member, until there is a definite answer or time is up, and that a
// write is done once nevertheless: it carries an Idempotency-Key. If time is up before that, it is OutcomeUnknown if an
// attempt may have been carried out, with the key in the Error to ask again under, else it is not done. A Keyless write is
// sent again only when it was certainly not carried out. What one call has seen, the next call of the same Client sees too,
// whichever member answers it: the client sends the highest Holt-Zxid it was given. Every wait ends with the context or the
// timeout, and every answer has a greatest size.
//
// A Session renews itself until it is closed, or until it may be over by this process's own clock: from then on it does
// nothing more. A Watch resumes by itself, on whichever member answers, and tells every change once and in order, or
// says that something may be missing.
//
// It does not judge paths (the server does), and caches nothing. The servers keep the outcome of a write for 10 minutes,
// unless there are too many: it does not go on longer than half of that.
package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"holt/raftfsm/certs"
)

// Limits of a client.
const (
	// MaxEndpoints bounds Config.Endpoints.
	MaxEndpoints = 64
	// MaxDataAnswer bounds the data of a znode that is read, in bytes.
	MaxDataAnswer = 16 << 20
	// MaxJSONAnswer bounds an answer in JSON, in bytes. A page of children with their data can come near it.
	MaxJSONAnswer = 64 << 20
	// maxProblem bounds the body of a refusal, in bytes.
	maxProblem = 1 << 20

	defaultTimeout = 15 * time.Second
	dialTimeout    = 2 * time.Second
	// A member may have many to greet, each of which costs it a signature.
	handshakeTimeout = 5 * time.Second
	maxIdleConns     = 64 // for each endpoint
	maxHeaderBytes   = 64 << 10
	idleTimeout      = 90 * time.Second
)

// Config is what a Client is made from.
type Config struct {
	// Endpoints are the members' base URLs, such as http://10.0.0.1:7070 (http:// may be left out). At least one.
	Endpoints []string
	// User and Password say who the requests are from, for ACLs; an empty User nobody in particular. Without https whoever can read what is sent reads
	// the password.
	User, Password string
	// TLS is for endpoints with https: whom to trust, and this client's own certificate, which says who it is. GetClientCertificate is better for that
	// than Certificates: of these none is sent if the member does not know its CA, and then the client is nobody. nil trusts the system's CAs. It is
	// not used with HTTP.
	TLS *tls.Config
	// HTTP sends the requests; nil means a client of our own, without proxies. Redirects are never followed.
	HTTP *http.Client
	// Timeout bounds a call with all its repetitions; 0 means 15 s. A read may spend half of it on one member, a write
	// three quarters, a Keyless write all.
	Timeout time.Duration
	// Unreachable bounds how long a call goes on while no endpoint at all takes a connection; 0 means Timeout. It is not
	// for a write that may have been carried out.
	Unreachable time.Duration
	// Logger is told, at debug level, when a call goes on to another member; nil means nobody is.
	Logger *slog.Logger

	// PasswordFile names a file whose first line is the password of User, as an alternative to Password. The client
	// rereads the file when a member rejects a request, so the password can be rotated while the program runs.
	PasswordFile string
	// CAFile names a PEM file with the CAs to trust. CertFile and KeyFile name the PEM files of a client certificate and
	// its unencrypted key. They override the corresponding settings in TLS and cannot be combined with HTTP. The client
	// rereads them for new connections, so they can be rotated while the program runs.
	CAFile, CertFile, KeyFile string
	// SilenceTimeout is how quickly a waiting call (a lock, a long poll or a stream) detects that its member has stopped
	// responding and moves to another. Zero means DefaultSilenceTimeout. Calls that belong to a Session use a third of
	// the session timeout if that is shorter. Values below 100 ms count as 100 ms.
	SilenceTimeout time.Duration
	// DiscoverMembers adds the URLs that the cluster's current members advertise to Endpoints, and keeps them up to date
	// while the client is in use. The client then survives the replacement of every member. Leave it off if the members
	// must be reached through a proxy.
	DiscoverMembers bool
}

func (cfg Config) tlsFiles() certs.Files {
	return certs.Files{CA: cfg.CAFile, Cert: cfg.CertFile, Key: cfg.KeyFile}
}

// Validate says what is wrong with the configuration.
func (cfg Config) Validate() error {
	switch {
	case len(cfg.Endpoints) == 0:
		return errors.New("no endpoints")
	case len(cfg.Endpoints) > MaxEndpoints:
		return fmt.Errorf("%d endpoints, at most %d are allowed", len(cfg.Endpoints), MaxEndpoints)
	case cfg.Timeout < 0 || cfg.Unreachable < 0 || cfg.SilenceTimeout < 0:
		return errors.New("a timeout must not be negative")
	case cfg.User == "" && cfg.Password+cfg.PasswordFile != "" || strings.Contains(cfg.User, ":"):
		return errors.New("a password needs a user, whose name has no colon")
	case cfg.Password != "" && cfg.PasswordFile != "":
		return errors.New("Password and PasswordFile cannot both be set")
	case (cfg.CertFile == "") != (cfg.KeyFile == ""):
		return errors.New("CertFile and KeyFile must be set together")
	case cfg.HTTP != nil && cfg.tlsFiles() != (certs.Files{}):
		return errors.New("CAFile, CertFile and KeyFile cannot be combined with HTTP")
	}
	for _, e := range cfg.Endpoints {
		if _, err := parseEndpoint(e); err != nil {
			return err
		}
	}
	return nil
}

// Client talks to one cluster. Its methods may be called from many goroutines.
type Client struct {
	*shared
	as      *holder // whom the requests belong to; nil: to nobody
	key     string  // of its writes; "" means one for each
	keyless bool    // no key at all
}

// holder is a session as the requests that belong to it know it.
type holder struct {
	id      SessionID
	over    func() error  // not nil once it may be over by this process's clock; nil where nobody looks
	timeout time.Duration // the session timeout; zero if over is nil
}

// isRenewedHere reports whether a Session in this process renews the session, so that its timeout and state are known.
// The receiver may be nil.
func (h *holder) isRenewedHere() bool { return h != nil && h.over != nil }

// As gives a Client whose requests belong to a session that was opened elsewhere: what they write is done only while it
// is alive, and each renews it. Nothing renews it otherwise. Both share connections and what they have seen.
func (c *Client) As(id SessionID) *Client {
	d := *c
	d.as = &holder{id: id}
	return &d
}

// shared is what all Clients of a cluster have in common.
type shared struct {
	endpoints   endpointRing
	credentials *credentials
	monitors    monitors
	discovery   *discovery // nil without Config.DiscoverMembers
	timeout     time.Duration
	unreachable time.Duration
	silence     time.Duration
	log         *slog.Logger

	seen atomic.Uint64 // the highest zxid any answer carried
}

// New makes a Client; nothing is sent yet.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("client configuration: %w", err)
	}
	cfg.Timeout = cmp.Or(cfg.Timeout, defaultTimeout)
	c := &shared{
		monitors:    monitors{active: map[monitorKey]*monitor{}},
		timeout:     cfg.Timeout,
		unreachable: cmp.Or(cfg.Unreachable, cfg.Timeout),
		silence:     cmp.Or(cfg.SilenceTimeout, DefaultSilenceTimeout),
		log:         cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}
	endpoints := make([]string, len(cfg.Endpoints))
	for i, e := range cfg.Endpoints {
		endpoints[i], _ = parseEndpoint(e) // Validate has checked it.
	}
	c.endpoints.replace(endpoints)
	if cfg.DiscoverMembers {
		c.discovery = &discovery{configured: endpoints}
	}
	var err error
	if c.credentials, err = newCredentials(cfg, c.log); err != nil {
		return nil, err
	}
	return &Client{shared: c}, nil
}

// Close gives back idle connections. Calls under way are not disturbed.
func (c *shared) Close() {
	if c.discovery != nil {
		c.discovery.close()
	}
	c.credentials.current().closeIdleConnections()
}

// Zxid is the highest zxid any answer carried; 0 before the first.
func (c *shared) Zxid() uint64 { return c.seen.Load() }

// Seen makes the following calls read a state of at least zxid, as if an answer had carried it.
func (c *shared) Seen(zxid uint64) {
	for {
		old := c.seen.Load()
		if zxid <= old || c.seen.CompareAndSwap(old, zxid) {
			return
		}
	}
}

// forget is for a cluster that is not the one it was: what was seen of the other will never be there.
func (c *shared) forget(zxid uint64) {
	for {
		old := c.seen.Load()
		if zxid >= old || c.seen.CompareAndSwap(old, zxid) {
			return
		}
	}
}
