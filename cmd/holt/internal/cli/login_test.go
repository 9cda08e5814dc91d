package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
)

// With the variables from ConnectionEnv, a child logs in like its parent, even in another directory or if the password
// was typed. A password from a file is not put in the environment, and another --user does not inherit the password.
func TestAChildInheritsTheLogin(t *testing.T) {
	for name, passwordFile := range map[string]string{"from a file": "password", "typed": ""} {
		t.Run(name, func(t *testing.T) {
			s := clienttest.New()
			defer s.Close()
			t.Chdir(t.TempDir())
			if err := os.WriteFile(filepath.Join(".", "password"), []byte("\uFEFFsecret\r\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			parent := &ClientFlags{Endpoints: []string{s.URL}, Timeout: UnreachableFor, User: "bob", PasswordFile: passwordFile,
				ask: func(string) (string, error) { return "secret", nil }}
			if _, err := parent.Connect(); err != nil {
				t.Fatal(err)
			}
			for _, v := range parent.ConnectionEnv() {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv(name, value)
			}
			t.Chdir(t.TempDir())
			if err := connectAsChild(t); err != nil {
				t.Fatalf("the child's request with the inherited login failed: %v, want it to succeed", err)
			}
			requests := s.Requests()
			if user, password, _ := requests[len(requests)-1].BasicAuth(); user != "bob" || password != "secret" {
				t.Errorf("the child logged in as %q with %q, want bob with the parent's password", user, password)
			}
			if passwordFile != "" && os.Getenv(passwordVariable) != "" {
				t.Error("the password is in the environment although it has a file")
			}
			if err := connectAsChild(t, "--user", "ann", "--password-file="); !IsUsage(err) {
				t.Errorf("another user without a password: got %v, want a usage error", err)
			}
		})
	}
}

// For every combination of the variables of a login, client.NewFromEnv sends the same credentials as the command line, or both
// reject the combination.
func TestTheLibraryChoosesTheSameLogin(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	t.Chdir(t.TempDir())
	for name, secret := range map[string]string{"password": "from a file", "token": "holt_" + strings.Repeat("aa", 24)} {
		if err := os.WriteFile(name, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOLT_ENDPOINTS", " "+s.URL+",")
	variables := [][2]string{
		{"HOLT_USER", "bob"}, {"HOLT_PASSWORD_FILE", "password"}, {passwordVariable, "inherited"},
		{"HOLT_TOKEN_FILE", "token"}, {tokenVariable, "holt_" + strings.Repeat("bb", 24)},
	}
	loginOf := func(connect func()) string {
		before := len(s.Requests())
		connect()
		if requests := s.Requests(); len(requests) > before {
			return "Authorization: " + requests[before].Header.Get("Authorization")
		}
		return "no request"
	}
	for combination := range 1 << len(variables) {
		for i, v := range variables {
			t.Setenv(v[0], strings.Repeat(v[1], combination>>i&1))
		}
		for _, user := range []string{"", "ann", "bob"} {
			var args []string
			if user != "" {
				args = []string{"--user", user}
			}
			want := loginOf(func() { _ = connectAsChild(t, args...) })
			got := loginOf(func() {
				if c, err := client.NewFromEnv(client.Config{User: user}); err == nil {
					defer c.Close()
					_, _ = c.Cluster(t.Context())
				}
			})
			if got != want {
				t.Errorf("with the variables %05b and the user %q, the library sent %q, want %q", combination, user, got, want)
			}
		}
	}
}

// A token given in place of a file name, or a password within an endpoint's URL, is a usage error that does not repeat
// the secret.
func TestErrorsDoNotQuoteAMisplacedCredential(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	t.Setenv("HOLT_ENDPOINTS", s.URL)
	secret, host := strings.Repeat("5e", 24), strings.TrimPrefix(s.URL, "http://")
	for _, args := range [][]string{
		{"--token-file", "holt_" + secret},
		{"--token-file", "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhIn0." + secret},
		{"--user", "ann", "--password-file", "holt_" + secret},
		{"--endpoints", "http://ann:" + secret + "@" + host},
		{"--endpoints", "ann:" + secret + "/%@" + host},
	} {
		if err := connectAsChild(t, args...); !IsUsage(err) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: got %v, want a usage error without the secret", args, err)
		}
	}
}

// connectAsChild sends one request with the flags that args and the environment give.
func connectAsChild(t *testing.T, args ...string) error {
	var program struct {
		Flags ClientFlags `cmd:"" default:"withargs"`
	}
	parser := kong.Must(&program, kong.Vars{"endpoint": DefaultEndpoint}, kong.Bind(&Console{Err: io.Discard}), kong.BindTo(t.Context(), (*context.Context)(nil)))
	if _, err := parser.Parse(args); err != nil {
		t.Fatal(err)
	}
	c, err := program.Flags.Connect()
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Cluster(t.Context())
	return err
}
