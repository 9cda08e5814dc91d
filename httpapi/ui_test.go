package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/web"
)

// withWebUI enables the web UI.
func withWebUI(t *testing.T) func(*apitest.Config) {
	return func(c *apitest.Config) {
		pages, err := web.New(web.Config{Member: "n1", Banner: web.Banner{Text: "test", Colour: "green"}})
		if err != nil {
			t.Fatal(err)
		}
		c.UI = pages
	}
}

// The page supports HEAD and If-None-Match, and config.json names the member. Unknown files, POST and a wrong Host are
// rejected.
func TestWebUIIsServedAndBrowsersAreRedirectedToIt(t *testing.T) {
	s := start(t, withWebUI(t))
	const browser = "\nAccept: text/html,application/xhtml+xml,*/*;q=0.8"
	s.do("GET /"+browser).is(303).has("Location", "ui/").wantBody("")
	s.do("HEAD /"+browser).is(303).has("Location", "ui/")
	s.do("GET /ui"+browser).is(308).has("Location", "ui/")
	page := s.do("GET /ui/"+browser).is(200).has("Content-Type", "text/html; charset=utf-8").has("Cache-Control", "no-cache")
	s.do("GET /ui/\nIf-None-Match: " + page.header.Get("Etag")).is(304).wantBody("")
	s.do("HEAD /ui/").is(200).has("Content-Length", fmt.Sprint(len(page.body))).wantBody("")
	config := read[struct{ Member, Banner string }](s.do("GET /ui/config.json").is(200))
	if config.Member != "n1" || config.Banner != "test" {
		t.Errorf("config.json is %+v, want member n1 and banner test", config)
	}

	s.do("GET /").fails(404, wire.NoRoute) // curl
	s.do("GET /ui/none.js").fails(404, wire.NoRoute)
	s.do("GET /ui/..%2fweb.go").fails(404, wire.NoRoute)
	s.do("GET /uix").fails(404, wire.NoRoute)
	s.do("POST /ui/").has("Allow", "GET, HEAD").fails(405, wire.MethodNotAllowed)
	s.do("GET /ui/\nHost: evil.example").fails(421, wire.WrongHost)
}

// Without a web UI, the /ui routes return 501, and a browser that requests / gets 404 instead of a redirect.
func TestDisabledWebUIReturns501(t *testing.T) {
	s := start(t)
	for _, target := range []string{"/ui", "/ui/", "/ui/config.json"} {
		s.do("GET "+target).fails(501, wire.NotImplemented)
	}
	s.do("GET /\nAccept: text/html").fails(404, wire.NoRoute)
}

// Operators need the web UI most when the server is overloaded.
func TestWebUIIsExemptFromTheRequestLimit(t *testing.T) {
	s := start(t, withWebUI(t), func(c *apitest.Config) { c.Limits.MaxRequests = 1 })
	s.Fail(apitest.Faults{Hold: true})
	done := make(chan struct{})
	go func() {
		defer close(done)
		r, _ := http.NewRequest("PUT", "http://"+s.addr+"/v1/znodes/a", nil)
		if res, err := http.DefaultClient.Do(r); err == nil {
			res.Body.Close()
		}
	}()
	eventually(t, "the write is in flight", func() bool { return s.Asked() == 1 })
	s.do("GET /v1/znodes/").fails(429, wire.Throttled)
	s.do("GET /ui/").is(200)
	s.Fail(apitest.Faults{})
	<-done
}
