package httpapi_test

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// found parses a response of GET /v1/find. A match in the data has the form "path=excerpt".
func (a testResponse) found() (paths []string, end wire.FindEnd) {
	a.t.Helper()
	a.is(200).has("Content-Type", "application/x-ndjson; charset=utf-8")
	lines := strings.Split(strings.TrimSuffix(a.body, "\n"), "\n")
	for _, line := range lines[:len(lines)-1] {
		f := read[wire.Found](testResponse{t: a.t, request: a.request, body: line})
		paths = append(paths, strings.TrimSuffix(f.Path+"="+f.Excerpt, "="))
	}
	return paths, read[wire.FindEnd](testResponse{t: a.t, request: a.request, body: lines[len(lines)-1]})
}

// GET /v1/find searches the names and data in a subtree without regard to case, or only one of the two with the
// parameter in. A match in the data has an excerpt. A path with a trailing slash gets 400.
func TestFindMatchesNamesAndData(t *testing.T) {
	s := start(t)
	createSampleTree(s)
	for query, want := range map[string]string{
		"/v1/find?text=APP":                            "/app /app/q x=beside /app/q",
		"/v1/find?text=beside&in=name":                 "/beside",
		"/v1/find?text=Beside&in=data":                 "/app/q x=beside /app/q",
		"/v1/find/app/?text=q/n-&in=name":              "",
		"/v1/find/app?text=q/N-&in=name":               "/app/q/n-0000000001 /app/q/n-0000000001/deep",
		"/v1/find/app%2Fq?text=n-":                     "/app/q/n-0000000001",
		"/v1/find/app/q?text=deep&consistency=local":   "/app/q/n-0000000001/deep",
		"/v1/find/app?text=%00&in=data":                "/app/bytes=\uFFFD\x00",
		"/v1/find?text=" + url.QueryEscape(`\ É 😀`):    "/app/q=\"quoted\" \\ é 😀",
		"/v1/find?text=" + url.QueryEscape(`" \ é 😀`):  `/app/q="quoted" \ é 😀`,
		"/v1/find/app?text=one&after=/app":             "",
		"/v1/find/app?text=one":                        "/app=one",
		"/v1/find?text=app&limit=1":                    "/app",
		"/v1/find?text=" + strings.Repeat("x", 256):    "",
		"/v1/find?text=nothing+like+it":                "",
		"/v1/find/app/box?text=x&in=name,data&limit=1": "/app/box",
		"/v1/find/app/box?text=x&in=data,name&limit=1": "/app/box",
	} {
		a := s.do("GET " + query)
		if strings.Contains(query, "/app/?") {
			a.fails(400, wire.BadArguments)
			continue
		}
		paths, end := a.found()
		if got := strings.Join(paths, " "); got != want || end.Found != int64(len(paths)) {
			t.Errorf("GET %s found %q with the end line %+v, want %q", query, got, end, want)
		}
	}
	s.do("HEAD /v1/find?text=x").is(200).wantBody("")
}

func TestFindPagesAddUpToTheFullResult(t *testing.T) {
	s := start(t)
	createChildren(s, 2500, 10)
	all, end := s.do("GET /v1/find?text=1&in=name&limit=10000").found()
	if end.Looked < 2500 || end.Next != "" || len(all) < 1000 {
		t.Fatalf("the search found %d znodes with the end line %+v, want at least 1000 of 2500 and no next page", len(all), end)
	}
	var paged []string
	for next, pages := "", 0; pages == 0 || next != "" && pages < 100; pages++ {
		page, end := s.do("GET /v1/find?text=1&in=name&limit=99&after=" + next).found()
		paged, next = append(paged, page...), end.Next
	}
	if !slices.Equal(all, paged) {
		t.Errorf("the pages list %d matches, want the same %d in the same order as from a single request", len(paged), len(all))
	}
}

