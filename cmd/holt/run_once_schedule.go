//go:build !windows

package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

const (
	// maxEarlyCall limits how long before a scheduled time a call counts for that time.
	maxEarlyCall = 5 * time.Minute
	// scheduleSearchYears covers the longest gap between two occurrences of February 29.
	scheduleSearchYears = 9
	// everyHour is the hour field of a schedule that names all 24 hours.
	everyHour = 1<<24 - 1

	// crontabSyntax selects the rules of the cron daemon, in which a day matches if its date or its weekday does.
	crontabSyntax = cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
		cron.DowOrDom | cron.StepWildcard | cron.LenientSteps
)

// schedule is the value of --schedule.
type schedule struct{ spec *cron.SpecSchedule }

func (s schedule) isSet() bool { return s.spec != nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *schedule) UnmarshalText(text []byte) error {
	parser := cron.MustNewParser(crontabSyntax).WithMaxSearchYears(scheduleSearchYears)
	parsed, err := parser.Parse(strings.Join(strings.Fields(string(text)), " "))
	if err != nil {
		return fmt.Errorf("expected a cron schedule in quotes, such as '0 2 * * *': %w", err)
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	switch {
	case !ok:
		return errors.New("the schedule names no times of day; use --every for an interval")
	case spec.Next(time.Now()).IsZero():
		return errors.New("no date matches the schedule")
	}
	s.spec = spec
	return nil
}

// timeOf returns the scheduled time that a call at the given time is for: the latest one, or the coming one if the call is
// slightly early.
func (s schedule) timeOf(call time.Time) time.Time {
	call = call.In(s.spec.Location)
	next := s.spec.Next(call)
	latest, coming := s.acrossClockChange(s.spec.Prev(next)), s.acrossClockChange(next)
	if coming.Sub(call) <= min(coming.Sub(latest)/earlyStartDivisor, maxEarlyCall) {
		return coming.UTC()
	}
	return latest.UTC()
}

// acrossClockChange moves a scheduled time to where the cron daemon runs it when daylight saving time begins or ends. A
// job with fixed hours runs at the moment of the change if its time is skipped, and only once if its time is repeated.
func (s schedule) acrossClockChange(t time.Time) time.Time {
	change, _ := t.ZoneBounds()
	_, offset := t.Zone()
	_, earlierOffset := change.Add(-time.Second).Zone()
	shift := time.Duration(offset-earlierOffset) * time.Second
	switch {
	case s.spec.Hour&everyHour == everyHour || t.Sub(change) >= shift.Abs():
		return t
	case shift < 0:
		return t.Add(shift)
	case s.spec.Hour&(1<<t.Hour()) == 0: // The library has moved a skipped time by the length of the gap.
		return change
	}
	return t
}
