package httpapi_test

import (
	"io"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// An ETag that a proxy has altered can never match, so the error reports the alteration instead of a version conflict.
// The 412 also explains a weak ETag and the ETag of a list of children. For any other mismatch, it reports the current
// version.
func TestETagMismatchExplainsAlteredETags(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a").is(201)
	for tag, why := range map[string]string{
		`W/"0.1"`:              "is weak",
		`W/"0.1", "0.1-gzip"`:  "is weak",
		`"0.1-gzip"`:           "has been altered",
		`"0.1;br"`:             "has been altered",
		`"c0.1"`:               "list of children",
		`"5.1"`:                "is at version 0",
		`"no tag of ours"`:     "is at version 0",
		`"0.9", "3.1", "v0.1"`: "is at version 0",
	} {
		for _, request := range []string{"PUT /v1/znodes/a", "DELETE /v1/znodes/a"} {
			p := s.do(request+"\nIf-Match: "+tag).fails(412, wire.BadVersion)
			if !strings.Contains(p.Detail, why) || *p.CurrentVersion != 0 {
				t.Errorf("%s with If-Match %s returned %q and current_version %d, want %q and 0", request, tag, p.Detail, or(p.CurrentVersion, -1), why)
			}
		}
	}
}

// HTTP/1.0 has no chunks or trailers, so a truncated export would look complete. Exports are rejected, other requests work,
// and 100 Continue is never sent.
func TestHTTP10WorksExceptForExports(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nx").is(201)
	for request, status := range map[string]int{
		"GET /v1/tree/":                  400,
		"GET /v1/snapshot":               400,
		"HEAD /v1/tree/":                 200,
		"GET /v1/tree/?count=true":       200,
		"GET /v1/znodes/a":               200,
		"GET /v1/children/?include=stat": 200,
	} {
		c := s.dial()
		c.sendLines(request+" HTTP/1.0", "")
		a := c.readResponse(strings.Fields(request)[0]).is(status)
		if status == 400 && !strings.Contains(a.fails(400, wire.BadArguments).Detail, "HTTP/1.1") {
			t.Errorf("%s returned %s, want a detail that asks for HTTP/1.1", request, a.body)
		}
	}
	c := s.dial()
	line := `{"op":"get","path":"/a"}`
	c.sendLines("POST /v1/pipeline HTTP/1.0", "Expect: 100-continue", "Content-Length: "+strconv.Itoa(len(line)), "", line)
	if a := c.readResponse("POST").is(200); !strings.Contains(a.body, `"code":"ok"`) {
		t.Errorf("the pipeline returned %s, want an ok result", a.body)
	}
	c = s.dial()
	c.sendLines("POST /v1/pipeline HTTP/1.0", "Expect: 100-continue", "Content-Length: "+strconv.Itoa(httpapi.MaxPipelineWholeBytes+1), "", line)
	_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite()
	c.readResponse("POST").is(200) // and not 100
}

func TestCrossOriginErrorNamesOriginAndHost(t *testing.T) {
	s := start(t)
	p := s.do("PUT /v1/znodes/a\nOrigin: https://holt.example\nHost: localhost:7070").fails(403, wire.CrossOrigin)
	if !strings.Contains(p.Detail, `"https://holt.example"`) || !strings.Contains(p.Detail, `"localhost:7070"`) {
		t.Errorf("the detail is %q, want it to quote both the origin and the host", p.Detail)
	}
}

// Requests that net/http rejects before they reach a handler, such as those with a bad URL escape or oversized headers,
// still get a JSON problem with a helpful detail. The test also checks that a valid response spells the header name as
// "ETag".
func TestMalformedHTTPGetsAProblemResponse(t *testing.T) {
	s := start(t)
	for request, want := range map[string]struct {
		status     int
		code       wire.Code
		wantDetail string
	}{
		"GET /v1/znodes/100% HTTP/1.1\r\nHost: localhost\r\n\r\n":                                                  {400, wire.BadArguments, "%25"},
		"GET /v1/znodes/a HTTP/1.1\r\n\r\n":                                                                        {400, wire.BadArguments, "missing required Host"},
		"GET / HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", httpapi.MaxHeaderBytes+8192) + "\r\n\r\n": {431, wire.TooLarge, strconv.Itoa(httpapi.MaxHeaderBytes)},
		"GET / HTTP/1.1\r\nHost: localhost\r\n" + strings.Repeat("X: x\r\n", 7000) + "\r\n":                        {431, wire.TooLarge, "too many lines"},
		"PUT /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: gzip\r\n\r\n":                          {501, wire.NotImplemented, "transfer encoding"},
	} {
		c := s.dial()
		c.sendRaw(request)
		if p := c.readResponse("GET").fails(want.status, want.code); !strings.Contains(p.Detail, want.wantDetail) {
			t.Errorf("%.60q returned the detail %q, want it to contain %q", request, p.Detail, want.wantDetail)
		}
	}
	c := s.dial()
	c.sendLines("GET /v1/znodes/ HTTP/1.1", "Host: localhost", "Connection: close", "")
	if head, err := io.ReadAll(c.in); err != nil || !strings.Contains(string(head), "\r\nETag: \"") {
		t.Errorf("the response is %s (%v), want a header spelled ETag", head, err)
	}
}

