package ui

import (
	"context"
	"net/http"
	"testing"

	"holt/httpapi/client"
	"holt/tests/tier"
)

// The Watches view lists all watches, or those on one absolute path, with the matching curl command and a link to their
// session. A one-time watch that has fired is no longer listed after a refresh.
func TestTheWatchesViewListsWatches(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	s := holdEphemerals(t, m, "/app/one")
	for path, mode := range map[string]client.WatchMode{
		"/app": client.WatchPersistentRecursive, "/app/one": client.WatchData, "/app/none": client.WatchExists,
	} {
		if _, err := s.SetWatch(context.Background(), path, mode); err != nil {
			t.Fatal(err)
		}
	}
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	openCurl(p)
	p.See("3 session watches", "on every change at or below it", "once, when it is modified or deleted",
		"curl '"+m.URL+"/v1/watches?limit=200'")
	p.AxeInBoth("watches")

	p.Fill("Only watches at this path", "app")
	p.Press("Enter")
	p.See("A path must start with /.")
	p.Fill("Only watches at this path", "/app/one")
	p.Click("button", "Show")
	p.See("1 session watch", "curl '"+m.URL+"/v1/watches?path=/app/one&limit=200'")
	p.Gone("link", "/app/none")
	p.Until("the path is in the URL", `location.hash == "#/watches?path=/app/one"`)
	p.Click("link", s.Owner)
	p.See("3 watches", "Session "+s.Owner)
	p.Back()
	p.Click("link", "Show all")
	p.Find("link", "/app/none")

	// A one-time watch disappears once it has fired.
	if _, err := m.Client().Put(context.Background(), "/app/one", []byte("new"), client.Any()); err != nil {
		t.Fatal(err)
	}
	p.Click("button", "Refresh")
	p.See("2 session watches")
	p.Gone("link", "/app/one")
}

// The Watches view lists an open HTTP watch stream, such as that of holt watch. A recursive stream is counted for a
// path below its own, until the stream is closed.
func TestOpenStreamsAreListed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := serve(t, nil)
	stream, err := http.Get(m.URL + "/v1/watch/app/config?recursive=true")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{Size: Phone})
	p.Within("table", "Streams").See("127.", "/app/config recursive")
	checkAppearance(p, "streams")
	p.Go(m.URL + "/ui/#/watches?path=/app/config/motd")
	p.See("1 stream covers this path.")
	stream.Body.Close()
	p.See("0 streams cover this path.")
}

// The view says that it omits the streams of other teams for lack of a permission.
func TestStreamsOfOtherTeamsAreOnlyCounted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	req, err := http.NewRequestWithContext(t.Context(), "GET", s.URL+"/v1/watch/payroll", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("root", "secret-of-root")
	stream, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	p := s.open("/app", Options{})
	p.Go(s.URL + "/ui/#/watches")
	p.See("You have no permission to see")
	p.NotSee("payroll")
}
