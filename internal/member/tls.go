package member

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"holt/httpapi"
	"holt/httpapi/client"
	"holt/internal/base/certs"
	"holt/internal/service/login"
	"holt/raftfsm/peer"
)

// certificates holds this member's TLS certificates. A field is nil if that certificate is not configured.
type certificates struct {
	clients *certs.Kept // presented to clients
	members *certs.Kept // presented to other members
}

// checkTLS validates the TLS settings. It does not read the files.
func (c Config) checkTLS() error {
	switch {
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("HOLT_TLS_CERT and HOLT_TLS_KEY must be set together")
	case c.TLSCert == "" && (c.TLSClientCA != "" || c.TLSOptional):
		return errors.New("HOLT_TLS_CLIENT_CA and HOLT_TLS_OPTIONAL require HOLT_TLS_CERT and HOLT_TLS_KEY")
	case (c.PeerTLSCert == "") != (c.PeerTLSKey == "") || (c.PeerTLSCert == "") != (c.PeerTLSCA == ""):
		return errors.New("HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA must be set together")
	case c.PeerTLSCert == "" && c.PeerTLSOptional:
		return errors.New("HOLT_PEER_TLS_OPTIONAL requires HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA")
	}
	return nil
}

// requiresPeerTLS reports whether peers must present a certificate, which protects the Raft port without a peer secret.
func (c Config) requiresPeerTLS() bool { return c.PeerTLSCert != "" && !c.PeerTLSOptional }

// scheme returns the scheme of this member's client URL. It is http while TLS is optional, because some clients may not
// use TLS yet.
func (c Config) scheme() string {
	if c.TLSCert != "" && !c.TLSOptional {
		return "https"
	}
	return "http"
}

// openCertificates loads the certificate files. It runs before the data directory is opened, so that a first start with
// unreadable files does not leave a data directory behind.
func (m *member) openCertificates() (err error) {
	if m.cfg.TLSCert != "" {
		m.certificates.clients, err = certs.Keep(certs.Files{Cert: m.cfg.TLSCert, Key: m.cfg.TLSKey, CA: m.cfg.TLSClientCA}, nil, m.log)
		if err != nil {
			return configError{fmt.Errorf("HOLT_TLS_CERT, HOLT_TLS_KEY, HOLT_TLS_CLIENT_CA: %w", err)}
		}
	}
	if m.cfg.PeerTLSCert != "" {
		fits := func(s *certs.Set) error {
			if m.folder == nil {
				return nil // the member's name is not known yet
			}
			return s.FitsMember(m.folder.Name)
		}
		m.certificates.members, err = certs.Keep(certs.Files{Cert: m.cfg.PeerTLSCert, Key: m.cfg.PeerTLSKey, CA: m.cfg.PeerTLSCA}, fits, m.log)
		if err != nil {
			return configError{fmt.Errorf("HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY, HOLT_PEER_TLS_CA: %w", err)}
		}
	}
	m.metrics.registerCertificates(m.certificates)
	_, err = m.cfg.outboundTLS()
	return err
}

// checkCertificate returns an error if other members would reject the peer certificate for the given member name.
func (m *member) checkCertificate(name string) error {
	if m.certificates.members == nil {
		return nil
	}
	if err := m.certificates.members.Now().FitsMember(name); err != nil {
		return configError{fmt.Errorf("HOLT_PEER_TLS_CERT: %w", err)}
	}
	return nil
}

// watchCertificates reloads the certificate files periodically until the member stops.
func (m *member) watchCertificates() {
	for _, k := range []*certs.Kept{m.certificates.clients, m.certificates.members} {
		if k != nil {
			m.wg.Go(func() { k.Run(m.ctx) })
		}
	}
}

// peerTLS returns the TLS settings for peer connections, or nil if they are plaintext.
func (m *member) peerTLS() *peer.TLS {
	if m.certificates.members == nil {
		return nil
	}
	return &peer.TLS{Now: m.certificates.members.Now, Optional: m.cfg.PeerTLSOptional}
}

// clientTLS returns the TLS settings for client connections.
func (m *member) clientTLS() httpapi.TLS {
	k := m.certificates.clients
	var mu sync.Mutex // guards source and config
	var source *certs.Set
	var config *tls.Config
	return httpapi.TLS{Optional: m.cfg.TLSOptional, Logger: m.log, Config: func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if now := k.Now(); now != source {
			source, config = now, serverConfig(now)
		}
		return config
	}}
}

