package httpapi_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// An invalid line gets an error of its own, with its ID if that is readable. It changes nothing, and the lines around it are
// applied.
func TestPipelineBadLines(t *testing.T) {
	tier.Race(t)
	long := strings.Repeat("x", httpapi.MaxPipelineIDBytes-2)
	for _, tt := range []struct {
		line string
		id   string
		code wire.Code
	}{
		{`nonsense`, ``, wire.BadArguments},
		{`[]`, ``, wire.BadArguments},
		{`"op"`, ``, wire.BadArguments},
		{`{}`, ``, wire.BadArguments},
		{`null`, ``, wire.BadArguments},
		{"\xef\xbb\xbf{}", ``, wire.BadArguments},
		{`{"more":1,"id":1}`, `1`, wire.BadArguments},
		{`{"id":1}`, `1`, wire.BadArguments},
		{`{"id":1,"op":"set","path":"/a"}`, `1`, wire.BadArguments},
		{`{"id":"a","op":"set","path":"/a","data":"x","data":"y"}`, `"a"`, wire.BadArguments},
		{`{"id":"a","op":"set","path":"/a","Data":"x"}`, `"a"`, wire.BadArguments},
		{`{"id":"a","op":"set","path":"/a","data":"x","acl":null}`, `"a"`, wire.BadArguments},
		{`{"id":"a","op":"set","path":"/a","data":"x","more":1}`, `"a"`, wire.BadArguments},
		{`{"id":"a","op":"set","path":"/a","data":7}`, `"a"`, wire.BadArguments},
		{`{"op":"set","path":"/a","data":"x"}{}`, ``, wire.BadArguments},
		{`{"id":4,"op":"set","path":"/a","data":"x"} {"id":5}`, `4`, wire.BadArguments},
		{`{"id":4,"op":"set","path":"/a","data":"\ud800"}`, `4`, wire.BadArguments},
		{"{\"id\":4,\"op\":\"set\",\"path\":\"/a\",\"data\":\"\xff\"}", `4`, wire.BadArguments},
		{"{\"id\":\"\xff\",\"op\":\"set\",\"path\":\"/a\",\"data\":\"\"}", ``, wire.BadArguments},
		{`{"id":"\ud800","op":"set","path":"/a","data":""}`, ``, wire.BadArguments},
		{`{"id":null,"op":"set","path":"/a","data":"x"}`, ``, wire.BadArguments},
		{`{"id":{},"op":"set","path":"/a","data":"x"}`, ``, wire.BadArguments},
		{`{"id":[1],"op":"set","path":"/a","data":"x"}`, ``, wire.BadArguments},
		{`{"id":"` + long + `x","op":"set","path":"/a","data":"x"}`, ``, wire.BadArguments},
		{`{"id":"` + long + `","op":"sat","path":"/a","data":"x"}`, `"` + long + `"`, wire.BadArguments},
		{`{"id":01,"op":"set","path":"/a","data":"x"}`, ``, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"x","idempotency_key":""}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"x","idempotency_key":"a b"}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"x","idempotency_key":"` + strings.Repeat("k", 129) + `"}`, `7`, wire.BadArguments},
		{`{"id":7,"idempotency_key":"k","txn":[{"op":"set","path":"/a","data":"x"},{"op":"get"}]}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":[]}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":{}}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":[{"txn":[]}]}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":[{"op":"set","path":"/a","data":"x","id":3}]}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"x","txn":[{"op":"set","path":"/a","data":"x"}]}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":[{"op":"set","path":"/a","data":"x"},{"op":"get"}]}`, `7`, wire.BadArguments},
		{`{"id":7,"txn":[` + strings.Repeat(`{"op":"exists","path":"/a"},`, httpapi.MaxTxnOps) + `{"op":"exists","path":"/a"}]}`, `7`, wire.TooLarge},
		{`{"id":7,"op":"set","path":"/a","data":"` + strings.Repeat("x", znode.DefaultDataBytes+1) + `"}`, `7`, wire.TooLarge},
		{`{"id":7,"op":"create","path":"/e","mode":"ephemeral"}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"create","path":"/t","mode":"container","ttl_ms":5}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a/","data":"x"}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set_acl","path":"/a"}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"[{","more":1}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"a "word" in quotes"}`, `7`, wire.BadArguments},
		{`{"id":7,"op":"set","path":"/a","data":"x"},`, `7`, wire.BadArguments},
		{strings.Repeat(`[`, 100_000) + strings.Repeat(`]`, 100_000), ``, wire.BadArguments},
	} {
		s := start(t)
		s.do("PUT /v1/znodes/a\n\n0")
		_, lines := s.run(`{"id":"before","op":"get","path":"/a"}` + "\n" + tt.line + "\n" + `{"id":"after","op":"create","path":"/b"}`)
		shown := tt.line[:min(len(tt.line), 80)]
		if len(lines) != 3 || lines[0].Code != "ok" || lines[2].Code != "ok" || string(lines[2].ID) != `"after"` || lines[2].Line != 3 {
			t.Errorf("with the line %s, got %+v, want 3 results, the first and last ok", shown, lines)
			continue
		}
		if l := lines[1]; l.Code != tt.code || string(l.ID) != tt.id || l.Line != 2 || l.Status < 400 || l.Detail == "" {
			t.Errorf("the line %s returned %.300s, want %s for line 2 with ID %q", shown, l.raw, tt.code, tt.id)
		}
		st, err := s.State()
		if err != nil || st.Zxid != 2 || st.Tree.Get(znode.MustPath("/a")).Data() != "0" {
			t.Errorf("after the invalid line %s, State() = %+v, %v, want zxid 2 and /a unchanged", shown, st, err)
		}
	}
}

