package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
)

const (
	// MaxQueuedBytes bounds the lines that wait for the destination. Further lines are dropped. The line of the largest
	// transaction fits.
	MaxQueuedBytes = 16 << 20
	// flushInterval is the minimum time between two writes, so that a busy member does not make a system call per line.
	flushInterval = 10 * time.Millisecond
	// retryInterval is the pause after a write has failed.
	retryInterval = time.Second
	// closeWait bounds the time for which Close waits for the destination.
	closeWait = 2 * time.Second
	// maxReusedBytes is the capacity above which a buffer is released after use.
	maxReusedBytes = 1 << 20
)

// Config configures a Log.
type Config struct {
	// Destination receives whole lines, and may be slow. Log.Close closes it.
	Destination io.WriteCloser
	// Member is the name of this member.
	Member string
	// Logger receives a warning when lines begin to be dropped.
	Logger *slog.Logger
}

// Log queues records and writes them in the background. It is safe for concurrent use.
type Log struct {
	cfg              Config
	written, dropped atomic.Uint64

	mu         sync.Mutex // guards queued, overflowed and closed
	queued     []byte     // whole lines
	overflowed uint64     // lines that did not fit after those in queued
	closed     bool

	wake    chan struct{} // signals that there is work for run
	closing chan struct{} // closed by Close
	done    chan struct{} // closed when run has returned

	// Only run uses the fields below.
	spare      []byte
	unreported uint64 // dropped lines that no line in the destination reports yet
	torn       bool   // whether the destination ends in the middle of a line
}

// New starts a Log, which must be closed.
func New(cfg Config) *Log {
	l := &Log{cfg: cfg, wake: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{})}
	go l.run()
	return l
}

// Written returns the number of records that the destination has accepted.
func (l *Log) Written() uint64 { return l.written.Load() }

// Dropped returns the number of records that were lost.
func (l *Log) Dropped() uint64 { return l.dropped.Load() }

// Record queues a record, or drops it if the queue is full or the log is closed. It never waits for the destination.
func (l *Log) Record(r Record) {
	line := l.encode(&r)
	l.mu.Lock()
	// After one line has overflowed, shorter ones are dropped too, so that the gap is in one place.
	if l.closed || l.overflowed > 0 || len(l.queued)+len(line) > MaxQueuedBytes {
		l.overflowed++
		l.dropped.Add(1)
	} else {
		l.queued = append(l.queued, line...)
	}
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Log) encode(r *Record) []byte {
	r.Time, r.Member = time.Now().UTC(), l.cfg.Member
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false) // A path must be searchable as it was written.
	enc.Encode(r)            // A Record can always be encoded.
	return line.Bytes()
}

// Close writes the queued lines and closes the destination. If the destination is stuck, Close gives up after closeWait
// and leaves the writing goroutine behind, since a blocked write cannot be interrupted. It must be called only once.
func (l *Log) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	close(l.closing)
	select {
	case <-l.done:
	case <-time.After(closeWait):
		l.cfg.Logger.Warn("the last lines of the audit log are lost, because its destination is not accepting them", "waited", closeWait.String())
	}
}

func (l *Log) run() {
	defer close(l.done)
	status := background.Track(l.cfg.Logger, background.Task{
		Name: "audit_log", Problem: "delaying or dropping lines of the audit log",
		Action: "free space for the destination in HOLT_AUDIT_LOG, or repair the program that reads it",
	})
	for closing := false; !closing; {
		if l.unreported == 0 {
			select {
			case <-l.wake:
			case <-l.closing:
			}
		}
		status.Do(l.flush)
		pause := flushInterval
		if l.unreported > 0 { // The write has failed.
			pause = retryInterval
		}
		select {
		case <-time.After(pause):
		case <-l.closing:
			closing = true
		}
	}
	status.Report(l.flush())
	if err := l.cfg.Destination.Close(); err != nil {
		l.cfg.Logger.Warn("failed to close the audit log", "error", err)
	}
}

// flush writes the queued lines, and reports the gaps before and after them. It fails if any line was dropped.
func (l *Log) flush() error {
	l.mu.Lock()
	lines, overflowed := l.queued, l.overflowed
	l.queued, l.overflowed = l.spare[:0], 0
	l.mu.Unlock()

	accepted, err := 0, l.reportGap()
	if err == nil {
		accepted, err = l.write(lines)
	}
	lost := countLines(lines[accepted:])
	l.written.Add(countLines(lines[:accepted]))
	l.dropped.Add(lost)
	l.unreported += lost + overflowed
	if err == nil {
		err = l.reportGap()
	}
	if err == nil && overflowed > 0 {
		err = errors.New("the destination is too slow")
	}

	l.spare = lines
	if cap(lines) > maxReusedBytes {
		l.spare = nil
	}
	return err
}

// reportGap writes a line with the number of dropped lines, if there are any.
func (l *Log) reportGap() error {
	if l.unreported == 0 {
		return nil
	}
	_, err := l.write(l.encode(&Record{Op: "gap", Result: "dropped", Dropped: l.unreported}))
	if err == nil {
		l.unreported = 0
	}
	return err
}

// write sends lines to the destination. If an earlier write ended within a line, it terminates that line first.
func (l *Log) write(lines []byte) (int, error) {
	if len(lines) == 0 {
		return 0, nil
	}
	if l.torn {
		if _, err := l.cfg.Destination.Write([]byte{'\n'}); err != nil {
			return 0, err
		}
	}
	n, err := l.cfg.Destination.Write(lines)
	l.torn = n > 0 && lines[n-1] != '\n'
	return n, err
}

func countLines(b []byte) uint64 { return uint64(bytes.Count(b, []byte{'\n'})) }
