package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
)

// Without configured origins, only a page from the URL of a member may read and write across origins. The web UI of one
// member must be able to fail over to another.
func TestOnlyOriginsOfMembersHaveCrossOriginAccessByDefault(t *testing.T) {
	s := start(t)
	s.Fail(apitest.Faults{Others: []httpapi.Member{{ID: "n2", URL: "http://N2.example:80"}, {ID: "n3", URL: "https://n3.example:7070/"}, {ID: "n4"}}})
	for origin, isMember := range map[string]bool{
		"http://n2.example": true, "https://n3.example:7070": true, "https://n2.example": false, "http://n2.example:7070": false, "http://n3.example:7070": false,
		"http://n2.example.evil": false, "null": false, "": false, "http://": false, "http://n2.example, http://evil.example": false,
	} {
		from := "\nSec-Fetch-Site: cross-site\nOrigin: " + origin
		write, read := s.do("PUT /v1/znodes/a"+from+"\n\nx"), s.do("GET /v1/znodes/a?format=raw"+from)
		ask, err := http.NewRequest("OPTIONS", "http://"+s.addr+"/v1/znodes/a", nil)
		if err != nil {
			t.Fatal(err)
		}
		ask.Header = http.Header{"Origin": {origin}, "Access-Control-Request-Method": {"PUT"}, "Access-Control-Request-Headers": {"if-match"}}
		res, err := s.unvalidatedClient().Do(ask)
		if err != nil {
			t.Fatalf("the preflight from %q failed: %v, want a response", origin, err)
		}
		_ = res.Body.Close()
		allowed := res.StatusCode == 204 && strings.Contains(res.Header.Get("Access-Control-Allow-Methods"), "PUT") &&
			strings.Contains(res.Header.Get("Access-Control-Allow-Headers"), "If-Match")
		if !isMember {
			write.fails(403, wire.CrossOrigin)
			if read.header.Get("Access-Control-Allow-Origin") != "" || allowed || res.Header.Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("the origin %q got the headers %v for a read and %v for a preflight, want no CORS permission in either", origin, read.header, res.Header)
			}
			continue
		}
		if write.status > 201 || !allowed {
			t.Errorf("from %q, a write returned %d %s and its preflight %d %v, want success and a 204 that allows PUT and If-Match",
				origin, write.status, write.body, res.StatusCode, res.Header)
		}
		read.is(200).has("Access-Control-Allow-Origin", origin).has("Access-Control-Expose-Headers", "*").has("Vary", "Origin")
		s.do("GET /v1/znodes/none"+from).has("Access-Control-Allow-Origin", origin).fails(404, wire.NoNode)
	}
}

func (s *server) preflight(origin, method string, headers ...string) http.Header {
	s.t.Helper()
	r, err := http.NewRequest("OPTIONS", "http://"+s.addr+"/v1/znodes/a", nil)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header = http.Header{"Origin": {origin}, "Access-Control-Request-Method": {method}, "Access-Control-Request-Headers": headers}
	res, err := s.unvalidatedClient().Do(r)
	if err != nil {
		s.t.Fatalf("the preflight of %s from %q failed: %v, want a response", method, origin, err)
	}
	res.Body.Close()
	return res.Header
}

// A page from an origin in CORSOrigins may write, send credentials and read holt's response headers. The same host with
// another scheme gets no cross-origin access.
func TestAListedOriginHasFullAccess(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.CORSOrigins = []string{"HTTPS://App.example:443/"} })
	const app, other = "\nSec-Fetch-Site: cross-site\nOrigin: https://app.example", "\nSec-Fetch-Site: cross-site\nOrigin: http://app.example"
	s.do("PUT /v1/znodes/a?acl=auth::cdrwa" + basic("ann") + app).is(201)
	got := s.do("GET /v1/znodes/a"+basic("ann")+app).is(200).has("Access-Control-Allow-Origin", "https://app.example").has("Access-Control-Allow-Credentials", "true")
	for name := range got.header {
		ours := strings.HasPrefix(name, "Znode-") || strings.HasPrefix(name, "Holt-") || name == "Etag"
		if ours && !strings.Contains(strings.ToLower(got.header.Get("Access-Control-Expose-Headers")), strings.ToLower(name)) {
			t.Errorf("Access-Control-Expose-Headers is %q, want it to list %s", got.header.Get("Access-Control-Expose-Headers"), name)
		}
	}
	if h := s.preflight("https://app.example", "PUT"); !strings.Contains(h.Get("Access-Control-Allow-Headers"), "Last-Event-ID") {
		t.Errorf("the preflight response has the headers %v, want Last-Event-ID to be allowed", h)
	}
	s.do("PUT /v1/znodes/b"+other).has("Access-Control-Allow-Origin", "").fails(403, wire.CrossOrigin)
	s.do("GET /v1/znodes?format=raw"+other).has("Access-Control-Allow-Origin", "").has("Vary", "Origin")
}

