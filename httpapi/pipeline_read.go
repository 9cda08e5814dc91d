package httpapi

import (
	"errors"
	"io"
	"os"
	"strconv"
	"time"

	"holt/httpapi/wire"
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
	p.req.computeIfLarge(len(text), func() { w = p.req.parseLine(l, text) })
	return w, nil
}

// readLine adds the next line to the pipeline, and reports whether more may follow.
func (p *pipeline) readLine(in *lineReader, memory *lineMemory) bool {
	line, err := in.next()
	if err != nil && !errors.Is(err, errLineTooLong) {
		p.finishInput(err, in)
		return false
	}
	in.dropLongBuffer()
	if err == nil && blank(line) {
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

// blank reports whether a line contains only whitespace.
func blank(line []byte) bool {
	for _, c := range line {
		if c != ' ' && c != '\t' && c != '\r' {
			return false
		}
	}
	return true
}
