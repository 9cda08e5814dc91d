package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// listSessions returns one line for each live session.
func listSessions(t *testing.T) []string {
	t.Helper()
	exit, out, err := holt(t.Context(), "", "session", "ls")
	if exit != cli.ExitDone {
		t.Fatalf("holt session ls: exit status %d, stderr %q; want 0", exit, err)
	}
	return strings.Fields(strings.ReplaceAll(out, " ", "_"))
}

// The session subcommands open, renew, list, show, name and close a session. Closing it deletes its ephemeral znode,
// and later writes that use it fail with session_expired. No error message reveals the session's secret ID.
func TestSessionLifecycleOnTheCommandLine(t *testing.T) {
	s := serve(t)
	exit, id, err := holt(t.Context(), "", "session", "open", "--session-timeout", "10s")
	if exit != cli.ExitDone || !regexp.MustCompile(`^[0-9a-f]{32}\n$`).MatchString(id) {
		t.Fatalf("holt session open: exit status %d, %q, stderr %q; want 0 and an ID", exit, id, err)
	}
	t.Setenv("HOLT_SESSION", strings.TrimSpace(id))
	for _, c := range []commandCase{
		{args: "session keepalive", out: `expires in 10s, renew in \d.*s\n`},
		{args: "session keepalive --json", out: `{"id":"[0-9a-f]{32}","timeout_ms":10000,.*}\n`},
		{args: "session keepalive " + strings.Repeat("0", 32), exit: cli.ExitRefused, out: "over: unknown\n", err: "(session_expired)"},
		{args: "create /mine --ephemeral", out: "/mine\n", at: "/mine="},
		{args: "create /mine/x", exit: cli.ExitRefused, err: "(no_children_for_ephemerals)"},
		{args: "set /mine two", at: "/mine=two"},
		{args: "get /mine", out: "two"},
		{args: "session ls", out: `s4 +10.0s +10.0s  1970-.*Z\n`},
		{args: "session ls --json", out: `{"owner":"s4","timeout_ms":10000,.*}\n`},
		{args: "session show", out: `owner +s4\ntimeout +10.0s\nexpires_in +10.0s\nopened +1970-.*\nephemeral +/mine\n`},
		{args: "session show s4 --json", out: `{"owner":"s4",.*"ephemerals":\["/mine"\],"watches":\[\]}\n`},
		{args: "session close s4", exit: cli.ExitUsage, err: "kill", at: "/mine=two"},
		{args: "session close", at: "/mine=(none)"},
		{args: "session close"}, // Closing twice succeeds.
		{args: "session kill s4", exit: cli.ExitRefused, err: "the session was closed (session_expired)"},
		{args: "session keepalive", exit: cli.ExitRefused, out: "over: closed\n", err: "(session_expired)"},
		{args: "session show", exit: cli.ExitRefused, err: "(session_expired)"},
		{args: "create /mine --ephemeral", exit: cli.ExitRefused, err: "(session_expired)", at: "/mine=(none)"},
		{args: "set /app two", exit: cli.ExitRefused, err: "(session_expired)", at: "/app=one"},
		{args: "rm /app/x", exit: cli.ExitRefused, err: "(session_expired)", at: "/app/x=é"},
		{args: "rm /app/x --session=", exit: cli.ExitUsage, err: "must not be empty", at: "/app/x=é"},
		{args: "session ls"},
		{args: "create /mine --session-name billing-7", exit: cli.ExitUsage, err: "--session-name applies only to --ephemeral"},
		{args: "session open --session-name billing-7", out: `[0-9a-f]{32}\n`},
		{args: "session ls -l", out: `s12 .*Z  127.0.0.1 +billing-7\n`},
		{args: "session show s12", out: `(?s).*\nname +billing-7\n`},
	} {
		exit, out, err := holt(t.Context(), "", strings.Fields(c.args)...)
		if exit != c.exit || !regexp.MustCompile(`\A(?:`+c.out+`)\z`).MatchString(out) || !strings.Contains(err, c.err) || c.err == "" && err != "" {
			t.Errorf("%s: exit status %d, stdout %q, stderr %q; want %d, %q and %q", c.args, exit, out, err, c.exit, c.out, c.err)
		}
		if path, data, ok := strings.Cut(c.at, "="); ok && dataAt(s, path) != data {
			t.Errorf("after %s, %s contains %q, want %q", c.args, path, dataAt(s, path), data)
		}
		if strings.Contains(err, strings.TrimSpace(id)) {
			t.Errorf("%s reveals the session ID: %q", c.args, err)
		}
	}
}

