package web

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"testing"
)

func newPages(t *testing.T, cfg Config) *Pages {
	t.Helper()
	p, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// get requests a file, with If-None-Match if etag is not empty.
func get(p *Pages, method, name, etag string) (*http.Response, string, bool) {
	r := httptest.NewRequest(method, "/ui/"+name, nil)
	if etag != "" {
		r.Header.Set("If-None-Match", etag)
	}
	w := httptest.NewRecorder()
	ok := p.Serve(w, r, name)
	return w.Result(), w.Body.String(), ok
}

func TestEveryFileIsServedWithItsContentTypeAndSecurityHeaders(t *testing.T) {
	p := newPages(t, Config{})
	_, page, _ := get(p, "GET", "", "")
	if _, index, _ := get(p, "GET", "index.html", ""); page == "" || page != index {
		t.Errorf("GET /ui/ = %.40q, want the content of index.html, %.40q", page, index)
	}
	for name := range p.files {
		res, body, ok := get(p, "GET", name, "")
		h := res.Header
		if !ok || res.StatusCode != 200 || body == "" {
			t.Errorf("Serve(%q) = %v with status %d and %d bytes, want true with 200 and a body", name, ok, res.StatusCode, len(body))
		}
		want := contentTypes[path.Ext(name)]
		if name == "" {
			want = "text/html; charset=utf-8"
		}
		if h.Get("Content-Type") != want || h.Get("Content-Length") == "" || h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s has the headers %v, want the type %s, a length and nosniff", name, h, want)
		}
		csp := h.Get("Content-Security-Policy")
		if strings.Contains(csp, "unsafe") || !strings.HasPrefix(csp, "default-src 'none'; script-src 'self'; ") {
			t.Errorf("%s has the policy %q, want one that allows only the UI's own scripts", name, csp)
		}
	}
}

// A matching If-None-Match gets 304 without a body, and any other gets 200, both with the ETag, Cache-Control and
// Content-Security-Policy headers. Two files have different ETags. HEAD gets 200 without a body.
func TestMatchingETagsAndHEADRequestsGetNoBody(t *testing.T) {
	p := newPages(t, Config{})
	res, _, _ := get(p, "GET", "", "")
	etag := res.Header.Get("Etag")
	for _, c := range []struct {
		given string
		want  int
	}{
		{etag, 304}, {"W/" + etag, 304}, {`"x", ` + etag, 304}, {"*", 304}, {`"x"`, 200}, {strings.Trim(etag, `"`), 200}, {etag + "x", 200},
	} {
		res, body, _ := get(p, "GET", "", c.given)
		if res.StatusCode != c.want || (body == "") != (c.want == 304) || res.Header.Get("Etag") != etag ||
			res.Header.Get("Cache-Control") != "no-cache" || res.Header.Get("Content-Security-Policy") == "" {
			t.Errorf("If-None-Match %s: status %d, %d bytes and headers %v, want %d with the ETag, no-cache, the policy, and a body only for 200",
				c.given, res.StatusCode, len(body), res.Header, c.want)
		}
	}
	if other, _, _ := get(p, "GET", "config.json", ""); other.Header.Get("Etag") == etag {
		t.Error("index.html and config.json have the same ETag, want different ones")
	}
	if res, body, ok := get(p, "HEAD", "", ""); !ok || body != "" || res.Header.Get("Content-Length") == "0" || res.StatusCode != 200 {
		t.Errorf("Serve() of HEAD = %t with status %d, body %q and headers %v, want true with 200, a length and no body",
			ok, res.StatusCode, body, res.Header)
	}
}

// A file is sent with gzip only if Accept-Encoding allows it. Each encoding has its own ETag, which can be revalidated.
func TestFilesAreCompressedIfTheClientAcceptsGzip(t *testing.T) {
	p := newPages(t, Config{})
	source := sources(t)["main.js"]
	etags := map[bool]string{}
	for accept, wantGzip := range map[string]bool{
		"": false, "br": false, "gzip;q=0": false, "gzip; q=0.0, br": false, "gzip;q=x": false, "notgzip": false,
		"gzip": true, "br, GZIP": true, "gzip, deflate, br, zstd": true, "gzip; q=0.5": true,
	} {
		r := httptest.NewRequest("GET", "/ui/main.js", nil)
		r.Header.Set("Accept-Encoding", accept)
		w := httptest.NewRecorder()
		p.Serve(w, r, "main.js")
		h := w.Header()
		if (h.Get("Content-Encoding") == "gzip") != wantGzip || h.Get("Vary") != "Accept-Encoding" ||
			h.Get("Content-Length") != strconv.Itoa(w.Body.Len()) {
			t.Fatalf("Accept-Encoding %q: headers %v, want gzip=%t, Vary: Accept-Encoding and Content-Length: %d", accept, h, wantGzip, w.Body.Len())
		}
		var body io.Reader = w.Body
		if wantGzip {
			var err error
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatalf("Accept-Encoding %q: decompressing the body failed: %v, want gzip data", accept, err)
			}
		}
		if got, err := io.ReadAll(body); err != nil || string(got) != source {
			t.Errorf("Accept-Encoding %q: read %.40q (%d bytes), %v, want the %d bytes of main.js", accept, got, len(got), err, len(source))
		}
		etags[wantGzip] = h.Get("Etag")
		r.Header.Set("If-None-Match", h.Get("Etag"))
		w = httptest.NewRecorder()
		p.Serve(w, r, "main.js")
		if w.Code != http.StatusNotModified {
			t.Errorf("Accept-Encoding %q: status %d when revalidating, want 304", accept, w.Code)
		}
	}
	if etags[true] == etags[false] {
		t.Error("main.js has the same ETag with and without gzip, want different ones")
	}
}

