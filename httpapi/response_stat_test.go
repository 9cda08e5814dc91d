package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
)

// A GET of a znode returns the same headers and body over plaintext HTTP/1.1, and over HTTP/1.1 and HTTP/2 with TLS,
// although the server writes the headers in different ways.
func TestZnodeHeadersAreTheSameOnEveryProtocol(t *testing.T) {
	s := startSecured(t, false)
	for _, size := range []int{0, 256, 100_000} {
		data := strings.Repeat("x", size)
		s.do("PUT /v1/znodes/a\n\n" + data)
		want := s.do("GET /v1/znodes/a").is(200).wantBody(data).has("Znode-Data-Length", fmt.Sprint(size)).header
		want.Del("Date")
		if len(want) != 19 {
			t.Errorf("with %d bytes of data, the response has %d headers, want 19: %v", size, len(want), want)
		}
		for _, version := range versions {
			res, body := s.sendRequest(s.as(version, nil), "GET", "/v1/znodes/a", "")
			res.Header.Del("Date")
			if body != data || !maps.EqualFunc(res.Header, want, slices.Equal) {
				t.Errorf("GET over %s returned %d bytes and the headers %v, want the %d bytes of data and %v", version, len(body), res.Header, size, want)
			}
		}
	}
}

func TestZnodeHeadersDoNotLeakIntoOtherResponsesOnAConnection(t *testing.T) {
	s := start(t)
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const rest = " HTTP/1.1\r\nHost: localhost\r\n"
	io.WriteString(c, "PUT /v1/znodes/a"+rest+"Expect: 100-continue\r\nContent-Length: 1\r\n\r\nx"+
		"GET /v1/znodes/a"+rest+"If-None-Match: \"unclosed\r\n\r\n"+ // This fails after the headers have been prepared.
		"GET /v1/znodes/a"+rest+"If-None-Match: \"0.1\"\r\n\r\n"+
		"GET /livez"+rest+"\r\n")
	in := bufio.NewReader(c)
	for _, want := range []string{`100 [] []`, `201 ["0.1"] [1]`, `400 [] []`, `304 ["0.1"] [1]`, `200 [] []`} {
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatalf("reading the next response failed: %v, want one with the status, ETag and czxid %s", err, want)
		}
		io.Copy(io.Discard, res.Body)
		if got := fmt.Sprint(res.StatusCode, res.Header["Etag"], res.Header["Znode-Czxid"]); got != want {
			t.Errorf("status, ETag and czxid are %s, want %s", got, want)
		}
	}
}

// A handler that wraps the API finds the Znode-Version header in its ResponseWriter's header map after a read.
func TestMiddlewareSeesZnodeHeaders(t *testing.T) {
	s := start(t)
	versions := make(chan string, 1)
	server := httptest.NewUnstartedServer(nil)
	server.Listener = httpapi.Listener(server.Listener)
	server.Config = httpapi.NewServer("", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.api.Handler().ServeHTTP(w, r)
		versions <- w.Header().Get("Znode-Version")
	}), slog.New(slog.DiscardHandler))
	server.Start()
	defer server.Close()
	res, err := server.Client().Get(server.URL + "/v1/znodes/")
	if err != nil {
		t.Fatalf("a read through the middleware failed: %v, want a response", err)
	}
	res.Body.Close()
	if got := <-versions; got != "0" {
		t.Errorf("the middleware saw Znode-Version %q, want 0", got)
	}
}

// With Prefer: return=minimal, a response has no Znode-* headers, and its Vary header names Prefer. The status, the
// body and the other headers are unchanged.
func TestMinimalResponseOmitsOnlyTheStatHeaders(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.CORSOrigins = []string{"https://app.example"} })
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	for _, request := range []string{
		"GET /v1/znodes/a", "HEAD /v1/znodes/a", "GET /v1/znodes/a?format=json", "GET /v1/znodes/a\nIf-None-Match: \"0.1\"",
		"PUT /v1/znodes/b\nIdempotency-Key: put", "POST /v1/znodes/c\nIdempotency-Key: post",
	} {
		s.do(request) // Both of the following writes are replays of this one.
		full, minimal := s.do(request), s.do(request+"\nPrefer: respond-async, Return = \"minimal\"")
		minimal.is(full.status).wantBody(full.body)
		if vary := minimal.header["Vary"]; !slices.Contains(vary, "Origin") || !slices.Contains(vary, "Prefer") {
			t.Errorf("%s: Vary is %q, want Origin and Prefer", request, vary)
		}
		maps.DeleteFunc(full.header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Znode-") })
		for _, name := range []string{"Date", "Vary"} {
			full.header.Del(name)
			minimal.header.Del(name)
		}
		if !maps.EqualFunc(minimal.header, full.header, slices.Equal) {
			t.Errorf("%s: the headers are %v, want %v", request, minimal.header, full.header)
		}
	}
	s.do("GET /v1/znodes/a\nPrefer: return=representation").is(200).has("Znode-Czxid", "1")
	s.do("GET /v1/znodes/a\nPrefer: return=minimal, wait=0").is(200).has("Znode-Czxid", "").has("Preference-Applied", "wait=0")
	s.do("GET /v1/znodes/missing\nPrefer: return=minimal").fails(404, wire.NoNode)
}

// A response that is sent through the header map names every request header that it depends on.
func TestVaryHasAllItsValuesInTheHeaderMap(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		vary := c.do(modest, "GET /v1/znodes\nPrefer: return=minimal").is(200).header["Vary"]
		if !slices.Contains(vary, "Accept") || !slices.Contains(vary, "Prefer") {
			c.t.Errorf("Vary is %q, want Accept and Prefer", vary)
		}
	})
}
