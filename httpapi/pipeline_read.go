package httpapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service/limits"
)

// read parses lines and adds them to the pipeline until the input ends.
func (p *pipeline) read() {
	limit := p.req.api.txnBodyLimit()
	in := &lineReader{r: p.req.r.Body, limit: limit, skip: limit + MaxPipelineSkipBytes - MaxPipelineLineBytes}
	memory := &lineMemory{pipeline: p}
	if p.whole != nil {
		in.r = p.whole // The reservation for the body covers its lines.
	} else {
		in.beforeLong = memory.reserveLongLine
	}
	in.before = func() {
		p.writes.Flush()
		if !in.begun {
			memory.releaseCredit() // The pipeline may now be idle for long.
		}
		p.deadline.set(in.number, in.begun)
	}
	for p.readLine(in, memory) {
	}
}

// reserveAndParse is like parseLine, but first reserves the memory for a line with many ops. An error ends the pipeline.
func (p *pipeline) reserveAndParse(l *inputLine, text string, memory *lineMemory) (w lineWrite, err error) {
	var decoded int
	p.req.computeIfLarge(len(text), func() {
		if decoded, err = checkJSONCounts(text); err != nil {
			l.id, l.refused = findID(text), problemOf(err)
		}
	})
	if err != nil {
		return w, nil
	}
	if err := memory.reserveLine(decoded); err != nil {
		return w, err
	}
	l.reserved += decoded
	p.req.parseIfLarge(len(text), jsonParseFactor, func() { w = p.req.parseLine(l, text) })
	return w, nil
}

// readLine adds the next line to the pipeline, and reports whether more may follow.
func (p *pipeline) readLine(in *lineReader, memory *lineMemory) bool {
	line, err := in.next()
	if err != nil && !errors.Is(err, errLineTooLong) {
		p.finishInput(err, in)
		return false
	}
	afterPause := p.req.afterPause || p.req.api.justResumed()
	in.dropLongBuffer()
	if err == nil && len(bytes.TrimLeft(line, " \t\r")) == 0 {
		memory.trim()
		return true
	}
	l, size := inputLine{number: in.number}, len(line)
	if p.whole == nil {
		if err := memory.reserveLine(size); err != nil {
			p.finishAt(err, in)
			return false
		}
		l.reserved = size
	}
	p.req.claim.Count(1, l.reserved)
	var w lineWrite
	switch text, ok := p.lineJSON(line, in.number); {
	case err != nil:
		l.refused = tooLargeProblem("the line has more than "+strconv.Itoa(in.limit)+" bytes", in.limit, -1)
	case !ok:
		p.finishAt(gapProblem(in.number), in)
		return false
	default:
		if w, err = p.reserveAndParse(&l, string(text), memory); err != nil {
			p.finishAt(err, in)
			return false
		}
	}
	if afterPause && w.key != "" {
		p.finishAt(pausedProblem(), in)
		return false
	}
	memory.trim()
	if !p.writes.Add(l, size, w.key, w.ops) {
		in.discard(MaxDrainBytes)
		return false
	}
	if l.cut {
		p.finishAt(cutLineProblem(in.number), in)
	}
	return !l.cut
}

// lineJSON returns the JSON of a line. For checked lines, it reports whether the line is intact.
func (p *pipeline) lineJSON(line []byte, number uint64) ([]byte, bool) {
	if p.checked {
		return verifyCheckedLine(line, number)
	}
	return line, true
}

// finishInput closes the pipeline after the read error err, which may be io.EOF.
func (p *pipeline) finishInput(err error, in *lineReader) {
	if isFull(err) {
		in.err = nil // The input itself is intact, and is discarded.
		p.finishAt(err, in)
		return
	}
	end := p.inputEnd(err, in)
	if errors.Is(err, errEndless) {
		p.finishAt(end, in)
		return
	}
	p.writes.Close(end)
}

// finishAt closes the pipeline while the client may still be sending. It discards input briefly, so that the client
// receives the reason.
func (p *pipeline) finishAt(end error, in *lineReader) {
	p.writes.Close(end)
	p.deadline.final(time.Now().Add(drainTime))
	in.discard(MaxDrainBytes)
}

// cutLineProblem returns the problem that ends a pipeline after a line that stops in the middle of a JSON value. The following
// lines are probably the rest of that value, and one op of a multi-line transaction must not be applied on its own.
func cutLineProblem(number uint64) *problem {
	p := badArguments("line " + strconv.FormatUint(number, 10) + " ends in the middle of a JSON value: write each op or transaction on one line, as jq -c . does")
	p.Reason = wire.Cut
	return p
}

