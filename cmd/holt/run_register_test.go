package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/raftfsm/znode"
	"holt/tests/processtest"
	"holt/tests/testutil"
	"holt/tests/tier"
)

const serverProgram = `echo "serving $$"; exec sleep 300`

func (e *scriptEnv) awaitData(path, want string) {
	e.t.Helper()
	awaitValue(e.t, path, want, func() string { return dataAt(e.server, path) })
}

// awaitValue waits until read returns want. On a timeout, it reports the last value under the given name.
func awaitValue(t *testing.T, name, want string, read func() string) {
	t.Helper()
	var got string
	poller := testutil.Poller{Timeout: processtest.Patience, Interval: 5 * time.Millisecond}
	if !poller.Until(func() bool { got = read(); return got == want }) {
		t.Fatalf("after %v, %s holds %q, want %q", poller.Timeout, name, got, want)
	}
}

// setReachable makes the server break every connection, or work normally again.
func (e *scriptEnv) setReachable(reachable bool) {
	if reachable {
		e.server.Before(nil)
		return
	}
	e.server.Before(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	e.server.CloseClientConnections()
}

// holt register takes over the znode that a killed holt register left at the same path, and creates its znode again if
// that is deleted.
func TestRegisterReplacesACrashedInstanceAndADeletedZnode(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	crashed := e.start("holt register /web/a --data old -- sh program")
	crashed.Await("serving")
	crashed.Signal(syscall.SIGKILL)
	e.start("holt register /web/a --data new -- sh program").Await("serving")
	if got := dataAt(e.server, "/web/a"); got != "new" {
		t.Fatalf("the znode holds %q after the restart, want \"new\"", got)
	}
	e.server.Apply(znode.DeleteOp(znode.MustPath("/web/a")))
	e.awaitData("/web/a", "new")
}

func TestRegisterDoesNotReplaceAPersistentZnode(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, "")
	put(e.server, "/config", "precious")
	for _, flag := range []string{"", "--keep-running"} {
		status, out := e.run("holt register /config " + flag + " -- echo ran")
		if status != cli.ExitNotRun || !strings.Contains(out, "(node_exists)") || dataAt(e.server, "/config") != "precious" {
			t.Errorf("with %q: exit status %d, output %q, data %q; want 125, node_exists and unchanged data", flag, status, out, dataAt(e.server, "/config"))
		}
	}
}

// registerUnreadable starts the command line of an instance that may not read its znode /a.
const registerUnreadable = "holt register /a --acl world:anyone:c --data up "

// rejectNextKeepalive makes a client lose a session that is still alive on the server. The result receives the session's ID.
func (e *scriptEnv) rejectNextKeepalive() *atomic.Pointer[string] {
	var lost atomic.Pointer[string]
	e.server.Before(func(w http.ResponseWriter, r *http.Request) {
		id, isKeepalive := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/v1/sessions/"), "/keepalive")
		if isKeepalive && lost.CompareAndSwap(nil, &id) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Holt-Zxid", "0")
			w.WriteHeader(http.StatusGone)
			_, _ = io.WriteString(w, `{"status":410,"code":"session_expired"}`)
		}
	})
	return &lost
}

// If another instance is registered at the path and its znode is unreadable, register exits with status 125 and says
// that replacing the znode needs the read permission.
func TestRegisterNamesTheReadPermissionThatAReplacementNeeds(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	e.start(registerUnreadable + "-- sh program").Await("serving")
	status, out := e.run(registerUnreadable + "-- echo ran")
	if status != cli.ExitNotRun || !strings.Contains(out, "needs the read permission") {
		t.Errorf("got status %d and %q, want %d and the missing permission", status, out, cli.ExitNotRun)
	}
}

