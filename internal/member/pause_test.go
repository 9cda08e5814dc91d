package member

import (
	"testing"
	"testing/synctest"
	"time"
)

// justResumed is true after the process has been suspended for more than longPause, until pauseAftermath has passed. It
// is false after a shorter pause and while the process runs normally.
func TestPauseDetectorReportsOnlyTheAftermathOfALongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &pauseDetector{started: time.Now()}
		expect := func(when string, want bool) {
			t.Helper()
			if got := d.justResumed(); got != want {
				t.Errorf("%s, justResumed() = %t, want %t", when, got, want)
			}
		}
		expect("at the start", false)
		time.Sleep(longPause)
		expect("after a short pause", false)
		d.record()
		expect("once a short pause has been recorded", false)

		time.Sleep(longPause + time.Second)
		expect("before the long pause has been recorded", true)
		d.record()
		time.Sleep(pauseAftermath / 2)
		d.record()
		expect("soon after the long pause", true)
		time.Sleep(pauseAftermath / 2)
		expect("after the aftermath", false)

		go d.run(t.Context())
		time.Sleep(3 * longPause)
		expect("while the process runs", false)
	})
}
