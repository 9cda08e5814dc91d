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
	"holt/raftfsm/znode"
)

// goProxy starts a default httputil.ReverseProxy, which discards the unread request body when the response begins.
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

// bufferingProxy buffers each request completely before forwarding it, as nginx does by default.
func bufferingProxy(t *testing.T, to string) string {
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

// sendAll sends lines and checks each result against the server's state. It returns the number of results and the final
// error.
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
			t.Fatalf("result %d is %s (%v), want ok with that line number and ID %q", i, r.Text, err, want)
		}
		if n := s.State().Tree.Get(znode.MustPath(fmt.Sprintf("/n%d", i))); n == nil || !strings.Contains(line(i), `"`+n.Data()+`"`) {
			t.Fatalf("line %d was acknowledged, but its znode is %v, want one with the line's data", i, n)
		}
	}
}

// Every line is applied intact through a proxy that discards parts of the request.
func TestPipelineBehindProxies(t *testing.T) {
	t.Parallel()
	const lines = 6000
	for name, proxy := range map[string]func(*testing.T, string) string{
		"that discards": goProxy,
		"none":          func(_ *testing.T, to string) string { return to },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := clienttest.New()
			t.Cleanup(s.Close)
			if n, err := sendAll(t, s, proxy(t, s.URL), lines); n != lines || err != nil {
				t.Errorf("got %d results and %v, want %d and no error", n, err, lines)
			}
			if n := s.State().Tree.Get(znode.MustPath("/")).NumChildren(); n != lines {
				t.Errorf("the pipeline created %d znodes, want %d", n, lines)
			}
		})
	}
}

// Each result arrives before the next line is sent, although the proxy waits for the end of each request.
func TestPipelineBehindABufferingProxy(t *testing.T) {
	t.Parallel()
	s := clienttest.New()
	t.Cleanup(s.Close)
	c, err := client.New(client.Config{Endpoints: []string{bufferingProxy(t, s.URL)}, Timeout: 4 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := c.Pipeline(t.Context())
	defer p.Close()
	for i := range 3 {
		if err := p.SendText([]byte(line(i))); err != nil {
			t.Fatalf("line %d: SendText() = %v, want nil", i, err)
		}
		if r, err := p.Receive(); err != nil || r.Code != "ok" {
			t.Fatalf("line %d: Receive() = %s, %v, want ok", i, r.Text, err)
		}
	}
}
