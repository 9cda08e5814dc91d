package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// Treating an empty value as absent could make a write affect more than intended. An empty name for a new session and
// empty filters for a listing are accepted.
func TestWritesWithEmptyHeadersParametersOrPathComponentsAreRejected(t *testing.T) {
	s := startWithHistory(t, withSuperuser)
	session := as(s.open())
	s.do("PUT /v1/znodes/a/b?parents").is(201)
	s.do("POST /v1/locks/lock" + session).is(200)
	s.do("PUT " + withContentType("/v1/users/ann\n\n{}", basic("root"))).is(201)
	before := s.bytes()
	for _, request := range []string{
		"PUT /v1/znodes/a\nIf-Match: ", "PUT /v1/znodes/a\nIf-Match: \"\"", "DELETE /v1/znodes/a/b\nIf-Match: ",
		"PUT /v1/znodes/a\nIf-None-Match: ", "PUT /v1/znodes/a\nHolt-Session: ", "PUT /v1/znodes/a\nIdempotency-Key: ",
		"PUT /v1/znodes/a\nHolt-Zxid: ", "PUT /v1/znodes/a/", "DELETE /v1/znodes/a/?recursive", "DELETE /v1/znodes//a?recursive",
		"PUT /v1/znodes/x?mode=", "PUT /v1/znodes/x?ttl=",
		"POST /v1/revert/a?to=", "POST /v1/revert/a?to=2&unchanged_since=",
		"DELETE /v1/locks/lock?fencing_token=" + session, "DELETE /v1/locks/lock?holder=" + session,
		"DELETE /v1/sessions?from=127.0.0.1&name=" + basic("root"),
		"POST " + withContentType("/v1/users/ann/tokens\n\n"+`{"ttl":""}`, basic("root")),
	} {
		s.do(request).fails(400, wire.BadArguments)
	}
	if s.bytes() != before {
		t.Error("a rejected request changed the state")
	}
	s.do("POST /v1/sessions?name=").is(201)
	s.do("GET /v1/children/a?after=&prefix=").is(200)
}

// A boolean query parameter without a value, written as ?parents or ?parents=, is true. Many URL libraries cannot write
// a parameter without an equals sign.
func TestAnEmptyBooleanIsTrue(t *testing.T) {
	s := start(t)
	for _, empty := range []string{"", "="} {
		s.do("PUT /v1/znodes/a/b?parents" + empty).is(201)
		s.do("DELETE /v1/znodes/a?recursive" + empty).is(204)
	}
}

// The server accepts the noncanonical forms that HTTP libraries produce, such as parents=True. These include durations
// such as "2 days" and PT1S, a repeated include parameter, and various content types for a bulk keepalive. The
// cache-busting parameter "_" is still rejected.
func TestSpellingsOfLibrariesAreAccepted(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient() // The specification has only the canonical spellings.
	s.do("PUT /v1/znodes/a/b?parents=False").is(404)
	s.do("PUT /v1/znodes/a/b?parents=True&ttl=2+days").is(201)
	if body := s.do("GET /v1/znodes/a/b?format=json&wait=PT1S").is(200).body; !strings.Contains(body, `"ttl_ms":172800000`) {
		t.Errorf("the znode is %s, want a TTL of two days", body)
	}
	s.do("GET /v1/children/a?include=stat&include=data").wantBody(s.do("GET /v1/children/a?include=stat,data").is(200).body)
	s.do("DELETE /v1/znodes/a?recursive=1").is(204)
	s.do("GET /v1/znodes?_=1").fails(400, wire.BadArguments)

	id := read[wire.SessionOpened](s.do("POST /v1/sessions?timeout=1min").is(201)).ID
	for _, media := range []string{"text/plain;charset=UTF-8", "application/x-www-form-urlencoded", "application/x-ndjson"} {
		body := s.do(fmt.Sprintf("POST /v1/keepalive\nContent-Type: %s\n\n%s\r\n%q\n", media, id, id)).is(200).body
		if strings.Count(body, `"timeout_ms":60000`) != 2 {
			t.Errorf("the response for %s is %s, want two renewals", media, body)
		}
	}
}

