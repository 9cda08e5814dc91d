package member

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holt/httpapi"
	"holt/internal/base/background"
	"holt/internal/member/diagnosis"
)

const (
	// maxQueuedLogBytes bounds the lines that wait for standard error. Further lines are dropped.
	maxQueuedLogBytes = 4 << 20
	// logChunkBytes is the most that a pipe on Linux accepts without mixing in another writer's data, such as the audit log.
	logChunkBytes = 4096
	// logFlushTime limits how long an exiting member waits for standard error.
	logFlushTime = time.Second
)

// memberLog is a member's log. Consensus and session expiry write to it, so logging only adds to a queue, and never waits
// for the destination.
type memberLog struct {
	logger   *slog.Logger
	recent   diagnosis.RecentLog // also has the dropped lines
	failures *background.List
	dropped  atomic.Uint64 // lines

	out    io.Writer
	status *background.Status

	mu         sync.Mutex    // guards the fields below
	queued     []byte        // whole lines
	overflowed int           // lines that did not fit after those in queued
	drained    chan struct{} // closed when drain returns; nil unless it is running
}

func newMemberLog(cfg Config, out io.Writer) *memberLog {
	l := &memberLog{out: out, failures: background.NewList()}
	var level slog.LevelVar
	_ = level.UnmarshalText([]byte(cfg.LogLevel)) // Load has validated the level
	opts := &slog.HandlerOptions{Level: &level}
	var handler slog.Handler = slog.NewTextHandler(l, opts)
	if cfg.LogFormat == "json" {
		handler = slog.NewJSONHandler(l, opts)
	}
	l.logger = l.failures.Logger(slog.NewMultiHandler(handler, l.recent.Handler(httpapi.AccessLogMessage)))
	l.status = background.Track(l.logger, background.Task{
		Name: "log_output", Problem: "delaying or dropping log lines, because standard error does not accept them",
		Action: "repair the program or the file that receives the member's standard error; 'holt doctor --bundle holt-bundle.tar.gz' collects the recent lines",
	})
	return l
}

// Write queues one line, or drops it if the queue is full.
func (l *memberLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.overflowed > 0 || len(l.queued)+len(line) > maxQueuedLogBytes {
		l.overflowed++
		l.dropped.Add(1)
	} else {
		l.queued = append(l.queued, line...)
	}
	if l.drained == nil {
		l.drained = make(chan struct{})
		go l.drain()
	}
	return len(line), nil
}

// drain writes until the queue is empty.
func (l *memberLog) drain() {
	for lines, overflowed := l.take(); len(lines) > 0 || overflowed > 0; lines, overflowed = l.take() {
		l.status.Do(func() error {
			err := l.send(lines)
			if err == nil && overflowed > 0 {
				l.logger.Warn("dropped log lines", "lines", overflowed)
				err = fmt.Errorf("more than %s were waiting", mebibytes(maxQueuedLogBytes))
			}
			return err
		})
	}
}

// take empties the queue. If it was empty already, the caller must stop draining.
func (l *memberLog) take() (lines []byte, overflowed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, overflowed = l.queued, l.overflowed
	l.queued, l.overflowed = nil, 0
	if len(lines) == 0 && overflowed == 0 {
		close(l.drained)
		l.drained = nil
	}
	return lines, overflowed
}

// send writes lines in chunks that end with a line. After an error, it drops the rest.
func (l *memberLog) send(lines []byte) error {
	for len(lines) > 0 {
		size := bytes.LastIndexByte(lines[:min(len(lines), logChunkBytes)], '\n') + 1
		if size == 0 {
			size = bytes.IndexByte(lines, '\n') + 1
		}
		n, err := l.out.Write(lines[:size])
		lines = lines[n:]
		if err != nil {
			l.dropped.Add(uint64(bytes.Count(lines, []byte{'\n'})))
			return err
		}
	}
	return nil
}

// flush waits at most logFlushTime for the queue to become empty. A blocked write cannot be interrupted.
func (l *memberLog) flush() {
	l.mu.Lock()
	drained := l.drained
	l.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(logFlushTime):
	}
}
