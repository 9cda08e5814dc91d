package codec

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

// A change or a state is encoded as one server-sent event with a single line of JSON, even if the znode's data contains
// line breaks or SSE field names. UTF-8 data is decoded unchanged. MessageBytes never underestimates the encoded size,
// and valueBytes is accurate to one byte.
func TestBlocksAreOneLineOfJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"\n", "\r", "\r\n\r\n", "data: x", "id: 1", "\x00", "\"", "\\", "\u2028", "é", "<&>", "\xff", "\x1f", "\x7f", "😀", " "}
	for i := range 500 {
		var data strings.Builder
		for range r.IntN(20) {
			data.WriteString(pieces[r.IntN(len(pieces))])
		}
		m := znode.NewMachine()
		p := znode.MustPath("/a\"\\ é<😀")
		res := m.Apply(&znode.Txn{Ops: []znode.Op{znode.CreateOp(p, data.String(), znode.Persistent)}})
		now, n := m.State(), res.Ops[0].Znode
		msg := &watch.Message{Zxid: res.Zxid, Events: []znode.Event{
			{Type: znode.NodeCreated, Path: p}, {Type: znode.NodeDeleted, Path: p, Cause: znode.Expired},
		}}
		full := AppendMessage(nil, msg, now)
		if promised := MessageBytes(msg, now); len(full) > promised {
			t.Errorf("the message for %q has %d bytes, want at most the estimate %d", data.String(), len(full), promised)
		}
		if got := len(AppendValue(nil, n.Data())); got > valueBytes(n.Data())+1 || got < valueBytes(n.Data())-1 {
			t.Errorf("the value %q has %d bytes, want the estimate %d ± 1", data.String(), got, valueBytes(n.Data()))
		}
		var got struct {
			Zxid   uint64
			Events []struct{ Type, Path, Cause, Data, Encoding string }
		}
		decodeBlock(t, full, "id data", &got)
		e := got.Events[0]
		if got.Zxid != 1 || e.Path != p.String() || got.Events[1].Cause != "session_expired" {
			t.Fatalf("case %d: decoded %+v, want zxid 1, the original path and the cause session_expired", i, got)
		}
		if utf8.ValidString(data.String()) && (e.Encoding != "utf8" || e.Data != data.String()) {
			t.Errorf("case %d: the data %q was decoded as %q in %s, want it unchanged in utf8", i, data.String(), e.Data, e.Encoding)
		}
		var state struct{ Path, Data, Encoding string }
		decodeBlock(t, AppendState(nil, n, true), "event data", &state)
		if state.Path != p.String() || state.Data != e.Data || state.Encoding != e.Encoding {
			t.Errorf("case %d: the state is %+v, want the path and data of %+v", i, state, e)
		}
	}
}

// decodeBlock checks that b is one block of these fields and decodes its data.
func decodeBlock(t *testing.T, b []byte, fields string, v any) {
	t.Helper()
	body, ok := strings.CutSuffix(string(b), "\n\n")
	if !ok || strings.Contains(body, "\n\n") || strings.ContainsAny(body, "\r\x00") || !utf8.Valid(b) {
		t.Fatalf("%q is not a single valid SSE block", b)
	}
	var names []string
	for line := range strings.SplitSeq(body, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		names = append(names, name)
		if name == "data" {
			if err := json.Unmarshal([]byte(value), v); err != nil {
				t.Fatalf("decoding the data field %q failed: %v, want valid JSON", value, err)
			}
		}
	}
	if got := strings.Join(names, " "); got != fields {
		t.Fatalf("fields %s, want %s: %q", got, fields, b)
	}
}

// The open, reset and session events and a comment are encoded as exactly the expected server-sent event text.
func TestEncodingOfControlEventsAndComments(t *testing.T) {
	for _, tt := range []struct{ got, want string }{
		{string(AppendMark(nil, "open", 7, `n"1`)), "event: open\nid: 7\ndata: {\"zxid\":7,\"leader\":\"n\\\"1\"}\n\n"},
		{string(AppendReset(nil, 7, "lagged", nil, true, false)), "event: reset\nid: 7\ndata: {\"zxid\":7,\"reason\":\"lagged\",\"events\":[]}\n\n"},
		{string(AppendReset(nil, 7, "history", []znode.Event{{Type: znode.NodeDeleted, Path: znode.Root}}, false, false)),
			"event: reset\ndata: {\"zxid\":7,\"reason\":\"history\",\"events\":[{\"type\":\"NodeDeleted\",\"path\":\"/\"}]}\n\n"},
		{string(AppendSessionEnd(nil, 9, 3, znode.Killed)), "event: session\nid: 9\ndata: {\"zxid\":9,\"owner\":\"s3\",\"state\":\"killed\"}\n\n"},
		{string(AppendComment(nil, "x")), ": x\n"},
	} {
		if tt.got != tt.want {
			t.Errorf("the encoded block is %q, want %q", tt.got, tt.want)
		}
	}
}
