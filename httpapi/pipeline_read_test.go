package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"holt/tests/tier"
)

// linesOf returns the numbered lines and errors from a lineReader with small limits.
func linesOf(r io.Reader) (out []string) {
	in := &lineReader{r: r, limit: 8, skip: 16, before: func() {}}
	for {
		line, err := in.next()
		switch {
		case err == nil:
			out = append(out, fmt.Sprintf("%d %s", in.number, line))
		case errors.Is(err, errLineTooLong):
			out = append(out, fmt.Sprintf("%d too long", in.number))
		default:
			return append(out, fmt.Sprintf("%d %v", in.number, err))
		}
	}
}

// lineReader numbers the lines, and reports and skips those that are too long. It fails if a line is even longer than
// the most that it may skip. A partial line before a read error is dropped.
func TestLineReader(t *testing.T) {
	tier.Race(t)
	for _, tt := range []struct{ text, want string }{
		{"", "1 EOF"},
		{"\n", "1 ;2 EOF"},
		{"a", "1 a;2 EOF"},
		{"a\n", "1 a;2 EOF"},
		{"a\r\n\n b", "1 a\r;2 ; 3  b;4 EOF"},
		{"12345678\n", "1 12345678;2 EOF"},
		{"12345678", "1 12345678;2 EOF"},
		{"123456789\nb\n", "1 too long;2 b;3 EOF"},
		{"123456789", "1 too long;2 EOF"},
		{strings.Repeat("x", 16) + "\nb", "1 too long;2 b;3 EOF"},
		{strings.Repeat("x", 40), "1 line exceeds the skip limit"},
	} {
		want := strings.ReplaceAll(tt.want, "; ", ";")
		if got := strings.Join(linesOf(iotest.OneByteReader(strings.NewReader(tt.text))), ";"); got != want {
			t.Errorf("%q reads as %q, want %q", tt.text, got, want)
		}
	}
	if got := strings.Join(linesOf(strings.NewReader("123456789\nb")), ";"); got != "1 too long;2 b;3 EOF" {
		t.Errorf("a long line that arrives at once reads as %q, want it to be skipped", got)
	}
	broken := io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if got := strings.Join(linesOf(broken), ";"); got != "1 a;2 unexpected EOF" {
		t.Errorf("a partial line before an error reads as %q, want line 1 and then the error", got)
	}
}

// The lines do not depend on how the input is split into reads, and the buffer stays bounded.
func TestLineReaderInPieces(t *testing.T) {
	tier.Race(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var text bytes.Buffer
		var want []string
		for i := range 40 {
			n := rnd.IntN(200)
			if rnd.IntN(10) == 0 {
				n = rnd.IntN(3 * lineBufferBytes)
			}
			line := strings.Repeat(string(rune('a'+i%26)), n)
			want = append(want, line)
			text.WriteString(line + "\n")
		}
		pieces := &piecewise{text.Bytes(), rnd}
		in := &lineReader{r: pieces, limit: 3 * lineBufferBytes, skip: 1, before: func() {}}
		for i := range want {
			if line, err := in.next(); err != nil || string(line) != want[i] {
				t.Fatalf("next() for line %d = %d bytes, %v, want the %d bytes that were written", i+1, len(line), err, len(want[i]))
			}
		}
		if _, err := in.next(); err != io.EOF {
			t.Fatalf("after the last line, next() = %v, want EOF", err)
		}
		if cap(in.buf) > in.limit+lineBufferBytes {
			t.Errorf("the buffer has %d bytes, want at most %d", cap(in.buf), in.limit+lineBufferBytes)
		}
	}
}

// piecewise reads in pieces of random length.
type piecewise struct {
	rest []byte
	rnd  *rand.Rand
}

func (p *piecewise) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(b, p.rest[:1+p.rnd.IntN(len(p.rest))])
	p.rest = p.rest[n:]
	return n, nil
}