func TestFindRejectsInvalidRequests(t *testing.T) {
	s := start(t)
	createSampleTree(s)
	for request, want := range map[string]struct {
		status int
		code   wire.Code
	}{
		"GET /v1/find": {400, wire.BadArguments}, "GET /v1/find?text=": {400, wire.BadArguments}, "GET /v1/find?text=%ff": {400, wire.BadArguments},
		"GET /v1/find?text=" + strings.Repeat("x", httpapi.MaxFindTextBytes+1): {400, wire.BadArguments},
		"GET /v1/find?text=x&in=stat":                                          {400, wire.BadArguments}, "GET /v1/find?text=x&limit=0": {400, wire.BadArguments},
		"GET /v1/find/app?text=x&after=/apple": {400, wire.BadArguments}, "GET /v1/find?text=x&after=x": {400, wire.BadArguments},
		"GET /v1/find/none?text=x": {404, wire.NoNode}, "POST /v1/find?text=x": {405, wire.MethodNotAllowed},
	} {
		s.do(request).fails(want.status, want.code)
	}
}

// A search skips the descendants of an unreadable znode, even those that the caller could read directly.
func TestFindSkipsUnreadableSubtrees(t *testing.T) {
	s := start(t)
	for _, p := range []string{"/a", "/a/open", "/a/open/x-1", "/a!", "/a!/x-2", "/a/shut?acl=auth::cdrwa", "/a/shut/x-3", "/a/shut/deep", "/a/shut/deep/x-4", "/a/x-5?acl=auth::cdrwa"} {
		s.do("PUT /v1/znodes" + p + basic("ann") + "\n\nx").is(201)
	}
	for who, want := range map[string]string{"": "/a!/x-2 /a/open/x-1", basic("bob"): "/a!/x-2 /a/open/x-1", basic("ann"): "/a!/x-2 /a/open/x-1 /a/shut/deep/x-4 /a/shut/x-3 /a/x-5"} {
		paths, end := s.do("GET /v1/find?text=x-&in=name" + who).found()
		slices.Sort(paths)
		if strings.Join(paths, " ") != want || end.Looked != int64(map[bool]int{true: 11, false: 6}[len(paths) > 2]) {
			t.Errorf("caller %q found %q with the end line %+v, want %s and only the readable znodes counted", who, paths, end, want)
		}
	}
	s.do("GET /v1/find/a/shut?text=x").fails(403, wire.NoAuth)
}

// A search whose response is not read counts against the limit on concurrent searches until its client disconnects. A
// shutdown aborts such a search, and the response then lacks its final summary line.
func TestFindEndsOnDisconnectOrShutdown(t *testing.T) {
	tier.Slow(t)
	s := start(t)
	s.apply(znode.CreateOp(znode.MustPath("/app"), "", znode.Persistent))
	for i := range 8 {
		var ops []znode.Op
		for k := range 1000 { // Long names fill the socket buffers.
			ops = append(ops, znode.CreateOp(znode.MustPath(fmt.Sprintf("/app/%d-%d-%s", i, k, strings.Repeat("n", 3000))), "", znode.Persistent))
		}
		s.apply(ops...)
	}
	const query = "/v1/find?text=nnn&limit=10000"
	var open []net.Conn
	for range limits.MaxSearches {
		c := s.raw("GET " + query)
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatalf("reading from search %d: %v, want its response to begin", len(open)+1, err)
		}
		open = append(open, c)
	}
	s.do("GET /v1/find?text=x").fails(429, wire.Throttled)
	for _, c := range open {
		_ = c.Close()
	}
	eventually(t, "a new search is admitted", func() bool { return s.do("GET /v1/find?text=none").status == 200 })

	c := s.raw("GET " + query)
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatalf("reading from the search before the shutdown: %v, want its response to begin", err)
	}
	s.api.EndStreams()
	if b, _ := io.ReadAll(c); strings.Contains(string(b), `"looked"`) {
		t.Errorf("the aborted response of %d bytes has an end line, want none", len(b))
	}
}
