package document

import "unicode/utf8"

// output is a buffer that never grows beyond its limit, and only counts the text that does not fit. A member encodes a
// document on each of many CPUs at once, and escapes can make one six times as large as its data.
type output struct {
	text    []byte
	limit   int
	dropped int
	piece   []byte // the buffer of writeInPieces
}

// size returns the number of bytes that have been written. If it exceeds the limit, the text is incomplete.
func (o *output) size() int { return len(o.text) + o.dropped }

func (o *output) overflowed() bool { return o.dropped > 0 }

// grow makes room for n more bytes, as far as the limit allows.
func (o *output) grow(n int) {
	if cap(o.text) < o.limit {
		o.text = append(make([]byte, 0, min(max(2*cap(o.text), len(o.text)+n), o.limit)), o.text...)
	}
}

// accepts makes room for n bytes, or else counts them as dropped.
func (o *output) accepts(n int) bool {
	if n > cap(o.text)-len(o.text) {
		o.grow(n)
	}
	if len(o.text)+n > o.limit {
		o.dropped += n
	}
	return o.dropped == 0
}

func (o *output) write(s string) {
	if len(s) <= cap(o.text)-len(o.text) || o.accepts(len(s)) {
		o.text = append(o.text, s...)
	}
}

func (o *output) writeByte(c byte) {
	if len(o.text) < cap(o.text) || o.accepts(1) {
		o.text = append(o.text, c)
	}
}

// Write implements io.Writer, and never fails.
func (o *output) Write(b []byte) (int, error) {
	if o.accepts(len(b)) {
		o.text = append(o.text, b...)
	}
	return len(b), nil
}

// writeEnclosed writes s between two marks.
func (o *output) writeEnclosed(mark byte, s string) {
	if n := len(s) + 2; n <= cap(o.text)-len(o.text) || o.accepts(n) {
		o.text = append(o.text, mark)
		o.text = append(o.text, s...)
		o.text = append(o.text, mark)
	}
}

// result returns the text, or a *LimitError.
func (o *output) result() ([]byte, error) {
	if o.overflowed() {
		return nil, &LimitError{o.limit, "bytes"}
	}
	return o.text, nil
}

// pieceBytes is about the most text that is escaped at once.
const pieceBytes = 8 << 10

// writeInPieces writes a long text between double quotes, as appendQuoted would, without a copy of the whole result.
func (o *output) writeInPieces(text string, appendQuoted func([]byte, string) []byte) {
	o.write(`"`)
	for text != "" && !o.overflowed() {
		end := min(pieceBytes, len(text))
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end++
		}
		o.piece = appendQuoted(o.piece[:0], text[:end])
		_, _ = o.Write(o.piece[1 : len(o.piece)-1])
		text = text[end:]
	}
	o.write(`"`)
}
