package client_test

import (
	"errors"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/sessions/login/jwt/jwttest"
)

func TestAJWTIsReplacedBeforeItExpires(t *testing.T) {
	t.Parallel()
	node, key := apitest.NewNode(), jwttest.NewKey("k")
	t.Cleanup(node.Close)
	var failures atomic.Int64
	cfg := node.Config()
	cfg.Login.JWTs, cfg.Login.OnFailure = jwttest.Verifier(t, jwttest.WriteIssuers(t, key)), func(bool) { failures.Add(1) }
	server := httptest.NewServer(must(cfg.NewAPI()).Handler())
	t.Cleanup(server.Close)
	// The users differ only to show which JWT was sent. The padding makes the JWTs as long as those of large providers.
	sign := func(user string, lifetime time.Duration) string {
		return key.Sign(user, jwttest.Claims{"exp": time.Now().Add(lifetime).Unix(), "padding": strings.Repeat("x", 8000)})
	}
	for _, c := range []struct{ name, first, second, want string }{
		{"about to expire", sign("first", 29*time.Second), sign("second", time.Hour), "sso:second"},
		{"expired", sign("first", -time.Hour), "\ufeff" + sign("second", time.Hour) + "\r\n", "sso:second"},
		{"still fresh", sign("first", time.Hour), sign("second", 2*time.Hour), "sso:first"},
	} {
		file := filepath.Join(t.TempDir(), "token")
		jwttest.WriteFile(t, file, c.first)
		service := connect(t, client.Config{Endpoints: []string{server.URL}, TokenFile: file})
		jwttest.WriteFile(t, file, c.second)
		if ids, err := service.WhoAmI(t.Context()); err != nil || ids[0].ID != c.want || failures.Load() != 0 {
			t.Errorf("%s: WhoAmI() = %v, %v after %d failed logins; want %s after none", c.name, ids, err, failures.Load(), c.want)
		}
	}
	_, err := connect(t, client.Config{Endpoints: []string{server.URL}, Token: sign("ann", -time.Hour)}).WhoAmI(t.Context())
	if !errors.Is(err, client.AuthFailed) || !strings.Contains(err.Error(), "the JWT expired at") {
		t.Errorf("WhoAmI() = %v, want the reason for the rejection", err)
	}
}