// serverConfig builds a TLS configuration with a new session ticket key, so that a client cannot resume a session that
// was verified against the previous CAs.
func serverConfig(s *certs.Set) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}, Certificates: []tls.Certificate{*s.Cert}}
	if s.Roots != nil {
		c.ClientAuth, c.ClientCAs = tls.VerifyClientCertIfGiven, s.Roots
	}
	var key [32]byte
	rand.Read(key[:]) // never fails
	c.SetSessionTicketKeys([][32]byte{key})
	return c
}

// outboundTLS returns the TLS configuration for calls to other members' URLs. It trusts the system's CAs, HOLT_CA and
// HOLT_PEER_TLS_CA.
func (c Config) outboundTLS() (*tls.Config, error) {
	if c.CA == "" && c.PeerTLSCA == "" {
		return &tls.Config{}, nil // the system's CAs are loaded on first use
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	for _, f := range []struct{ variable, path string }{{"HOLT_CA", c.CA}, {"HOLT_PEER_TLS_CA", c.PeerTLSCA}} {
		if f.path == "" {
			continue
		}
		s, err := certs.Files{CA: f.path}.Read()
		if err != nil {
			return nil, configError{fmt.Errorf("%s: %w", f.variable, err)}
		}
		for _, ca := range s.CAs {
			roots.AddCert(ca)
		}
	}
	return &tls.Config{RootCAs: roots}, nil
}

// clientOf returns a client that calls other members as a member. It logs in with the peer secret if there is one, and
// otherwise with the peer certificate. As for any client, an endpoint without a scheme means https if there is a CA or a
// certificate. Peer certificates do not count.
func (m *member) clientOf(cfg client.Config) (*client.Client, error) {
	secure, err := m.cfg.outboundTLS()
	if err != nil {
		return nil, err
	}
	cfg.User, cfg.Password = m.cfg.PeerSecret.memberLogin()
	dialer := net.Dialer{Timeout: peer.DialTimeout} // A dead machine must leave time to ask the next member.
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: secure, DisableKeepAlives: true}
	if m.cfg.CA != "" || m.cfg.TLSCert != "" {
		cfg.TLS = secure
	} else if m.cfg.PeerTLSCA != "" {
		cfg.HTTP = &http.Client{Transport: transport}
	}
	if m.formerSecret != "" {
		cfg.HTTP = &http.Client{Transport: rotatingTransport{transport, m.formerSecret, &m.useFormerSecret}}
	}
	if cfg.User == "" && m.certificates.members != nil {
		cfg.HTTP = &http.Client{Transport: provingTransport{transport, m.certificates.members}}
	}
	return client.New(cfg)
}

// rotatingTransport repeats a request with the login of the other peer secret if a member rejects the first. Later requests start
// with that secret, because each rejection is audited and rate-limited as a failed login.
type rotatingTransport struct {
	next      http.RoundTripper
	former    secret
	useFormer *atomic.Bool
}

func (t rotatingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" { // The client is checking whether the endpoint may receive a login.
		return t.next.RoundTrip(r)
	}
	source := cmp.Or[io.ReadCloser](r.Body, http.NoBody)
	defer source.Close()
	body, err := io.ReadAll(source)
	if err != nil {
		return nil, err
	}
	first, second := r.Clone(r.Context()), r.Clone(r.Context())
	second.SetBasicAuth(t.former.memberLogin())
	useFormer := t.useFormer.Load()
	if useFormer {
		first, second = second, first
	}
	first.Body = io.NopCloser(bytes.NewReader(body))
	res, err := t.next.RoundTrip(first)
	if err != nil || res.StatusCode != http.StatusUnauthorized {
		return res, err
	}
	res.Body.Close()
	second.Body = io.NopCloser(bytes.NewReader(body))
	t.useFormer.Store(!useFormer)
	return t.next.RoundTrip(second)
}

// provingTransport adds a fresh proof of the current peer certificate to each request.
type provingTransport struct {
	next        http.RoundTripper
	certificate *certs.Kept
}

func (t provingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	proof, err := login.SignMemberProof(t.certificate.Now().Cert)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set(httpapi.MemberProofHeader, proof)
	return t.next.RoundTrip(r)
}