// A request gets 400 with a hint about the correct form if its body holds what belongs in the query, has the wrong JSON
// shape, or is sent as form data.
func TestMisplacedOrMisshapenBodyGetsAHint(t *testing.T) {
	s := start(t)
	for request, wantDetail := range map[string]string{
		"POST /v1/sessions\nContent-Type: application/json\n\n{\"timeout\":\"10s\"}":                       "?timeout=",
		"POST /v1/txn\nContent-Type: application/json\n\n[{\"op\":\"create\",\"path\":\"/a\"}]":            `{"ops":[`,
		"POST /v1/txn\nContent-Type: application/x-www-form-urlencoded\n\n{}":                              "curl -H 'Content-Type: application/json'",
		"POST /v1/cluster/leader\nContent-Type: application/json\n\n\"n2\"":                                `{"id":"n2"}`,
		"POST /v1/sessions/0123456789abcdef0123456789abcdef/watches\nContent-Type: application/json\n\n[]": `{"path":`,
	} {
		if p := s.do(request).fails(400, wire.BadArguments); !strings.Contains(p.Detail, wantDetail) {
			t.Errorf("%.40s returned the detail %q, want it to contain %q", request, p.Detail, wantDetail)
		}
	}
}

func TestRejectedBodyOfTwiceTheLimitKeepsTheConnection(t *testing.T) {
	s := start(t)
	oversized := strings.Repeat("x", 2*znode.DefaultDataBytes)
	for request, status := range map[string]int{
		"POST /v1/txn HTTP/1.1\r\nContent-Type: application/json": 413,
		"PUT /v1/znodes/a HTTP/1.1":                               413,
		"PUT /v1/znodes/a HTTP/1.1\r\nIf-Match: x":                400,
	} {
		body := oversized
		if strings.Contains(request, "txn") {
			body = strings.Repeat("x", 2*httpapi.MaxTxnBodyBytes)
		}
		c := s.dial()
		c.sendLines(request, "Host: localhost", "Content-Length: "+strconv.Itoa(len(body)), "")
		if _, err := io.WriteString(c.Conn, body); err != nil {
			t.Fatalf("sending the body of %q failed: %v, want the server to read all of it", request, err)
		}
		c.readResponse("PUT").is(status)
		c.sendLines("GET /v1/limits HTTP/1.1", "Host: localhost", "")
		c.readResponse("GET").is(200)
	}
}

// X-Forwarded-For counts only if it comes from a trusted proxy.
func TestTheAccessLogNamesTheClientBehindAProxy(t *testing.T) {
	for _, tt := range []struct{ trusted, forwarded, client string }{
		{"", "203.0.113.7", ""},
		{"10.0.0.0/8", "203.0.113.7", ""},
		{"127.0.0.1/32", "203.0.113.7", "203.0.113.7"},
		{"127.0.0.1/32", "198.51.100.1, 203.0.113.7", "203.0.113.7"}, // The client itself supplied the first address.
		{"127.0.0.0/8 10.0.0.0/8", "198.51.100.1, 203.0.113.7,10.1.2.3", "203.0.113.7"},
		{"127.0.0.1/32", "nonsense", ""},
		{"127.0.0.1/32", "2001:db8::7", "2001:db8::7"},
		{"127.0.0.1/32", "", ""},
	} {
		log := &testutil.Buffer{}
		s := start(t, func(c *apitest.Config) {
			c.AccessLog, c.Logger = true, slog.New(slog.NewTextHandler(log, nil))
			for p := range strings.FieldsSeq(tt.trusted) {
				c.TrustedProxies = append(c.TrustedProxies, netip.MustParsePrefix(p))
			}
		})
		s.do("GET /v1/limits\nX-Forwarded-For: " + tt.forwarded).is(200)
		eventually(t, "the request is logged", func() bool { return strings.Contains(log.String(), "remote=127.0.0.1:") })
		if _, client, _ := strings.Cut(log.String(), " client="); strings.TrimSpace(client) != tt.client {
			t.Errorf("with the proxies %q and X-Forwarded-For %q, the logged client is %q, want %q", tt.trusted, tt.forwarded, client, tt.client)
		}
	}
}
