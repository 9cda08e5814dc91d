package clients

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
)

// Python's from_env and Node's fromEnv connect to a closed cluster with the settings of the holt command, including
// those that holt lock passes on. Their arguments win, and the plain constructors gain no identity. Each program prints
// the data of /secret, or its error.
func TestClientsConnectAsTheCommandWould(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	suite := map[string]string{}
	for _, variable := range suiteEnvironment(t, bin) {
		name, value, _ := strings.Cut(variable, "=")
		suite[name] = value
	}
	dir := suite["TEST_CERTS"]
	const data = "only for members"
	prelude := `cd "` + dir + `"; secure=` + suite["TEST_SECURE_ENDPOINT"] + "\n" +
		`export HOLT_ENDPOINTS=$secure HOLT_CA=$PWD/ca.crt; root="--user root --password-file root.pw"` + "\n"
	run := func(t *testing.T, script string, program ...string) string {
		t.Helper()
		cmd := command(t, []string{pathWithHolt()}, "bash", slices.Concat([]string{"-euc", prelude + script, "bash"}, program)...)
		cmd.Stderr = harness.NewLog(t, "script")
		out, err := cmd.Output()
		requireSuccess(t, script, err)
		return string(out)
	}
	check(t, os.WriteFile(filepath.Join(dir, "pay.pw"), []byte("\ufeff a password \r\nsecond line"), 0o600))
	run(t, `holt $root set /secret "`+data+`"
		holt $root user add pay --new-password-file pay.pw
		holt $root token create pay >pay.token`)

	const wrongPassword, wrongToken = "HOLT_USER=root HOLT_PASSWORD_FILE=ca.crt ", "HOLT_TOKEN_FILE=missing "
	cases := []struct{ name, prefix, options, want string }{
		{name: "password file", prefix: `holt lock /lock --user pay --password-file pay.pw --`},
		{name: "password from a pipe", prefix: wrongToken + `holt lock /lock --user root --password-file <(cat root.pw) --`},
		{name: "token file", prefix: wrongPassword + `holt lock /lock --token-file pay.token --`},
		{name: "token from a pipe", prefix: `holt lock /lock --token-file <(cat pay.token) --`},
		{name: "certificate", prefix: `HOLT_CA= HOLT_ENDPOINTS= holt lock /lock --endpoints $secure --ca ca.crt --cert ann.crt --key ann.key --`},
		{name: "explicit token", prefix: wrongPassword, options: `{"tokenFile": "pay.token"}`},
		{name: "explicit user", prefix: wrongToken + "HOLT_PASSWORD_FILE=pay.pw", options: `{"user": "pay"}`},
		{name: "explicit password", prefix: wrongPassword, options: `{"password": "` + rootPassword + `"}`},
		{name: "explicit endpoint without TLS", options: `{"endpoints": "` + suite["HOLT_ENDPOINTS"] + `"}`, want: "no_node"},
		{name: "endpoint without a scheme", prefix: "HOLT_ENDPOINTS=${secure#https://} HOLT_TOKEN_FILE=pay.token"},
		{name: "endpoint without a scheme or a CA", prefix: "HOLT_CA= HOLT_ENDPOINTS=" + strings.TrimPrefix(suite["HOLT_ENDPOINTS"], "http://"), want: "no_node"},
		{name: "no login", want: "auth_failed"},
		{name: "password of another user", prefix: "HOLT_USER=root HOLT_INHERITED_PASSWORD=x", options: `{"user": "pay"}`, want: "HOLT_PASSWORD_FILE"},
		{name: "two logins", prefix: wrongPassword + wrongToken, want: "cannot be used together"},
		{name: "password without a user", prefix: "HOLT_PASSWORD_FILE=root.pw", want: "HOLT_USER"},
		{name: "token in place of its file", prefix: "HOLT_TOKEN_FILE=$(cat pay.token)", want: "HOLT_TOKEN_FILE"},
		{name: "token in a variable", prefix: "HOLT_TOKEN=$(cat pay.token) 2>&1", want: "HOLT_TOKEN_FILE"},
		{name: "password in a variable", prefix: "HOLT_PASSWORD=secret 2>&1", want: "HOLT_PASSWORD_FILE"},
		{name: "certificate without a key", prefix: "HOLT_CERT=ann.crt", want: "HOLT_KEY"},
	}
	token := strings.TrimSpace(run(t, "cat pay.token"))
	programs := map[string][]string{
		"python":     {python(), filepath.Join(project, "from_env.py")},
		"asyncio":    {python(), filepath.Join(project, "from_env.py")},
		"typescript": {"node", filepath.Join(project, "from_env.js")},
	}
	for language, program := range programs {
		t.Run(language, func(t *testing.T) {
			for _, tt := range cases {
				got := run(t, tt.prefix+` "$@"`, append(program, language, cmp.Or(tt.options, "{}"))...)
				if want := cmp.Or(tt.want, data); !strings.Contains(got, want) || strings.Contains(got, token) {
					t.Errorf("%s: the program printed %q, want %q and no token", tt.name, got, want)
				}
			}
			const trusting = "SSL_CERT_FILE=ca.crt NODE_EXTRA_CA_CERTS=ca.crt HOLT_TOKEN_FILE=pay.token"
			if got := run(t, trusting+` "$@"`, append(program, "plain", "{}")...); !strings.Contains(got, "auth_failed") {
				t.Errorf("with the plain constructor, the program printed %q, want auth_failed", got)
			}
		})
	}
}

