package codec

import (
	"encoding/json"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// For eight kinds of transaction op, AppendOpResult writes a valid wire.TxnResult with the expected fields, order and
// values. The result of a transaction that is replayed through its idempotency key is encoded identically.
func TestOpResultsMatchTheWireType(t *testing.T) {
	fields := map[string]string{
		"create": "op path stat", "set": "op path stat", "check": "op path stat", "delete": "op path stat deleted",
		"get": "op path data encoding stat mode ttl_ms", "children": "op path children stat", "exists": "op path exists stat",
		"check_session": "op owner",
	}
	ttl := znode.CreateOp(znode.MustPath("/a/t"), "\xff", znode.PersistentWithTTL)
	ttl.TTL = 1234
	txn := &znode.Txn{Ops: []znode.Op{
		znode.CreateOp(znode.MustPath("/a"), "x", znode.Container), ttl, znode.GetOp(znode.MustPath("/a/t")),
		znode.SetOp(znode.MustPath("/a"), "ä"), znode.GetOp(znode.MustPath("/a")), znode.ChildrenOp(znode.MustPath("/a")),
		znode.ChildrenOp(znode.MustPath("/a/t")), znode.CheckSessionOp(1), znode.CheckOp(znode.MustPath("/a")),
		znode.CheckAbsentOp(znode.MustPath("/none")), znode.ExistsOp(znode.MustPath("/none")), znode.ExistsOp(znode.MustPath("/a")),
		znode.DeleteTreeOp(znode.MustPath("/a")), znode.ExistsOp(znode.MustPath("/a")),
	}}
	txn.Once = znode.NewOnce("key", txn)
	m := znode.NewMachine()
	m.Advance(1795301423000, 1)
	m.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(znode.SessionKey{1}, 10_000)}})
	first, again := m.Apply(txn), m.Apply(txn)
	if first.Code != znode.OK || first.Replayed || !again.Replayed {
		t.Fatalf("the transaction returned %s with Replayed = %t, and its repeat has Replayed = %t, want ok, false and true", first.Code, first.Replayed, again.Replayed)
	}
	seenOps := make(map[string]bool)
	for i := range txn.Ops {
		b := string(AppendOpResult(nil, &txn.Ops[i], &first.Ops[i]))
		if twice := string(AppendOpResult(nil, &txn.Ops[i], &again.Ops[i])); twice != b {
			t.Errorf("the result %s\nwas replayed as\n%s, want them equal", b, twice)
		}
		d := json.NewDecoder(strings.NewReader(b))
		d.DisallowUnknownFields()
		var got wire.TxnResult
		if err := d.Decode(&got); err != nil {
			t.Fatalf("decoding %s failed: %v, want a valid wire.TxnResult", b, err)
		}
		seenOps[got.Op] = true
		if want := fields[got.Op]; outerKeys(t, b) != want {
			t.Errorf("%s\nhas fields %s, want %s", b, outerKeys(t, b), want)
		}
		if got.Stat != nil { // encoding/json would omit a nil stat.
			checkEncoding(t, []byte(b), &got)
		}
	}
	if len(seenOps) != len(fields) {
		t.Errorf("the results cover the ops %v, want %d kinds of op", seenOps, len(fields))
	}
	for i, want := range map[int]string{
		2:  `"data":"/w==","encoding":"base64"`,
		4:  `"data":"ä","encoding":"utf8"`,
		5:  `"children":["t"]`,
		6:  `"children":[]`,
		7:  `{"op":"check_session","owner":"s1"}`,
		10: `{"op":"exists","path":"/none","exists":false,"stat":null}`,
		12: `{"op":"delete","path":"/a","stat":null,"deleted":2}`,
	} {
		if b := string(AppendOpResult(nil, &txn.Ops[i], &again.Ops[i])); !strings.Contains(b, want) {
			t.Errorf("the result is %s, want it to contain %s", b, want)
		}
	}
	if b := string(AppendOpResult(nil, &txn.Ops[2], &again.Ops[2])); !strings.HasSuffix(b, `,"mode":"persistent_with_ttl","ttl_ms":1234}`) {
		t.Errorf("the get of a TTL znode is %s, want it to end with its mode and ttl_ms 1234", b)
	}
	if b := string(AppendOpResult(nil, &txn.Ops[4], &again.Ops[4])); !strings.HasSuffix(b, `,"mode":"container","ttl_ms":0}`) {
		t.Errorf("the get of a container is %s, want it to end with its mode and ttl_ms 0", b)
	}
}

// outerKeys returns the top-level field names of a JSON object.
func outerKeys(t *testing.T, object string) string {
	t.Helper()
	var names []string
	d := json.NewDecoder(strings.NewReader(object))
	if _, err := d.Token(); err != nil {
		t.Fatal(err)
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, name.(string))
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			t.Fatal(err)
		}
	}
	return strings.Join(names, " ")
}
