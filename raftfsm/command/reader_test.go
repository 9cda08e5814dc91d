package command

import "testing"

// After a read beyond the end of the input, later reads return zero values and end reports an error.
func TestReaderErrorIsSticky(t *testing.T) {
	r := reader{b: []byte{3, 2, 1}}
	if n := r.uint64(); n != 0 || !r.bad {
		t.Errorf("uint64() of three bytes = %d with bad = %t, want 0 and true", n, r.bad)
	}
	if r.byte() != 0 || r.num() != 0 || r.str() != "" || r.bytes() != nil || r.end() == nil {
		t.Error("after a failed read, the reader returned data or reported no error")
	}
}
