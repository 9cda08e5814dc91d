package logthrottle

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func wantRecord(t *testing.T, throttle *Throttle[string], key string, wantLevel slog.Level, wantTimes int) {
	t.Helper()
	if level, times := throttle.Record(key); level != wantLevel || times != wantTimes {
		t.Errorf("Record(%q) = %v, %d, want %v, %d", key, level, times, wantLevel, wantTimes)
	}
}

func TestEachKeyWarnsOncePerIntervalAndCountsTheEventsBetween(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := &Throttle[string]{Interval: time.Second}
		wantRecord(t, throttle, "a", slog.LevelWarn, 1)
		wantRecord(t, throttle, "a", slog.LevelDebug, 1)
		time.Sleep(time.Second - time.Nanosecond)
		wantRecord(t, throttle, "a", slog.LevelDebug, 2)
		wantRecord(t, throttle, "b", slog.LevelWarn, 1)
		time.Sleep(time.Nanosecond)
		wantRecord(t, throttle, "a", slog.LevelWarn, 3)
		wantRecord(t, throttle, "b", slog.LevelDebug, 1)
	})
}

func TestNotBeforeDelaysTheFirstWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := &Throttle[string]{Interval: time.Second, NotBefore: time.Now().Add(time.Minute)}
		wantRecord(t, throttle, "a", slog.LevelDebug, 1)
		time.Sleep(time.Minute)
		wantRecord(t, throttle, "a", slog.LevelWarn, 2)
	})
}
