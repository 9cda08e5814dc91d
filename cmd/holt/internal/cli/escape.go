package cli

import (
	"bufio"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// EscapingControls calls run. If standard output is a terminal, it meanwhile shows escapes such as \u202e in place of the
// characters that JSON leaves raw although a terminal acts on them: the C1 controls, which can begin a command as ESC does, and
// those that change the direction of text. Files, pipes and child processes are not affected, and JSON keeps its meaning.
func (con *Console) EscapingControls(run func() error) error {
	if !isTerminal(con.under) {
		return run()
	}
	plain := &Console{Out: con.Out}
	escaper := &controlEscaper{to: plain.Unbuffered()}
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

// EscapeControls returns w, or for a terminal a writer that escapes as EscapingControls does. Each write must be whole text.
func EscapeControls(w io.Writer) io.Writer {
	if q, ok := w.(*messageQueue); isTerminal(w) || ok && isTerminal(q.file) {
		return &controlEscaper{to: w}
	}
	return w
}

// EscapeSaved is like EscapeControls for the writer that Save provides for a file, which may be a terminal such as /dev/tty.
func (con *Console) EscapeSaved(file string, w io.Writer) io.Writer {
	if con.SavesToTerminal(file) {
		return &controlEscaper{to: w}
	}
	return w
}

// controlEscaper replaces the C1 and bidirectional controls with escapes, and passes all other bytes on.
type controlEscaper struct {
	to      io.Writer
	partial []byte // the beginning of a character that the next write completes
}

func (e *controlEscaper) Write(p []byte) (int, error) {
	e.partial = append(e.partial, p...)
	escaped := make([]byte, 0, len(e.partial))
	for utf8.FullRune(e.partial) {
		r, size := utf8.DecodeRune(e.partial)
		if r >= utf8.RuneSelf && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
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
