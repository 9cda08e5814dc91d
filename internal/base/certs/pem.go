package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"holt/internal/base/textfile"
)

// pemCleaner undoes what editors, shells and cat do to PEM files. PEM is ASCII, so removing byte-order marks and NUL bytes
// also decodes UTF-16, even in a bundle that was concatenated from files with different encodings.
var pemCleaner = strings.NewReplacer(textfile.ByteOrderMark, "", bomUTF16LE, "", bomUTF16BE, "", "\x00", "", "\r", "\n")

var (
	// looseLineBreak matches a line break together with the indentation and the empty lines around it.
	looseLineBreak = regexp.MustCompile(`[ \t]*\n\s*`)
	// certificateStart matches the first line of a certificate that is not commented out.
	certificateStart = regexp.MustCompile(`(?m)^-----BEGIN CERTIFICATE-----`)
)

// normalizePEM returns text in a form of which encoding/pem, which silently skips malformed blocks, reads every block.
func normalizePEM(text []byte) []byte {
	s := looseLineBreak.ReplaceAllString(strings.TrimSpace(pemCleaner.Replace(string(text))), "\n")
	// Concatenating files that lack a final newline joins the end of one block to the start of the next.
	return []byte(strings.ReplaceAll(s, "----------BEGIN ", "-----\n-----BEGIN ") + "\n")
}

// errEncryptedKey is returned for a private key that is protected by a passphrase.
var errEncryptedKey = errors.New("the private key is encrypted, which holt does not support; " +
	"decrypt it with 'openssl pkey -in ENCRYPTED.key -out PLAIN.key'")

// hasEncryptedKey reports whether normalized PEM text contains an encrypted key, in PKCS #8 or the legacy OpenSSL format.
func hasEncryptedKey(text []byte) bool {
	return bytes.Contains(text, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----")) || bytes.Contains(text, []byte("\nProc-Type: 4,ENCRYPTED"))
}

// parseCertificates parses all certificates in normalized PEM text.
func parseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	switch begun := len(certificateStart.FindAllIndex(text, -1)); {
	case begun > len(all):
		return nil, fmt.Errorf("%d of its %d certificates are truncated or malformed", begun-len(all), begun)
	case all == nil:
		return nil, errors.New("there is no certificate in PEM format (-----BEGIN CERTIFICATE-----)")
	}
	return all, nil
}

// checkChain returns an error if a certificate in the contents of a file is truncated or malformed.
func checkChain(contents []byte) error {
	text := normalizePEM(contents)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if last := lines[len(lines)-1]; strings.HasPrefix(last, "-----") && strings.HasPrefix("-----BEGIN CERTIFICATE-----", last) {
		return errors.New("its last certificate is truncated")
	}
	_, err := parseCertificates(text)
	return err
}

// isFileContents reports whether a supposed path is really a key or a certificate: PEM text, the same in base64 as in a
// Kubernetes Secret, or the lines between its markers.
func isFileContents(path string) bool {
	const marker = "-----BEGIN"
	if strings.Contains(path, marker) {
		return true
	}
	decoded, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(path), ""))
	if err != nil {
		return false
	}
	var fields []asn1.RawValue
	rest, err := asn1.Unmarshal(decoded, &fields)
	isDER := err == nil && len(rest) == 0 && len(fields) >= 3 // Every format of a key or a certificate has at least three.
	return isDER || bytes.Contains(decoded, []byte(marker))
}
