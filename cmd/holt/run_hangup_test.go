package main

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client/clienttest"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// startSubcommand starts a client subcommand as a process, optionally under nohup.
func startSubcommand(t *testing.T, s *clienttest.Server, nohup bool, args ...string) *processtest.Process {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, args...)
	if nohup {
		cmd = exec.Command("nohup", append([]string{self}, args...)...)
	}
	cmd.Env = []string{"HOLT_ENDPOINTS=" + s.URL}
	return processtest.Start(t, cmd)
}

// On SIGHUP, create --ephemeral deletes its znode, watch --exec sends SIGTERM to its command, and both exit with status
// 0. Under nohup, both keep running.
func TestSIGHUPStopsASubcommandGracefullyExceptUnderNohup(t *testing.T) {
	tier.Slow(t)
	const command = `trap "echo ended; exit" TERM; sleep 60 & echo "begun $HOLT_DATA"; wait`
	t.Run("closes the session of an ephemeral znode", func(t *testing.T) {
		s := serve(t)
		p := startSubcommand(t, s, false, "create", "/lock", "me", "--ephemeral", "--session-timeout", "10m")
		p.Await("(/lock)\n")
		p.Signal(syscall.SIGHUP)
		if code, sig := p.Exit(); code != cli.ExitDone || dataAt(s, "/lock") != "(none)" {
			t.Errorf("after SIGHUP: exit status %d, signal %v, data %q; want 0 and /lock deleted", code, sig, dataAt(s, "/lock"))
		}
	})
	t.Run("stops the command of a watch", func(t *testing.T) {
		s := serve(t)
		p := startSubcommand(t, s, false, "watch", "/app", "--since", "3", "--data", "--exec", command)
		put(s, "/app", "two")
		p.Await("(begun two)\n")
		p.Signal(syscall.SIGHUP)
		if code, sig := p.Exit(); code != cli.ExitDone || p.Output() != "begun two\nended\n" {
			t.Errorf("after SIGHUP: exit status %d, signal %v, output %q; want 0 and a command that handled SIGTERM", code, sig, p.Output())
		}
	})
	t.Run("keeps an ephemeral znode under nohup", func(t *testing.T) {
		s := serve(t)
		p := startSubcommand(t, s, true, "create", "/lock", "me", "--ephemeral", "--session-timeout", "4s")
		p.Await("(/lock)\n")
		p.Signal(syscall.SIGHUP)
		before := renewals(s.Requests())
		processtest.Eventually(t, "the session is renewed after the hangup", func() bool { return renewals(s.Requests()) >= before+2 })
		if dataAt(s, "/lock") != "me" {
			t.Errorf("after SIGHUP under nohup, /lock = %q, want me", dataAt(s, "/lock"))
		}
		p.Signal(syscall.SIGTERM)
		if code, _ := p.Exit(); code != cli.ExitDone || dataAt(s, "/lock") != "(none)" {
			t.Errorf("after SIGTERM: exit status %d, data %q; want 0 and /lock deleted", code, dataAt(s, "/lock"))
		}
	})
	t.Run("finishes a script under nohup", func(t *testing.T) {
		e := newScriptEnv(t, `echo begun; `+awaitRelease)
		e.write("script", "lock /job -- sh program\ncreate /ended\n")
		p := e.start("nohup holt shell <script")
		p.Await("begun")
		p.Signal(syscall.SIGHUP)
		time.Sleep(repeatTime)
		e.write("released", "")
		if code, _ := p.Exit(); code != cli.ExitDone || !strings.Contains(p.Output(), "/ended") {
			t.Errorf("after SIGHUP under nohup: exit status %d, output %q; want 0 and the script's last line run", code, p.Output())
		}
	})
	t.Run("keeps watching under nohup", func(t *testing.T) {
		s := serve(t)
		p := startSubcommand(t, s, true, "watch", "/app", "--since", "3", "--data", "--exec", `echo "saw $HOLT_DATA"`)
		put(s, "/app", "two")
		p.Await("(saw two)\n")
		p.Signal(syscall.SIGHUP)
		put(s, "/app", "three")
		p.Await("(saw three)\n")
		p.Signal(syscall.SIGTERM)
		if code, _ := p.Exit(); code != cli.ExitDone {
			t.Errorf("exit status %d after SIGTERM, want 0", code)
		}
	})
}

// renewals counts the keepalive requests.
func renewals(all []*http.Request) (n int) {
	for _, r := range all {
		if strings.HasSuffix(r.URL.Path, "/keepalive") {
			n++
		}
	}
	return n
}
