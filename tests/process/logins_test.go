package process

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// A member joins with the peer secret, although the cluster requires a login and only the superuser may change its
// membership. A user added to the users file can log in without a restart.
func TestAServerJoinsAProtectedCluster(t *testing.T) {
	t.Parallel()
	usersFile := filepath.Join(t.TempDir(), "users")
	run := func(password string, args ...string) string {
		t.Helper()
		cmd := bin.Command(t.Context(), args...)
		cmd.Stdin, cmd.Env = strings.NewReader(password), append(cmd.Env, "HOLT_USERS_FILE="+usersFile)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("holt %v failed: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	run("ann", "user", "add", "ann")
	c := bin.NewGrowing(t, 2, harness.Env{"HOLT_USERS_FILE": usersFile, "HOLT_REQUIRE_LOGIN": "true", "HOLT_SUPER": run("root", "digest", "root")})
	for _, m := range c.Members {
		m.Start()
	}
	as := func(user string) *client.Client {
		cl, err := client.New(client.Config{Endpoints: c.URLs(1), User: user, Password: user, Timeout: harness.Patience})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	c.Members[1].Ready()
	if _, err := as("ann").Put(t.Context(), "/a", nil, client.Any()); err != nil {
		t.Errorf("a write by a listed user failed: %v", err)
	}
	if _, err := as("bob").Get(t.Context(), "/a", client.Local); !errors.Is(err, client.AuthFailed) {
		t.Errorf("Get() by an unlisted user = %v, want auth_failed", err)
	}
	run("bob", "user", "add", "bob")
	harness.Eventually(t, harness.SettleTime, "bob can log in", func() bool {
		_, err := as("bob").Get(t.Context(), "/a", client.Local)
		return err == nil
	})
}

// Where a login is required and there is no peer secret, a member's certificate is enough to join.
func TestAServerJoinsWithOnlyItsCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	certificates(t, dir, "a", "b")
	users := filepath.Join(dir, "users")
	if err := os.WriteFile(users, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := bin.NewGrowing(t, 2, harness.Env{"HOLT_USERS_FILE": users, "HOLT_REQUIRE_LOGIN": "true", "HOLT_SUPER": rootDigest})
	for _, m := range c.Members {
		delete(m.Env, "HOLT_PEER_SECRET")
		m.Env["HOLT_PEER_TLS_CERT"], m.Env["HOLT_PEER_TLS_KEY"] = filepath.Join(dir, m.Name+".crt"), filepath.Join(dir, m.Name+".key")
		m.Env["HOLT_PEER_TLS_CA"] = filepath.Join(dir, "ca.crt")
	}
	c.Start()
	if _, err := c.Client(1).Get(t.Context(), "/", client.Local); !errors.Is(err, client.AuthFailed) {
		t.Errorf("an anonymous read returned %v, want auth_failed", err)
	}
}
