package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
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

// pipedResponse applies the deadlines of a request to a pipe, and writes the body of a GET there.
type pipedResponse struct {
	*httptest.ResponseRecorder
	net.Conn
	body io.Writer
}

func (p pipedResponse) Write(b []byte) (int, error) { return p.body.Write(b) }

// beginOverPipe starts a PUT that reads its body from the returned connection, or a GET that writes its response there.
func (c *testClients) beginOverPipe(method, target string) (net.Conn, *pendingCall) {
	client, member := net.Pipe()
	context.AfterFunc(c.ctx, func() { _ = client.Close() })
	call := &pendingCall{ResponseRecorder: httptest.NewRecorder(), t: c.t, request: method + " " + target, done: make(chan struct{})}
	w := pipedResponse{call.ResponseRecorder, member, member}
	var body io.Reader
	if method == http.MethodPut {
		body = member
		w.body = call
	}
	c.handlers.Go(func() {
		defer close(call.done)
		defer member.Close()
		defer func() {
			if cause := recover(); cause != nil && cause != http.ErrAbortHandler {
				panic(cause)
			}
		}()
		c.api.Handler().ServeHTTP(w, httptest.NewRequest(method, "http://localhost"+target, body))
	})
	synctest.Wait()
	return client, call
}

// An import needs 1 KiB in every 30 seconds, not counting the time in which it waits for the cluster.
func TestAnImportLastsOnlyAtTheMinimumRate(t *testing.T) {
	for _, tt := range []struct {
		bytes    int
		election time.Duration
		status   int
	}{{1024, 0, 200}, {100, 0, 400}, {1024, 20 * time.Second, 200}} {
		withClients(t, nil, func(c *testClients) {
			c.Fail(apitest.Faults{Propose: command.ErrNoLeader})
			upload, call := c.beginOverPipe("PUT", "/v1/tree/a")
			fmt.Fprintln(upload, strings.Join(numberedLeaves(2*httpapi.MaxLoadOps-1, "", ""), "\n"))
			fmt.Fprintln(upload, leaf("/a/third-batch", ""))
			time.Sleep(tt.election)
			c.Fail(apitest.Faults{})
			for range 4 {
				time.Sleep(20 * time.Second)
				fmt.Fprint(upload, strings.Repeat("\n", tt.bytes))
			}
			_ = upload.Close()
			call.wait().inCase("%+v", tt).is(tt.status)
		})
	}
}

// A shutdown ends an import that waits for its body at once, and the error counts the batches that were loaded.
func TestShutdownInterruptsAWaitingImport(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		upload, call := c.beginOverPipe("PUT", "/v1/tree/a")
		fmt.Fprintln(upload, strings.Join(numberedLeaves(300, "", ""), "\n"))
		synctest.Wait()
		began := time.Now()
		c.api.EndStreams()
		if p := call.wait().fails(503, wire.ShuttingDown); time.Since(began) > 0 || or(p.Line, -1) != 302 || p.Loaded.Made != httpapi.MaxLoadOps {
			c.t.Errorf("after %v, the import returned %s, want line 302 and one batch at once", time.Since(began), marshal(p))
		}
	})
}

func TestStalledExportsAndSearchesKeepOnlyAFewOldStates(t *testing.T) {
	tier.Slow(t)
	data := strings.Repeat("x", 1<<20)
	for _, target := range []string{"/v1/tree", "/v1/find?text=1&in=name"} {
		withClients(t, nil, func(c *testClients) {
			var calls []*pendingCall
			for range 8 {
				for i := range 16 {
					c.apply(znode.PutOp(znode.MustPath(fmt.Sprint("/", i)), data))
				}
				_, call := c.beginOverPipe("GET", target)
				calls = append(calls, call)
			}
			if oldest, newest := calls[0].finished(), calls[7].finished(); !oldest || newest {
				c.t.Errorf("the oldest reader of %s was disconnected: %t, and the newest: %t, want only the oldest", target, oldest, newest)
			}
		})
	}
}

// A search sends its first matches before it has finished.
func TestASearchStreamsItsMatches(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		createChildren(c.server, 2, 100_000)
		response, call := c.beginOverPipe("GET", "/v1/find?text=app")
		first := make([]byte, 4096)
		n, _ := response.Read(first)
		synctest.Wait()
		if got := string(first[:n]); !strings.Contains(got, "/app") || strings.Contains(got, "looked") || !call.Flushed {
			c.t.Errorf("the first part is %q (flushed: %t), want the match to be sent without the end line", got, call.Flushed)
		}
	})
}

// An import does not keep all sequence counters in memory until its body ends.
func TestALongImportRestoresCountersAsItGoes(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		prefix := "/a/" + strings.Repeat("n", 60_000)
		upload, _ := c.beginOverPipe("PUT", "/v1/tree/a")
		fmt.Fprintln(upload, leaf("/a", ""))
		for i := range 40 {
			fmt.Fprintf(upload, `{"path":"%s%d","data":"","created":7}`+"\n", prefix, i)
		}
		synctest.Wait()
		if got := c.state().Tree.Get(znode.MustPath(prefix + "0")).Created(); got != 7 {
			c.t.Errorf("during the import, the counter of the first child is %d, want 7", got)
		}
	})
}
