package httpapi_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/tests/tier"
)

// slowBody is a request body that delivers the lines sent to its channel.
type slowBody struct {
	lines chan string
	rest  string
}

func (b *slowBody) Read(p []byte) (int, error) {
	if b.rest == "" {
		text, ok := <-b.lines
		if !ok {
			return 0, io.EOF
		}
		b.rest = text
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

func (s *server) putSlowly(target string) (*slowBody, <-chan testResponse) {
	s.t.Helper()
	body := &slowBody{lines: make(chan string)}
	r, err := http.NewRequest("PUT", "http://"+s.addr+target, io.NopCloser(body))
	if err != nil {
		s.t.Fatal(err)
	}
	got := make(chan testResponse, 1)
	client := s.unvalidatedClient()
	go func() {
		res, err := client.Transport.RoundTrip(r)
		if err != nil {
			res = &http.Response{Status: err.Error(), Body: http.NoBody}
		}
		b, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		got <- testResponse{s.t, "PUT " + target, res.StatusCode, res.Header, res.Status + " " + string(b)}
	}()
	return body, got
}

// An import may outlast BodyTimeout as long as data keeps arriving.
func TestImportTimesOutOnlyWhenItsBodyStalls(t *testing.T) {
	tier.Slow(t)
	s := start(t, func(c *apitest.Config) { c.BodyTimeout, c.AnswerTimeout = 3*time.Second, 3*time.Second })
	body, got := s.putSlowly("/v1/tree/x")
	body.lines <- leaf("/a", "") + "\n"
	tick := time.NewTicker(300 * time.Millisecond)
	defer tick.Stop()
	for i := range 20 { // twice the timeout
		<-tick.C
		body.lines <- leaf("/a/"+strconv.Itoa(100+i), strings.Repeat("x", 1024)) + "\n"
	}
	close(body.lines)
	(<-got).is(200)
	s.do("HEAD /v1/znodes/x/111").is(200)

	body, got = s.putSlowly("/v1/tree/y")
	defer close(body.lines)
	body.lines <- leaf("/a", "") + "\n"
	if a := <-got; a.status != 400 || !strings.Contains(a.body, "too little arrived") {
		t.Errorf("the stalled import returned %s, want 400 for too little data", a.body)
	}
}

func TestShutdownEndsImports(t *testing.T) {
	s := start(t)
	body, got := s.putSlowly("/v1/tree/x")
	defer close(body.lines)
	body.lines <- leaf("/a", "") + "\n"
	s.api.EndStreams()
	if a := <-got; a.status != 503 || !strings.Contains(a.body, string(wire.ShuttingDown)) {
		t.Errorf("the import returned %s, want 503 shutting_down", a.body)
	}
}

// Over HTTP/2, an export ends with its trailer and can be imported, and an import with an invalid line or a stalled
// body gets 400. These rely on trailers, deadlines and early rejections, which HTTP/2 implements differently.
func TestExportAndImportWorkOverHTTP2(t *testing.T) {
	tier.Slow(t)
	s := start(t, func(c *apitest.Config) { c.BodyTimeout = 3 * time.Second })
	createChildren(s, 3000, 100)
	client := s.unvalidatedClient()
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	client.Transport.(*http.Transport).Protocols = protocols
	do := func(method, target string, body io.Reader) testResponse {
		t.Helper()
		r, err := http.NewRequest(method, "http://"+s.addr+target, body)
		if err != nil {
			t.Fatal(err)
		}
		res, err := client.Do(r)
		if err != nil {
			t.Fatalf("%s %s over HTTP/2 failed: %v, want a response", method, target, err)
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		if err != nil || res.ProtoMajor != 2 {
			t.Fatalf("%s %s: read the response over %s with the error %v, want HTTP/2 and none", method, target, res.Proto, err)
		}
		if got := res.Trailer.Get("Holt-Znodes"); method == "GET" && got != strconv.Itoa(strings.Count(string(b), "\n")) {
			t.Errorf("the trailer Holt-Znodes is %q, want the number of lines, %d", got, strings.Count(string(b), "\n"))
		}
		return testResponse{t, method + " " + target, res.StatusCode, res.Header, string(b)}
	}
	exported := do("GET", "/v1/tree/app?include=data", nil).is(200).body
	do("PUT", "/v1/tree/copy", io.MultiReader(strings.NewReader(exported))).wantImportCounts("3001 0 0 0 0 3001")
	bad := exported + "no JSON\n" + strings.Repeat(leaf("/app/z", strings.Repeat("x", 1000))+"\n", 1000)
	p := do("PUT", "/v1/tree/copy", io.MultiReader(strings.NewReader(bad))).fails(400, wire.BadArguments)
	if *p.Line != 3002 || counts(p.Loaded) != "0 0 3001 0 0 3001" {
		t.Errorf("the import failed at line %d with %+v, want line 3002 after 3001 unchanged znodes", *p.Line, p.Loaded)
	}
	r, w := io.Pipe()
	go func() { _, _ = io.WriteString(w, leaf("/a", "")+"\n") }()
	do("PUT", "/v1/tree/slow", r).fails(400, wire.BadArguments)
}
