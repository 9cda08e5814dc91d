package demo

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
)

// keptLines is how many of the last lines of who is not shown are kept.
const keptLines = 10

// board shows what is said, a line each, and keeps it for who waits for a line.
type board struct {
	out io.Writer

	mu    sync.Mutex // guards what follows
	lines []string
	notes map[string][]string // what is not shown, by who said it: the last lines
	more  chan struct{}       // closed with the next line
	err   error               // of the first line that could not be written
}

func newBoard(out io.Writer) *board {
	return &board{out: out, notes: map[string][]string{}, more: make(chan struct{})}
}

// say shows a line.
func (b *board) say(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, err := fmt.Fprintln(b.out, line); b.err == nil {
		b.err = err
	}
	b.keep(line)
}

// mutter keeps a line without showing it.
func (b *board) mutter(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keep(line)
}

// keep keeps a line; b.mu is held.
func (b *board) keep(line string) {
	b.lines = append(b.lines, line)
	close(b.more)
	b.more = make(chan struct{})
}

// heard waits until a line has all these parts, and gives the first that has.
func (b *board) heard(ctx context.Context, parts ...string) (string, error) {
	for {
		b.mu.Lock()
		lines, more := b.lines, b.more
		b.mu.Unlock()
		for _, line := range lines {
			if hasAll(line, parts) {
				return line, nil
			}
		}
		select {
		case <-more:
		case <-ctx.Done():
			return "", fmt.Errorf("waiting for %q: %w", parts, context.Cause(ctx))
		}
	}
}

func hasAll(line string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(line, part) {
			return false
		}
	}
	return true
}

// note keeps a line of who is only asked when something is wrong.
func (b *board) note(who, line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := append(b.notes[who], line)
	b.notes[who] = all[max(0, len(all)-keptLines):]
}

func (b *board) noted(who string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.notes[who], "\n")
}

// failed is why a line could not be written.
func (b *board) failed() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}
