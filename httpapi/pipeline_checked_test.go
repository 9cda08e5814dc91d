package httpapi_test

import (
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/wire"
	"holt/tests/tier"
)

// numbered formats a line of wire.CheckedLines.
func numbered(number int, text string) string {
	return fmt.Sprintf("%d %08x %s\n", number, crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli)), text)
}

// znodes returns the number of znodes, excluding the root.
func (s *server) znodes() int {
	st, err := s.State()
	if err != nil {
		s.t.Fatal(err)
	}
	return st.Tree.Len() - 1
}

// In a pipeline of the type wire.CheckedLines, each line has a number and a checksum. A line with the wrong number or
// checksum ends the pipeline, and neither it nor any later line is applied.
func TestCheckedPipelineDetectsMissingBytes(t *testing.T) {
	tier.Race(t)
	one, two, three := numbered(1, `{"id":7,"op":"create","path":"/n1"}`), numbered(2, `{"op":"create","path":"/n2","data":"long"}`), numbered(3, `{"op":"create","path":"/n3"}`)
	for name, tt := range map[string]struct {
		body string
		done int
	}{
		"intact":                      {one + two + three, 3},
		"missing line":                {one + three, 1},
		"missing first line":          {two + three, 0},
		"missing part of a line":      {one + strings.Replace(two, "ong", "", 1) + three, 1},
		"gap across two lines":        {one + two[:20] + three[20:], 1},
		"truncated line":              {one + two[:len(two)-4], 1},
		"missing number and checksum": {one + `{"op":"create","path":"/n2"}` + "\n", 1},
		"extra empty line":            {one + "\n" + two, 1},
	} {
		for _, protocol := range protocols {
			t.Run(name+", "+protocol, func(t *testing.T) {
				s := start(t)
				p := s.pipeline(protocol, "Content-Type: "+wire.CheckedLines)
				p.send(tt.body)
				lines := p.all()
				for i, l := range lines[:tt.done] {
					if l.Code != "ok" || l.Line != uint64(i+1) {
						t.Errorf("the pipeline returned %s, want ok for line %d", l.raw, i+1)
					}
				}
				if tt.done < 3 {
					end := lines[tt.done]
					end.isEnd(t, uint64(tt.done), wire.BadArguments)
					if end.Reason != wire.Gap {
						t.Errorf("the end line is %s, want the reason gap", end.raw)
					}
				}
				if n := s.znodes(); n != tt.done {
					t.Errorf("the pipeline created %d znodes, want %d", n, tt.done)
				}
			})
		}
	}
}

// A pipeline request with a Content-Length of at most MaxPipelineWholeBytes is read completely before any line is
// applied. It therefore works through Go's ReverseProxy, which discards the unread body when the response begins. If
// its body is truncated, it gets 400 and no line is applied.
func TestPipelineOfKnownLengthIsReadWhole(t *testing.T) {
	tier.Race(t)
	const lines = 4000
	s := start(t)
	u, err := url.Parse("http://" + s.addr)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(u) }, ErrorLog: log.New(io.Discard, "", 0)})
	defer proxy.Close()
	var body strings.Builder
	for i := range lines {
		fmt.Fprintf(&body, `{"op":"create","path":"/n%d","data":"%s"}`+"\n", i, strings.Repeat("d", 100))
	}
	res, err := http.Post(proxy.URL+"/v1/pipeline", "application/x-ndjson", strings.NewReader(body.String()))
	if err != nil {
		t.Fatalf("sending a pipeline through the proxy failed: %v, want a response", err)
	}
	defer res.Body.Close()
	answers, err := io.ReadAll(res.Body)
	if n := strings.Count(string(answers), `"code":"ok"`); n != lines || err != nil || body.Len() > httpapi.MaxPipelineWholeBytes {
		t.Errorf("%d of %d lines succeeded (read error: %v) in a body of %d bytes, want all, in at most %d bytes", n, lines, err, body.Len(), httpapi.MaxPipelineWholeBytes)
	}
	if n := s.znodes(); n != lines {
		t.Errorf("the pipeline created %d znodes, want %d", n, lines)
	}
	c := s.dial()
	c.sendLines("POST /v1/pipeline HTTP/1.1", "Host: localhost", "Content-Length: 100", "")
	c.send(`{"op":"create","path":"/half"}` + "\n")
	_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite()
	c.readResponse("POST").fails(http.StatusBadRequest, wire.BadArguments)
	if s.znodes() != lines {
		t.Errorf("after a truncated request, there are %d znodes, want still %d", s.znodes(), lines)
	}
}