// With the CORS origin "*", a page from any origin may read public znodes. It may not write, download a snapshot, use
// credentials or a session, or benefit from an ACL for the client's IP address.
func TestTheWildcardOriginAllowsOnlyAnonymousReads(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.CORSOrigins = []string{httpapi.AnyOrigin} })
	const page = "\nSec-Fetch-Site: cross-site\nOrigin: https://any.example"
	s.do("PUT /v1/znodes/a\n\nopen").is(201)
	s.do("GET /v1/znodes/a"+page).wantBody("open").has("Access-Control-Allow-Origin", "*").has("Access-Control-Allow-Credentials", "")
	s.do("GET /v1/snapshot"+page).fails(403, wire.CrossOrigin)
	s.do("PUT /v1/znodes/a"+page).fails(403, wire.CrossOrigin)
	s.do("PUT /v1/znodes/a\nSec-Fetch-Site: cross-site\nOrigin: *").fails(403, wire.CrossOrigin)

	s.do("PUT /v1/znodes/local?acl=ip:127.0.0.1:cdrwa").is(201)
	s.do("GET /v1/znodes/local").is(200)
	s.do("GET /v1/znodes/local\nSec-Fetch-Site: same-origin\nOrigin: http://" + s.addr).is(200)
	s.do("GET /v1/znodes/local"+page).fails(403, wire.NoAuth)
	s.do("GET /v1/znodes/a"+basic("ann")+page).has("Access-Control-Allow-Origin", "")
	s.do("GET /v1/znodes/a"+as(s.open())+page).has("Access-Control-Allow-Origin", "")

	if h := s.preflight("https://any.example", "GET"); h.Get("Access-Control-Allow-Origin") != "*" || strings.Contains(h.Get("Access-Control-Allow-Headers"), "Authorization") {
		t.Errorf("the preflight of a read has the headers %v, want the origin * without Authorization", h)
	}
	if h := s.preflight("https://any.example", "PUT"); h.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("the preflight of a write has the headers %v, want no allowed origin", h)
	}
}

// ParseOrigin rejects text that is not a plain scheme, host and port, such as a wildcard host or a URL with a path,
// user or query. It also rejects "null", an ftp URL and a non-ASCII host.
func TestInvalidOriginsAreRejected(t *testing.T) {
	for _, text := range []string{"", "null", "app.example", "https://*.example", "https://a.example/app", "https://u@a.example", "https://a.example?x", "ftp://a.example", "https://a.example:", "https://bücher.example"} {
		if origin, err := httpapi.ParseOrigin(text); err == nil {
			t.Errorf("ParseOrigin(%q) = %q, want an error", text, origin)
		}
	}
}

// A listed origin may send every header that it requests. An origin that only matches the wildcard may not send
// Authorization or Holt-Session.
func TestAPreflightAllowsTheRequestedHeaders(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.CORSOrigins = []string{"https://app.example", httpapi.AnyOrigin} })
	for origin, want := range map[string]string{
		"https://app.example": "*, authorization, baggage, holt-session, traceparent",
		"https://any.example": "X-Requested-With, baggage, traceparent",
	} {
		got := s.preflight(origin, "GET", "*,authorization,baggage, holt-session,traceparent").Get("Access-Control-Allow-Headers")
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s may send %q, want a list that ends with %q", origin, got, want)
		}
	}
}

