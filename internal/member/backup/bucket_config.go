package backup

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"gopkg.in/ini.v1"

	"holt/internal/base/background"
	"holt/internal/base/filename"
	"holt/internal/base/textfile"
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

// serverConfig says how to reach an S3 server.
type serverConfig struct {
	host string
	// dualStack selects Amazon's names for both IPv4 and IPv6. The library prefers them, but they bypass a VPC's private endpoint.
	dualStack bool
	// eitherStack means that the server is Amazon, and that the user has not chosen between its two kinds of names.
	eitherStack bool
	options     minio.Options
}

// readServerConfig reads the variables and files of the AWS command line.
func readServerConfig() (serverConfig, error) {
	profile, err := readProfile()
	if profile == nil { // A faulty credentials file matters only once the keys are taken from it.
		return serverConfig{}, err
	}
	text := cmp.Or(variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"), profile["endpoint_url"], defaultEndpoint)
	endpoint, err := url.Parse(text)
	if err != nil || (endpoint.Scheme != "http" && endpoint.Scheme != "https") || endpoint.Host == "" || strings.Trim(endpoint.Path, "/") != "" {
		return serverConfig{}, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) must have the form https://HOST[:PORT] or http://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return serverConfig{}, err
	}
	transport.DialContext = dialWithStallTimeout
	if bundle := cmp.Or(variable("AWS_CA_BUNDLE"), profile["ca_bundle"]); bundle != "" && secure {
		if transport.TLSClientConfig.RootCAs, err = readCABundle(bundle); err != nil {
			return serverConfig{}, err
		}
	}
	choice := cmp.Or(variable("AWS_USE_DUALSTACK_ENDPOINT"), profile["use_dualstack_endpoint"])
	dualStack := strings.Contains(endpoint.Host, "dualstack.") || strings.EqualFold(choice, "true")
	eitherStack := choice == "" && !dualStack && s3utils.IsAmazonEndpoint(*endpoint)
	return serverConfig{endpoint.Host, dualStack, eitherStack, minio.Options{
		Creds:  credentials.New(&credentialSources{local: isLoopback(endpoint.Hostname())}),
		Region: cmp.Or(variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"]),
		Secure: secure, Transport: regionRetrier{transport}, MaxRetries: maxAttempts,
	}}, nil
}

// variable returns an environment variable without the white space that env files leave around it.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// maxAWSFileBytes limits the files that the variables of AWS name.
const maxAWSFileBytes = 4 << 20

// awsLine matches a line, and captures it without its comment, which begins after a blank and outside a quoted value. The library
// would begin one at any # or ;, although a secret may contain both.
var awsLine = regexp.MustCompile(`(?m)^((?:=[ \t]*(?:"[^"\n]*"|'[^'\n]*')|.)*?)(?:[ \t]+[#;].*)?$`)

// readAWSFile reads the file that a variable names, or else ~/.aws/base. A missing file counts as empty.
func readAWSFile(pathVariable, base string) (*ini.File, error) {
	home, _ := os.UserHomeDir()
	name := cmp.Or(variable(pathVariable), filename.Join(home, ".aws", base))
	if rest, ok := strings.CutPrefix(name, "~/"); ok { // AWS's own tools expand it.
		name = filename.Join(home, rest)
	}
	text, err := textfile.ReadText(name, maxAWSFileBytes)
	if errors.Is(err, fs.ErrNotExist) || (errors.As(err, new(*fs.PathError)) && variable(pathVariable) == "") {
		return ini.Empty(), nil // A service often has no home directory, or may not read it.
	}
	if err != nil {
		return nil, err
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	options := ini.LoadOptions{
		AllowNestedValues: true, InsensitiveKeys: true, PreserveSurroundedQuote: true,
		IgnoreInlineComment: true, IgnoreContinuation: true,
	}
	file, err := ini.LoadSources(options, []byte(awsLine.ReplaceAllString(lines, "$1")))
	if err != nil { // The library's error would repeat a line, which may hold a secret.
		return nil, fmt.Errorf("%s is not a valid AWS configuration file", name)
	}
	return file, nil
}

// settingsOf returns the values of a section. Only a command keeps its quotes.
func settingsOf(section *ini.Section) map[string]string {
	settings := section.KeysHash()
	for key, value := range settings {
		if key != "credential_process" {
			settings[key] = strings.Trim(value, `"'`)
		}
	}
	return settings
}

// chosenProfile returns the name of the profile that a variable selects, or "".
func chosenProfile() string { return cmp.Or(variable("AWS_PROFILE"), variable("AWS_DEFAULT_PROFILE")) }

func profileName() string { return cmp.Or(chosenProfile(), "default") }

// namedSection returns a section such as [profile NAME]. AWS's tools quote a name that contains a space.
func namedSection(file *ini.File, kind, name string) (section *ini.Section) {
	for _, quote := range []string{"", `"`, `'`} {
		if section = file.Section(kind + " " + quote + name + quote); len(section.Keys()) > 0 {
			break
		}
	}
	return section
}

// readProfile returns the settings of the selected profile. Those in the credentials file override the configuration
// file's. If only the credentials file is faulty, it returns the other settings together with the error.
func readProfile() (map[string]string, error) {
	file, err := readAWSFile("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	profile := profileName()
	section := namedSection(file, "profile", profile)
	if profile == "default" && len(section.Keys()) == 0 {
		section = file.Section(profile)
	}
	settings := settingsOf(section)
	overrides, credentialsErr := readAWSFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if credentialsErr == nil {
		maps.Copy(settings, settingsOf(overrides.Section(profile)))
	}
	// An endpoint for S3 alone takes precedence. Ignoring it would send the backups to Amazon instead.
	for _, line := range namedSection(file, "services", settings["services"]).Key("s3").NestedValues() {
		if key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "endpoint_url" {
			settings["endpoint_url"] = strings.TrimSpace(value)
		}
	}
	return settings, credentialsErr
}

// readCABundle returns the CAs in a PEM file. Unlike package certs, it skips a certificate that it cannot parse, because the
// file is often a system's bundle, and some of those have a root with a negative serial number.
func readCABundle(name string) (*x509.CertPool, error) {
	text, err := textfile.ReadText(name, maxAWSFileBytes)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s contains no certificate", name)
	}
	return pool, nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// regionRetrier repeats the request for a bucket's region after a network error. The library repeats all other requests.
type regionRetrier struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t regionRetrier) RoundTrip(r *http.Request) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		response, err := t.next.RoundTrip(r)
		if err == nil || attempt == maxAttempts || !r.URL.Query().Has("location") {
			return response, err
		}
		if !background.Sleep(r.Context(), regionRetryPause) {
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
