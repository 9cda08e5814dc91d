package httpapi

import (
	"errors"
	"io"
	"os"
	"strconv"
	"time"

	"holt/httpapi/wire"
)

// read is the reader: it takes the lines as they come until there are no more.
func (p *pipeline) read() {
	in := &lineReader{r: p.req.r.Body, limit: MaxPipelineLineBytes, skip: MaxPipelineSkipBytes}
	if p.whole != nil {
		in.r = p.whole
	}
	in.before = func() {
		p.writes.Flush()
		p.deadline.set(in.number, in.begun)
	}
	for {
		line, err := in.next()
		if err == nil && blank(line) {
			continue
		}
		if err != nil && !errors.Is(err, errLineTooLong) {
			p.finishInput(err, in)
			return
		}
		l := inputLine{number: in.number}
		var w lineWrite
		switch text, ok := p.lineJSON(line, in.number); {
		case err != nil:
			l.refused = tooMany("the line has more than "+strconv.Itoa(MaxPipelineLineBytes)+" bytes", MaxPipelineLineBytes, -1)
		case !ok:
			p.finishAt(gap(in.number), in)
			return
		default:
			w = p.req.parseLine(&l, string(text))
		}
		if !p.writes.Add(l, len(line), w.key, w.ops) {
			in.discard(MaxDrainBytes)
			return
		}
		if l.cut {
			p.finishAt(cutLine(in.number), in)
			return
		}
	}
}

// lineJSON is what a line has besides its number and sum, where the lines have those; false if it is not the line that they say.
func (p *pipeline) lineJSON(line []byte, number uint64) ([]byte, bool) {
	if p.checked {
		return checked(line, number)
	}
	return line, true
}

// finishInput is finish behind the last line, with what ended the lines.
func (p *pipeline) finishInput(err error, in *lineReader) {
	end := p.inputEnd(err, in)
	if errors.Is(err, errEndless) {
		p.finishAt(end, in)
		return
	}
	p.writes.Close(end)
}

// finishAt is finish where the client may still be sending: what it sends is read for a moment, so that it hears of the end.
func (p *pipeline) finishAt(end error, in *lineReader) {
	p.writes.Close(end)
	p.deadline.final(time.Now().Add(drainTime))
	in.discard(MaxDrainBytes)
}

// cutLine is the end of a pipeline behind a line that ends in the middle of a JSON value. The lines behind it are likely the rest of that
// value: an op of a transaction that is written over several lines is a line of its own to look at.
func cutLine(number uint64) *problem {
	p := badArguments("line " + strconv.FormatUint(number, 10) + " ends in the middle of a JSON value: write each op or transaction on one line, as jq -c . does")
	p.Reason = wire.Cut
	return p
}

// inputEnd is why no more lines come, nil if that is their end.
func (p *pipeline) inputEnd(err error, in *lineReader) error {
	req := p.req
	switch {
	case err == io.EOF:
		return nil
	case errors.Is(err, errEndless):
		return tooMany("line "+strconv.FormatUint(in.number, 10)+" has no end", MaxPipelineLineBytes, -1)
	case errors.Is(err, os.ErrDeadlineExceeded) && in.begun:
		return badArguments("the rest of line " + strconv.FormatUint(in.number, 10) + " did not arrive within " + req.api.cfg.BodyTimeout.String())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return badArguments("no line came within " + req.api.cfg.PipelineIdle.String())
	default:
		return refuse(wire.BadArguments, "the request broke off: "+err.Error())
	}
}

// blank says whether a line has nothing in it.
func blank(line []byte) bool {
	for _, c := range line {
		if c != ' ' && c != '\t' && c != '\r' {
			return false
		}
	}
	return true
}