// inputEnd converts a read error to the reason for the end of the pipeline. It returns nil for io.EOF.
func (p *pipeline) inputEnd(err error, in *lineReader) error {
	req := p.req
	switch {
	case err == io.EOF:
		return nil
	case errors.Is(err, errEndless):
		return tooLargeProblem("line "+strconv.FormatUint(in.number, 10)+" is too long to be skipped", in.limit, -1)
	case errors.Is(err, os.ErrDeadlineExceeded) && in.begun:
		return badArguments("the rest of line " + strconv.FormatUint(in.number, 10) + " did not arrive within " + req.api.cfg.BodyTimeout.String())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return badArguments("no line arrived within " + req.api.cfg.PipelineIdle.String())
	default:
		return newProblem(wire.BadArguments, "the request was interrupted: "+err.Error())
	}
}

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

// readDeadline manages the read deadline of a pipeline: BodyTimeout for the rest of a line, and PipelineIdle between
// lines.
type readDeadline struct {
	req *request
	off bool // whether the whole body has already been read

	mu    sync.Mutex // guards the fields below
	line  uint64     // the number of the incomplete line being read, or 0
	since time.Time  // when the wait for the rest of that line began
	fixed time.Time  // the final deadline, once it is set
}

// set must be called before each Read. begun reports whether part of the line has arrived.
func (d *readDeadline) set(line uint64, begun bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	switch {
	case d.off, !d.fixed.IsZero():
	case !begun:
		d.line = 0
		d.req.setReadDeadline(now.Add(d.req.api.cfg.PipelineIdle))
	case line != d.line:
		d.line, d.since = line, now
		fallthrough
	default:
		d.req.setReadDeadline(d.since.Add(d.req.api.cfg.BodyTimeout))
	}
}

// lift clears the deadline while the reader is blocked elsewhere. Over HTTP/2, it would end the body even without a
// Read.
func (d *readDeadline) lift() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.line = 0
	if !d.off && d.fixed.IsZero() {
		d.req.setReadDeadline(time.Time{})
	}
}

// final sets a deadline that can no longer be extended. The reader may be blocked in a Read.
func (d *readDeadline) final(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.off && (d.fixed.IsZero() || t.Before(d.fixed)) {
		d.fixed = t
		d.req.setReadDeadline(t)
	}
}

// pipelineCreditBytes is the least that a pipeline reserves at a time, so that most lines take no lock.
const pipelineCreditBytes = 64 << 10

// lineMemory reserves limits.Bytes for the lines of a pipeline, from when they are read until their responses have been
// written. If the pool is full, the pipeline stops reading, which slows its client down. Only the reader uses it.
type lineMemory struct {
	*pipeline
	credit int // bytes that are reserved but belong to no line yet
}

// reserveLongLine reserves enough for the longest line. Reserving it piece by piece would let many pipelines each hold a
// part of the pool while they all wait for more.
func (m *lineMemory) reserveLongLine() error { return m.raiseCredit(m.req.api.txnBodyLimit()) }

// reserveLine assigns n bytes to a line. The writer releases them.
func (m *lineMemory) reserveLine(n int) error {
	if n > m.credit {
		if err := m.raiseCredit(max(n, pipelineCreditBytes)); err != nil {
			return err
		}
	}
	m.credit -= n
	return nil
}

// trim releases what a long line has not needed.
func (m *lineMemory) trim() {
	if m.credit > pipelineCreditBytes {
		m.releaseCredit()
	}
}

func (m *lineMemory) releaseCredit() {
	if m.credit > 0 {
		m.req.claim.Release(limits.Bytes, int64(m.credit))
		m.credit = 0
	}
}

func (m *lineMemory) raiseCredit(to int) error {
	req, n := m.req, int64(to-m.credit)
	if !req.claim.TryAcquire(limits.Bytes, n) {
		m.writes.Flush() // The pipeline's own lines may be what it is waiting for.
		m.deadline.lift()
		ctx, cancel := context.WithTimeout(m.halted, req.api.settings.WriteWait)
		defer cancel()
		if err := req.claim.Block(ctx, limits.Bytes, n); err != nil {
			return err
		}
	}
	m.credit = to
	return nil
}
