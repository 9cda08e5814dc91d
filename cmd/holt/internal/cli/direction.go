package cli

import (
	"bufio"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// EscapingDirection calls run. If standard output is a terminal, it meanwhile shows escapes such as \u202e in place of the
// characters that change the direction of text. A name may contain those, and would then reorder the rest of its line.
// Files, pipes and child processes are not affected, and JSON keeps its meaning.
func (con *Console) EscapingDirection(run func() error) error {
	if !isTerminal(con.under) {
		return run()
	}
	plain := &Console{Out: con.Out}
	escaper := &directionEscaper{to: plain.Unbuffered()}
	con.Out = bufio.NewWriterSize(escaper, pipeBytes)
	err := run()
	flushErr := con.Flush()
	if err == nil {
		err = flushErr
	}
	con.Out = plain.Out
	_, writeErr := con.Out.Write(escaper.partial)
	if err == nil {
		err = writeErr
	}
	return err
}

// directionEscaper replaces the bidirectional controls with escapes, and passes all other bytes on.
type directionEscaper struct {
	to      io.Writer
	partial []byte // the beginning of a character that the next write completes
}

func (e *directionEscaper) Write(p []byte) (int, error) {
	e.partial = append(e.partial, p...)
	escaped := make([]byte, 0, len(e.partial))
	for utf8.FullRune(e.partial) {
		r, size := utf8.DecodeRune(e.partial)
		if unicode.Is(unicode.Bidi_Control, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = append(escaped, e.partial[:size]...)
		}
		e.partial = e.partial[size:]
	}
	if _, err := e.to.Write(escaped); err != nil {
		return 0, err
	}
	return len(p), nil
}
