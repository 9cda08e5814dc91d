package command

import (
	"encoding/binary"
	"unsafe"
)

// reader parses untrusted bytes. After the first error, bad stays set and every read returns a zero value.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (r *reader) num() uint64 {
	if r.bad {
		return 0
	}
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.take(n)
	return v
}

// bytes reads a length-prefixed byte string.
func (r *reader) bytes() []byte {
	n := r.num()
	if n > uint64(len(r.b)) {
		r.bad = true
		return nil
	}
	return r.take(int(n))
}

// str is like bytes, but returns a string that shares memory with the input. Copying every path and value would cost
// more than the rest of the decoding.
func (r *reader) str() string {
	b := r.bytes()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (r *reader) end() error {
	if r.bad {
		return malformed("the data is truncated")
	}
	if len(r.b) > 0 {
		return malformed("%d unexpected bytes at the end", len(r.b))
	}
	return nil
}
