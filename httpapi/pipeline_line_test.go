package httpapi

import (
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/internal/service"
)

// The ID that findID extracts from a rejected line is always safe to copy into the JSON response.
func FuzzFindID(f *testing.F) {
	for _, text := range []string{
		`{"id":17,"op":"set","path":"/a","data":"x"}`, `{ "id" : "a\"b" , "op" : 1 }`, `{"id":true}`, `{"id":-5,"txn":[]}`, `{"txn":[{"id":1}],"id":2}`, `{"id":1.5}`,
		`{`, `{"id":null}`, `{"id":{}}`, `{"id":01}`, `{"id":-}`, `{"id":1,"id":2}`, `{"id":"\ud800"}`, "{\"id\":\"\xff\"}", `{"id":1`, `{"id":"a`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		id := findID(text)
		if id == "" {
			return
		}
		var echo struct {
			ID any `json:"id"`
		}
		if err := wire.Decode(`{"id":`+id+`}`, &echo); err != nil || len(id) > MaxPipelineIDBytes {
			t.Fatalf("findID(%q) = %q (%v), want valid JSON within MaxPipelineIDBytes", text, id, err)
		}
	})
}

func BenchmarkParseLine(b *testing.B) {
	text := `{"id":123456,"op":"set","path":"/service-0001/instance-0001","data":"` + strings.Repeat("x", 256) + `"}`
	req := &request{api: &API{settings: service.Settings{MaxDataBytes: 1 << 20}}}
	b.SetBytes(int64(len(text)))
	b.ReportAllocs()
	for b.Loop() {
		var l inputLine
		req.parseLine(&l, text)
		if l.refused != nil {
			b.Fatalf("parseLine() rejected a valid line with %+v", l.refused)
		}
	}
}
