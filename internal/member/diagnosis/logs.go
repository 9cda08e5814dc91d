package diagnosis

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
)

const (
	// maxLogLines and maxLogLineBytes limit a RecentLog. A line may have a stack.
	maxLogLines     = 2000
	maxLogLineBytes = 16 << 10
	// maxLogBytes limits all lines together.
	maxLogBytes = 1 << 20
)

// RecentLog keeps the latest lines of a member's log in memory, for a bundle. It is safe for concurrent use.
type RecentLog struct {
	mu    sync.Mutex // guards the fields below
	lines [][]byte   // oldest first
	bytes int
}

// Handler returns a handler that keeps the records of level info and above, whatever the level of the member's own log. It
// omits those with the message skip.
func (l *RecentLog) Handler(skip string) slog.Handler {
	return skippingHandler{slog.NewTextHandler(l, nil), skip}
}

// Write adds one line, and drops the oldest ones if the log is full.
func (l *RecentLog) Write(line []byte) (int, error) {
	kept := bytes.Clone(line[:min(len(line), maxLogLineBytes)])
	if len(kept) < len(line) {
		kept = append(kept, "...\n"...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines, l.bytes = append(l.lines, kept), l.bytes+len(kept)
	for len(l.lines) > maxLogLines || l.bytes > maxLogBytes {
		l.bytes -= len(l.lines[0])
		l.lines[0], l.lines = nil, l.lines[1:]
	}
	return len(line), nil
}

// Bytes returns the lines.
func (l *RecentLog) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Join(l.lines, nil)
}

type skippingHandler struct {
	slog.Handler
	skip string
}

func (h skippingHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == h.skip {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h skippingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return skippingHandler{h.Handler.WithAttrs(attrs), h.skip}
}

func (h skippingHandler) WithGroup(name string) slog.Handler {
	return skippingHandler{h.Handler.WithGroup(name), h.skip}
}
