package codec

import (
	"reflect"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// quick holds lines that ScanPipelineLine must parse itself, because encoding/json is much slower.
var quick = []string{
	`{"id":17,"op":"set","path":"/service/instance-0001","data":"hello"}`,
	`{ "id" : "a\"b" , "op" : "create" , "path" : "/a" , "data" : "\\\n\t\/" , "mode" : "persistent_sequential" , "parents" : true }`,
	`{"id":true,"idempotency_key":"k-1","op":"delete","path":"/a","version":0,"czxid":123456789012345678,"recursive":false}`,
	`{"txn":[{"op":"check","path":"/a","absent":true},{"op":"create","path":"/é","ttl_ms":10,"encoding":"base64","data":"aGk="},{"op":"check_session","owner":"s1"}]}`,
	`{"id":-5,"txn":[]}`,
	`{"op":"set","path":"/a","data":"","version":-1}`,
}

// slow are lines that ScanPipelineLine must leave to wire.Decode.
var slow = []string{
	``, `{`, `{}}`, `[]`, `null`, `{"id":null}`, `{"id":1.5}`, `{"id":1e3}`, `{"id":01}`, `{"id":-}`, `{"id":-0}`, `{"op":"a","op":"a"}`, `{"id":1,"id":1}`,
	`{"txn":[{"op":"a","op":"a"}]}`, `{"txn":[{}],"txn":[]}`, `{"Op":"a"}`, `{"acl":[]}`, `{"data":"\u0041"}`, `{"data":"\x"}`, "{\"data\":\"\x01\"}", "{\"data\":\"\xff\"}",
	`{"version":1.0}`, `{"version":9223372036854775808}`, `{"czxid":-1}`, `{"czxid":18446744073709551615}`, `{"absent":1}`, `{"absent":truex}`, `{"op":"a",}`,
	`{"op":"a"}x`, `{"txn":[{"id":1}]}`, `{"txn":{}}`, `{"id":{}}`, `{"data":"a`, `{"data":"a\`, `{"op" "a"}`, `{"version":tru}`,
}

// ScanPipelineLine parses common lines as wire.Decode does, and declines unusual or invalid ones.
func TestScanLine(t *testing.T) {
	for _, text := range quick {
		var line wire.PipelineLine
		if !ScanPipelineLine(text, &line) {
			t.Errorf("ScanPipelineLine(%s) = false, want true", text)
		}
		agrees(t, text)
	}
	for _, text := range slow {
		var line wire.PipelineLine
		if ScanPipelineLine(text, &line) && text != `{}` {
			t.Errorf("ScanPipelineLine(%s) parsed %+v, want it to decline", text, line)
		}
	}
}

// agrees checks that wire.Decode gives the same result for a line that ScanPipelineLine accepts.
func agrees(t *testing.T, text string) {
	t.Helper()
	var fast, strict wire.PipelineLine
	if !ScanPipelineLine(text, &fast) {
		return
	}
	if err := wire.Decode(text, &strict); err != nil {
		t.Fatalf("wire.Decode(%q) = %v, but ScanPipelineLine parsed %+v", text, err, fast)
	}
	if !reflect.DeepEqual(fast, strict) {
		t.Fatalf("ScanPipelineLine(%q) parsed %+v, want %+v", text, fast, strict)
	}
}

// ScanPipelineLine agrees with wire.Decode on every line that it accepts.
func FuzzScanLine(f *testing.F) {
	for _, text := range append(quick, slow...) {
		f.Add(text)
	}
	f.Fuzz(agrees)
}

func BenchmarkPipelineLine(b *testing.B) {
	text := `{"id":123456,"op":"set","path":"/service-0001/instance-0001","data":"` + strings.Repeat("x", 256) + `"}`
	for name, read := range map[string]func(*wire.PipelineLine) bool{
		"scan":   func(l *wire.PipelineLine) bool { return ScanPipelineLine(text, l) },
		"decode": func(l *wire.PipelineLine) bool { return wire.Decode(text, l) == nil },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			b.ReportAllocs()
			for b.Loop() {
				var l wire.PipelineLine
				if !read(&l) {
					b.Fatal("a valid line was rejected")
				}
			}
		})
	}
}
