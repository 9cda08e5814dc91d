package client_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

// newAccountServer returns the URL of a server with the account bot, and a client of its superuser.
func newAccountServer(t *testing.T) (url string, root *client.Client) {
	node := apitest.NewNode()
	t.Cleanup(node.Close)
	cfg := node.Config()
	cfg.Login.Super = acl.DigestOf("root", "root").Name
	server := httptest.NewServer(must(cfg.NewAPI()).Handler())
	t.Cleanup(server.Close)
	root = connect(t, client.Config{Endpoints: []string{server.URL}, User: "root", Password: "root"})
	must(root.SetUser(t.Context(), "bot", wire.UserUpdate{}, client.CreateOnly()))
	return server.URL, root
}

// An open pipeline keeps working after the token in its token file is replaced and revoked, and after its user's groups
// change. It fails with auth_failed once the user is removed.
func TestPipelineSurvivesATokenRotationButNotTheUsersRemoval(t *testing.T) {
	t.Parallel()
	ctx, file := t.Context(), filepath.Join(t.TempDir(), "token")
	url, root := newAccountServer(t)
	issue := func() string {
		token := must(root.CreateToken(ctx, "bot", "", 0))
		must(0, os.WriteFile(file, []byte(token.Secret), 0o600))
		return token.ID
	}
	first := issue()
	p := connect(t, client.Config{Endpoints: []string{url}, TokenFile: file}).Pipeline(ctx)
	defer p.Close()
	create := func(n int) error {
		must(0, p.SendText(fmt.Appendf(nil, `{"op":"create","path":"/%d"}`, n)))
		r, err := p.Receive()
		if err == nil && r.Code != "ok" {
			t.Fatalf("line %d returned %s, want ok", n, r.Text)
		}
		return err
	}
	mustCreate := func(n int, when string) {
		t.Helper()
		if err := create(n); err != nil {
			t.Fatalf("%s, Receive() = %v, want nil", when, err)
		}
	}
	mustCreate(1, "with the first token")
	issue()
	must(0, root.RevokeToken(ctx, "bot", first))
	mustCreate(2, "after the token was replaced and revoked")
	must(root.SetUser(ctx, "bot", wire.UserUpdate{Groups: []string{"pay"}}, client.Exists()))
	mustCreate(3, "after the user's groups changed")
	must(0, root.RemoveUser(ctx, "bot"))
	if err := create(4); !errors.Is(err, client.AuthFailed) {
		t.Errorf("after the user's removal, Receive() = %v, want auth_failed", err)
	}
}

// New rejects a malformed token, a malformed or missing token file, and a token combined with a user or a token file.
// The error does not contain the token.
func TestInvalidTokensAreRejectedWithoutBeingShown(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	must(0, os.WriteFile(file, []byte(`{"token":"holt_hush"}`), 0o600))
	for _, cfg := range []client.Config{
		{Token: "hush"}, {Token: "holt_hush\n"}, {Token: "holt_hush", User: "ann"}, {Token: "holt_hush", TokenFile: file}, {TokenFile: file}, {TokenFile: file + "-missing"},
	} {
		cfg.Endpoints = []string{"127.0.0.1:1"}
		if _, err := client.New(cfg); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("New(%+v) = %v, want an error without the token", cfg, err)
		}
	}
}