// If a line ends inside a JSON value, the following lines may be parts of that value that look like ops. They must not be
// applied.
func TestPipelineEndsAtAnIncompleteJSONValue(t *testing.T) {
	tier.Race(t)
	for name, tt := range map[string]struct{ cut, id string }{
		"a transaction over several lines": {`{"txn":[`, ``},
		"a printed object":                 {`{`, ``},
		"a list":                           {`[`, ``},
		"a list within lists":              {strings.Repeat(`[`, 100_000), ``},
		"objects within objects":           {`{"id":7,"op":` + strings.Repeat(`{"op":`, 20_000), `7`},
		"a name without quotes":            {`{txn:[`, ``},
		"a comment":                        {`{"id":3,"txn":[ // both or none`, `3`},
		"another value before it":          {`{"id":3,"op":"get","path":"/a"} {"txn":[`, `3`},
		"an op":                            {`{"op":"set","path":"/a","data":"x"`, ``},
		"a string":                         {`{"op":"set","id":3,"path":"/a","data":"x`, `3`},
		"a string with a brace":            {"\uFEFF" + `{"data":"}`, ``},
		"an unknown field":                 {`{"id":3,"ops":[{"op":"get"},`, `3`},
		"after a byte-order mark":          {"\uFEFF" + `{"txn":[`, ``},
		"not in UTF-8":                     {"{\"txn\":[{\"op\":\"set\",\"path\":\"/a\",\"data\":\"caf\xe9\"},", ``},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			s.do("PUT /v1/znodes/a\n\n0")
			for _, following := range []string{"", "\n" + `{"op":"create","path":"/b"}` + "\n]}\n"} {
				_, lines := s.run(`{"op":"get","path":"/a"}` + "\n" + tt.cut + following)
				if len(lines) != 3 || lines[0].Code != "ok" || lines[1].Code != wire.BadArguments || string(lines[1].ID) != tt.id {
					t.Fatalf("followed by %q, got %+v, want ok, bad_arguments with ID %q and the end line", following, lines, tt.id)
				}
				lines[2].isCut(t, 2)
			}
			if st, err := s.State(); err != nil || st.Zxid != 1 {
				t.Errorf("State() = %+v, %v, want zxid 1: no line after the incomplete one may be applied", st, err)
			}
		})
	}
}

// isCut checks that l is an end line that reports an incomplete JSON value in the given line.
func (l *line) isCut(t *testing.T, number uint64) {
	t.Helper()
	l.isEnd(t, number, wire.BadArguments)
	if l.Reason != wire.Cut || !strings.Contains(l.Detail, fmt.Sprintf("line %d ends in the middle", number)) || !strings.Contains(l.Detail, "jq -c") {
		t.Errorf("the end line is %s, want the reason cut and a detail with line %d and jq -c", l.raw, number)
	}
}

