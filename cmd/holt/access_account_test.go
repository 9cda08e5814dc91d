package main

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/apitest"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// accountServer starts a server whose superuser is root, and points the subcommands at it. It returns the server's
// node and a function that writes a temporary file.
func accountServer(t *testing.T, changes ...func(*login.Config)) (*apitest.Node, func(text string) string) {
	node := apitest.NewNode()
	t.Cleanup(node.Close)
	cfg := node.Config()
	cfg.Login.Super, cfg.Login.HashCost = acl.DigestOf("root", "root").Name, bcrypt.MinCost
	for _, change := range changes {
		change(&cfg.Login)
	}
	api, err := cfg.NewAPI()
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api.Handler())
	t.Cleanup(server.Close)
	t.Setenv("HOLT_ENDPOINTS", server.URL)
	return node, func(text string) string {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
}

// user add and user passwd never take the caller's login password as the new password. With --users-file, user add
// warns if the new user has the name in HOLT_SUPER, and user passwd and user rm report a missing user.
func TestUserSubcommandsDistinguishTheNewPasswordFromTheLogin(t *testing.T) {
	_, file := accountServer(t)
	root := file("root")
	hasPassword := func(password string) {
		t.Helper()
		mustExit(t, cli.ExitDone, "", "token", "ls", "--user", "ann", "--password-file", file(password))
	}
	mustExit(t, cli.ExitDone, "typed\n", "user", "add", "ann", "--user", "root", "--password-file", root)
	hasPassword("typed")
	mustExit(t, cli.ExitDone, "", "user", "add", "ann", "--user", "root", "--password-file", root, "--new-password-file", file("named"))
	hasPassword("named")

	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", root)
	mustExit(t, cli.ExitDone, "", "user", "add", "ann", "--password-file", file("as in a users file"))
	hasPassword("as in a users file")
	mustExit(t, cli.ExitDone, "not root's\n", "user", "passwd", "ann", "--password-file", root)
	hasPassword("not root's")
	mustExit(t, cli.ExitDone, "own\n", "user", "passwd", "--user", "ann", "--password-file", file("not root's"))
	hasPassword("own")

	// The login in the environment must not become the password of a user in a users file.
	list := filepath.Join(t.TempDir(), "users")
	mustExit(t, cli.ExitUsage, "", "user", "add", "bob", "--users-file", list)
	t.Setenv("HOLT_SUPER", "root:hash")
	if _, warning := mustExit(t, cli.ExitDone, "x", "user", "add", "root", "--users-file", list); !strings.Contains(warning, "HOLT_SUPER") {
		t.Errorf("user add root printed %q, want a warning about HOLT_SUPER", warning)
	}
	mustExit(t, cli.ExitNotFound, "x", "user", "passwd", "bob", "--users-file", list)
	mustExit(t, cli.ExitDone, "", "user", "rm", "root", "--users-file", list)
	mustExit(t, cli.ExitNotFound, "", "user", "rm", "root", "--users-file", list)
}