func TestSessionSubcommandsRejectInvalidArguments(t *testing.T) {
	runCommandCases(t, []commandCase{
		{args: "session keepalive", exit: cli.ExitUsage, err: "HOLT_SESSION"},
		{args: "session close", exit: cli.ExitUsage, err: "HOLT_SESSION"},
		{args: "session show", exit: cli.ExitUsage, err: "HOLT_SESSION"},
		{args: "session kill 0123", exit: cli.ExitUsage, err: "to end a session by ID; see 'holt session kill --help'"},
		{args: "session close 0123", exit: cli.ExitUsage, err: "(bad_arguments)"},
		{args: "session open --session-timeout=-1s", exit: cli.ExitUsage, err: "--session-timeout"},
		{args: "create /a --session 0123", exit: cli.ExitUsage, err: "(bad_arguments)", at: "/a=(none)"},
		{args: "create /a --session-timeout 10s", exit: cli.ExitUsage, err: "--ephemeral", at: "/a=(none)"},
		{args: "session kill s1", exit: cli.ExitRefused, err: "(session_expired); run 'holt session ls'"},
	})
}

// create --ephemeral prints the path at once and holds the znode until it is interrupted, which closes the session.
func TestCreateEphemeralHoldsItsZnodeUntilInterrupted(t *testing.T) {
	s := serve(t)
	c := start(t, "create", "--ephemeral", "--sequential", "/app/e-", "me")
	c.awaitOutput("/app/e-0000000002\n")
	if data, sessions := dataAt(s, "/app/e-0000000002"), listSessions(t); data != "me" || len(sessions) != 1 {
		t.Errorf("while create --ephemeral runs: data %q, sessions %q; want \"me\" and one session", data, sessions)
	}
	exit := c.interrupt()
	if data, sessions := dataAt(s, "/app/e-0000000002"), listSessions(t); exit != cli.ExitDone || data != "(none)" || len(sessions) != 0 {
		t.Errorf("after an interrupt: exit status %d, stderr %q, data %q, sessions %q; want 0, no znode and no session",
			exit, c.err.String(), data, sessions)
	}
}

// create --ephemeral and session open --keep exit with status 7 and session_expired if an operator kills their session.
func TestACommandThatHoldsASessionFailsWhenTheSessionIsKilled(t *testing.T) {
	for _, args := range []string{"create --ephemeral /app/e --session-timeout 2s", "session open --keep --session-timeout 2s"} {
		s := serve(t)
		c := start(t, strings.Fields(args)...)
		c.awaitOutput("\n")
		s.Apply(znode.KillSessionOp(znode.Owner(4)))
		if exit := c.awaitExit(); exit != cli.ExitRefused || !strings.Contains(c.err.String(), "the session was ended by an operator (session_expired)") {
			t.Errorf("%s: exit status %d, stderr %q; want 7 and session_expired", args, exit, c.err.String())
		}
	}
}

// The command reports its session as expired if no keepalive succeeds for a whole timeout.
func TestCreateEphemeralReportsAnExpiredSessionIfKeepalivesKeepFailing(t *testing.T) {
	tier.Slow(t)
	s := serve(t)
	c := start(t, "create", "--ephemeral", "/app/e", "--session-timeout", "2s", "--json")
	c.awaitOutput("\n")
	s.Before(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, `{"code":"`+string(wire.NoLeader)+`"}`)
	})
	if exit := c.awaitExit(); exit != cli.ExitRefused || !strings.Contains(c.err.String(), `"code":"session_expired"`) {
		t.Errorf("exit status %d, stderr %q; want 7 and session_expired", exit, c.err.String())
	}
}

func TestARejectedEphemeralCreateLeavesNoSession(t *testing.T) {
	serve(t)
	exit, out, err := holt(t.Context(), "", "create", "--ephemeral", "/app")
	if exit != cli.ExitPrecondition || out != "" || !strings.Contains(err, "(node_exists)") || len(listSessions(t)) != 0 {
		t.Errorf("exit status %d, output %q, stderr %q, sessions %q; want 4, node_exists and no sessions", exit, out, err, listSessions(t))
	}
}

// session open --keep holds its session until it is interrupted, and then closes it.
func TestSessionOpenKeep(t *testing.T) {
	serve(t)
	c := start(t, "session", "open", "--keep", "--session-timeout", "2s", "--json")
	c.awaitOutput(`"owner":"s4"`)
	if sessions := listSessions(t); len(sessions) != 1 {
		t.Errorf("while session open --keep runs, the sessions are %q, want one", sessions)
	}
	exit := c.interrupt()
	if sessions := listSessions(t); exit != cli.ExitDone || len(sessions) != 0 {
		t.Errorf("after an interrupt: exit status %d, stderr %q, sessions %q; want 0 and no sessions", exit, c.err.String(), sessions)
	}
}
