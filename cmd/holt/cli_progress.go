package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// progressEvery is how often a progress is written anew, at most.
const progressEvery = 200 * time.Millisecond

// progress is a line on a terminal that says how many bytes have come or gone so far. Where it is nil there is none.
type progress struct {
	w    io.Writer
	verb string

	mu    sync.Mutex // guards what follows: a body is read on a goroutine of the transport
	bytes int64
	total int64 // 0: not known
	began time.Time
	shown time.Time // zero: not yet, or not any more
	ended bool
}

// progress is that of a verb; nil where standard error is no terminal, or the result comes to one as well.
func (con *console) progress(verb string, resultToOut bool) *progress {
	if !con.terminal || con.json || resultToOut && isTerminal(con.under) {
		return nil
	}
	return &progress{w: con.err, verb: verb, began: time.Now()}
}

// through counts what is read of r, from the beginning: it may be another try.
func (p *progress) through(r io.ReadCloser) io.ReadCloser {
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

// Write counts b.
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

// clearLine goes to the beginning of a terminal's line and empties it.
const clearLine = "\r\x1b[K"

func (p *progress) line(now time.Time) string {
	line := fmt.Sprintf("holt %s: %s", p.verb, size(uint64(p.bytes)))
	if p.total > 0 {
		line += fmt.Sprintf(" of %s (%d %%)", size(uint64(p.total)), p.bytes*100/p.total)
	}
	if took := now.Sub(p.began); took >= time.Second {
		line += fmt.Sprintf(", %s/s", size(uint64(float64(p.bytes)/took.Seconds())))
	}
	return line
}

// end takes the line away, before something else is said.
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

// isTerminal says whether people are at the other end of a stream: they read what is written as it comes, or type what is read.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
