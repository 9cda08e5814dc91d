package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// maxFile bounds a file of certificates or a key, in bytes.
const maxFile = 1 << 20

// Files are where certificates are, in PEM.
type Files struct {
	Cert string // the certificate, and those between it and its CA; "" for none
	Key  string // of that certificate
	CA   string // the certificates of those who vouch for the other side; "" where nobody does
}

// Set is what was in Files at one moment. It never changes.
type Set struct {
	Cert  *tls.Certificate    // nil where there is none; Leaf is parsed
	Roots *x509.CertPool      // nil where nobody vouches for the other side
	CAs   []*x509.Certificate // those in Roots
	texts [3][]byte           // the contents of the certificate, key and CA files
}

// Read reads the files. An error names the one that is wrong.
func (f Files) Read() (*Set, error) { return f.Reread(nil) }

// Reread is like Read, but returns last if the files have not changed since last was read from them. A file that can be
// read only once, such as a pipe, keeps its previous contents.
func (f Files) Reread(last *Set) (*Set, error) {
	var texts [3][]byte
	for i, path := range []string{f.Cert, f.Key, f.CA} {
		if info, err := os.Stat(path); last != nil && err == nil && !info.Mode().IsRegular() {
			texts[i] = last.texts[i]
			continue
		}
		var err error
		if texts[i], err = readFile(path); err != nil {
			return nil, err
		}
		if path != "" && len(texts[i]) == 0 {
			return nil, fmt.Errorf("there is nothing in %s", path)
		}
	}
	if last != nil && slices.EqualFunc(texts[:], last.texts[:], bytes.Equal) {
		return last, nil
	}
	s, err := Parse(texts[0], texts[1], texts[2])
	switch {
	case err == nil:
		return s, nil
	case errors.Is(err, errEncryptedKey):
		return nil, fmt.Errorf("%s: %w", f.Key, err)
	case errors.Is(err, errNoCA):
		return nil, fmt.Errorf("%s: %w", f.CA, err)
	}
	return nil, fmt.Errorf("%s and %s are no certificate with its key: %w", f.Cert, f.Key, err)
}

// errNoCA is a text that ought to have certificates of CAs in it.
var errNoCA = errors.New("invalid CA bundle")

// Parse is what Files with these texts hold. The key is that of the certificate; what is empty is not there.
func Parse(cert, key, ca []byte) (*Set, error) {
	s := &Set{texts: [3][]byte{cert, key, ca}}
	if len(cert)+len(key) > 0 {
		pair, err := parseKeyPair(cert, key)
		if err != nil {
			return nil, err
		}
		s.Cert = &pair
	}
	if len(ca) > 0 {
		var err error
		if s.CAs, err = parseCertificates(normalizePEM(ca)); err != nil {
			return nil, fmt.Errorf("%w: %w", errNoCA, err)
		}
		s.Roots = x509.NewCertPool()
		for _, ca := range s.CAs {
			s.Roots.AddCert(ca)
		}
	}
	return s, nil
}

// parseKeyPair parses a PEM certificate chain and its private key.
func parseKeyPair(cert, key []byte) (tls.Certificate, error) {
	key = normalizePEM(key)
	pair, err := tls.X509KeyPair(normalizePEM(cert), key)
	if err != nil && hasEncryptedKey(key) {
		err = errEncryptedKey
	}
	return pair, err
}

// readFile reads a file; "" has nothing in it.
func readFile(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(b) > maxFile {
		err = fmt.Errorf("%s has more than %d bytes", path, maxFile)
	}
	return b, err
}

// Expires is when the certificate does; the zero time where there is none.
func (s *Set) Expires() time.Time {
	if s.Cert == nil {
		return time.Time{}
	}
	return s.Cert.Leaf.NotAfter
}

// CAExpires is when the last of those who vouch for the other side expires; the zero time where nobody does.
func (s *Set) CAExpires() (last time.Time) {
	for _, ca := range s.CAs {
		if ca.NotAfter.After(last) {
			last = ca.NotAfter
		}
	}
	return last
}