// If a znode that holt register may not read occupies its path, register leaves that znode unchanged and sends only a
// few create requests. It registers after that znode is deleted.
func TestRegisterRetriesSlowlyWhileAnUnreadableZnodeOccupiesItsPath(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, instance := range map[string]struct {
		flags    string
		displace bool
	}{
		"after its session was lost": {"--keep-running --session-timeout 4s", true},
		"before it has registered":   {"--check '[ -e healthy ]' --check-every 200ms", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newScriptEnv(t, serverProgram)
			p := e.start("holt register /a --data up " + instance.flags + " -- sh program")
			p.Await("serving")
			const create = `{"op":"create","path":"/a","data":"other","acl":[{"scheme":"world","id":"anyone","perms":"c"}]}`
			if instance.displace {
				e.run(`holt txn '[{"op":"delete","path":"/a"},` + create + `]'`)
				e.rejectNextKeepalive()
				p.Await("the session was lost")
			} else {
				e.run("holt txn '[" + create + "]'")
				e.write("healthy", "")
				p.Await("/a already exists")
			}
			var creates atomic.Int64
			began := time.Now()
			e.server.Before(func(_ http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost && r.URL.Path == "/v1/znodes/a" {
					creates.Add(1)
				}
			})
			time.Sleep(3 * time.Second)
			// Besides the attempt every five seconds, the start of the watch and the new session may each cause one.
			if got, most := creates.Load(), 4+int64(time.Since(began)/(5*time.Second)); got > most {
				t.Errorf("%d creates within %v, want at most %d", got, time.Since(began), most)
			}
			e.awaitData("/a", "other")
			e.server.Apply(znode.DeleteOp(znode.MustPath("/a")))
			e.awaitData("/a", "up")
		})
	}
}

// If register --keep-running loses a session that is still alive on the server, it recreates its znode under a new
// session, even though the ACL does not let it read the old znode.
func TestRegisterReplacesTheZnodeOfItsLostSessionWithoutReadPermission(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	e.start(registerUnreadable + "--keep-running --session-timeout 4s -- sh program").Await("serving")
	znodeA := func() *znode.Znode { return e.server.State().Tree.Get(znode.MustPath("/a")) }
	processtest.Eventually(t, "the znode exists", func() bool { return znodeA() != nil })
	firstOwner := znodeA().Owner()
	lost := e.rejectNextKeepalive()
	processtest.Eventually(t, "a new session owns the znode", func() bool {
		if id := lost.Load(); id != nil {
			e.run("holt session keepalive " + *id) // The znode must not depend on the expiry of that session.
		}
		n := znodeA()
		return n != nil && n.Owner() != firstOwner
	})
}

// After a second holt register has taken over the path, neither a failed health check nor the exit of the first changes
// the znode.
func TestAStoppingRegisterKeepsTheZnodeOfItsSuccessor(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	e.write("healthy", "")
	old := e.start("holt register /web/a --data old --check '[ -e healthy ]' --check-every 200ms -- sh program")
	e.awaitData("/web/a", "old")
	e.start("holt register /web/a --data new -- sh program").Await("serving")
	created := e.server.State().Tree.Get(znode.MustPath("/web/a"))
	// On a busy machine, a check may time out at any moment, so only the latest verdict counts, whatever its reason.
	isFailing := func() bool {
		out := old.Output()
		return strings.LastIndex(out, "the check failed") > strings.LastIndex(out, "the check succeeded")
	}
	processtest.Eventually(t, "the check of the first instance succeeds", func() bool { return !isFailing() })
	e.remove("healthy")
	processtest.Eventually(t, "the check of the first instance fails", isFailing)
	old.Signal(syscall.SIGTERM)
	old.Exit()
	if now := e.server.State().Tree.Get(znode.MustPath("/web/a")); now == nil || now.Data() != "new" || now.Stat() != created.Stat() {
		t.Errorf("after the first instance stopped, /web/a = %+v, want the second instance's unchanged znode %+v", now, created)
	}
}

func TestRegisterDeregistersOnlyAfterEnoughConsecutiveFailedChecks(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	// Only checks 1 and 4 succeed. A failed check exits with its number.
	e.write("check", `echo >>count; n=$(($(wc -l <count))); case $n in 1|4) ;; *) exit $n;; esac`)
	// The period is also the check's timeout, so it must let a shell start on a busy machine.
	p := e.start("holt register /web/a --data up --check 'sh check' --check-every 3s --check-failures 3 -- sh program")
	e.awaitData("/web/a", "up")
	if status := p.Await(`check failed: (.*)\n`); status != "exit status 7" {
		t.Errorf("deregistered after %q, want the seventh check", status)
	}
	e.awaitData("/web/a", "(none)")
}

