package httpapi

import (
	"bytes"
	"errors"
	"io"
)

// lineBufferBytes is the normal size of a lineReader's buffer. It shrinks back to this size after a longer line.
const lineBufferBytes = 64 << 10

// longLineBytes is the size of the buffer above which a line needs a reservation before it is read.
const longLineBytes = 4 * lineBufferBytes

// lineReader splits a body into lines. It skips a line that is too long without buffering it.
type lineReader struct {
	r          io.Reader
	before     func()       // called before each Read, which may block
	beforeLong func() error // if not nil, called before the buffer grows beyond longLineBytes; an error ends the input
	limit      int          // the maximum length of a line in bytes
	skip       int          // the maximum length of a line that is skipped

	buf    []byte
	start  int    // the offset in buf of the current line
	seen   int    // the offset up to which buf has been searched for a newline
	number uint64 // the number of the current line, counted from 1
	begun  bool   // whether the last Read began in the middle of a line
	err    error  // the error of the last Read
}

var (
	errLineTooLong = errors.New("line too long")
	errEndless     = errors.New("line exceeds the skip limit")
)

// next returns the next line without its newline. The slice is valid until the next call. After errLineTooLong, reading
// can continue; all other errors are final. An unterminated line counts before io.EOF, but not before any other error.
func (l *lineReader) next() ([]byte, error) {
	l.number++
	for {
		if i := bytes.IndexByte(l.buf[l.seen:], '\n'); i >= 0 {
			line := l.buf[l.start : l.seen+i]
			l.start = l.seen + i + 1
			l.seen = l.start
			if len(line) > l.limit {
				return nil, errLineTooLong
			}
			return line, nil
		}
		l.seen = len(l.buf)
		if len(l.buf)-l.start > l.limit {
			return nil, l.skipLongLine()
		}
		if l.err != nil {
			line := l.buf[l.start:]
			l.start = l.seen
			if l.err == io.EOF && len(line) > 0 {
				return line, nil
			}
			return nil, l.err
		}
		l.fill()
	}
}

// fill reads once, appending to the current line.
func (l *lineReader) fill() {
	if l.start > 0 {
		n := copy(l.buf, l.buf[l.start:])
		l.buf, l.start, l.seen = l.buf[:n], 0, n
	}
	switch {
	case cap(l.buf) > lineBufferBytes && len(l.buf) < lineBufferBytes/2:
		l.buf = append(make([]byte, 0, lineBufferBytes), l.buf...)
	case len(l.buf) == cap(l.buf):
		if len(l.buf) == longLineBytes && l.beforeLong != nil {
			if l.err = l.beforeLong(); l.err != nil {
				return
			}
		}
		l.buf = append(make([]byte, 0, min(max(2*len(l.buf), lineBufferBytes), l.limit+lineBufferBytes)), l.buf...)
	}
	l.begun = len(l.buf) > 0
	l.before()
	n, err := l.r.Read(l.buf[len(l.buf):min(cap(l.buf), len(l.buf)+lineBufferBytes)])
	l.buf, l.err = l.buf[:len(l.buf)+n], err
}

// dropLongBuffer returns to a buffer of the normal size after a long line. Because fill reads little at a time, the
// input that follows the line fits.
func (l *lineReader) dropLongBuffer() {
	if cap(l.buf) > longLineBytes {
		l.buf = append(make([]byte, 0, lineBufferBytes), l.buf[l.start:]...)
		l.start, l.seen = 0, 0
	}
}

// skipLongLine skips the rest of a line that is too long.
func (l *lineReader) skipLongLine() error {
	for skipped := len(l.buf); ; {
		l.buf, l.start, l.seen = l.buf[:0], 0, 0
		if l.err != nil {
			if l.err == io.EOF {
				return errLineTooLong
			}
			return l.err
		}
		l.begun = true
		l.before()
		var n int
		n, l.err = l.r.Read(l.buf[:min(cap(l.buf), lineBufferBytes)])
		l.buf = l.buf[:n]
		if i := bytes.IndexByte(l.buf, '\n'); i >= 0 {
			l.start, l.seen = i+1, i+1
			return errLineTooLong
		}
		if skipped += n; skipped > l.skip {
			return errEndless
		}
	}
}

// discard reads and drops input until the limit or an error.
func (l *lineReader) discard(limit int) {
	if cap(l.buf) == 0 {
		l.buf = make([]byte, 0, lineBufferBytes)
	}
	for read := 0; l.err == nil && read < limit; {
		var n int
		n, l.err = l.r.Read(l.buf[:cap(l.buf)])
		read += n
	}
}
