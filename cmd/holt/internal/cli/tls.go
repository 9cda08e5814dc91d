package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"

	"holt/httpapi/client"
	"holt/internal/base/certs"
)

// TLSFiles holds the paths of the CA, client certificate and key files. An empty path means that there is no such
// file.
type TLSFiles struct{ CA, Cert, Key string }

func (f *ClientFlags) files() TLSFiles { return TLSFiles{f.CA, f.Cert, f.Key} }

func (f TLSFiles) validate() error {
	if (f.Cert == "") != (f.Key == "") {
		return Usagef("--cert and --key (HOLT_CERT and HOLT_KEY) must be given together")
	}
	return nil
}

// Config returns the TLS configuration for the files, or nil if there are none.
func (f TLSFiles) Config() (*tls.Config, error) {
	if f == (TLSFiles{}) {
		return nil, nil
	}
	if err := f.validate(); err != nil {
		return nil, err
	}
	files := certs.Files{Cert: f.Cert, Key: f.Key, CA: f.CA}
	first, err := files.Read()
	if err != nil {
		return nil, Usage(err)
	}
	c := &tls.Config{RootCAs: first.Roots}
	if first.Cert != nil {
		// Reread the files for each connection, so that a long-running subcommand uses a renewed certificate.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if now, err := files.Reread(first); err == nil {
				return now.Cert, nil
			}
			return first.Cert, nil
		}
	}
	return c, nil
}

// certificateAdvice suggests how to fix a TLS error. It returns "" for other errors.
func certificateAdvice(e *client.Error) string {
	var host x509.HostnameError
	switch {
	case errors.Is(e.Cause, http.ErrSchemeMismatch):
		return "use http:// instead of https://"
	case certs.Refused(e.Cause):
		return "pass a certificate that the members trust with --cert and --key (HOLT_CERT, HOLT_KEY)"
	case certs.Untimely(e.Cause):
		return "renew the certificate or check this machine's clock"
	case errors.As(e.Cause, &host):
		return "use a host name that is in the member's certificate, or issue a certificate for this name"
	case errors.As(e.Cause, new(x509.UnknownAuthorityError)):
		return "name the CA of the members with --ca (HOLT_CA)"
	}
	return ""
}