// A process that the --check command of holt register has started dies when holt is killed with SIGKILL.
func TestHealthCheckDoesNotOutliveHolt(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, `until [ -s check.pid ]; do sleep 0.05; done; echo "check $(cat check.pid)"; exec sleep 300`)
	p := e.start(`holt register /web/a --check '` + daemonize("sleep 300") + ` & echo $! >check.pid; wait' --check-every 5m -- sh program`)
	pid := p.Await(`check (\d+)\n`)
	p.Signal(syscall.SIGKILL)
	awaitDeath(t, pid)
}

// When an outage outlasts the session timeout, holt register exits with ExitLost. With --keep-running, its program
// keeps running, or even starts during the outage, and is registered when the cluster is reachable again.
func TestARegisteredServerSurvivesAnOutageOnlyWithKeepRunning(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	leased := e.start("holt register /web/leased --session-timeout 4s -- sh program")
	kept := e.start("holt register /web/kept --data up --keep-running --session-timeout 4s -- sh program")
	leased.Await("serving")
	pid := kept.Await(`serving (\d+)\n`)
	owner := func() znode.Owner { return e.server.State().Tree.Get(znode.MustPath("/web/kept")).Owner() }
	firstOwner := owner()

	e.setReachable(false)
	late := e.start("holt register /web/late --data up --keep-running --timeout 200ms -- sh program")
	late.Await("serving")
	if status, _ := leased.Exit(); status != cli.ExitLost {
		t.Errorf("without --keep-running: exit status %d, want %d", status, cli.ExitLost)
	}
	kept.Await("the session was lost")
	e.setReachable(true)

	e.awaitData("/web/late", "up")
	processtest.Eventually(t, "a new session owns the znode", func() bool { return owner() != firstOwner })
	if len(processStat(pid)) == 0 {
		t.Error("with --keep-running, the program was stopped during the outage, want it still running")
	}
}

// If --check fails from the start, register says why it is not registering yet, without waiting for --check-failures.
// It registers, and says so, once the check succeeds.
func TestRegisterReportsACheckThatHasNeverSucceeded(t *testing.T) {
	t.Parallel()
	e := newScriptEnv(t, serverProgram)
	p := e.start("holt register /web/a --data up --check '[ -e healthy ]' --check-every 200ms --check-failures 99 -- sh program")
	p.Await("not registering /web/a yet because the check failed")
	e.write("healthy", "")
	p.Await("registering /web/a because the check succeeded")
	e.awaitData("/web/a", "up")
}

// register deletes the znode when its program exits, without waiting for the program's background process. That process
// waits for the deletion, and then shows with a write that the session is still alive.
func TestServerThatHasExitedIsDeregisteredAtOnce(t *testing.T) {
	t.Parallel()
	const server = `trap '' TERM; (while holt get /x >/dev/null 2>&1; do sleep 0.05; done; holt set /written x; echo deregistered) & exit 3`
	for _, flags := range []string{"", "--keep-running"} {
		e := newScriptEnv(t, server)
		status, out := e.run("holt register /x " + flags + " -- sh program")
		if status != 3 || !strings.Contains(out, "deregistered") || dataAt(e.server, "/written") != "x" {
			t.Errorf("with the flags %q: got status %d, output %q and /written = %q, want 3, deregistered and x",
				flags, status, out, dataAt(e.server, "/written"))
		}
	}
}

// If the deletion of its znode is rejected or gets no response, register still lets the program's background process
// finish, and exits with the program's status.
func TestFailedDeregistrationChangesNeitherTheStatusNorTheWait(t *testing.T) {
	t.Parallel()
	for name, respond := range map[string]func(http.ResponseWriter, *http.Request){
		"rejected": func(w http.ResponseWriter, _ *http.Request) { rejectLogin(w) },
		"unanswered": func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice a closed connection.
			<-r.Context().Done()
		},
	} {
		e := newScriptEnv(t, `: >ran; (trap '' TERM; `+awaitRelease+`; echo finished) & exit 3`)
		e.server.Before(func(w http.ResponseWriter, r *http.Request) {
			if _, err := os.Stat(filepath.Join(e.dir, "ran")); err == nil && r.URL.Path == "/v1/txn" {
				e.write("released", "")
				respond(w, r)
			}
		})
		if status, out := e.run("holt register /x -- sh program"); status != 3 || !strings.Contains(out, "finished") {
			t.Errorf("with a deletion that is %s: got status %d and %q, want 3 and finished work", name, status, out)
		}
	}
}
