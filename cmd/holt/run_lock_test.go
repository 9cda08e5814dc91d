package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/processtest"
	"holt/httpapi/client/clienttest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// places are how many stand in the queue of a lock.
func countChildren(s *clienttest.Server, lock string) int {
	n := s.State().Tree.Get(znode.MustPath(lock))
	if n == nil {
		return 0
	}
	return int(n.NumChildren())
}

// The verbs that run a command end as it does, or as env and timeout do where it did not run or was told to end.
func TestTheExitCodesOfACommandUnderALock(t *testing.T) {
	s := serve(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	startVerb(t, s, false, "lock", "/taken", "--", "/bin/sh", "-c", "echo held; sleep 600").Await("held")
	startVerb(t, s, false, "lock", "/pair", "--limit", "2", "--", "/bin/sh", "-c", "echo held; sleep 600").Await("held")
	for _, c := range []struct {
		args string
		exit int
		says string
	}{
		{"lock /a -- true", 0, ""},
		{"lock /a -- /bin/sh -c exit\t3", 3, ""},
		{"lock /a -- /bin/sh -c kill\t-9\t$$", 137, ""},
		{"lock /a -- /bin/echo $HOME;x *", 0, "$HOME;x *"}, // no shell is between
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
		p := startVerb(t, s, false, args...)
		code, _ := p.Exit()
		if code != c.exit || !strings.Contains(p.Output(), c.says) || strings.Contains(p.Output(), "ran\n") {
			t.Errorf("%s: exit code %d, want %d: %q, want %q in it", c.args, code, c.exit, p.Output(), c.says)
		}
	}
	if n := countChildren(s, "/a") + countChildren(s, "/taken"); n != 1 {
		t.Errorf("%d lock queue entries are left, want only the holder of /taken", n)
	}
}

// TERM, INT and HUP are the command's to answer, and it has the lock until it has ended.
func TestSignalsArePassedOn(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		t.Run(sig.String(), func(t *testing.T) {
			s := serve(t)
			p := startVerb(t, s, false, "lock", "/a", "--", "/bin/sh", "-c", `trap "echo told; exit 7" TERM INT HUP; echo "(begun)"; while :; do sleep 0.05; done`)
			p.Await(`(\(begun\))`)
			if countChildren(s, "/a") != 1 {
				t.Error("it does not hold the lock")
			}
			p.Signal(sig)
			if code, by := p.Exit(); code != 7 || !strings.Contains(p.Output(), "told") {
				t.Errorf("exit code %d, signal %v: %q", code, by, p.Output())
			}
			if countChildren(s, "/a") != 0 {
				t.Error("the lock is held still")
			}
		})
	}
}

// A lock is lost when its session ends, and when somebody deletes the place in the queue.
func TestACommandEndsWhenItsLockIsLost(t *testing.T) {
	tier.Slow(t)
	for what, lose := range map[string]func(s *clienttest.Server, place znode.Path){
		"the session was ended": func(s *clienttest.Server, place znode.Path) { s.Node.Expire(s.State().Tree.Get(place).Owner()) },
		"the place was deleted": func(s *clienttest.Server, place znode.Path) { s.Apply(znode.DeleteOp(place)) },
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			s := clienttest.New()
			t.Cleanup(s.Close)
			p := startVerb(t, s, false, "lock", "/a", "--session-timeout", "12s", "--", "/bin/sh", "-c", `echo "($HOLT_LOCK)"; while :; do sleep 0.05; done`)
			lose(s, znode.MustPath(p.Await(`\((/a/.*)\)`)))
			if code, by := p.Exit(); code != cli.ExitLost {
				t.Errorf("exit code %d, signal %v: %q", code, by, p.Output())
			}
		})
	}
}

// Whoever observes an election learns each leader, and is no candidate.
func TestAnElectionIsObserved(t *testing.T) {
	s := serve(t)
	o := startVerb(t, s, false, "elect", "/e", "--observe")
	o.Await(`(^\n)`) // nobody leads
	for _, name := range []string{"one", "two"} {
		if code, _ := startVerb(t, s, false, "elect", "/e", "--data", name, "--", "true").Exit(); code != cli.ExitDone {
			t.Errorf("exit code %d", code)
		}
	}
	o.Await(`(one\n\ntwo\n\n)`)
	o.Signal(syscall.SIGTERM)
	if code, _ := o.Exit(); code != cli.ExitDone {
		t.Errorf("the observer ends with %d", code)
	}
}
