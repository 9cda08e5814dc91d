package ui

import (
	"context"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// holdEphemerals opens a session with ephemeral znodes at the paths. It is renewed until the test ends or it is killed.
func holdEphemerals(t *testing.T, m *harness.Member, paths ...string) *client.Session {
	t.Helper()
	s, err := m.Client().OpenSession(context.Background(), 30*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Leave)
	for _, path := range paths {
		if _, err := s.Client().CreateAs(context.Background(), path, nil, client.Making{Mode: client.Ephemeral, Parents: true}); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// The user goes from the list to a session and its ephemeral znodes, and kills it.
func TestSessionsCanBeInspectedAndKilled(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	first := holdEphemerals(t, m, "/up/one", "/up/two")
	second := holdEphemerals(t, m, "/up/three")
	if _, err := first.SetWatch(context.Background(), "/up", client.WatchChildren); err != nil {
		t.Fatal(err)
	}

	p := chromium.Open(t, m.URL+"/ui/#/sessions", Options{})
	p.See("2 sessions", "30 s")
	p.AxeInBoth("sessions")
	p.Click("link", first.Owner)
	p.Until("the session is in the URL", `location.hash == "#/sessions/`+first.Owner+`"`)
	openCurl(p)
	p.See("2 ephemeral znodes", "1 watch", "/up/one", "/up/two", "without a renewal it expires in", "curl "+m.URL+"/v1/sessions/"+first.Owner)
	p.AxeInBoth("a session")
	p.Click("link", "/up/one")
	p.Until("the link has opened the znode", `location.hash.startsWith("#/tree/up/one")`)
	p.Back()

	p.Click("button", "Kill…")
	dialog := p.Within("dialog", "Kill session "+first.Owner+"?")
	dialog.See("Equivalent curl commands")
	openCurl(p)
	dialog.See("2 ephemeral znodes and 1 watch will be deleted", "/up/one", "This cannot be undone", "curl -X DELETE")
	p.AxeInBoth("the question before a kill")
	dialog.Click("button", "Cancel")
	p.Gone("dialog", "Kill session "+first.Owner+"?")
	p.Click("button", "Kill…")
	dialog.Click("button", "Kill "+first.Owner)
	p.See("Session "+first.Owner+" was killed.", "This session has ended. An operator killed it.", "1 session, as of")
	p.Gone("link", first.Owner)
	p.Find("link", second.Owner)
	select {
	case <-first.Lost():
	case <-time.After(Patience):
		t.Error("the client did not notice that its session was killed")
	}
	if s := m.Status("/v1/znodes/up/one"); s != 404 {
		t.Errorf("after the kill, GET /up/one = %d, want 404", s)
	}
}

// If a client closes its session while the Sessions view shows it, a refresh says why the session ended and removes the
// Kill button.
func TestASessionEndsWhileItIsShown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m, "/up/one")
	p := chromium.Open(t, m.URL+"/ui/#/sessions/"+s.Owner, Options{})
	p.See("1 ephemeral znode")
	if err := s.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	p.Click("button", "Refresh")
	p.See("This session has ended. Its client closed it.", "No sessions, as of")
	p.Gone("button", "Kill…")
}

// When a refresh fails because the member is down, the Sessions view says "Not refreshed since". The warning disappears
// after the member restarts.
func TestSessionsAreMarkedAsStaleWhileTheMemberIsDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m)
	p := chromium.Open(t, m.URL+"/ui/#/sessions", Options{})
	p.Find("link", s.Owner)
	p.See("Live") // The shared worker has loaded too.
	m.Kill()
	p.Click("button", "Refresh")
	p.See("Not refreshed since", "The server is not responding.", "unknown")
	m.Start().Ready()
	p.NotSee("Not refreshed since", "unknown")
}
