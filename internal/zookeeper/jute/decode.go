// Package jute implements Jute, the serialization format of ZooKeeper's files and of its client protocol.
//
// Numbers are signed and big-endian: an int has 4 bytes and a long has 8. A bool is one byte. A buffer, a string and
// a vector begin with their length as an int, and the length -1 means null. There are no tags and no padding, so the
// reader must know the layout of each record.
package jute

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
)

const (
	// MaxText limits the length of a string in bytes. ZooKeeper's default request limit is 1 MiB.
	MaxText = 4 << 20
	// maxPrealloc is the largest length prefix in a stream that is trusted for an allocation. Longer values use a
	// buffer that grows as the data is read.
	maxPrealloc = 1 << 20
)

var (
	// ErrCorrupt is wrapped by every error about malformed input. The messages are worded for files, because a server
	// reports a malformed request with a code alone.
	ErrCorrupt = errors.New("damaged or not a ZooKeeper file")
	// ErrTruncated reports that the input ended in the middle of a value.
	ErrTruncated = fmt.Errorf("%w: the file is truncated", ErrCorrupt)
)

// Decoder reads values from a record in memory or from a stream. The first error is sticky, and all later reads return
// zero values. Malformed input never causes a panic or an allocation that is much larger than the input.
type Decoder struct {
	rest   []byte  // the unread part of a record in memory
	stream *stream // nil for a record in memory
	err    error
}

type stream struct {
	src    io.Reader
	sum    hash.Hash32 // checksum of the bytes read; may be nil
	number [8]byte
}

// NewDecoder returns a Decoder for a record in memory. Reading numbers and buffers from it does not allocate.
func NewDecoder(record []byte) Decoder { return Decoder{rest: record} }

// NewStreamDecoder returns a Decoder that reads from r. If sum is not nil, it receives every byte that is read.
func NewStreamDecoder(r io.Reader, sum hash.Hash32) Decoder {
	return Decoder{stream: &stream{src: r, sum: sum}}
}

// Err returns the first error.
func (d *Decoder) Err() error { return d.err }

// Corrupt records an error that wraps ErrCorrupt, unless there already is an error.
func (d *Decoder) Corrupt(format string, args ...any) {
	d.fail(fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...)))
}

func (d *Decoder) fail(err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrTruncated
	}
	if d.err == nil {
		d.err = err
	}
}

// Left returns the number of unread bytes of a record in memory. It is 0 for a stream.
func (d *Decoder) Left() int { return len(d.rest) }

// Bytes reads n bytes, or returns nil after an error. For a record in memory, the result shares the record's memory.
func (d *Decoder) Bytes(n int) []byte {
	switch {
	case d.err != nil:
		return nil
	case d.stream == nil && n > len(d.rest):
		d.err = ErrTruncated
		return nil
	case d.stream == nil:
		b := d.rest[:n:n]
		d.rest = d.rest[n:]
		return b
	case n <= maxPrealloc:
		return d.readFull(make([]byte, n))
	}
	var b bytes.Buffer
	d.copyTo(&b, n)
	if d.err != nil {
		return nil
	}
	return b.Bytes()
}

// Skip discards n bytes.
func (d *Decoder) Skip(n int) {
	if d.stream == nil {
		d.Bytes(n)
	} else if d.err == nil {
		d.copyTo(io.Discard, n)
	}
}

func (d *Decoder) copyTo(w io.Writer, n int) {
	if d.stream.sum != nil {
		w = io.MultiWriter(w, d.stream.sum)
	}
	if _, err := io.CopyN(w, d.stream.src, int64(n)); err != nil {
		d.fail(err)
	}
}

func (d *Decoder) readFull(b []byte) []byte {
	if _, err := io.ReadFull(d.stream.src, b); err != nil {
		d.fail(err)
		return nil
	}
	if d.stream.sum != nil {
		d.stream.sum.Write(b)
	}
	return b
}

// number reads the n bytes of a number. The result is valid until the next read, and is nil after an error.
func (d *Decoder) number(n int) []byte {
	if d.stream != nil && d.err == nil {
		return d.readFull(d.stream.number[:n])
	}
	return d.Bytes(n)
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if b := d.number(1); b != nil {
		return b[0]
	}
	return 0
}

// Bool reads a bool. Any byte other than 0 is true.
func (d *Decoder) Bool() bool { return d.Byte() != 0 }

// Int reads an int.
func (d *Decoder) Int() int32 {
	if b := d.number(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Long reads a long.
func (d *Decoder) Long() int64 {
	if b := d.number(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Length reads the length prefix of a buffer, string or vector.
func (d *Decoder) Length() (n int, null bool) {
	v := d.Int()
	if v < -1 {
		d.Corrupt("invalid length %d", v)
		return 0, true
	}
	return int(max(v, 0)), v == -1
}

// Count reads the length of a vector or map, treating null as empty. The input may hold fewer items than that, so a
// loop over the items must stop at the first error.
func (d *Decoder) Count() int {
	n, _ := d.Length()
	return n
}

// Buffer reads a buffer as Bytes does, and reports whether it is null.
func (d *Decoder) Buffer() (b []byte, null bool) {
	n, null := d.Length()
	return d.Bytes(n), null
}

// Text reads a string of at most MaxText bytes, treating null as empty. It does not check that the string is UTF-8.
func (d *Decoder) Text() string {
	n := d.Count()
	if n > MaxText {
		d.Corrupt("a string of %d bytes is too long", n)
	}
	return string(d.Bytes(n))
}
