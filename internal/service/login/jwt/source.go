package jwt

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"holt/internal/base/certs"
	"holt/internal/base/textfile"
)

const (
	// MaxDocumentBytes limits the size of the issuers file, of a key set and of a discovery document.
	MaxDocumentBytes = 1 << 20
	// FetchTimeout limits the time for fetching the keys of an issuer, including discovery.
	FetchTimeout = 10 * time.Second

	discoveryPath = "/.well-known/openid-configuration"
)

// keySource says where the keys of an issuer are.
type keySource struct {
	issuer string
	keys   string // a file, a URL, or "" for OIDC discovery
	ca     string // a file with the CAs for HTTPS, or "" for those of the system
	// tokenFile holds a bearer token for the URL in keys, or is "". It is read for each fetch, because it may be replaced.
	tokenFile string
}

func (s keySource) isFile() bool { return s.keys != "" && !strings.Contains(s.keys, "://") }

func (s keySource) validate() error {
	switch {
	case s.tokenFile != "" && (s.keys == "" || s.isFile()):
		return errors.New("token_file requires a URL in keys, which is the only address that receives the token")
	case s.isFile():
		return nil
	case s.keys != "":
		return checkURL(s.keys, true)
	}
	if err := checkURL(s.issuer, true); err != nil {
		return fmt.Errorf("without the field keys, the issuer is used for OIDC discovery: %w", err)
	}
	return nil
}

// checkURL returns an error unless keys that come from the URL cannot be replaced on their way.
func checkURL(s string, allowLoopbackHTTP bool) error {
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" {
		return fmt.Errorf("%.200q is not a URL", s)
	}
	addr, _ := netip.ParseAddr(u.Hostname())
	loopback := addr.IsLoopback() || u.Hostname() == "localhost"
	switch {
	case u.User != nil:
		return errors.New("a URL must not contain a user or a password")
	case u.Scheme == "https", u.Scheme == "http" && loopback && allowLoopbackHTTP:
		return nil
	}
	return fmt.Errorf("the URL %.200q must use https", s)
}

// open returns the source's key set. It reads the files, so that a wrong path is reported at once.
func (s keySource) open(log *slog.Logger) (*keySet, error) {
	if _, err := s.roots(); err != nil {
		return nil, err
	}
	if _, err := s.bearerToken(); err != nil {
		return nil, err
	}
	log = log.With("issuer", s.issuer)
	if !s.isFile() {
		return newKeySet(s.download, KeyRefreshInterval, log), nil
	}
	keys := newKeySet(func(context.Context) ([]byte, error) { return readFile(s.keys) }, reloadInterval, log)
	if err := keys.load(context.Background()); err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	return keys, nil
}

// roots reads the CAs. It returns nil for those of the system.
func (s keySource) roots() (*x509.CertPool, error) {
	set, err := certs.Files{CA: s.ca}.Read()
	if err != nil {
		return nil, fmt.Errorf("ca: %w", err)
	}
	return set.Roots, nil
}

// bearerToken reads the token file. It returns "" if the source has none.
func (s keySource) bearerToken() (string, error) {
	if s.tokenFile == "" {
		return "", nil
	}
	contents, err := readFile(s.tokenFile)
	if err != nil {
		return "", fmt.Errorf("token_file: %w", err)
	}
	text, err := textfile.Decode(contents)
	token := strings.TrimSpace(text)
	if err != nil || token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("token_file: %s must contain one token in ASCII, and nothing else", s.tokenFile)
	}
	return token, nil
}

// issuerOfToken returns the claim iss of the JWT in the token file. The signature is not checked, because the file is part
// of the member's configuration.
func (s keySource) issuerOfToken() (string, error) {
	text, err := s.bearerToken()
	if err != nil {
		return "", err
	}
	token, err := parseToken(text)
	if err != nil {
		return "", fmt.Errorf("without the field issuer, token_file must contain a JWT that names it: %v", err)
	}
	return token.Issuer, nil
}

// download returns the key set from the configured URL, or from the one in the issuer's discovery document. It follows
// no redirects, because they lead to URLs that neither the operator nor that document has named.
func (s keySource) download(ctx context.Context) ([]byte, error) {
	roots, err := s.roots()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		TLSClientConfig:        &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:    FetchTimeout,
		MaxResponseHeaderBytes: MaxDocumentBytes,
		DisableKeepAlives:      true,
	}
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	ctx, cancel := context.WithTimeout(ctx, FetchTimeout)
	defer cancel()
	address := s.keys
	if address == "" {
		if address, err = s.discover(ctx, client); err != nil {
			return nil, err
		}
	}
	token, err := s.bearerToken()
	if err != nil {
		return nil, err
	}
	return get(ctx, client, address, token)
}

// discover returns the URL of the issuer's key set, as described in OpenID Connect Discovery 1.0, section 4.
func (s keySource) discover(ctx context.Context, client *http.Client) (string, error) {
	address := strings.TrimSuffix(s.issuer, "/") + discoveryPath
	text, err := get(ctx, client, address, "")
	if err != nil {
		return "", err
	}
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := json.Unmarshal(text, &document); err != nil {
		return "", fmt.Errorf("%s is not a discovery document: %w", address, err)
	}
	if document.Issuer != s.issuer {
		return "", fmt.Errorf("%s describes the issuer %.200q, not %q", address, document.Issuer, s.issuer)
	}
	if err := checkURL(document.Keys, strings.HasPrefix(s.issuer, "http:")); err != nil {
		return "", fmt.Errorf("the jwks_uri in %s: %w", address, err)
	}
	return document.Keys, nil
}

// get returns the document at a URL. It sends the bearer token unless that is "".
func get(ctx context.Context, client *http.Client, address, token string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	denied := res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden
	switch {
	case denied && token != "":
		return nil, fmt.Errorf("%s responded with status %d to the token in token_file", address, res.StatusCode)
	case denied:
		return nil, fmt.Errorf("%s responded with status %d; it must be readable without a login, unless keys and token_file are set", address, res.StatusCode)
	case res.StatusCode/100 == 3:
		return nil, fmt.Errorf("%s redirects to %.200q; redirects are not followed, so set keys to the final URL", address, res.Header.Get("Location"))
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s responded with status %d", address, res.StatusCode)
	}
	return textfile.ReadAll(res.Body, address, MaxDocumentBytes)
}

func readFile(path string) ([]byte, error) { return textfile.ReadRegular(path, MaxDocumentBytes) }
