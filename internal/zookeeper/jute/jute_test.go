package jute

import (
	"bytes"
	"errors"
	"hash/adler32"
	"testing"
)

// decoders returns both kinds of Decoder for the same input.
func decoders(input []byte) map[string]Decoder {
	return map[string]Decoder{"memory": NewDecoder(input), "stream": NewStreamDecoder(bytes.NewReader(input), nil)}
}

// A boolean, an int, a long, text, and null and empty buffers have the expected Jute encoding. Both the in-memory and
// the stream decoder read them back, and distinguish null from empty.
func TestValuesSurviveARoundTrip(t *testing.T) {
	b := AppendText(AppendNull(AppendText(AppendLong(AppendInt(AppendBool(nil, true), -2), 1<<40), "ab")), "")
	const want = "\x01\xff\xff\xff\xfe\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x02ab\xff\xff\xff\xff\x00\x00\x00\x00"
	if string(b) != want {
		t.Fatalf("encoded %q, want %q", b, want)
	}
	for kind, d := range decoders(b) {
		if flag, n, long, text := d.Bool(), d.Int(), d.Long(), d.Text(); !flag || n != -2 || long != 1<<40 || text != "ab" {
			t.Errorf("%s: decoded %t, %d, %#x and %q, want true, -2, 0x10000000000 and \"ab\"", kind, flag, n, long, text)
		}
		_, first := d.Buffer()
		_, second := d.Buffer()
		if !first || second || d.Err() != nil {
			t.Errorf("%s: null is %v for a null buffer and %v for an empty one; error %v, want true, false and nil", kind, first, second, d.Err())
		}
	}
}

// Truncated input gives ErrTruncated, and an impossible length gives ErrCorrupt. The decoder keeps that error, and
// later reads return zero values.
func TestMalformedInputIsAStickyError(t *testing.T) {
	for input, want := range map[string]error{
		"\x00\x00":                         ErrTruncated,
		"\x00\x00\x00\x09abcd":             ErrTruncated,
		"\x00\x20\x00\x00abcd":             ErrTruncated,
		"\xff\xff\xff\xfe\x00\x00\x00\x01": ErrCorrupt,
		"\x7f\xff\xff\xff\x00\x00\x00\x01": ErrCorrupt,
	} {
		for kind, d := range decoders([]byte(input)) {
			if text, next := d.Text(), d.Int(); text != "" || next != 0 || !errors.Is(d.Err(), want) {
				t.Errorf("%s, %q: read %q and %d with error %v, want zero values and %v", kind, input, text, next, d.Err(), want)
			}
		}
	}
}

// The stream decoder passes all consumed bytes to its checksum, including skipped bytes and a value longer than
// maxPrealloc.
func TestTheChecksumCoversSkippedAndLongValues(t *testing.T) {
	input := bytes.Repeat([]byte("abc"), maxPrealloc)
	sum := adler32.New()
	d := NewStreamDecoder(bytes.NewReader(input), sum)
	d.Long()
	d.Skip(100)
	d.Bytes(len(input) - 108)
	if d.Err() != nil || sum.Sum32() != adler32.Checksum(input) {
		t.Errorf("checksum %#x with error %v, want %#x", sum.Sum32(), d.Err(), adler32.Checksum(input))
	}
}
