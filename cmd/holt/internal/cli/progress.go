package cli

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progressEvery is the minimum interval between updates of the progress line.
const progressEvery = 200 * time.Millisecond

// Progress is a line on the terminal that shows how many bytes have been transferred. A nil *progress shows nothing.
type Progress struct {
	w          io.Writer
	subcommand string

	mu    sync.Mutex // guards the fields below, because the HTTP transport reads bodies on its own goroutine
	bytes int64
	total int64 // 0 if unknown
	began time.Time
	shown time.Time // time of the last update; zero before the first
	ended bool
}

// Progress returns the progress line for a subcommand. It returns nil with --json, if standard error is not a terminal,
// or if the result is also being written to a terminal.
func (con *Console) Progress(subcommand string, resultToOut bool) *Progress {
	if !con.Terminal || con.json || resultToOut && isTerminal(con.under) {
		return nil
	}
	return &Progress{w: con.Err, subcommand: subcommand, began: time.Now()}
}

// Track returns a reader that counts the bytes read from r. It resets the count, since this may be a retry.
func (p *Progress) Track(r io.ReadCloser) io.ReadCloser {
	if p == nil {
		return r
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes, p.total = 0, 0
	if f, ok := r.(regularInput); ok {
		if info, err := f.file.Stat(); err == nil {
			p.total = info.Size()
		}
	}
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(r, p), r}
}

// Write adds len(b) to the count.
func (p *Progress) Write(b []byte) (int, error) {
	if p == nil {
		return len(b), nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += int64(len(b))
	if now := time.Now(); !p.ended && now.Sub(p.shown) >= progressEvery {
		p.shown = now
		fmt.Fprint(p.w, clearLine, p.line(now))
	}
	return len(b), nil
}

// Step replaces the line with a description of the current step.
func (p *Progress) Step(text string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.shown = time.Now()
		fmt.Fprintf(p.w, "%sholt %s: %s", clearLine, p.subcommand, OneLine(text))
	}
}

// clearLine moves the cursor to the start of the line and erases the line.
const clearLine = "\r\x1b[K"

func (p *Progress) line(now time.Time) string {
	line := fmt.Sprintf("holt %s: %s", p.subcommand, FormatSize(uint64(p.bytes)))
	if p.total > 0 {
		line += fmt.Sprintf(" of %s (%d %%)", FormatSize(uint64(p.total)), p.bytes*100/p.total)
	}
	if took := now.Sub(p.began); took >= time.Second {
		line += fmt.Sprintf(", %s/s", FormatSize(uint64(float64(p.bytes)/took.Seconds())))
	}
	return line
}

// End erases the progress line. Call it before printing anything else.
func (p *Progress) End() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended && !p.shown.IsZero() {
		fmt.Fprint(p.w, clearLine)
	}
	p.ended = true
}
