package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// countChildren returns the number of children of a znode, such as the entries of a lock queue, or 0 if it does not exist.
func countChildren(s *clienttest.Server, lock string) int {
	n := s.State().Tree.Get(znode.MustPath(lock))
	if n == nil {
		return 0
	}
	return int(n.NumChildren())
}

// lock, elect and register exit with their program's status. If the program did not run, holt lock exits with 125 to
// 127, as env and timeout do, or with the status of --conflict-exit-code if the lock was taken. No run leaves an entry
// in the lock queue.
func TestTheExitCodesOfACommandUnderALock(t *testing.T) {
	s := serve(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	startSubcommand(t, s, false, "lock", "/taken", "--", "/bin/sh", "-c", "echo held; sleep 600").Await("held")
	startSubcommand(t, s, false, "lock", "/pair", "--limit", "2", "--", "/bin/sh", "-c", "echo held; sleep 600").Await("held")
	for _, c := range []struct {
		args string
		exit int
		want string
	}{
		{"lock /a -- true", 0, ""},
		{"lock /a -- /bin/sh -c exit\t3", 3, ""},
		{"lock /a -- /bin/sh -c kill\t-9\t$$", 137, ""},
		{"lock /a -- /bin/echo $HOME;x *", 0, "$HOME;x *"}, // No shell expands the arguments.
		{"lock /a --limit 2 --data me -- true", 0, ""},
		{"lock /pair --limit 3 -- /bin/echo ran", 125, "use the same --limit"},
		{"lock /a --shared -- true", 0, ""},
		{"elect /a -- /bin/sh -c exit\t4", 4, ""},
		{"register /b --data me -- /bin/sh -c exit\t5", 5, ""},
		{"lock /taken --wait 0s -- /bin/echo ran", 125, "(locked)"},
		{"lock /taken --wait 0s --conflict-exit-code 75 -- /bin/echo ran", 75, ""},
		{"lock /taken --wait 50ms --conflict-exit-code 0 -- /bin/echo ran", 0, ""},
		{"lock /a --wait 0s --conflict-exit-code 75 -- true", 0, ""},
		{"lock /a --conflict-exit-code 75 --timeout 100ms --endpoints " + processtest.RefusingAddr(t) + " -- /bin/echo ran", 125, "(unreachable)"},
		{"lock /a --conflict-exit-code 256 -- /bin/echo ran", 2, "between 0 and 255"},
		{"lock /taken --wait 50ms -- /bin/echo ran", 125, "not free within 50ms"},
		{"lock /a -- " + file, 126, "permission denied"},
		{"lock /a -- " + file + "x", 127, "no such file"},
		{"lock /a", 2, ""},
	} {
		args := strings.Split(c.args, " ")
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "\t", " ")
		}
		p := startSubcommand(t, s, false, args...)
		code, _ := p.Exit()
		if code != c.exit || !strings.Contains(p.Output(), c.want) || strings.Contains(p.Output(), "ran\n") {
			t.Errorf("holt %s: exit status %d, output %q; want %d and output with %q and without \"ran\"", c.args, code, p.Output(), c.exit, c.want)
		}
	}
	if n := countChildren(s, "/a") + countChildren(s, "/taken"); n != 1 {
		t.Errorf("%d lock queue entries are left, want only the holder of /taken", n)
	}
}

// holt lock forwards SIGTERM, SIGINT and SIGHUP to its program, exits with the program's status, and releases the lock.
func TestSignalsArePassedOn(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		t.Run(sig.String(), func(t *testing.T) {
			s := serve(t)
			p := startSubcommand(t, s, false, "lock", "/a", "--", "/bin/sh", "-c", `trap "echo told; exit 7" TERM INT HUP; echo "(begun)"; while :; do sleep 0.05; done`)
			p.Await(`(\(begun\))`)
			if countChildren(s, "/a") != 1 {
				t.Errorf("while the program runs, the lock has %d queue entries, want 1", countChildren(s, "/a"))
			}
			p.Signal(sig)
			if code, by := p.Exit(); code != 7 || !strings.Contains(p.Output(), "told") {
				t.Errorf("exit status %d, signal %v, output %q; want 7 and the output of the signal handler", code, by, p.Output())
			}
			if countChildren(s, "/a") != 0 {
				t.Errorf("after the program has exited, the lock has %d queue entries, want 0", countChildren(s, "/a"))
			}
		})
	}
}

// holt lock exits with ExitLost if its session ends or its lock queue entry is deleted while its program runs.
func TestACommandEndsWhenItsLockIsLost(t *testing.T) {
	tier.Slow(t)
	for name, lose := range map[string]func(s *clienttest.Server, entry znode.Path){
		"the session was ended": func(s *clienttest.Server, entry znode.Path) { s.Node.Expire(s.State().Tree.Get(entry).Owner()) },
		"the entry was deleted": func(s *clienttest.Server, entry znode.Path) { s.Apply(znode.DeleteOp(entry)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := clienttest.New()
			t.Cleanup(s.Close)
			p := startSubcommand(t, s, false, "lock", "/a", "--session-timeout", "12s", "--", "/bin/sh", "-c", `echo "($HOLT_LOCK)"; while :; do sleep 0.05; done`)
			lose(s, znode.MustPath(p.Await(`\((/a/.*)\)`)))
			if code, by := p.Exit(); code != cli.ExitLost {
				t.Errorf("exit status %d, signal %v, output %q; want %d", code, by, p.Output(), cli.ExitLost)
			}
		})
	}
}

// elect --observe prints each leader, and an empty line whenever there is none. It exits with status 0 on SIGTERM.
func TestAnElectionIsObserved(t *testing.T) {
	s := serve(t)
	o := startSubcommand(t, s, false, "elect", "/e", "--observe")
	o.Await(`(^\n)`) // There is no leader yet.
	for _, name := range []string{"one", "two"} {
		if code, _ := startSubcommand(t, s, false, "elect", "/e", "--data", name, "--", "true").Exit(); code != cli.ExitDone {
			t.Errorf("the candidate %q exited with status %d, want 0", name, code)
		}
	}
	o.Await(`(one\n\ntwo\n\n)`)
	o.Signal(syscall.SIGTERM)
	if code, _ := o.Exit(); code != cli.ExitDone {
		t.Errorf("the observer exited with status %d after SIGTERM, want 0", code)
	}
}
