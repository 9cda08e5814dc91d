package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"holt/internal/base/textfile"
)

// maxFile is the maximum size of a certificate or key file, in bytes.
const maxFile = 1 << 20

// Files holds the paths of PEM files. An empty path means that there is no such file.
type Files struct {
	Cert string // the certificate, followed by its intermediates
	Key  string // the certificate's private key
	CA   string // the CAs that are trusted to sign the peer's certificate
}

// Set is the parsed contents of Files at one moment. It is immutable.
type Set struct {
	Cert  *tls.Certificate    // nil without a certificate; Leaf is always set
	Roots *x509.CertPool      // nil without a CA file
	CAs   []*x509.Certificate // the certificates in Roots
	texts [3][]byte           // the contents of the certificate, key and CA files
}

// Read reads and parses the files. An error names the file that is invalid.
func (f Files) Read() (*Set, error) { return f.Reread(nil) }

// Reread is like Read, but returns last if the files have not changed since last was read from them. A file that can be
// read only once, such as a pipe, keeps its previous contents. A chain that has become truncated, or a certificate that
// has expired, is an error until the certificate of last expires.
func (f Files) Reread(last *Set) (*Set, error) {
	next, err := f.load(last, readFile)
	if err == nil && last != nil && next != last {
		err = f.checkNewDamage(last, next)
	}
	if err != nil {
		return nil, err
	}
	return next, nil
}

// checkNewDamage returns an error if the certificate's file is damaged or has expired in next, but not in last. crypto/tls skips a
// truncated intermediate, and a peer that needs it then rejects the certificate.
func (f Files) checkNewDamage(last, next *Set) error {
	if last.Cert == nil || time.Now().After(last.Cert.Leaf.NotAfter) {
		return nil // Even a truncated chain may work for some peers, and an expired certificate works for none.
	}
	if leaf := next.Cert.Leaf; time.Now().After(leaf.NotAfter) {
		return fmt.Errorf("%s: the certificate %s expired at %s", f.Cert, NameOf(leaf), leaf.NotAfter.Format(time.RFC3339))
	}
	if err := checkChain(next.texts[0]); err != nil && checkChain(last.texts[0]) == nil {
		return fmt.Errorf("%s: %w", f.Cert, err)
	}
	return nil
}

func (f Files) load(last *Set, read textfile.ReadFunc) (*Set, error) {
	var texts [3][]byte
	for i, path := range []string{f.Cert, f.Key, f.CA} {
		if path == "" {
			continue
		}
		if isFileContents(path) { // Any other error would repeat the path, and thus print a private key.
			return nil, fmt.Errorf("the %s must be given as the path of a file, not as its contents", [...]string{"certificate", "private key", "CA"}[i])
		}
		if info, err := os.Stat(path); last != nil && err == nil && !info.Mode().IsRegular() {
			texts[i] = last.texts[i]
			continue
		}
		var err error
		if texts[i], err = read(path); err != nil {
			return nil, err
		}
		if len(texts[i]) == 0 {
			return nil, fmt.Errorf("%s is empty", path)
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
	case errors.Is(err, errInvalidCA):
		return nil, fmt.Errorf("%s: %w", f.CA, err)
	}
	return nil, fmt.Errorf("%s and %s are not a valid certificate and key: %w", f.Cert, f.Key, err)
}

// errInvalidCA marks an error in the CA bundle.
var errInvalidCA = errors.New("invalid CA bundle")

// Parse parses a PEM certificate, its key and a CA bundle. Empty arguments are treated as absent. It accepts byte-order
// marks, any line endings, indentation and UTF-16.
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
			return nil, fmt.Errorf("%w: %w", errInvalidCA, err)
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

func readFile(path string) ([]byte, error) { return textfile.Read(path, maxFile) }

// maxChainLength limits the issuers that FirstToExpire follows, because CAs can sign each other.
const maxChainLength = 10

// FirstToExpire returns the certificate, or the CA in its chain that expires before it. It returns nil if there is no
// certificate. The chain consists of the intermediates in the certificate's file, and ends in the CA file if that has an issuer.
func (s *Set) FirstToExpire() *x509.Certificate {
	if s.Cert == nil {
		return nil
	}
	intermediates := s.chain()[1:]
	chain := []*x509.Certificate{s.Cert.Leaf}
	for len(chain) < maxChainLength {
		last := chain[len(chain)-1]
		if ca := issuerAmong(s.CAs, last); ca != nil && bytes.Equal(ca.RawSubject, ca.RawIssuer) {
			break // Verification ends at a trusted root, and ignores old or cross-signed copies of it.
		}
		issuer := issuerAmong(intermediates, last)
		if issuer == nil || slices.Contains(chain, issuer) {
			break
		}
		chain = append(chain, issuer)
	}
	if ca := issuerAmong(s.CAs, chain[len(chain)-1]); ca != nil {
		chain = append(chain, ca)
	}
	return slices.MinFunc(chain, compareExpiry)
}

// issuerAmong returns the candidate that has signed c, or nil. Of several copies of a renewed CA, it returns the last to expire.
func issuerAmong(candidates []*x509.Certificate, c *x509.Certificate) *x509.Certificate {
	return lastToExpire(slices.DeleteFunc(slices.Clone(candidates), func(ca *x509.Certificate) bool {
		return !bytes.Equal(ca.RawSubject, c.RawIssuer) || ca.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) != nil
	}))
}

// LastCAToExpire returns the CA that expires last, or nil if there are none. An older CA stays in the file during a rotation.
func (s *Set) LastCAToExpire() *x509.Certificate { return lastToExpire(s.CAs) }

func lastToExpire(all []*x509.Certificate) *x509.Certificate {
	if len(all) == 0 {
		return nil
	}
	return slices.MaxFunc(all, compareExpiry)
}

func compareExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// Expires returns the expiry time of FirstToExpire, or the zero time if there is no certificate.
func (s *Set) Expires() time.Time { return expiryOf(s.FirstToExpire()) }

func expiryOf(c *x509.Certificate) time.Time {
	if c == nil {
		return time.Time{}
	}
	return c.NotAfter
}
