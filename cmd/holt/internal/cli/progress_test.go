package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// On a terminal, the progress line is rewritten once per interval with the bytes so far, and after a second also with
// the rate. End clears the line, and neither a second End nor a later write prints anything.
func TestProgressIsPrintedAtIntervalsUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr bytes.Buffer
		con := &Console{Err: &stderr, Terminal: true}
		p := con.Progress("import", false)
		for range 15 {
			if _, err := p.Write(make([]byte, 1<<20)); err != nil {
				t.Fatalf("Write() = %v, want nil", err)
			}
			time.Sleep(progressEvery / 2)
		}
		p.End()
		p.End()
		if _, err := p.Write([]byte("late")); err != nil {
			t.Fatalf("after End, Write() = %v, want nil", err)
		}
		want := []string{"", "1.0 MiB", "3.0 MiB", "5.0 MiB", "7.0 MiB", "9.0 MiB", "11.0 MiB, 11.0 MiB/s", "13.0 MiB, 10.8 MiB/s", "15.0 MiB, 10.7 MiB/s", ""}
		if got := strings.Split(strings.ReplaceAll(stderr.String(), "holt import: ", ""), clearLine); strings.Join(got, "|") != strings.Join(want, "|") {
			t.Errorf("the progress lines are %q, want %q", got, want)
		}
	})
}

func TestIsTerminalIsFalseForAPipeAndABuffer(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if isTerminal(w) || isTerminal(new(bytes.Buffer)) {
		t.Errorf("isTerminal() = %t for a pipe and %t for a buffer, want false for both", isTerminal(w), isTerminal(new(bytes.Buffer)))
	}
}
