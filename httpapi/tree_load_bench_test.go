package httpapi

import (
	"strings"
	"testing"
)

func BenchmarkTreeLine(b *testing.B) {
	line := `{"path":"/big/d0001/n-0000000042","mode":"persistent","ttl_ms":0,"created":0,"stat":{"version":0,"cversion":0,"aversion":0,` +
		`"czxid":17,"mzxid":42,"pzxid":40,"ctime":1795301423000,"mtime":1795301499000,"ephemeral_owner":"","data_length":256,"num_children":0},` +
		`"data":"` + strings.Repeat("x", 256) + `","encoding":"utf8"}`
	b.SetBytes(int64(len(line)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := parseTreeLine(line, 1<<20, false); err != nil {
			b.Fatalf("parseTreeLine() failed: %v, want the line to be valid", err)
		}
	}
}
