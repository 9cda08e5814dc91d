package clienttest_test

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
)

func TestAdvanceExpiresTTLsAndSessions(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := clienttest.New()
	defer server.Close()
	c, err := client.New(client.Config{Endpoints: []string{server.URL}})
	check(err)
	defer c.Close()
	for _, path := range []string{"/note", "/note/child"} {
		_, err = c.CreateAs(t.Context(), path, nil, client.Making{Mode: client.PersistentWithTTL, TTL: time.Minute})
		check(err)
	}
	session, err := c.OpenSession(t.Context(), time.Hour)
	check(err)
	advance := func(d time.Duration, znodes, sessions int) {
		t.Helper()
		server.Advance(d)
		if s := server.State(); s.Tree.Len() != znodes || s.Sessions.Len() != sessions {
			t.Fatalf("Advance(%v) left %d znodes and %d sessions, want %d and %d", d, s.Tree.Len(), s.Sessions.Len(), znodes, sessions)
		}
	}
	advance(59*time.Second, 3, 1)
	advance(2*time.Second, 1, 1)
	_, err = c.Keepalive(t.Context(), session.ID)
	check(err)
	advance(59*time.Minute, 1, 1)
	advance(time.Minute, 1, 0)
}

// After Lose(1), a Put without an idempotency key returns an unknown outcome. The sync that a new client sends before
// its first request does not use up the one lost response.
func TestLoseDropsTheResponseToAWriteButNotToTheFirstSync(t *testing.T) {
	server := clienttest.New()
	defer server.Close()
	c, err := client.New(client.Config{Endpoints: []string{server.URL}, FirstSync: client.TrySync})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	server.Lose(1)
	if _, err := c.Keyless().Put(t.Context(), "/a", nil, client.Any()); client.CodeOf(err) != client.OutcomeUnknown {
		t.Errorf("Put() = %v, want an unknown outcome", err)
	}
}

func TestAnInjectedErrorKeepsItsCodeUnlessItComesFromAProxy(t *testing.T) {
	server := clienttest.New()
	defer server.Close()
	c, err := client.New(client.Config{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, asProxy := range []bool{false, true} {
		server.Before(func(w http.ResponseWriter, _ *http.Request) {
			if asProxy {
				w.Header()["Holt-Zxid"] = nil
			}
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, `{"status":403,"code":"no_auth"}`)
		})
		if _, err := c.Get(t.Context(), "/", client.Local); err == nil || errors.Is(err, client.NoAuth) == asProxy {
			t.Errorf("Get() = %v, want an error whose code is no_auth: %t", err, !asProxy)
		}
	}
}
