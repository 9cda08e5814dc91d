package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestScheduleAssignsEachCallToOneTime(t *testing.T) {
	const nightly, berlin = "CRON_TZ=UTC 0 2 * * *", "CRON_TZ=Europe/Berlin "
	for _, test := range []struct{ name, schedule, call, want string }{
		{"on time", nightly, "2026-03-10 02:00:00", "2026-03-10 02:00:00"},
		{"late", nightly, "2026-03-10 12:00:00.5", "2026-03-10 02:00:00"},
		{"slightly early", nightly, "2026-03-11 01:59:58", "2026-03-11 02:00:00"},
		{"an hour early", nightly, "2026-03-11 01:00:00", "2026-03-10 02:00:00"},
		{"seconds, late", "*/10 * * * * *", "2026-03-10 02:00:08.9", "2026-03-10 02:00:00"},
		{"seconds, early", "*/10 * * * * *", "2026-03-10 02:00:09.5", "2026-03-10 02:00:10"},
		{"weekend", "CRON_TZ=UTC\t0 9 * * mon-fri", "2026-03-15 20:00:00", "2026-03-13 09:00:00"},
		{"date or weekday", "CRON_TZ=UTC 0 0 1 * 7", "2026-03-09 00:00:00", "2026-03-08 00:00:00"},
		{"leap day", "CRON_TZ=UTC 0 0 29 2 *", "2026-03-09 00:00:00", "2024-02-29 00:00:00"},
		{"time zone", berlin + "@daily", "2026-01-10 12:00:00", "2026-01-09 23:00:00"},
		{"skipped hour", berlin + "30 2 * * *", "2026-03-29 10:00:00", "2026-03-29 01:00:00"},
		{"skipped hour, when cron calls", berlin + "30 2 * * *", "2026-03-29 01:00:01", "2026-03-29 01:00:00"},
		{"repeated hour, first", berlin + "30 2 * * *", "2026-10-25 00:30:00", "2026-10-25 00:30:00"},
		{"repeated hour, second", berlin + "30 2 * * *", "2026-10-25 01:30:00", "2026-10-25 00:30:00"},
		{"last time before the repeated hour", berlin + "0,30 2 * * *", "2026-10-25 00:30:01", "2026-10-25 00:30:00"},
		{"retry before the repeated hour", berlin + "*/20 1-3 * * *", "2026-10-25 00:50:00", "2026-10-25 00:40:00"},
		{"repeated hour, hourly job", berlin + "30 * * * *", "2026-10-25 01:30:00", "2026-10-25 01:30:00"},
	} {
		var s schedule
		if err := s.UnmarshalText([]byte(test.schedule)); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		call, err := time.Parse(time.DateTime, test.call)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.timeOf(call).Format(time.DateTime); got != test.want {
			t.Errorf("%s: a call at %s is for %s, want %s", test.name, test.call, got, test.want)
		}
	}
	for _, invalid := range []string{"", "0 2 * *", "61 * * * *", "0 0 30 2 *", "@every 1h", "@reboot", "CRON_TZ=Nowhere 0 2 * * *", "CRON_TZ=UTC"} {
		if err := new(schedule).UnmarshalText([]byte(invalid)); err == nil {
			t.Errorf("the schedule %q was accepted", invalid)
		}
	}
}

// The in-memory server's clock starts in 1970 and advances by one millisecond per transaction.
func TestOnceLateRunDoesNotCancelTheNextScheduledRun(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	for _, step := range []struct {
		atMillis int64
		want     string
	}{{400, "ran\n"}, {800, ""}, {950, "ran\n"}, {1300, ""}} {
		for e.server.State().Time < step.atMillis {
			put(e.server, "/clock", "")
		}
		if status, out := e.run("holt once /job --schedule '* * * * * *' -- echo ran"); status != exitDone || out != step.want {
			t.Fatalf("at %d ms: exit status %d and output %q, want 0 and %q", step.atMillis, status, out, step.want)
		}
	}
}

func TestOnceKeepsTheTurnIfTheJobCannotStart(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	for name, text := range map[string]string{
		"no-interpreter": "#!/no/such/shell\n", "crlf": "#!/bin/sh\r\n", "env": "#! /usr/bin/env no-such-shell\n",
		"wrong-format": "\x00", "good": "#!/usr/bin/env sh\necho ran\n",
	} {
		e.write(name, text)
		if err := os.Chmod(filepath.Join(e.dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if _, out := e.run("holt once /good --every 1h -- ./good"); out != "ran\n" {
		t.Errorf("a valid script printed %q, want it to run", out)
	}
	for _, program := range []string{"no-such-program", "./program", "./no-interpreter", "./crlf", "./env"} {
		if status, _ := e.run("holt once /new --every 1h -- " + program); status < exitNotExecutable || dataAt(e.server, "/new") != "(none)" {
			t.Errorf("%s: exit status %d and the record %s, want 126 or 127 and no record", program, status, dataAt(e.server, "/new"))
		}
	}
	put(e.server, "/crashed", `{"host":"a","start":"1970-01-01T00:00:00Z","exit_status":null}`)
	for e.server.State().Time < 1000 {
		put(e.server, "/clock", "")
	}
	for _, path := range []string{"/new", "/crashed"} {
		once := "holt once " + path + " --every 1s -- "
		if status, out := e.run(once + "./wrong-format"); status < exitNotExecutable {
			t.Errorf("%s: exit status %d, %q, want 126 or 127", path, status, out)
		}
		if _, out := e.run(once + "sh -c 'echo ran; exit 127'"); !strings.HasPrefix(out, "ran") {
			t.Errorf("%s: the next host printed %q, want it to run the job", path, out)
		}
		if status, out := e.run(once + "echo again"); status != exitDone || out != "" {
			t.Errorf("%s: exit status %d, %q after a job that exited with 127, want it to be skipped", path, status, out)
		}
	}
}