// issue returns a certificate for 127.0.0.1 that signer has signed, or a root if signer is nil.
func issue(t *testing.T, name string, isCA bool, signer *tls.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: isCA,
		BasicConstraintsValid: true, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	if signer == nil {
		signer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	check(t, err)
	leaf, err := x509.ParseCertificate(der)
	check(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, Leaf: leaf, PrivateKey: key}
}

// With each file in HOLT_CA, from_env and fromEnv trust a server exactly if the holt command does.
func TestClientsTrustTheCAsThatTheCommandTrusts(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	root := issue(t, "root", true, nil)
	intermediate := issue(t, "intermediate", true, root)
	text := func(c *tls.Certificate) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}))
	}
	issuer, other := text(intermediate), text(issue(t, "other", true, root))

	m := bin.NewMember(t, "a").Start().Ready()
	const data = "only over TLS"
	put(t, m.Client(), "/secret", data)
	server := httptest.NewUnstartedServer(newProxy(t, m))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*issue(t, "member", false, intermediate)}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)

	for _, tt := range []struct {
		name, contents string
		trusted        bool
	}{
		{"an intermediate CA", issuer, true},
		{"UTF-16", "\xff\xfe" + strings.Join(strings.Split(strings.ReplaceAll(issuer, "\n", "\r\n"), ""), "\x00") + "\x00", true},
		{"an indented second CA", other + "  " + strings.ReplaceAll(issuer, "\n", "\n  "), true},
		{"joined files", strings.TrimSpace(other) + issuer, true},
		{"another CA, and the right one commented out", other + "# " + strings.ReplaceAll(issuer, "\n", "\n# "), false},
	} {
		file := filepath.Join(t.TempDir(), "ca.crt")
		check(t, os.WriteFile(file, []byte(tt.contents), 0o644))
		for _, args := range [][]string{{bin.Path, "get", "/secret"}, {python(), "from_env.py", "python", "{}"}, {"node", "from_env.js", "typescript", "{}"}} {
			out, _ := command(t, []string{"HOLT_ENDPOINTS=" + server.URL, "HOLT_CA=" + file}, args[0], args[1:]...).CombinedOutput()
			if read := strings.Contains(string(out), data); read != tt.trusted || !read && !strings.Contains(string(out), "certificate") {
				t.Errorf("with %s, %s printed %q, want it to trust the server: %t", tt.name, filepath.Base(args[0]), out, tt.trusted)
			}
		}
	}
}
