package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// IsMembers returns an error unless c may be used as a member's certificate. Client certificates may come from the same
// CA and must not be accepted as those of members.
func IsMembers(c *x509.Certificate) error {
	unrestricted := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	if !unrestricted && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		return fmt.Errorf("the certificate %s is a client's, not a member's: it lacks the extended key usage serverAuth", NameOf(c))
	}
	return nil
}

// NamesMember reports whether a certificate belongs to the named member. Its common name or one of its DNS names must
// equal the name or start with the name followed by a dot.
func NamesMember(c *x509.Certificate, name string) bool {
	return slices.ContainsFunc(append([]string{c.Subject.CommonName}, c.DNSNames...), func(n string) bool {
		return strings.EqualFold(n, name) || len(n) > len(name) && n[len(name)] == '.' && strings.EqualFold(n[:len(name)], name)
	})
}

// FitsMember returns the reason why other members that trust the same CA would reject the named member's certificate,
// or nil. It ignores the validity period, because that problem may be temporary.
func (s *Set) FitsMember(name string) error {
	leaf := s.Cert.Leaf
	if !NamesMember(leaf, name) {
		return fmt.Errorf("the certificate %s is for %s, not for the member %q: its common name or a DNS name must be the member's name, optionally followed by a dot and a domain",
			NameOf(leaf), names(leaf), name)
	}
	if err := IsMembers(leaf); err != nil {
		return err
	}
	err := Verify(s.Roots, time.Now(), s.chain(), x509.ExtKeyUsageClientAuth)
	if Untimely(err) {
		return nil
	}
	return Explain(err)
}

// chain returns the certificate followed by its intermediates.
func (s *Set) chain() []*x509.Certificate {
	chain := []*x509.Certificate{s.Cert.Leaf}
	for _, der := range s.Cert.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, c)
		}
	}
	return chain
}

// Verify checks the signatures, validity period and key usage of the first certificate in chain. It ignores host names.
func Verify(roots *x509.CertPool, now time.Time, chain []*x509.Certificate, use x509.ExtKeyUsage) error {
	opts := x509.VerifyOptions{Roots: roots, CurrentTime: now, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{use}}
	for _, c := range chain[1:] {
		opts.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(opts); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}
