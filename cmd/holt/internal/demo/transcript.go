package demo

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
)

// keptLines is the number of log lines that are retained for each member.
const keptLines = 10

// transcript prints the demo's output and records it, so that a step can wait for a particular line.
type transcript struct {
	out io.Writer

	mu    sync.Mutex // guards the fields below
	lines []string
	logs  map[string][]string // recent log lines by process name; not printed
	added chan struct{}       // closed and replaced when a line is added
	err   error               // the first write error
}

func newTranscript(out io.Writer) *transcript {
	return &transcript{out: out, logs: map[string][]string{}, added: make(chan struct{})}
}

// print prints and records a line.
func (b *transcript) print(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, err := fmt.Fprintln(b.out, line); b.err == nil {
		b.err = err
	}
	b.appendLocked(line)
}

// record records a line without printing it.
func (b *transcript) record(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.appendLocked(line)
}

// appendLocked adds a line and wakes the waiters. The caller must hold b.mu.
func (b *transcript) appendLocked(line string) {
	b.lines = append(b.lines, line)
	close(b.added)
	b.added = make(chan struct{})
}

// waitFor waits for a line that contains all the parts, and returns the first such line.
func (b *transcript) waitFor(ctx context.Context, parts ...string) (string, error) {
	for {
		b.mu.Lock()
		lines, more := b.lines, b.added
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

// addLog retains a process's log line for use in error messages.
func (b *transcript) addLog(name, line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := append(b.logs[name], line)
	b.logs[name] = all[max(0, len(all)-keptLines):]
}

func (b *transcript) logOf(name string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.logs[name], "\n")
}

// writeErr returns the first error from printing a line.
func (b *transcript) writeErr() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}
