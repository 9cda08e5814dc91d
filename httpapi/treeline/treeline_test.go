package treeline

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"holt/httpapi/codec"
	"holt/raftfsm/znode"
)

// A Reader's error is a complete problem, because a dry run prints it in place of a server's response.
func TestReaderReportsTheProblemOfAServer(t *testing.T) {
	const first = `{"path":"/a","data":""}` + "\n\n" // The blank line is counted.
	after := func(r io.Reader) io.Reader { return io.MultiReader(strings.NewReader(first), r) }
	line := func(text string) io.Reader { return after(strings.NewReader(text)) }
	for _, tt := range []struct {
		input  io.Reader
		status int
		detail string
		path   string
		line   int64
	}{
		{strings.NewReader("\n"), 400, "the body has no lines", "", 0},
		{line(`{"path":"/b","data":""}`), 400, "line 3: /b is not below /a, the path of the first line", "/b", 3},
		{line(`{"path":"/a/b","data":"12345"}`), 413, "line 3: the data of /a/b has more than 4 bytes", "", 3},
		{line(strings.Repeat("x", MaxBytes+1)), 413, "line 3: the line has more than 8388608 bytes", "", 3},
		{after(iotest.ErrReader(io.ErrUnexpectedEOF)), 400, "line 3: the body was interrupted: unexpected EOF", "", 3},
	} {
		r := NewReader(tt.input, znode.MustPath("/x"), 4)
		var err error
		for err == nil {
			_, err = r.Next()
		}
		got, ok := errors.AsType[*codec.Error](err)
		if !ok {
			t.Fatalf("Next() = %v, want a *codec.Error with the detail %q", err, tt.detail)
		}
		var number int64
		if got.Line != nil {
			number = *got.Line
		}
		if got.Status != tt.status || got.Detail != tt.detail || got.Path != tt.path || number != tt.line {
			t.Errorf("Next() = %+v at line %d, want status %d, detail %q, path %q and line %d", got.Problem, number, tt.status, tt.detail, tt.path, tt.line)
		}
	}
}

func BenchmarkParse(b *testing.B) {
	line := `{"path":"/big/d0001/n-0000000042","mode":"persistent","ttl_ms":0,"created":0,"stat":{"version":0,"cversion":0,"aversion":0,` +
		`"czxid":17,"mzxid":42,"pzxid":40,"ctime":1795301423000,"mtime":1795301499000,"ephemeral_owner":"","data_length":256,"num_children":0},` +
		`"data":"` + strings.Repeat("x", 256) + `","encoding":"utf8"}`
	b.SetBytes(int64(len(line)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Parse(line, 1<<20, false); err != nil {
			b.Fatalf("Parse() failed: %v, want the line to be valid", err)
		}
	}
}
