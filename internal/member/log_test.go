package member

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/background"
)

// gatedWriter blocks until open is closed.
type gatedWriter struct {
	open chan struct{}
	text bytes.Buffer
}

func (w *gatedWriter) Write(b []byte) (int, error) {
	<-w.open
	return w.text.Write(b)
}

// While its output blocks, the member's log queues a limited number of bytes, drops further lines and reports a failing
// task. When the output resumes, it logs how many lines were dropped, and the failure is cleared.
func TestBlockedLogIsBoundedAndCountsWhatItDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &gatedWriter{open: make(chan struct{})}
		l := newMemberLog(Config{LogLevel: "info"}, out)
		l.logger.Info("first")
		time.Sleep(2 * background.StuckAfter)
		const lines = 1000
		for range lines {
			l.logger.Info("filler", "text", strings.Repeat("x", 2*maxQueuedLogBytes/lines))
		}
		l.flush() // The flush gives up, because the output is blocked.
		if got := l.failures.Failures(); len(got) != 1 {
			t.Errorf("while blocked, Failures() = %v, want one", got)
		}

		close(out.open)
		l.flush()
		written, dropped := strings.Count(out.text.String(), "filler"), int(l.dropped.Load())
		if written == 0 || written > lines/2 || written+dropped < lines {
			t.Errorf("wrote %d and dropped %d of %d lines, want just under half written and the rest counted", written, dropped, lines)
		}
		if want := fmt.Sprintf("lines=%d\n", dropped); !strings.Contains(out.text.String(), want) {
			t.Errorf("after the output resumed, the log lacks the count of dropped lines, %q", want)
		}
		if got := l.failures.Failures(); len(got) != 0 {
			t.Errorf("afterwards, Failures() = %v, want none", got)
		}
	})
}
