package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// On a Line (a connection that carries one call at a time), writing a frame may take much longer than the timeout as long
// as the link makes progress. A write on a stalled link still times out.
func TestALineSendsALargeFrameOverASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, steps = 5 * time.Second, 16
		near, far := net.Pipe()
		defer far.Close()
		line, payload := newLine(near, timeout), make([]byte, steps*lineWriteStep)
		defer line.Close()
		go func() {
			for left := int64(frameSize(lineCallID, payload)); left > 0; left -= lineWriteStep {
				time.Sleep(timeout / 3)
				if _, err := io.CopyN(io.Discard, far, min(left, lineWriteStep)); err != nil {
					return
				}
			}
		}()
		if err := line.Request(1, payload); err != nil {
			t.Errorf("Request() on a slow link = %v, want nil", err)
			time.Sleep(timeout) // The reader exits.
			return
		}
		start := time.Now()
		if err := line.Request(1, payload); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != timeout {
			t.Errorf("a request on a stalled link returned %v after %v, want a timeout after %v", err, time.Since(start), timeout)
		}
	})
}
