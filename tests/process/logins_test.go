package process

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// Where a login is required and super alone may change the members, a server joins all the same; users are added while it runs.
func TestAServerJoinsAProtectedCluster(t *testing.T) {
	t.Parallel()
	list := filepath.Join(t.TempDir(), "users")
	run := func(password string, args ...string) string {
		t.Helper()
		cmd := bin.Command(t.Context(), args...)
		cmd.Stdin, cmd.Env = strings.NewReader(password), append(cmd.Env, "HOLT_USERS_FILE="+list)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("holt %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	run("ann", "user", "add", "ann")
	c := bin.NewGrowing(t, 2, harness.Env{"HOLT_USERS_FILE": list, "HOLT_REQUIRE_LOGIN": "true", "HOLT_SUPER": run("root", "digest", "root")})
	for _, m := range c.Members {
		m.Start()
	}
	as := func(user string) *client.Client {
		all, err := client.New(client.Config{Endpoints: c.URLs(1), User: user, Password: user, Timeout: harness.Patience})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(all.Close)
		return all
	}
	c.Members[1].Ready()
	if _, err := as("ann").Put(t.Context(), "/a", nil, client.Any()); err != nil {
		t.Error(err)
	}
	if _, err := as("bob").Get(t.Context(), "/a", client.Local); !errors.Is(err, client.AuthFailed) {
		t.Errorf("bob is not on the list: %v", err)
	}
	run("bob", "user", "add", "bob")
	harness.Eventually(t, harness.SettleTime, "bob is let in", func() bool {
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
	super := "root:" + base64.StdEncoding.EncodeToString(make([]byte, 32))
	c := bin.NewGrowing(t, 2, harness.Env{"HOLT_USERS_FILE": users, "HOLT_REQUIRE_LOGIN": "true", "HOLT_SUPER": super})
	for _, m := range c.Members {
		delete(m.Env, "HOLT_PEER_SECRET")
		m.Env["HOLT_PEER_TLS_CERT"], m.Env["HOLT_PEER_TLS_KEY"] = filepath.Join(dir, m.Name+".crt"), filepath.Join(dir, m.Name+".key")
		m.Env["HOLT_PEER_TLS_CA"] = filepath.Join(dir, "ca.crt")
	}
	c.Start()
	if _, err := c.Client(1).Get(t.Context(), "/", client.Local); !errors.Is(err, client.AuthFailed) {
		t.Errorf("an anonymous read was not rejected: %v", err)
	}
}
