package zookeeper

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/adler32"
	"io"

	"holt/raftfsm/znode"
)

const (
	// maxText limits the length of a string in bytes. ZooKeeper's default request limit is 1 MiB.
	maxText = 4 << 20
	// maxPrealloc is the largest length prefix that is trusted for an allocation. Longer values use a buffer that grows
	// as the data is read.
	maxPrealloc = znode.MaxDataBytes
)

// decoder reads Jute, ZooKeeper's serialization format, which has big-endian numbers and length-prefixed values. The
// first error is sticky, and all later reads return zero values.
type decoder struct {
	src io.Reader
	sum hash.Hash32 // checksum of the bytes read; may be nil
	err error
	buf [8]byte
}

// newChecksumDecoder returns a decoder that computes the Adler-32 checksum of its input.
func newChecksumDecoder(r io.Reader) *decoder { return &decoder{src: r, sum: adler32.New()} }

func newDecoder(b []byte) *decoder { return &decoder{src: bytes.NewReader(b)} }

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) corrupt(format string, args ...any) {
	d.fail(fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...)))
}

func (d *decoder) readFull(b []byte) bool {
	if d.err != nil {
		return false
	}
	if _, err := io.ReadFull(d.src, b); err != nil {
		d.fail(eofToTruncated(err))
		return false
	}
	if d.sum != nil {
		d.sum.Write(b)
	}
	return true
}

// errTruncated indicates an unexpected end of the file.
var errTruncated = fmt.Errorf("%w: the file is truncated", ErrCorrupt)

// eofToTruncated converts an EOF error to errTruncated and returns other errors unchanged.
func eofToTruncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}

func (d *decoder) byte() byte {
	if !d.readFull(d.buf[:1]) {
		return 0
	}
	return d.buf[0]
}

func (d *decoder) bool() bool { return d.byte() != 0 }

func (d *decoder) int() int32 {
	if !d.readFull(d.buf[:4]) {
		return 0
	}
	return int32(binary.BigEndian.Uint32(d.buf[:4]))
}

func (d *decoder) long() int64 {
	if !d.readFull(d.buf[:8]) {
		return 0
	}
	return int64(binary.BigEndian.Uint64(d.buf[:8]))
}

// length reads the length prefix of a byte string or vector. The prefix -1 means null.
func (d *decoder) length() (n int, null bool) {
	v := d.int()
	if v < -1 {
		d.corrupt("invalid length %d", v)
		return 0, true
	}
	return int(max(v, 0)), v == -1
}

func (d *decoder) text() string {
	n, _ := d.length()
	if n > maxText {
		d.corrupt("a string of %d bytes is too long", n)
		return ""
	}
	return string(d.bytes(n))
}

// bytes reads n bytes into a new slice.
func (d *decoder) bytes(n int) []byte {
	if d.err != nil {
		return nil
	}
	if n <= maxPrealloc {
		b := make([]byte, n)
		if !d.readFull(b) {
			return nil
		}
		return b
	}
	var b bytes.Buffer
	if _, err := io.CopyN(&b, d.src, int64(n)); err != nil {
		d.fail(eofToTruncated(err))
		return nil
	}
	if d.sum != nil {
		d.sum.Write(b.Bytes())
	}
	return b.Bytes()
}

// data reads the data of a znode. If it exceeds holt's limit, it is skipped and only its size is returned.
func (d *decoder) data() (data []byte, size int64) {
	n, null := d.length()
	switch {
	case d.err != nil || null:
		return nil, 0
	case n > znode.MaxDataBytes:
		to := io.Discard
		if d.sum != nil {
			to = d.sum
		}
		if _, err := io.CopyN(to, d.src, int64(n)); err != nil {
			d.fail(eofToTruncated(err))
		}
		return nil, int64(n)
	}
	return d.bytes(n), int64(n)
}

// count reads the length of a vector or map, treating null as empty.
func (d *decoder) count() int {
	n, _ := d.length()
	return n
}

func (d *decoder) acl() *acl {
	var ids []identity
	for n := d.count(); n > 0 && d.err == nil; n-- {
		ids = append(ids, identity{perms: d.int(), scheme: d.text(), id: d.text()})
	}
	if d.err != nil {
		return nil
	}
	return newACL(ids)
}

// left returns the number of unread bytes of an in-memory record.
func (d *decoder) left() int {
	r, ok := d.src.(*bytes.Reader)
	if !ok {
		panic("zookeeper: left is for records in memory")
	}
	return r.Len()
}
