package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"strings"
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

// A client keeps its certificate while the chain of the renewed one is incomplete, unless its own was no better.
func TestRereadRefusesAnExpiredCertificateWhileTheLastOneIsValid(t *testing.T) {
	f, ca := newCertDir(t), authority(t)
	f.CA = ""
	for start, wantErr := range map[string]bool{"sound": true, "expired": false} {
		f.install(ca, start)
		first, err := f.Read()
		if err != nil {
			t.Fatalf("Read() of a %s chain = %v, want no error", start, err)
		}
		f.install(ca, "expired")
		if _, err := f.Reread(first); (err != nil) != wantErr {
			t.Errorf("Reread() of an expired certificate after one that was %s = %v, want an error: %t", start, err, wantErr)
		}
	}
}

func TestRereadRefusesANewlyTruncatedChain(t *testing.T) {
	f, ca := newCertDir(t), authority(t)
	f.CA = ""
	for start, wantErr := range map[string]bool{"sound": true, "truncated": false, "expired": false} {
		f.install(ca, start)
		first, err := f.Read()
		if err != nil {
			t.Fatalf("Read() of a %s chain = %v, want no error", start, err)
		}
		f.install(ca, "truncated")
		if _, err := f.Reread(first); (err != nil) != wantErr {
			t.Errorf("Reread() of a truncated chain after one that was %s = %v, want an error: %t", start, err, wantErr)
		}
	}
}

func TestReadDoesNotPrintAKeyThatIsGivenAsAPath(t *testing.T) {
	f := newCertDir(t)
	_, key := f.issue(authority(t), For{Name: "m1", Life: time.Hour})
	lines := strings.Split(strings.TrimSpace(string(key)), "\n")
	encoded := base64.StdEncoding.EncodeToString(key)
	for form, value := range map[string]string{
		"PEM":                     string(key),
		"PEM on one line":         strings.Join(lines, `\n`),
		"PEM in base64":           encoded,
		"PEM without its markers": strings.Join(lines[1:len(lines)-1], "\n"),
	} {
		for _, files := range []Files{{Cert: f.Cert, Key: value}, {Cert: value, Key: f.Key}, {CA: value}} {
			_, err := files.Read()
			if err == nil || strings.Contains(err.Error(), lines[1]) || strings.Contains(err.Error(), encoded) || !strings.Contains(err.Error(), "path of a file") {
				t.Errorf("Read() with %s as a path = %v, want an error that asks for a path and omits the value", form, err)
			}
		}
	}
	for _, path := range []string{"keys", "MAA=", "/no/such/key"} { // These are valid base64 too.
		if _, err := (Files{Cert: f.Cert, Key: path}).Read(); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("Read() with the missing key %s = %v, want an error that names it", path, err)
		}
	}
}
