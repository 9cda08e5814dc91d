// Package prompt reads lines from a terminal, with a persistent history and tab completion.
package prompt

import (
	"context"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"holt/cmd/holt/internal/complete"
)

// Prompt is an interactive line editor.
type Prompt struct {
	in       *os.File
	terminal *term.Terminal
	afterTab bool // the previous key was Tab, so another Tab lists the candidates

	// candidates returns the completions of the last word of a line.
	candidates func(line string) []string
}

// Usable reports whether in is a terminal.
func Usable(in *os.File) bool { return term.IsTerminal(int(in.Fd())) }

// New returns a Prompt that reads from the terminal in. history is the path of the history file. If the file cannot be
// used, the history is kept only in memory.
func New(in, out *os.File, prompt, history string, candidates func(line string) []string) *Prompt {
	p := newPrompt(in, out, prompt, history, candidates)
	p.in = in
	return p
}

func newPrompt(in io.Reader, out io.Writer, prompt, history string, candidates func(line string) []string) *Prompt {
	p := &Prompt{candidates: candidates}
	p.terminal = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{interruptFilter{in}, out}, prompt)
	p.terminal.History = openHistory(history, out)
	p.terminal.AutoCompleteCallback = p.complete
	return p
}

// Read returns the next line, or io.EOF at the end of the input. The terminal is in raw mode during the call.
func (p *Prompt) Read(ctx context.Context) (string, error) {
	was, err := term.MakeRaw(int(p.in.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { _ = term.Restore(int(p.in.Fd()), was) }()
	if width, height, err := term.GetSize(int(p.in.Fd())); err == nil && width > 0 {
		_ = p.terminal.SetSize(width, height) // so that long lines wrap at the right column
	}
	type read struct {
		line string
		err  error
	}
	done := make(chan read, 1)
	go func() {
		line, err := p.terminal.ReadLine()
		done <- read{line, err}
	}()
	select {
	case r := <-done:
		if r.err == term.ErrPasteIndicator {
			r.err = nil
		}
		return r.line, r.err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// interruptFilter makes Ctrl-C discard the current line. term.Terminal would treat it as the end of the input.
type interruptFilter struct{ in io.Reader }

// dropLine is Ctrl-E, Ctrl-U, Enter: move to the end of the line, erase the line and submit it.
const dropLine = "\x05\x15\r"

func (k interruptFilter) Read(b []byte) (int, error) {
	if len(b) < len(dropLine) {
		return k.in.Read(b)
	}
	n, err := k.in.Read(b[:len(b)/len(dropLine)])
	return copy(b, strings.ReplaceAll(string(b[:n]), "\x03", dropLine)), err
}

// complete handles Tab by completing the word before the cursor.
func (p *Prompt) complete(line string, pos int, key rune) (string, int, bool) {
	if key != '\t' {
		p.afterTab = false
		return "", 0, false
	}
	_, typed := complete.SplitBash(line[:pos])
	var words []string
	for _, word := range p.candidates(line[:pos]) {
		if quoted, ok := complete.ForBash(word, typed, typed); ok {
			words = append(words, quoted)
		}
	}
	word := commonPrefix(words)
	switch {
	case len(words) == 0:
		return line, pos, true
	case len(words) == 2 && words[1] == words[0]+"/":
		word = words[1]
	case len(words) == 1:
		word += " "
	case word == typed && p.afterTab:
		_, _ = io.WriteString(p.terminal, strings.Join(words, "  ")+"\n")
	}
	p.afterTab = true
	begun := line[:pos-len(typed)] + word
	return begun + line[pos:], len(begun), true
}

// commonPrefix returns the longest common prefix of words.
func commonPrefix(words []string) string {
	if len(words) == 0 {
		return ""
	}
	prefix := words[0]
	for _, word := range words {
		for !strings.HasPrefix(word, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return strings.ToValidUTF8(prefix, "")
}