// The Host header may be an IP address, a name under localhost or a listed name. Single-label and .internal names need
// AllowLocalNames and a client that is not a browser. Other names are rejected to prevent DNS rebinding.
func TestHostsThatAWebPageCannotRebindAreAccepted(t *testing.T) {
	clients := map[string]struct{ isBrowser bool }{
		"User-Agent: curl/8.5.0":                                            {false},
		"User-Agent: node\nSec-Fetch-Mode: cors":                            {false},
		"User-Agent: Mozilla/5.0 (Windows NT; en-US) WindowsPowerShell/5.1": {false},
		"User-Agent: Mozilla/5.0 (X11) Gecko/20100101 Firefox/140.0":        {true},
		"Origin: http://holt:7070":                                          {true},
		"Sec-Fetch-Site: same-origin":                                       {true},
	}
	for _, allowLocal := range []bool{false, true} {
		s := start(t, func(c *apitest.Config) {
			c.AllowedHosts = []string{"listed", "*.Example.test"}
			c.AllowLocalNames = allowLocal
		})
		for headers, client := range clients {
			expect := func(want bool, hosts ...string) {
				for _, host := range hosts {
					if status := s.do("GET /v1/cluster\nHost: " + host + "\n" + headers).status; (status == 200) != want {
						t.Errorf("host %s with %q and AllowLocalNames=%v got %d, want accepted=%v", host, headers, allowLocal, status, want)
					}
				}
			}
			expect(true, "192.0.2.1:32768", "[fd00::2]:1", "app.localhost:7070", "listed", "a.example.test", "a.b.EXAMPLE.test.:80")
			expect(allowLocal && !client.isBrowser, "holt:7070", "my_holt_1", "host.docker.internal:7070")
			expect(false, "example.test", "badexample.test", "a.example.test.example", "holt.internal.example", "a.notinternal")
		}
	}
}

// An origin such as tauri://localhost may write only if it is listed. The rejection suggests HOLT_CORS_ORIGINS, except
// for origins that cannot be listed.
func TestAnOriginWithACustomSchemeCanBeListed(t *testing.T) {
	origins := []string{"tauri://localhost", "capacitor://localhost", "app://.", "chrome-extension://abcdef", "safari-web-extension://3A9F-B1"}
	closed := start(t)
	open := start(t, func(c *apitest.Config) { c.CORSOrigins = origins })
	const write = "PUT /v1/znodes/a\nSec-Fetch-Site: cross-site\nOrigin: "
	open.do("PUT /v1/znodes/a").is(201)
	for _, origin := range origins {
		if p := closed.do(write+origin).fails(403, wire.CrossOrigin); !strings.Contains(p.Detail, "HOLT_CORS_ORIGINS") {
			t.Errorf("the detail for %s is %q, want the advice to list it", origin, p.Detail)
		}
		open.do(write+origin).is(200).has("Access-Control-Allow-Origin", origin)
	}
	open.do(write+"other://localhost").fails(403, wire.CrossOrigin)
	for _, origin := range []string{"null", "file://"} {
		if p := open.do(write+origin).fails(403, wire.CrossOrigin); strings.Contains(p.Detail, "HOLT_CORS_ORIGINS") {
			t.Errorf("the detail for %s is %q, want no advice to list it, because that origin cannot be listed", origin, p.Detail)
		}
	}
}

// The host in a member's URL is accepted from a second after the member is added until a second after it is removed.
func TestAcceptedHostsFollowTheMembership(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		for _, row := range []struct {
			others []httpapi.Member
			status int
		}{{nil, 421}, {[]httpapi.Member{{ID: "n2", URL: "http://n2.example:7070"}}, 200}, {nil, 421}} {
			c.Fail(apitest.Faults{Others: row.others})
			time.Sleep(time.Second)
			w := httptest.NewRecorder()
			c.api.Handler().ServeHTTP(w, httptest.NewRequest("GET", "http://n2.example/v1/limits", nil))
			if w.Code != row.status {
				t.Errorf("with the other members %v, the status is %d, want %d", row.others, w.Code, row.status)
			}
		}
	})
}

func TestAnyOriginMayReadZnodesButNoDiagnostics(t *testing.T) {
	withClients(t, func(c *apitest.Config) { c.CORSOrigins = []string{httpapi.AnyOrigin} }, func(c *testClients) {
		const origin = "\nOrigin: https://app.example"
		c.do(modest, "HEAD /v1/znodes/"+origin).is(200).has("Access-Control-Allow-Origin", "*")
		c.do(modest, "OPTIONS /v1/znodes/\nAccess-Control-Request-Method: GET"+origin).
			has("Access-Control-Allow-Methods", "GET, HEAD").has("Access-Control-Max-Age", "600")
		c.do(modest, "GET /v1/diagnosis/bundle"+origin).fails(403, wire.CrossOrigin)
	})
}
