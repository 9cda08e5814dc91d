package codec

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// The output of AppendZnode, AppendWritten, AppendChild and AppendTreeLine decodes to the expected struct of package
// wire, and has the same field order as encoding/json produces. The cases include special characters and binary data.
func TestZnodeEncodersMatchTheWireTypes(t *testing.T) {
	m := znode.NewMachine()
	for _, c := range []struct{ path, data string }{
		{"/a", "text"}, {"/a/\"<&>\\ä🐦\u2028", "\x00\x01\x1f \"\\/\b\f\n\r\t\x7f"}, {"/b", "\xff\xfe"}, {"/c", ""}, {"/d", "\xef\xbf\xbd"},
	} {
		m.Advance(1795301423000, 1)
		res := m.Apply(&znode.Txn{Ops: []znode.Op{znode.CreateOp(znode.MustPath(c.path), c.data, znode.Persistent)}})
		n := res.Ops[0].Znode
		stat := n.Stat()
		want := wire.Znode{Path: c.path, Data: c.data, Encoding: wire.UTF8, Stat: *wireStat(stat), Mode: "persistent"}
		if !utf8.ValidString(c.data) {
			want.Data, want.Encoding = base64.StdEncoding.EncodeToString([]byte(c.data)), wire.Base64
		}
		checkEncoding(t, AppendZnode(nil, n, &stat), &want)
		checkEncoding(t, AppendWritten(nil, c.path, &stat), &wire.Written{Path: c.path, Stat: *wireStat(stat)})
		open := &[]wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cdrwa"}}
		checkEncoding(t, AppendChild(nil, n, Include{Stat: true, Data: true, ACL: true}),
			&wire.Child{Name: n.Name(), Stat: wireStat(stat), Data: &want.Data, Encoding: want.Encoding, Mode: "persistent", ACL: open})
		checkEncoding(t, AppendTreeLine(nil, n, Include{Data: true, ACL: true}),
			&wire.TreeLine{Path: c.path, Mode: "persistent", Stat: wireStat(stat), Data: &want.Data, Encoding: want.Encoding, ACL: open})
	}
}

func wireStat(s znode.Stat) *wire.Stat {
	return &wire.Stat{
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion,
		Czxid: uint64(s.Czxid), Mzxid: uint64(s.Mzxid), Pzxid: uint64(s.Pzxid), Ctime: s.Ctime, Mtime: s.Mtime,
		EphemeralOwner: s.EphemeralOwner, DataLength: s.DataLength, NumChildren: s.NumChildren,
	}
}

// checkEncoding checks that b decodes to want, and has its fields in the order that encoding/json uses.
func checkEncoding[T any](t *testing.T, b []byte, want *T) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	var got T
	if err := d.Decode(&got); err != nil || !reflect.DeepEqual(&got, want) {
		t.Errorf("%s\ndecodes to %+v (%v)\nwant %+v", b, got, err, *want)
	}
	ours, theirs := new(bytes.Buffer), new(bytes.Buffer)
	enc := json.NewEncoder(theirs)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(want); err != nil {
		t.Fatal(err)
	}
	if err := json.Compact(ours, b); err != nil || ours.Len() == 0 || keys(ours.String()) != keys(theirs.String()) {
		t.Errorf("fields %s, want %s (%v)", keys(ours.String()), keys(theirs.String()), err)
	}
}

// keys returns all strings of a JSON text in order, including the field names.
func keys(s string) string {
	var out []string
	d := json.NewDecoder(strings.NewReader(s))
	for {
		token, err := d.Token()
		if err != nil {
			return strings.Join(out, " ")
		}
		if name, ok := token.(string); ok {
			out = append(out, name)
		}
	}
}
