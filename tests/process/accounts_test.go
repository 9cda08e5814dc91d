package process

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/zookeeper/zktest"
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

// A follower is stopped with SIGSTOP while a token, a password and a group are revoked. Their writes and reads arrive on both
// protocols more than 5 s later, and wait in its sockets until it continues. It believes that it is healthy then.
func TestRevokedLoginsAchieveNothingOnAPausedMember(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := zktest.Start(t, bin, 3, harness.Env{"HOLT_SUPER": rootDigest})
	paused := c.Followers()[0]
	root, err := client.New(client.Config{Endpoints: []string{c.Leader().URL}, User: "root", Password: "root", Timeout: harness.Patience})
	check(nil, err)
	defer root.Close()
	check(root.Put(ctx, "/secret", []byte("old"), client.CreateOnly()))
	check(root.SetPolicy(ctx, "/", []wire.ACLEntry{{Scheme: "group", ID: "staff", Perms: "cdrwa"}}))
	passwords := map[string]string{"token": "", "password": "first", "group": "first"}
	for user := range passwords {
		check(root.SetUser(ctx, user, wire.UserUpdate{Password: new("first"), Groups: []string{"staff"}}, client.CreateOnly()))
	}
	token, err := root.CreateToken(ctx, "token", "", 0)
	check(nil, err)
	passwords["token"] = token.Secret

	var requests []func() (read []byte)
	for user, password := range passwords {
		for _, method := range []string{http.MethodPut, http.MethodGet} {
			web := &http.Client{Transport: &http.Transport{}, Timeout: harness.Patience}
			defer web.CloseIdleConnections()
			send := func(method, target string) (body []byte) {
				req, _ := http.NewRequestWithContext(ctx, method, paused.URL+target, nil)
				req.SetBasicAuth(user, password)
				if res, err := web.Do(req); err == nil {
					defer res.Body.Close()
					body, _ = io.ReadAll(res.Body)
				}
				return body
			}
			const read = "/v1/znodes/secret?consistency=linearizable"
			if got := string(send(http.MethodGet, read)); got != "old" {
				t.Fatalf("before the revocation, %s read %q, want old", user, got)
			}
			target := map[string]string{http.MethodPut: "/v1/znodes/secret", http.MethodGet: read}[method]
			requests = append(requests, func() []byte { return send(method, target) })
		}
		conn := zktest.Connect(t, 40*time.Second, zktest.Addr(paused))
		check(nil, conn.AddAuth("digest", []byte(user+":"+password)))
		check(conn.Set("/secret", []byte("old"), -1))
		requests = append(requests, func() []byte {
			_, _ = conn.Set("/secret", nil, -1)
			data, _, _ := conn.Get("/secret")
			return data
		})
	}

	paused.Signal(syscall.SIGSTOP)
	for range 4 { // The member needs a moment to reach the revocations.
		check(root.Put(ctx, "/padding", make([]byte, 1<<20), client.Precondition{}))
	}
	check(nil, root.RevokeToken(ctx, "token", token.ID))
	check(root.SetUser(ctx, "password", wire.UserUpdate{Password: new("second")}, client.Precondition{}))
	check(root.SetUser(ctx, "group", wire.UserUpdate{Groups: []string{}}, client.Precondition{}))
	check(root.Put(ctx, "/secret", []byte("replaced"), client.Precondition{}))
	time.Sleep(5 * time.Second)
	var sent sync.WaitGroup
	for _, request := range requests {
		sent.Go(func() {
			if string(request()) == "replaced" {
				t.Error("a revoked login has read the secret that was stored after its revocation")
			}
		})
	}
	time.Sleep(500 * time.Millisecond)
	paused.Signal(syscall.SIGCONT)
	sent.Wait()
	if got, err := root.Get(ctx, "/secret", client.Linearizable); err != nil || string(got.Data) != "replaced" {
		t.Errorf("Get(/secret) = %+v, %v; want the value that was stored after the revocations", got, err)
	}
}
