package background

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// While a background task fails, Failures shows its latest error and the time of its first, and a success removes it. A
// failure is logged again only if its text has changed and logPause has passed. The recovery is logged once.
func TestFailureIsListedUntilTheTaskSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		list := NewList()
		log := list.Logger(slog.NewTextHandler(&out, nil)).With("component", "test")
		status := Track(log, Task{Name: "sweep", Problem: "cannot sweep"})
		began := time.Now()
		for _, step := range []struct {
			after time.Duration
			text  string
			lines int
		}{{0, "first", 1}, {time.Second, "second", 1}, {logPause, "second", 2}, {time.Hour, "second", 2}} {
			time.Sleep(step.after)
			status.Report(errors.New(step.text))
			if got := list.Failures(); len(got) != 1 || got[0].Error != step.text || !got[0].Since.Equal(began) {
				t.Errorf("after %v, Failures() = %v, want only %q since %v", time.Since(began), got, step.text, began)
			}
			if got := strings.Count(out.String(), "cannot sweep"); got != step.lines {
				t.Errorf("after %v, the failure has been logged %d times, want %d", time.Since(began), got, step.lines)
			}
		}
		status.Report(nil)
		status.Report(nil)
		if got := list.Failures(); len(got) != 0 || strings.Count(out.String(), "works again") != 1 {
			t.Errorf("Failures() = %v, want none, and one line about the recovery in:\n%s", got, &out)
		}
	})
}

// A task is listed as failing only after it has failed for the whole of Task.Grace without a success.
func TestSuccessRestartsTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := NewList()
		status := Track(list.Logger(slog.DiscardHandler), Task{Grace: time.Minute})
		failure := errors.New("no leader")
		for i, err := range []error{failure, failure, nil, failure, failure} {
			status.Report(err)
			if got := list.Failures(); len(got) != 0 {
				t.Errorf("after attempt %d, Failures() = %v, want none", i, got)
			}
			time.Sleep(40 * time.Second)
		}
		status.Report(failure)
		if got := list.Failures(); len(got) != 1 {
			t.Errorf("after the grace period, Failures() = %v, want one", got)
		}
	})
}

// An attempt that runs for longer than StuckAfter is listed as a failure until it succeeds.
func TestBlockedAttemptIsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := NewList()
		Track(list.Logger(slog.DiscardHandler), Task{}).Do(func() error {
			time.Sleep(2 * StuckAfter)
			if got := list.Failures(); len(got) != 1 {
				t.Errorf("during the attempt, Failures() = %v, want one", got)
			}
			return nil
		})
		if got := list.Failures(); len(got) != 0 {
			t.Errorf("after the attempt, Failures() = %v, want none", got)
		}
	})
}

// A task's failure stays listed while it is reported again within Task.Lapse, and disappears once that time passes
// without a report.
func TestFailureLapsesUnlessItIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := NewList()
		status := Track(list.Logger(slog.DiscardHandler), Task{Lapse: time.Minute})
		for range 3 {
			status.Report(errors.New("too many open files"))
			time.Sleep(40 * time.Second)
		}
		if got := list.Failures(); len(got) != 1 || time.Since(got[0].Since) != 2*time.Minute {
			t.Errorf("Failures() = %v, want one that began two minutes ago", got)
		}
		time.Sleep(40 * time.Second)
		if got := list.Failures(); len(got) != 0 {
			t.Errorf("after Task.Lapse passed without a report, Failures() = %v, want none", got)
		}
	})
}
