package prompt

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"holt/internal/base/filename"
	"holt/internal/base/textfile"
)

const (
	// keptLines is the number of lines that remain when the history file is trimmed.
	keptLines = 1000
	// maxHistoryBytes limits the history file. A larger file is probably another one, so it is left alone.
	maxHistoryBytes = 16 << 20
)

// history implements term.History and saves the lines in a file.
type history struct {
	file  string // "" keeps the history only in memory
	lines []string
}

// openHistory loads a history file. If that is too large, it says so on out.
func openHistory(file string, out io.Writer) *history {
	h := &history{file: file}
	if rest, ok := strings.CutPrefix(file, "~/"); ok {
		home, err := os.UserHomeDir()
		if err != nil {
			return &history{}
		}
		h.file = filename.Join(home, rest)
	}
	text, err := textfile.Read(h.file, maxHistoryBytes)
	if errors.As(err, new(*fs.PathError)) {
		return h // the file may not exist yet
	}
	if err != nil {
		fmt.Fprintf(out, "holt shell: the history is not saved, because %v\n", err)
		return &history{}
	}
	h.lines = strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if len(h.lines) > 2*keptLines { // Add only appends, so the file is trimmed here
		h.lines = h.lines[len(h.lines)-keptLines:]
		_ = os.WriteFile(h.file, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600)
	}
	return h
}

// Len returns the number of lines.
func (h *history) Len() int { return len(h.lines) }

// At returns a line. Index 0 is the most recent.
func (h *history) At(i int) string { return h.lines[len(h.lines)-1-i] }

// Add appends a line, unless it repeats the previous line or starts with a space. If the file is not writable, the line
// is kept only in memory.
func (h *history) Add(line string) {
	if line == "" || line[0] == ' ' || len(h.lines) > 0 && h.At(0) == line {
		return
	}
	h.lines = append(h.lines, line)
	if h.file == "" {
		return
	}
	f, err := os.OpenFile(h.file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	fmt.Fprintln(f, line)
}
