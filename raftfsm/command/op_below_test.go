package command

import (
	"bytes"
	"testing"

	"holt/raftfsm/znode"
)

// These bytes are stored in logs, so they must never change.
func TestCreateBelowHasItsOwnFlag(t *testing.T) {
	want := znode.CreateBelowOp(znode.Prefix(znode.MustPath("/i-")), "c", "d")
	encoded := []byte("\x01\x08\x00\x04\x05/i-/c\x01d")
	if got := appendOp(nil, &want); !bytes.Equal(got, encoded) {
		t.Errorf("appendOp() = %q, want %q", got, encoded)
	}
	var got znode.Op
	if err := (&reader{b: encoded}).op(&got); err != nil || !got.BelowPrevious || got.Path != want.Path {
		t.Errorf("the decoded op is %+v with the error %v, want %+v", got, err, want)
	}
}