// A route that needs no body accepts an empty chunked body, {} and null, but rejects an object with an unknown field.
func TestAnEmptyRequestBodyIsAcceptedInAnyFraming(t *testing.T) {
	s := start(t, withSuperuser)
	s.do("PUT " + withContentType("/v1/users/ann\n\n{}", basic("root"))).is(201)
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	responses := bufio.NewReader(conn)
	for _, request := range []string{"GET /v1/znodes", "POST /v1/sessions", "POST /v1/sessions/" + s.open().ID + "/keepalive", "POST /v1/users/ann/tokens"} {
		for body, accepted := range map[string]bool{
			"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n":                                           true,
			"Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n":                                true,
			"Content-Type: text/plain\r\nContent-Length: 3\r\n\r\n{}\n":                             true,
			"Content-Length: 4\r\n\r\nnull":                                                         true,
			"Transfer-Encoding: chunked\r\n\r\n12\r\n" + strings.Repeat(" ", 17) + "x\r\n0\r\n\r\n": false,
			"Content-Length: 7\r\n\r\n{\"a\":1}":                                                    false,
			"Transfer-Encoding: chunked\r\n\r\n7\r\n{\"a\":1}\r\n0\r\n\r\n":                         false,
		} {
			fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r%s\r\n%s", request, basic("root"), body)
			res, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatalf("%s with %q: reading the response failed: %v, want the connection to stay usable", request, body, err)
			}
			text, err := io.ReadAll(res.Body)
			if err != nil || (res.StatusCode < 300) != accepted {
				t.Errorf("%s with %q: got %s %s (%v), want accepted = %t", request, body, res.Status, text, err, accepted)
			}
		}
	}
}

// The watch and session event routes tolerate ?stream=messages, which some SSE client libraries add to the URL.
func TestStreamRoutesAcceptAQueryParameterNamedStream(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient()
	s.do("HEAD /v1/watch/app?stream=messages").is(200)
	s.do("HEAD /v1/sessions/" + s.open().ID + "/events?stream=messages").is(200)
}

// Ranges are not supported. A GET whose byte range starts after 0 and that has no If-Range gets 400, because the client
// might append the whole body to a partial download. Any other Range header is ignored.
func TestRangeIsIgnoredUnlessItResumesADownloadWithoutIfRange(t *testing.T) {
	s := start(t)
	s.do("PUT /v1/znodes/a\n\nthe whole value").is(201)
	for _, target := range []string{"/v1/znodes/a", "/v1/children/a", "/v1/documents/a", "/v1/tree/a", "/v1/snapshot"} {
		for _, ranges := range []string{"bytes=4-", "bytes=4-9", "Bytes= 010-", "bytes=99999999999999999999-", "bytes=4-5,0-1"} {
			s.do("GET "+target+"\nRange: "+ranges).fails(400, wire.BadArguments)
		}
	}
	for _, ranges := range []string{"bytes=0-", "bytes=0-99", "bytes=00-", "bytes=-100", "items=10-19", "bytes=x-", "bytes=4", "bytes=4-\nIf-Range: \"0.1\""} {
		s.do("GET /v1/znodes/a\nRange: " + ranges).is(200).wantBody("the whole value")
	}
	s.do("HEAD /v1/znodes/a\nRange: bytes=4-").is(200)
}

func TestArrayOfOpsGetsAHintAboutTheBodyFormat(t *testing.T) {
	s := start(t)
	s.client = s.unvalidatedClient()
	p := s.do("POST /v1/txn"+withJSON(` [{"op":"create","path":"/a"}]`)).fails(400, wire.BadArguments)
	if !strings.Contains(p.Detail, `must be an object such as {"ops":[`) || strings.Contains(p.Detail, "not valid JSON") {
		t.Errorf("the detail is %q, want it to name the form of the body and not to call the JSON invalid", p.Detail)
	}
}