// The user and token subcommands create, list and remove an account and its token. --token-file overrides the login in
// the environment, and a revoked token is refused. Invalid arguments are usage errors, and a token passed to token
// revoke in place of its ID is not repeated in the error.
func TestUserAndTokenSubcommands(t *testing.T) {
	node, file := accountServer(t)
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	mustExit(t, cli.ExitDone, "", "user", "add", "bot", "--no-password", "--group", "pay", "--group", "ops")
	token, _ := mustExit(t, cli.ExitDone, "", "token", "create", "bot", "--name", "deploy", "--ttl", "90d")
	state, _ := node.State()
	if created := state.Accounts.Get("bot").Tokens[0]; created.Expires-created.Created != 90*24*3600*1000 {
		t.Errorf("the token lasts %d ms, want 90 days", created.Expires-created.Created)
	}
	mustExit(t, cli.ExitUsage, "", "token", "create", "bot", "--ttl", "0")
	if out, _ := mustExit(t, cli.ExitDone, "", "user", "ls"); out != "NAME  PASSWORD  TOKENS  GROUPS\nbot   no        1       ops,pay\n" {
		t.Errorf("user ls printed %q, want one row for bot, with one token and two groups", out)
	}
	saved := file("\ufeff " + strings.TrimSpace(token) + " \r\n")
	list, _ := mustExit(t, cli.ExitDone, "", "token", "ls", "--token-file", saved)
	mustExit(t, cli.ExitRefused, "", "user", "ls", "--token-file", saved) // The flag overrides the superuser in the environment.
	mustExit(t, cli.ExitUsage, "", "user", "ls", "--token-file", saved, "--user", "root")
	mustExit(t, cli.ExitUsage, "", "user", "ls", "--token-file", file("a password"))
	if _, stderr := mustExit(t, cli.ExitUsage, "", "token", "revoke", "bot", strings.TrimSpace(token)); strings.Contains(stderr, token[5:20]) {
		t.Errorf("token revoke with a token in place of its ID printed %q, want an error without the token", stderr)
	}
	_, row, _ := strings.Cut(list, "\n")
	if strings.HasSuffix(row, "-\n") {
		t.Errorf("token ls printed the row %q for the token that it used, want a time of last use", row)
	}
	id := strings.Fields(row)[0]
	mustExit(t, cli.ExitDone, "", "token", "revoke", "bot", id)
	mustExit(t, cli.ExitNotFound, "", "token", "revoke", "bot", id)
	mustExit(t, cli.ExitRefused, "", "get", "/", "--token-file", saved)
	mustExit(t, cli.ExitUsage, "", "user", "groups", "bot")
	mustExit(t, cli.ExitDone, "", "user", "groups", "bot", "--none")
	mustExit(t, cli.ExitUsage, "x", "user", "passwd", "root")
	mustExit(t, cli.ExitDone, "", "user", "rm", "bot")
	mustExit(t, cli.ExitNotFound, "x", "user", "passwd", "bot")
}

// A stored ACL may contain control characters, because earlier versions accepted them.
func TestACLGetEscapesControlCharacters(t *testing.T) {
	node, _ := accountServer(t)
	op := znode.CreateOp(znode.MustPath("/a"), "", znode.Persistent)
	op.ACL, _ = acl.NewList([]acl.Entry{
		{Scheme: acl.X509, Name: "CN=é\x1b[2J\u009b\nworld", Perms: acl.All}, {Scheme: acl.World, Name: acl.Anyone, Perms: acl.Read},
	})
	if _, err := node.Propose(context.Background(), &znode.Txn{Ops: []znode.Op{op}}); err != nil {
		t.Fatal(err)
	}
	if out, _ := mustExit(t, cli.ExitDone, "", "acl", "get", "/a"); out != `x509:"CN=é\x1b[2J\u009b\nworld":cdrwa`+"\nworld:anyone:r\n" {
		t.Errorf("acl get printed %q, want escaped control characters", out)
	}
}

// --no-password must not report success while a password keeps working. Provisioning can repeat it for an account without one.
func TestUserAddWithoutAPasswordRefusesAnAccountThatHasOne(t *testing.T) {
	node, file := accountServer(t)
	t.Setenv("HOLT_USER", "root")
	t.Setenv("HOLT_PASSWORD_FILE", file("root"))
	mustExit(t, cli.ExitDone, "secret", "user", "add", "ann")
	before := node.Proposed()
	_, stderr := mustExit(t, cli.ExitRefused, "", "user", "add", "ann", "--group", "pay", "--no-password")
	if !strings.Contains(stderr, "holt user passwd") || node.Proposed() != before {
		t.Errorf("user add --no-password printed %q after %d writes, want advice and no write", stderr, node.Proposed()-before)
	}
	for range 2 {
		mustExit(t, cli.ExitDone, "", "user", "add", "billing", "--group", "pay", "--no-password")
	}
}
