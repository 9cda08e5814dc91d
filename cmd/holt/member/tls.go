package member

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"holt/httpapi"
	"holt/httpapi/client"
	"holt/raftfsm/certs"
	"holt/raftfsm/peer"
	"holt/sessions/login"
)

// certificates are those of this member. Each is nil where there is none.
type certificates struct {
	clients *certs.Kept // for its clients
	members *certs.Kept // for the other members
}

// checkTLS says what is wrong with the variables on certificates; the files are read later.
func (c Config) checkTLS() error {
	switch {
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("HOLT_TLS_CERT and HOLT_TLS_KEY belong together")
	case c.TLSCert == "" && (c.TLSClientCA != "" || c.TLSOptional):
		return errors.New("HOLT_TLS_CLIENT_CA and HOLT_TLS_OPTIONAL need a certificate: HOLT_TLS_CERT and HOLT_TLS_KEY")
	case (c.PeerTLSCert == "") != (c.PeerTLSKey == "") || (c.PeerTLSCert == "") != (c.PeerTLSCA == ""):
		return errors.New("HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA belong together")
	case c.PeerTLSCert == "" && c.PeerTLSOptional:
		return errors.New("HOLT_PEER_TLS_OPTIONAL needs a certificate: HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY and HOLT_PEER_TLS_CA")
	}
	return nil
}

// provesMembers says whether certificates keep strangers off the port of the members, without a secret.
func (c Config) provesMembers() bool { return c.PeerTLSCert != "" && !c.PeerTLSOptional }

// scheme is that of the URL by which clients reach this member. While TLS is optional, there are clients that do not speak it.
func (c Config) scheme() string {
	if c.TLSCert != "" && !c.TLSOptional {
		return "https"
	}
	return "http"
}

// openCertificates reads the files before there is a folder, so that a first start that cannot leaves none.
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
				return nil // its name is not known yet
			}
			return s.FitsMember(m.folder.Name)
		}
		m.certificates.members, err = certs.Keep(certs.Files{Cert: m.cfg.PeerTLSCert, Key: m.cfg.PeerTLSKey, CA: m.cfg.PeerTLSCA}, fits, m.log)
		if err != nil {
			return configError{fmt.Errorf("HOLT_PEER_TLS_CERT, HOLT_PEER_TLS_KEY, HOLT_PEER_TLS_CA: %w", err)}
		}
	}
	m.metrics.certificates(m.certificates)
	_, err = m.cfg.trust()
	return err
}

// checkCertificate says why the other members would refuse the one of this name.
func (m *member) checkCertificate(name string) error {
	if m.certificates.members == nil {
		return nil
	}
	if err := m.certificates.members.Now().FitsMember(name); err != nil {
		return configError{fmt.Errorf("HOLT_PEER_TLS_CERT: %w", err)}
	}
	return nil
}

// watchCertificates reads the files again and again until the member ends.
func (m *member) watchCertificates() {
	for _, k := range []*certs.Kept{m.certificates.clients, m.certificates.members} {
		if k != nil {
			m.wg.Go(func() { k.Run(m.ctx) })
		}
	}
}

// peerTLS is how this member speaks to the others; nil: without TLS.
func (m *member) peerTLS() *peer.TLS {
	if m.certificates.members == nil {
		return nil
	}
	return &peer.TLS{Now: m.certificates.members.Now, Optional: m.cfg.PeerTLSOptional}
}

// clientTLS is how this member speaks to its clients.
func (m *member) clientTLS() httpapi.TLS {
	k := m.certificates.clients
	var mu sync.Mutex // guards from and made
	var from *certs.Set
	var made *tls.Config
	return httpapi.TLS{Optional: m.cfg.TLSOptional, Logger: m.log, Config: func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if now := k.Now(); now != from {
			from, made = now, serverConfig(now)
		}
		return made
	}}
}

// serverConfig has keys for session tickets of its own, so that nobody resumes what was proven to other CAs.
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

// trust is whom this member believes when it calls others by their URLs: the system's CAs, HOLT_CA, and who vouches for members.
func (c Config) trust() (*tls.Config, error) {
	if c.CA == "" && c.PeerTLSCA == "" {
		return &tls.Config{}, nil // the system's are read when a call needs them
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
// otherwise with the peer certificate.
func (m *member) clientOf(cfg client.Config) (*client.Client, error) {
	var err error
	if cfg.TLS, err = m.cfg.trust(); err != nil {
		return nil, err
	}
	cfg.User, cfg.Password = m.cfg.memberLogin()
	if cfg.User == "" && m.certificates.members != nil {
		cfg.HTTP = &http.Client{Transport: provingTransport{&http.Transport{TLSClientConfig: cfg.TLS, DisableKeepAlives: true}, m.certificates.members}}
	}
	return client.New(cfg)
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
