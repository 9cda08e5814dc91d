package command

import "testing"

// After a read beyond the end of the input, later reads return zero values and end reports an error.
func TestReaderErrorIsSticky(t *testing.T) {
	r := reader{b: []byte{3, 2, 1}}
	if n := r.uint64(); n != 0 || !r.bad {
		t.Errorf("uint64() of three bytes = %d with bad = %t, want 0 and true", n, r.bad)
	}
	b, n, s, rest := r.byte(), r.num(), r.str(), r.bytes()
	if err := r.end(); b != 0 || n != 0 || s != "" || rest != nil || err == nil {
		t.Errorf("after a failed read, byte() = %d, num() = %d, str() = %q, bytes() = %#v and end() = %v, want zero values and an error", b, n, s, rest, err)
	}
}