// A line that ends inside a JSON value gets bad_arguments and ends the pipeline, even if the client has sent more lines
// and keeps the request open. The later lines are not applied.
func TestOpenPipelineReportsAnIncompleteJSONValue(t *testing.T) {
	tier.Race(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			s.do("PUT /v1/znodes/a\n\n0")
			p := s.pipeline(protocol)
			p.send(set(1) + `{"txn":[` + "\n" + strings.Repeat(set(2), 300))
			if l := p.next(); l.Code != "ok" {
				t.Errorf("the first line returned %s, want ok", l.raw)
			}
			if l := p.next(); l.Code != wire.BadArguments || l.Line != 2 {
				t.Errorf("the pipeline returned %s, want bad_arguments for line 2", l.raw)
			}
			end := p.next()
			end.isCut(t, 2)
			if rest := p.all(); len(rest) != 0 {
				t.Errorf("got %+v after the end line, want nothing", rest)
			}
			if a := s.do("GET /v1/znodes/a"); a.body != "1" {
				t.Errorf("/a contains %q, want 1: later lines must not be applied", a.body)
			}
		})
	}
}

// tooLong returns a reader that generates the given number of bytes without a line break.
func tooLong(bytes int) io.Reader { return io.LimitReader(endlessReader{}, int64(bytes)) }

type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

// A line that is too long is rejected and skipped. An endless line ends the pipeline.
func TestPipelineLinesThatAreTooLong(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			s := start(t)
			p := s.pipeline(protocol)
			go func() {
				p.send(`{"op":"create","path":"/a"}` + "\n")
				_, _ = io.Copy(p.in, tooLong(httpapi.MaxPipelineLineBytes+1))
				p.send("\n" + `{"op":"exists","path":"/a"}` + "\n")
			}()
			if l := p.next(); l.Code != "ok" {
				t.Errorf("the first line returned %s, want ok", l.raw)
			}
			if l := p.next(); l.Code != wire.TooLarge || l.Line != 2 || *l.Limit != httpapi.MaxPipelineLineBytes {
				t.Errorf("the pipeline returned %s, want too_large for line 2, with MaxPipelineLineBytes as the limit", l.raw)
			}
			if l := p.next(); l.Code != "ok" || l.Line != 3 || !*l.Result.Exists {
				t.Errorf("the pipeline returned %s, want line 3 to report that /a exists", l.raw)
			}
			go func() { _, _ = io.Copy(p.in, endlessReader{}) }()
			p.next().isEnd(t, 3, wire.TooLarge)
			if rest := p.all(); len(rest) != 0 {
				t.Errorf("got %+v after the end line, want nothing", rest)
			}
		})
	}
}

// heap returns the size of the live heap in bytes.
func heap() uint64 {
	runtime.GC()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return live[0].Value.Uint64()
}

func TestPipelineMemoryDoesNotGrowWithItsLines(t *testing.T) {
	tier.Slow(t)
	const rounds, perRound, slack = 20, 5000, 8 << 20
	s := start(t)
	p := s.pipeline("HTTP/1.1")
	p.send(`{"op":"create","path":"/a"}` + "\n")
	p.next()
	var block bytes.Buffer
	for i := range perRound {
		fmt.Fprintf(&block, `{"id":%d,"op":"set","path":"/a","data":"%s"}`+"\n", i, strings.Repeat("d", 256))
	}
	round := func() {
		go func() { _, _ = io.WriteString(p.in, block.String()) }() // A failed write shows up as missing results.
		for range perRound {
			if text, err := p.out.ReadSlice('\n'); err != nil || !bytes.Contains(text, []byte(`"code":"ok"`)) {
				t.Fatalf("read %s, %v, want an ok result", text, err)
			}
		}
	}
	round() // Allocate the reusable buffers before measuring.
	before, most := heap(), uint64(0)
	for range rounds {
		round()
		most = max(most, heap())
	}
	if most > before+slack {
		t.Errorf("the heap grew from %d to %d bytes over %d lines, want at most %d more", before, most, rounds*perRound, slack)
	}
}
