package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
)

// holt once records the host and the exit status, and skips the job until 90% of the period has passed, even if it
// failed. The in-memory server's clock starts in 1970 and advances by one millisecond per transaction. A decision that
// used the host's clock would therefore never skip a run.
func TestOnceRunsOncePerPeriodByTheLeadersClock(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "echo ran; exit 3")
	expect := func(flags string, wantStatus int, wantOutput string) {
		t.Helper()
		status, out := e.run("holt once /cron/job --every 1s " + flags + " -- sh program")
		if status != wantStatus || !strings.HasPrefix(out, wantOutput) || wantOutput == "" && out != "" {
			t.Fatalf("with %q: exit status %d and output %q, want %d and %q", flags, status, out, wantStatus, wantOutput)
		}
	}
	type runRecord struct {
		Host       string
		Start      time.Time
		ExitStatus *int `json:"exit_status"`
	}
	lastRun := func() (r runRecord) {
		t.Helper()
		if err := json.Unmarshal([]byte(dataAt(e.server, "/cron/job")), &r); err != nil {
			t.Fatalf("holt once recorded %q (%v), want a JSON record of the run", dataAt(e.server, "/cron/job"), err)
		}
		return r
	}
	advanceTo := func(ms int64) {
		for e.server.State().Time < lastRun().Start.UnixMilli()+ms {
			put(e.server, "/clock", "")
		}
	}
	expect("", 3, "ran\n")
	host, _ := os.Hostname()
	if r := lastRun(); r.Host != host || r.ExitStatus == nil || *r.ExitStatus != 3 {
		t.Errorf("holt once recorded %s, want this host and the exit status 3", dataAt(e.server, "/cron/job"))
	}
	expect("", 0, "") // a failed run is not retried
	expect("--conflict-exit-code 75 --verbose", 75, "holt once: skipped: the last run started at 1970")
	advanceTo(890)
	expect("", 0, "")
	advanceTo(900)
	expect("", 3, "ran\n")
}

// The session of a run ends with a restore, but its program may need the rest of the lease to stop.
func TestARestoreRecognizesARunOfOnce(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	put(e.server, "/job", "")
	backup := e.server.State()
	e.start("holt once /job --every 1ms -- sh program").Await("serving")
	m := znode.FromState(e.server.State())
	m.Restore(backup)
	guard := m.State().Tree.Get(znode.MustPath("/job/running"))
	if guard == nil || !m.State().Sessions.Get(guard.Owner()).IsStandIn() {
		t.Errorf("after a restore, the guard of the run is %v, want an ephemeral of a stand-in", guard)
	}
}

// holt once skips a job whose last run is still in progress, even after the period. It runs the job once the session of
// that run has expired.
func TestOnceSkipsWhileTheLastRunIsInProgress(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	e.start("holt once /job --every 1ms -- sh program").Await("serving")
	put(e.server, "/clock", "")
	const line = "holt once /job --every 1ms --verbose -- echo second"
	if status, out := e.run(line); status != cli.ExitDone || out != "holt once: skipped: the last run is still in progress\n" {
		t.Errorf("exit status %d, output %q; want 0 and a skipped run", status, out)
	}
	e.server.Node.Expire(e.server.State().Tree.Get(znode.MustPath("/job/running")).Owner())
	if status, out := e.run(line); status != cli.ExitDone || out != "second\n" {
		t.Errorf("after the session expired: exit status %d, output %q; want 0 and a second run", status, out)
	}
}

// holt once runs no job if a flag is invalid, or if its znode holds data other than the record of an earlier run.
func TestOnceRejectsInvalidFlagsAndAZnodeThatItDidNotWrite(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "once /app --every 1h -- true", exit: cli.ExitNotRun, err: "holt once did not write", at: "/app=one"},
		{args: "once /job -- true", exit: cli.ExitUsage, err: "--every", at: "/job=(none)"},
		{args: "once /job --every 0s -- true", exit: cli.ExitUsage, err: "--every must be more than 0", at: "/job=(none)"},
		{args: "once /job --every 1h --conflict-exit-code=-1 -- true", exit: cli.ExitUsage, err: "between 0 and 255"},
	})
}

// For an hourly job, holt once ignores a recorded run that lies 30 days ahead of the leader's clock, and runs the job.
// A record that lies 30 minutes ahead still makes it skip.
func TestOnceIgnoresARunFromTheDistantFuture(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	for _, period := range []string{"--every 1h", "--schedule @hourly"} {
		for start, want := range map[string]string{"1970-01-01T00:30:00Z": "", "1970-01-31T00:00:00Z": "ran\n"} {
			put(e.server, "/job", `{"host":"other","start":"`+start+`","exit_status":0}`)
			if status, out := e.run("holt once /job " + period + " -- echo ran"); status != cli.ExitDone || out != want {
				t.Errorf("with %s and a last run at %s: exit status %d and output %q, want 0 and %q", period, start, status, out, want)
			}
		}
	}
}
