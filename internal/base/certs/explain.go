package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"
)

// NameOf returns a name that identifies a certificate in messages.
func NameOf(c *x509.Certificate) string {
	switch {
	case c.Subject.CommonName != "":
		return fmt.Sprintf("%q", c.Subject.CommonName)
	case len(c.DNSNames) > 0:
		return fmt.Sprintf("%q", c.DNSNames[0])
	}
	return "with serial number " + c.SerialNumber.String()
}

// maxNames is the maximum number of host names that an error lists.
const maxNames = 10

// names lists the hosts for which a certificate is valid.
func names(c *x509.Certificate) string {
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	if len(all) == 0 {
		return "no host"
	}
	return strings.Join(all[:min(len(all), maxNames)], ", ")
}

// explainedError replaces the message of a certificate error.
type explainedError struct {
	text string
	err  error
}

func (e *explainedError) Error() string { return e.text }
func (e *explainedError) Unwrap() error { return e.err }

// Explained reports whether err is a certificate error that Explain has rewritten.
func Explained(err error) bool { return errors.As(err, new(*explainedError)) }

// Explain rewrites a crypto/tls error to say which certificate is invalid, and because of which name or date. It
// returns other errors unchanged.
func Explain(err error) error {
	var wrong *tls.CertificateVerificationError
	if !errors.As(err, &wrong) || len(wrong.UnverifiedCertificates) == 0 {
		if Refused(err) {
			return &explainedError{"the peer refused this certificate: " + err.Error(), err}
		}
		return err
	}
	leaf := wrong.UnverifiedCertificates[0]
	text := "the certificate " + NameOf(leaf)
	var invalid x509.CertificateInvalidError
	var host x509.HostnameError
	switch {
	case errors.As(wrong.Err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		if invalid.Cert != leaf && !invalid.Cert.Equal(leaf) {
			text = "the CA " + NameOf(invalid.Cert) + " of " + text
		}
		if now := time.Now(); now.Before(invalid.Cert.NotBefore) {
			text += " is not valid before " + date(invalid.Cert.NotBefore) + ", but the local time is " + date(now)
		} else {
			text += " expired on " + date(invalid.Cert.NotAfter)
		}
	case errors.As(wrong.Err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		text += " is for another use: client certificates need the extended key usage clientAuth, and member certificates also need serverAuth"
	case errors.As(wrong.Err, &host):
		text += " is valid for " + names(leaf) + ", not for " + host.Host
	case errors.As(wrong.Err, new(x509.UnknownAuthorityError)):
		text += fmt.Sprintf(" was signed by %q, which is not a trusted CA", leaf.Issuer.CommonName)
	default:
		text += ": " + wrong.Err.Error()
	}
	return &explainedError{text, err}
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// TLS alerts that reject a certificate (RFC 8446, section 6.2). A peer sends them before it reads any application data.
const (
	firstCertificateAlert = 42 // bad_certificate
	lastCertificateAlert  = 46 // certificate_unknown
	unknownCA             = 48
	accessDenied          = 49
	certificateRequired   = 116
)

// Refused reports whether the peer ended a TLS handshake because the local certificate was invalid or missing. In that
// case the peer has read no application data. It uses reflection because crypto/tls does not export the alert type.
func Refused(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" || op.Err == nil {
		return false
	}
	alert := reflect.ValueOf(op.Err)
	if alert.Kind() != reflect.Uint8 {
		return false
	}
	n := alert.Uint()
	return n >= firstCertificateAlert && n <= lastCertificateAlert || n == unknownCA || n == accessDenied || n == certificateRequired
}

// Untimely reports whether a certificate was rejected because it has expired or is not valid yet.
func Untimely(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}
