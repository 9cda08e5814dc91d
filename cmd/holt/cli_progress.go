package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// progressEvery is the minimum interval between updates of the progress line.
const progressEvery = 200 * time.Millisecond

// progress is a line on the terminal that shows how many bytes have been transferred. A nil *progress shows nothing.
type progress struct {
	w          io.Writer
	subcommand string

	mu    sync.Mutex // guards the fields below, because the HTTP transport reads bodies on its own goroutine
	bytes int64
	total int64 // 0 if unknown
	began time.Time
	shown time.Time // time of the last update; zero before the first
	ended bool
}

// progress returns the progress line for a subcommand. It returns nil with --json, if standard error is not a terminal,
// or if the result is also being written to a terminal.
func (con *console) progress(subcommand string, resultToOut bool) *progress {
	if !con.terminal || con.json || resultToOut && isTerminal(con.under) {
		return nil
	}
	return &progress{w: con.err, subcommand: subcommand, began: time.Now()}
}

// track returns a reader that counts the bytes read from r. It resets the count, since this may be a retry.
func (p *progress) track(r io.ReadCloser) io.ReadCloser {
	if p == nil {
		return r
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes, p.total = 0, 0
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			p.total = info.Size()
		}
	}
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(r, p), r}
}

// Write adds len(b) to the count.
func (p *progress) Write(b []byte) (int, error) {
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

// step replaces the line with a description of the current step.
func (p *progress) step(text string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.shown = time.Now()
		fmt.Fprintf(p.w, "%sholt %s: %s", clearLine, p.subcommand, oneLine(text))
	}
}

// clearLine moves the cursor to the start of the line and erases the line.
const clearLine = "\r\x1b[K"

func (p *progress) line(now time.Time) string {
	line := fmt.Sprintf("holt %s: %s", p.subcommand, size(uint64(p.bytes)))
	if p.total > 0 {
		line += fmt.Sprintf(" of %s (%d %%)", size(uint64(p.total)), p.bytes*100/p.total)
	}
	if took := now.Sub(p.began); took >= time.Second {
		line += fmt.Sprintf(", %s/s", size(uint64(float64(p.bytes)/took.Seconds())))
	}
	return line
}

// end erases the progress line. Call it before printing anything else.
func (p *progress) end() {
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

// isTerminal reports whether stream is a character device, which is taken to mean a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
