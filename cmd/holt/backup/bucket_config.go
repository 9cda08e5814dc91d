package backup

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"holt/cmd/holt/setting"
)

const (
	defaultEndpoint = "https://s3.amazonaws.com"
	// maxAttempts limits the attempts of one request to S3.
	maxAttempts = 5
	// dialTimeout limits the opening of a connection, and stallTimeout the time for which it may transfer nothing.
	dialTimeout  = 5 * time.Second
	stallTimeout = 30 * time.Second
	// regionRetryPause is the pause between two attempts to look up the region of a bucket.
	regionRetryPause = 200 * time.Millisecond
)

// newS3Client returns a client that is configured by the variables and files of the AWS command line.
func newS3Client() (*minio.Client, error) {
	profile, err := readProfile()
	if err != nil {
		return nil, err
	}
	text := cmp.Or(variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"), profile["endpoint_url"], defaultEndpoint)
	endpoint, err := url.Parse(text)
	if err != nil || (endpoint.Scheme != "http" && endpoint.Scheme != "https") || endpoint.Host == "" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) must have the form https://HOST[:PORT] or http://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.DialContext = dialWithStallTimeout
	if bundle := cmp.Or(variable("AWS_CA_BUNDLE"), profile["ca_bundle"]); bundle != "" && secure {
		if transport.TLSClientConfig.RootCAs, err = readCABundle(bundle); err != nil {
			return nil, err
		}
	}
	return minio.New(endpoint.Host, &minio.Options{
		Creds:  credentials.New(&credentialSources{local: isLoopback(endpoint.Hostname())}),
		Region: cmp.Or(variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"]),
		Secure: secure, Transport: regionRetrier{transport}, MaxRetries: maxAttempts,
	})
}

// variable returns an environment variable without the white space that env files leave around it.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// readProfile returns the settings of the selected profile in the AWS configuration file, which need not exist.
func readProfile() (map[string]string, error) {
	home, _ := os.UserHomeDir()
	name := cmp.Or(variable("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config"))
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) || (err != nil && variable("AWS_CONFIG_FILE") == "") {
		return nil, nil // A service often has no home directory, or may not read it.
	}
	if err != nil {
		return nil, err
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true}, []byte(setting.FromUTF16(string(text))))
	if err != nil { // The library's error would repeat a line, which may hold a secret.
		return nil, fmt.Errorf("%s is not a valid AWS configuration file", name)
	}
	profile := cmp.Or(variable("AWS_PROFILE"), "default")
	section := file.Section("profile " + profile)
	if profile == "default" && len(section.Keys()) == 0 {
		section = file.Section(profile)
	}
	settings := section.KeysHash()
	// An endpoint for S3 alone takes precedence. Ignoring it would send the backups to Amazon instead.
	for _, line := range file.Section("services " + settings["services"]).Key("s3").NestedValues() {
		if key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "endpoint_url" {
			settings["endpoint_url"] = strings.TrimSpace(value)
		}
	}
	return settings, nil
}

func readCABundle(name string) (*x509.CertPool, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(strings.TrimPrefix(setting.FromUTF16(string(text)), setting.ByteOrderMark))) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s contains no certificate", name)
	}
	return pool, nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// credentialSources finds credentials in the same order as the AWS command line. Unlike the library's chain, it reports
// why it found none instead of sending anonymous requests.
type credentialSources struct {
	local bool                 // the endpoint is on this machine, so a role of the machine cannot apply to it
	role  credentials.Provider // the source of the current credentials, if they are those of a role
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *credentialSources) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	s.role = nil
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	if (id == "") != (secret == "") {
		return credentials.Value{}, errors.New("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must be set together")
	}
	if id != "" {
		return credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: variable("AWS_SESSION_TOKEN"), SignerType: credentials.SignatureV4}, nil
	}
	file := &credentials.FileAWSCredentials{}
	if v, err := file.RetrieveWithCredContext(c); err == nil && v.AccessKeyID != "" {
		if !v.Expiration.IsZero() {
			s.role = file
		}
		return v, nil
	}
	const missing = "found no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check AWS_PROFILE and ~/.aws/credentials"
	if !s.mayHaveRole() {
		return credentials.Value{}, errors.New(missing)
	}
	role := &credentials.IAM{}
	v, err := role.RetrieveWithCredContext(c)
	if err != nil {
		return v, fmt.Errorf("%s; there is no role either: %w", missing, err)
	}
	s.role = role
	return v, nil
}

// mayHaveRole reports whether to ask for the credentials of a pod's, container's or instance's role.
func (s *credentialSources) mayHaveRole() bool {
	if variable("AWS_WEB_IDENTITY_TOKEN_FILE")+variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "" {
		return true
	}
	return !s.local && variable("AWS_PROFILE") == "" && !strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true")
}

// Retrieve implements credentials.Provider.
func (s *credentialSources) Retrieve() (credentials.Value, error) {
	return s.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider. Static keys are read again for each request, so that they can be rotated.
func (s *credentialSources) IsExpired() bool { return s.role == nil || s.role.IsExpired() }

// regionRetrier repeats the request for a bucket's region after a network error. The library repeats all other requests.
type regionRetrier struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t regionRetrier) RoundTrip(r *http.Request) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		response, err := t.next.RoundTrip(r)
		if err == nil || attempt == maxAttempts || !r.URL.Query().Has("location") {
			return response, err
		}
		select {
		case <-time.After(regionRetryPause):
		case <-r.Context().Done():
			return nil, err
		}
	}
}

func dialWithStallTimeout(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return stallLimitedConn{conn}, nil
}

// stallLimitedConn fails once nothing has been transferred in either direction for stallTimeout. Each call extends both
// deadlines, because the read of a response is pending throughout an upload.
type stallLimitedConn struct{ net.Conn }

func (c stallLimitedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Read(p)
}

func (c stallLimitedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(p)
}