// connect-src in the Content-Security-Policy lists the members' origins in sorted order, and omits invalid ones. After
// a member leaves, the page's old ETag no longer matches, so that browsers get the new policy.
func TestTheContentSecurityPolicyListsTheMembers(t *testing.T) {
	members := []string{"http://b:7070", "http://a:7070/", "", "http://evil; script-src *", "ftp://c", "http://d/path", "http://[::1]:1"}
	p := newPages(t, Config{Members: func() []string { return members }})
	res, _, _ := get(p, "GET", "", "")
	csp, etag := res.Header.Get("Content-Security-Policy"), res.Header.Get("Etag")
	if !strings.Contains(csp, "; connect-src 'self' http://[::1]:1 http://a:7070 http://b:7070; ") || strings.Contains(csp, "evil") || strings.Contains(csp, "ftp") {
		t.Errorf("the policy is %q, want only the valid origins in connect-src, sorted", csp)
	}
	if res, _, _ := get(p, "GET", "", etag); res.StatusCode != 304 {
		t.Errorf("revalidating with the same members: status %d, want 304", res.StatusCode)
	}
	members = members[1:]
	if res, _, _ := get(p, "GET", "", etag); res.StatusCode != 200 {
		t.Errorf("revalidating after a member left: status %d, want 200", res.StatusCode)
	}
}

func TestServeWritesNothingForAnUnknownFile(t *testing.T) {
	p := newPages(t, Config{})
	for _, name := range []string{"static", "nothing.js", "../web.go", "%2e%2e/web.go", "/", "static/index.html", "index.html/"} {
		if res, body, ok := get(p, "GET", name, ""); ok || body != "" || len(res.Header) != 0 {
			t.Errorf("Serve(%q) = %t with the headers %v and the body %q, want false and no output", name, ok, res.Header, body)
		}
	}
}

func TestConfigJSONContainsTheServersSettings(t *testing.T) {
	for _, c := range []struct {
		cfg  Config
		want config
	}{
		{Config{}, config{}},
		{Config{Member: "n1", Version: "1.2", Banner: Banner{`"prod" </script>`, "green"}, ReadOnly: true},
			config{"n1", "1.2", `"prod" </script>`, "green", true}},
	} {
		_, body, _ := get(newPages(t, c.cfg), "GET", "config.json", "")
		var served config
		if err := json.Unmarshal([]byte(body), &served); err != nil || served != c.want {
			t.Errorf("config.json = %s (error %v), want %+v", body, err, c.want)
		}
	}
}

func TestParseBannerReturnsTextAndColourOrAnError(t *testing.T) {
	for _, c := range []struct {
		given   string
		want    Banner
		wantErr string
		because string
	}{
		{given: "", want: Banner{}},
		{given: "production", want: Banner{"production", "red"}},
		{given: "green:test, do what you like", want: Banner{"test, do what you like", "green"}},
		{given: "grey: ours ", want: Banner{"ours", "grey"}},
		{given: "gray:ours", want: Banner{"ours", "grey"}},
		{given: "Green :ours", want: Banner{"ours", "green"}},
		{given: "PROD: careful", want: Banner{"PROD: careful", "red"}, because: "PROD is not a colour"},
		{given: "blue", want: Banner{"blue", "red"}, because: "a colour needs a colon"},
		{given: strings.Repeat("ß", 200), want: Banner{strings.Repeat("ß", 200), "red"}},
		{given: strings.Repeat("ß", 201), wantErr: "201 characters, the limit is 200"},
		{given: "purple:", wantErr: "no text"},
		{given: "  ", wantErr: "no text"},
		{given: "two\nlines", wantErr: "control character"},
		{given: "\x1b[31mred", wantErr: "control character"},
		{given: "\xff", wantErr: "UTF-8"},
	} {
		got, err := ParseBanner(c.given)
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) || got != c.want {
			t.Errorf("ParseBanner(%q) = %+v, %v; want %+v and the error %q %s", c.given, got, err, c.want, c.wantErr, c.because)
		}
	}
}
