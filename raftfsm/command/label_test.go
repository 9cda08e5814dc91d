package command

import (
	"encoding/hex"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// A session's label has a fixed encoding. A label that is truncated, empty or on an op without a session is rejected.
// Logs of version 7 contain these bytes, so every later release must read them.
func TestSessionLabelFormatIsFixed(t *testing.T) {
	op := znode.OpenSessionOp(znode.SessionKey{}, 1000)
	op.Session.Label = znode.Label{Name: "web", From: "::1"}
	b := appendOp(nil, &op)
	if got, want := hex.EncodeToString(b), "064004012f00"+strings.Repeat("00", 32)+"00e80700000000"+"03776562"+"033a3a31"; got != want {
		t.Fatalf("the op is encoded as\n%s, want\n%s", got, want)
	}
	var again znode.Op
	if err := (&reader{b: b}).op(&again); err != nil || *again.Session != *op.Session || again.Mode != op.Mode {
		t.Errorf("decoded %+v with mode %v and error %v, want %+v with mode %v", again.Session, again.Mode, err, op.Session, op.Mode)
	}
	for what, bad := range map[string][]byte{
		"cut short": b[:len(b)-1], "empty": append(b[:len(b)-8:len(b)-8], 0, 0), "of no session": {byte(znode.Create), opLabel, 0, 1, '/', 0},
	} {
		if err := (&reader{b: bad}).op(&znode.Op{}); err == nil {
			t.Errorf("an invalid label (%s) was accepted", what)
		}
	}
}
