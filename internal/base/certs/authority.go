package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"strings"
	"time"
)

// Authority is a private CA. It signs the certificates of members and clients.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// backdate is how long before its creation a certificate becomes valid, to tolerate clock skew.
const backdate = 5 * time.Minute

// NewAuthority creates a CA with the given common name and lifetime.
func NewAuthority(name string, life time.Duration) (*Authority, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	a := new(Authority)
	der, key, err := a.sign(template, For{Life: life})
	if err != nil {
		return nil, err
	}
	a.key = key
	a.cert, err = x509.ParseCertificate(der)
	return a, err
}

// ParseAuthority parses a CA in the format that the PEM method returns.
func ParseAuthority(cert, key []byte) (*Authority, error) {
	pair, err := parseKeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	signer, ok := pair.PrivateKey.(crypto.Signer)
	if !ok || !pair.Leaf.IsCA {
		return nil, errors.New("the certificate is not a CA certificate and cannot sign others")
	}
	return &Authority{pair.Leaf, signer}, nil
}

// PEM returns the CA's certificate, which is public, and its private key, which must be kept secret.
func (a *Authority) PEM() (cert, key []byte, err error) {
	key, err = encodeKey(a.key)
	return encodeCert(a.cert.Raw), key, err
}

// Expires returns the CA's expiry time.
func (a *Authority) Expires() time.Time { return a.cert.NotAfter }

// Signed reports whether the CA signed c.
func (a *Authority) Signed(c *x509.Certificate) bool { return c.CheckSignatureFrom(a.cert) == nil }

// For describes the subject and validity period of a certificate.
type For struct {
	Name  string        // the common name of the member or client
	Hosts []string      // the DNS names and IP addresses of a member
	From  time.Time     // the start of the validity period; zero means shortly before now
	Life  time.Duration // the lifetime, which ends no later than the CA's
}

// IssueMember returns a PEM certificate and key with which a member serves clients and connects to other members.
func (a *Authority) IssueMember(f For) (cert, key []byte, err error) {
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: f.Name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range f.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
			continue
		}
		if strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("/:,=@", r) }) {
			return nil, nil, fmt.Errorf("%q is not a valid host name or IP address", host)
		}
		t.DNSNames = append(t.DNSNames, host)
	}
	return a.issue(t, f)
}

// IssueClient returns a PEM certificate and key that identify a client as CN=name.
func (a *Authority) IssueClient(f For) (cert, key []byte, err error) {
	return a.issue(&x509.Certificate{Subject: pkix.Name{CommonName: f.Name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, f)
}

func (a *Authority) issue(t *x509.Certificate, f For) (cert, key []byte, err error) {
	t.KeyUsage = x509.KeyUsageDigitalSignature
	der, signer, err := a.sign(t, f)
	if err != nil {
		return nil, nil, err
	}
	key, err = encodeKey(signer)
	return encodeCert(der), key, err
}

// sign generates a key and its certificate. The certificate is self-signed if the CA has none yet.
func (a *Authority) sign(t *x509.Certificate, f For) (der []byte, key crypto.Signer, err error) {
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if t.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120)); err != nil {
		return nil, nil, err
	}
	from := f.From
	if from.IsZero() {
		from = time.Now()
		t.NotBefore = from.Add(-backdate)
	} else {
		t.NotBefore = from
	}
	t.NotAfter = from.Add(f.Life)
	parent, signer := t, crypto.Signer(own)
	if a.cert != nil {
		parent, signer = a.cert, a.key
		if t.NotAfter.After(parent.NotAfter) {
			t.NotAfter = parent.NotAfter
		}
	}
	der, err = x509.CreateCertificate(rand.Reader, t, parent, own.Public(), signer)
	return der, own, err
}

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}
