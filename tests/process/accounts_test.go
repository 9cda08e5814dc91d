package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// rootDigest is the output of 'holt digest root' for the password "root".
const rootDigest = "root:hQGiqqixK7L/dR10Eg82ID1r0ekqL0aINabgHUTzfCE="

// Creating or removing a user or a token takes effect on all members before the call returns, and on a stopped member when
// it is ready again. A client with a token file keeps working through the rotations.
func TestAccountsTakeEffectOnEveryMemberAtOnce(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest, "HOLT_REQUIRE_LOGIN": "true"}).Start()
	connect := func(cfg client.Config, urls ...string) *client.Client {
		cfg.Endpoints, cfg.Timeout = urls, harness.Patience
		connected, err := client.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(connected.Close)
		return connected
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// Each read uses a new client, which has seen no zxid that a member would wait for.
	everywhere := func(cfg client.Config, want error, members ...*harness.Member) {
		t.Helper()
		for _, m := range members {
			if _, err := connect(cfg, m.URL).Get(ctx, "/", client.Local); !errors.Is(err, want) {
				t.Fatalf("Get(/) on member %s with the user %q (token: %t) = %v, want %v", m.Name, cfg.User, cfg.Token != "", err, want)
			}
		}
	}
	root := connect(client.Config{User: "root", Password: "root"}, c.URLs(0)...)
	ann := client.Config{User: "ann", Password: "secret"}
	_, err := root.SetUser(ctx, "ann", wire.UserUpdate{Password: &ann.Password}, client.CreateOnly())
	check(err)
	everywhere(ann, nil, c.Members...)

	// A long-lived client keeps working while its token is replaced and revoked.
	tokenFile := filepath.Join(t.TempDir(), "token")
	var service *client.Client
	var previous *wire.IssuedToken
	for i := range 10 {
		token, err := root.CreateToken(ctx, "ann", "", 0)
		check(err)
		everywhere(client.Config{Token: token.Secret}, nil, c.Members...)
		check(os.WriteFile(tokenFile, []byte(token.Secret+"\n"), 0o600))
		if previous == nil {
			service = connect(client.Config{TokenFile: tokenFile}, c.URLs(1)...)
		} else {
			check(root.RevokeToken(ctx, "ann", previous.ID))
			everywhere(client.Config{Token: previous.Secret}, client.AuthFailed, c.Members...)
		}
		if _, err := service.Put(ctx, fmt.Sprint("/written", i), nil, client.CreateOnly()); err != nil {
			t.Fatalf("a write with the token file after %d rotations failed: %v, want it to succeed", i, err)
		}
		previous = token
	}

	// A member that was down during a removal does not accept the user when it returns.
	down := c.Members[2]
	down.Kill()
	check(root.RemoveUser(ctx, "ann"))
	everywhere(ann, client.AuthFailed, c.Members[:2]...)
	down.Start().Ready()
	everywhere(ann, client.AuthFailed, down)
	everywhere(client.Config{Token: previous.Secret}, client.AuthFailed, down)
}
