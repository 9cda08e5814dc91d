package client_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// goProxy is httputil.ReverseProxy as it comes: of a request's body it discards what it has not passed on when the answer begins.
func goProxy(t *testing.T, to string) string {
	t.Helper()
	u, err := url.Parse(to)
	if err != nil {
		t.Fatal(err)
	}
	p := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(u) }, ErrorLog: log.New(io.Discard, "", 0)})
	t.Cleanup(p.Close)
	return p.URL
}

// holdingProxy passes a request on once it has all of it, as nginx does by default.
func holdingProxy(t *testing.T, to string) string {
	t.Helper()
	u, err := url.Parse(to)
	if err != nil {
		t.Fatal(err)
	}
	pass := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(u) }}
	p := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		all, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(strings.NewReader(string(all))), int64(len(all)), nil
		pass.ServeHTTP(w, r)
	}))
	t.Cleanup(p.Close)
	return p.URL
}

// speaksPlain makes the server one that does not know numbered lines.
func speaksPlain(s *clienttest.Server) {
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") == wire.CheckedLines {
			_ = http.NewResponseController(w).EnableFullDuplex()
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"code":"bad_arguments","status":400,"detail":"the body is application/x-ndjson"}`)
		}
	})
}

// line creates a znode whose name and data are its number. Every third line has an id of its own, and every seventh is long.
func line(i int) string {
	id, data := "", fmt.Sprint(i)
	if i%3 == 0 {
		id = fmt.Sprintf(`"id":"n%d",`, i)
	}
	if i%7 == 0 {
		data += strings.Repeat("-", 300)
	}
	return fmt.Sprintf(`{%s"op":"create","path":"/n%d","data":"%s"}`, id, i, data)
}

// sendAll sends lines and holds every answer that says ok to what the server has. It gives how many there were, and what ended it.
func sendAll(t *testing.T, s *clienttest.Server, endpoint string, lines int) (int, error) {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: []string{endpoint}, Timeout: 20 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := c.Pipeline(t.Context())
	defer p.Close()
	go func() {
		defer p.CloseSend()
		for i := 1; i <= lines; i++ {
			if p.SendText([]byte(line(i))) != nil {
				return
			}
		}
	}()
	for i := 1; ; i++ {
		r, err := p.Receive()
		if err != nil {
			if err == io.EOF {
				err = nil
			}
			return i - 1, err
		}
		a, err := r.Decode()
		want := ""
		if i%3 == 0 {
			want = fmt.Sprintf(`"n%d"`, i)
		}
		if err != nil || a.Line != uint64(i) || a.Code != "ok" || string(a.ID) != want {
			t.Fatalf("answer %d: %s, %v", i, r.Text, err)
		}
		if n := s.State().Tree.Get(znode.MustPath(fmt.Sprintf("/n%d", i))); n == nil || !strings.Contains(line(i), `"`+n.Data()+`"`) {
			t.Fatalf("line %d was called done and was not: %v", i, n)
		}
	}
}

// What a proxy does to an open request costs no line, and no line is done that was not sent.
func TestPipelineBehindProxies(t *testing.T) {
	t.Parallel()
	const lines = 6000
	for name, proxy := range map[string]func(*testing.T, string) string{
		"that discards": goProxy,
		"none":          func(_ *testing.T, to string) string { return to },
	} {
		for _, plain := range []bool{false, true} {
			if plain && name != "none" {
				continue
			}
			t.Run(fmt.Sprintf("%s, plain %v", name, plain), func(t *testing.T) {
				t.Parallel()
				s := clienttest.New()
				t.Cleanup(s.Close)
				if plain {
					speaksPlain(s)
				}
				if n, err := sendAll(t, s, proxy(t, s.URL), lines); n != lines || err != nil {
					t.Errorf("%d answers, %v", n, err)
				}
				if n := s.State().Tree.Get(znode.MustPath("/")).NumChildren(); n != lines {
					t.Errorf("%d znodes of %d lines", n, lines)
				}
			})
		}
	}
}

// Through a proxy that waits for the end of a request a line has its answer before the next is sent, too.
func TestPipelineBehindAProxyThatHolds(t *testing.T) {
	t.Parallel()
	s := clienttest.New()
	t.Cleanup(s.Close)
	c, err := client.New(client.Config{Endpoints: []string{holdingProxy(t, s.URL)}, Timeout: 4 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := c.Pipeline(t.Context())
	defer p.Close()
	for i := range 3 {
		if err := p.SendText([]byte(line(i))); err != nil {
			t.Fatal(err)
		}
		if r, err := p.Receive(); err != nil || r.Code != "ok" {
			t.Fatalf("line %d: %s, %v", i, r.Text, err)
		}
	}
}

// A member that does not know numbered lines, behind a proxy that drops some: what is missing is not called done.
func TestPlainPipelineBehindAProxyThatDiscards(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s := clienttest.New()
	t.Cleanup(s.Close)
	speaksPlain(s)
	const lines = 20_000
	n, err := sendAll(t, s, goProxy(t, s.URL), lines)
	if n < lines && client.CodeOf(err) != client.OutcomeUnknown {
		t.Errorf("%d answers, %v", n, err)
	}
}
