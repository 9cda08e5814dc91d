package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// A late run counts for its scheduled time. With a schedule of every second, the run at 400 ms counts for second 0, and
// a slightly early call at 950 ms runs for second 1. Calls at 800 and 1300 ms are skipped. The in-memory server's clock
// starts in 1970 and advances by one millisecond per transaction.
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
		if status, out := e.run("holt once /job --schedule '* * * * * *' -- echo ran"); status != cli.ExitDone || out != step.want {
			t.Fatalf("at %d ms: exit status %d and output %q, want 0 and %q", step.atMillis, status, out, step.want)
		}
	}
}

// If its program cannot be executed, holt once fails and the next call may still run the job. A program that starts and
// then exits with 127 does count as a run.
func TestOnceDoesNotCountAJobThatCannotStartAsARun(t *testing.T) {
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
		if status, _ := e.run("holt once /new --every 1h -- " + program); status < cli.ExitNotExecutable || dataAt(e.server, "/new") != "(none)" {
			t.Errorf("%s: exit status %d and the record %s, want 126 or 127 and no record", program, status, dataAt(e.server, "/new"))
		}
	}
	put(e.server, "/crashed", `{"host":"a","start":"1970-01-01T00:00:00Z","exit_status":null}`)
	for e.server.State().Time < 1000 {
		put(e.server, "/clock", "")
	}
	for _, path := range []string{"/new", "/crashed"} {
		once := "holt once " + path + " --every 1s -- "
		if status, out := e.run(once + "./wrong-format"); status < cli.ExitNotExecutable {
			t.Errorf("holt once %s with a program in the wrong format: exit status %d, output %q; want 126 or 127", path, status, out)
		}
		if _, out := e.run(once + "sh -c 'echo ran; exit 127'"); !strings.HasPrefix(out, "ran") {
			t.Errorf("%s: the next host printed %q, want it to run the job", path, out)
		}
		if status, out := e.run(once + "echo again"); status != cli.ExitDone || out != "" {
			t.Errorf("%s: exit status %d, %q after a job that exited with 127, want it to be skipped", path, status, out)
		}
	}
}

// If the variable CRON_TZ differs from the local time zone, a call of holt once that skips the job suggests adding that
// zone to --schedule. A call that runs the job prints no warning.
func TestOnceWarnsOfTheCrontabsZoneWhenItSkips(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	const line = "env TZ=UTC CRON_TZ=Asia/Tokyo holt once /job --schedule '0 9 * * *' -- echo ran"
	if status, out := e.run(line); status != 0 || out != "ran\n" {
		t.Errorf("the first call: got status %d and %q, want a run without a warning", status, out)
	}
	if status, out := e.run(line); status != 0 || !strings.Contains(out, "--schedule 'CRON_TZ=Asia/Tokyo 0 9 * * *'") {
		t.Errorf("the second call: got status %d and %q, want 0 and the schedule to use", status, out)
	}
}
