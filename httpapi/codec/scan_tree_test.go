package codec

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

// treeLineOf returns an export line with the given amount of data.
func treeLineOf(bytes int) string {
	return `{"path":"/big/d0001/n-0000000042","mode":"persistent","ttl_ms":0,"created":0,"stat":{"version":0,"cversion":0,"aversion":0,` +
		`"czxid":17,"mzxid":42,"pzxid":40,"ctime":1795301423000,"mtime":1795301499000,"ephemeral_owner":"","data_length":256,"num_children":0},` +
		`"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}],"data":"` + strings.Repeat("x", bytes) + `","encoding":"utf8"}`
}

// ScanTreeLine agrees with wire.Decode on every line that it accepts, except that it omits the stat. For a stat that
// has a type, it keeps the type and the number of children.
func FuzzTreeLine(f *testing.F) {
	stat := `{"path":"/a","mode":"persistent","stat":`
	for _, line := range []string{
		treeLineOf(3), `{}`, `{"path":"/a"}`, ` { "path" : "/a\n" , "mode":"container" } `, `{"path":"/a","path":"/b"}`, `{"created":-1}`,
		`{"created":01}`, `{"ttl_ms":-5}`, `{"ttl_ms":1.5}`, `{"ttl_ms":1e3}`, `{"data":null}`, `{"data":"\u0041"}`, `{"acl":[]}`, `{"data":"\ud800"}`,
		`{"acl":[{"scheme":"ip","id":"::1"},{"perms":"r"}]}`, `{"acl":[{}, {"id":"a","id":"b"}]}`, `{"acl":[{"id":1}]}`, `{"acl":null}`, `{"acl":[{}],"acl":[]}`,
		stat + `{}}`, stat + `{"czxid":-1}}`, stat + `{"version":-1}}`, stat + `{"version":1,"version":2}}`, stat + `{"colour":1}}`, stat + `[]}`,
		`{"path":"/a"}x`, `{"Path":"/a"}`, "{\"path\":\"\xff\"}",
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var fast, strict wire.TreeLine
		if !ScanTreeLine(text, &fast) {
			return
		}
		if err := wire.Decode(text, &strict); err != nil {
			t.Fatalf("ScanTreeLine accepts %q, but wire.Decode() = %v", text, err)
		}
		stat := strict.Stat
		strict.Stat = nil
		if stat != nil && stat.Type != "" {
			strict.Stat = &wire.Stat{Type: stat.Type, NumChildren: stat.NumChildren}
		}
		a, _ := json.Marshal(fast)
		b, _ := json.Marshal(strict)
		if !bytes.Equal(a, b) {
			t.Fatalf("ScanTreeLine(%q) parsed %s, want %s", text, a, b)
		}
	})
}

func TestScanTreeLineAcceptsAnExportedLine(t *testing.T) {
	var line wire.TreeLine
	if !ScanTreeLine(treeLineOf(10), &line) || line.Path != "/big/d0001/n-0000000042" || *line.Data != "xxxxxxxxxx" || (*line.ACL)[0] != (wire.ACLEntry{Scheme: "world", ID: "anyone", Perms: "cdrwa"}) {
		t.Errorf("ScanTreeLine() declined the line or parsed %+v, want the path, data and ACL of %s", line, treeLineOf(10))
	}
}
