package client

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestNewFromEnvFillsOnlyWhatTheProgramLeavesUnset(t *testing.T) {
	token := tokenPrefix + strings.Repeat("5e", 24)
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	local, secure := []string{DefaultEndpoint}, new(tls.Config)
	for _, tt := range []struct {
		env         string
		given, want Config
		err         string
	}{
		{env: "", want: Config{Endpoints: local}},
		{env: "HOLT_ENDPOINTS=a,,b HOLT_SYNC=required", want: Config{Endpoints: []string{"a", "b"}, FirstSync: RequireSync}},
		{env: "HOLT_ENDPOINTS=a HOLT_SYNC=required", given: Config{Endpoints: local, FirstSync: TrySync}, want: Config{Endpoints: local, FirstSync: TrySync}},
		{env: "HOLT_DISCOVER=true", want: Config{Endpoints: local, DiscoverMembers: true}},
		{env: "HOLT_USER=bob HOLT_INHERITED_PASSWORD=p", want: Config{Endpoints: local, User: "bob", Password: "p"}},
		{env: "HOLT_USER=bob HOLT_PASSWORD_FILE=missing", given: Config{TokenFile: file}, want: Config{Endpoints: local, TokenFile: file}},
		{env: "HOLT_TOKEN_FILE=missing HOLT_PASSWORD_FILE=missing", given: Config{User: "ann", Password: "p"}, want: Config{Endpoints: local, User: "ann", Password: "p"}},
		{env: "HOLT_CA=missing HOLT_CERT=missing", given: Config{TLS: secure}, want: Config{Endpoints: local, TLS: secure}},
		{env: "HOLT_USER=bob HOLT_INHERITED_PASSWORD=p", given: Config{User: "ann"}, err: "HOLT_PASSWORD_FILE"},
		{env: "HOLT_USER=bob HOLT_PASSWORD_FILE=" + token, err: "not the token itself"},
		{env: "HOLT_CA=missing-ca", err: "missing-ca"},
		{env: "HOLT_CERT=missing", err: "HOLT_KEY"},
		{env: "HOLT_SYNC=yes", err: "HOLT_SYNC"},
		{env: "HOLT_DISCOVER=maybe", err: "HOLT_DISCOVER"},
	} {
		t.Run(tt.env, func(t *testing.T) {
			for variable := range strings.FieldsSeq(tt.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			c, err := NewFromEnv(tt.given)
			if err != nil {
				if tt.err == "" || !strings.Contains(err.Error(), tt.err) || strings.Contains(err.Error(), token) {
					t.Errorf("NewFromEnv() = %v, want the error %q, without a secret", err, tt.err)
				}
				return
			}
			defer c.Close()
			tt.want.Timeout = defaultTimeout
			if got := c.credentials.cfg; tt.err != "" || !reflect.DeepEqual(got, tt.want) {
				t.Errorf("NewFromEnv() has the configuration %+v, want %+v or the error %q", got, tt.want, tt.err)
			}
		})
	}
}

// A program under holt lock must see the last holder's writes however it configures its client.
func TestNewObeysHoltSync(t *testing.T) {
	t.Setenv("HOLT_SYNC", "required")
	c, err := New(Config{Endpoints: []string{"localhost:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.credentials.cfg.FirstSync; got != RequireSync {
		t.Errorf("FirstSync = %v, want %v", got, RequireSync)
	}
}

func TestNewFromEnvNamesTheVariableForAnIgnoredSecret(t *testing.T) {
	t.Setenv("HOLT_TOKEN", "sesame")
	for _, user := range []string{"", "ann"} {
		var log strings.Builder
		c, err := NewFromEnv(Config{User: user, Password: user, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if got := log.String(); strings.Contains(got, "HOLT_TOKEN_FILE") != (user == "") || strings.Contains(got, "sesame") {
			t.Errorf("with the user %q, NewFromEnv() logged %q, want HOLT_TOKEN_FILE only without a login, and never the secret", user, got)
		}
	}
}
