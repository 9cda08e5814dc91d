package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

// Certificates that the chain does not need, such as unrelated or superseded ones, do not count.
func TestExpiresReturnsTheEarliestExpiryInTheCertificateChain(t *testing.T) {
	keys := make(map[string]ed25519.PrivateKey)
	issue := func(name, issuer string, days int) *x509.Certificate {
		if keys[name] == nil {
			_, keys[name], _ = ed25519.GenerateKey(rand.Reader)
		}
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(0, 0, days), IsCA: true, BasicConstraintsValid: true,
		}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, keys[name].Public(), keys[issuer])
		if err != nil {
			t.Fatal(err)
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	root, expiringRoot := issue("root", "root", 3650), issue("root", "root", 2)
	middle, expiringMiddle := issue("middle", "root", 365), issue("middle", "root", 1)
	otherRoot, expiredStranger := issue("other", "other", 3650), issue("stranger", "stranger", -1)
	crossSigned := issue("root", "other", 3)
	leaf := issue("m1", "middle", 90)
	type list = []*x509.Certificate
	for _, tt := range []struct {
		name      string
		sent, cas list
		want      *x509.Certificate
	}{
		{"no chain", nil, nil, leaf},
		{"a lasting chain", list{middle, root}, list{root}, leaf},
		{"an expiring intermediate", list{expiringMiddle}, list{root}, expiringMiddle},
		{"an expiring intermediate in the CA file", nil, list{expiringMiddle, root}, expiringMiddle},
		{"an expiring root beside its successor", list{middle}, list{expiringRoot, otherRoot}, expiringRoot},
		{"a chain in the wrong order", list{expiringRoot, middle}, nil, expiringRoot},
		{"a renewed intermediate beside the old one", list{expiringMiddle, middle}, nil, leaf},
		{"an unrelated certificate", list{middle, expiredStranger}, list{expiredStranger, root}, leaf},
		{"an expired cross-signature of the trusted root", list{middle, issue("root", "other", -1)}, list{root}, leaf},
		{"an old copy of the trusted root", list{middle, expiringRoot}, list{root}, leaf},
		{"a cross-signature that leads to the trusted root", list{middle, crossSigned}, list{otherRoot}, crossSigned},
		{"CAs that sign each other", list{middle, issue("root", "middle", 365)}, nil, leaf},
	} {
		s := &Set{Cert: &tls.Certificate{Leaf: leaf, Certificate: [][]byte{leaf.Raw}}, CAs: tt.cas}
		for _, c := range tt.sent {
			s.Cert.Certificate = append(s.Cert.Certificate, c.Raw)
		}
		if got := s.Expires(); !got.Equal(tt.want.NotAfter) {
			t.Errorf("%s: Expires() = %v, want %v, the expiry of %s", tt.name, got, tt.want.NotAfter, NameOf(tt.want))
		}
	}
}
