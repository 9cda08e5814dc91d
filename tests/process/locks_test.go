package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// lockCommand returns a holt command that uses the given endpoints. It runs in a new directory, where its children can
// write PID files.
func lockCommand(t *testing.T, urls []string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := bin.Command(t.Context(), args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Env, "HOLT_ENDPOINTS="+strings.Join(urls, ","))
	cmd.Stderr = os.Stderr
	return cmd
}

// awaitPIDs waits until dir has n PID files, and returns the process IDs.
func awaitPIDs(t *testing.T, dir string, n int) (all []int) {
	t.Helper()
	harness.EventuallyObserved(t, harness.SettleTime, fmt.Sprintf("%d processes have written their IDs", n), func() (any, bool) {
		files, _ := filepath.Glob(filepath.Join(dir, "*.pid"))
		all = nil
		for _, file := range files {
			text, _ := os.ReadFile(file)
			if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
				all = append(all, pid)
			}
		}
		return all, len(all) == n
	})
	return all
}

// alive reports whether a process exists and is not a zombie.
func alive(pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(text), ") Z ")
}

// stubbornProcessTree is a script that ignores SIGTERM, as do its two children. One of them runs in its own Unix session.
const stubbornProcessTree = `trap "" TERM; sh -c 'echo $$ >child.pid; while :; do sleep 0.1; done' &
setsid sh -c 'echo $$ >stray.pid; while :; do sleep 0.1; done' &
echo $$ >own.pid; while :; do sleep 0.1; done`

// If holt lock is killed or frozen, its command and all the command's descendants are dead before another client gets the
// lock.
func TestALockedCommandIsKilledBeforeTheNextClientGetsTheLock(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := lockCommand(t, []string{m.URL}, "lock", "/"+name, "--session-timeout", "12s", "--", "sh", "-c", stubbornProcessTree)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			all := awaitPIDs(t, cmd.Dir, 3)
			ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
			defer cancel()
			session, err := m.Client().OpenSession(ctx, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			if _, err := session.Mutex("/" + name).Lock(ctx); err != nil {
				t.Fatalf("Lock() after the holder was %s = %v, want success", name, err)
			}
			for _, pid := range all {
				if alive(pid) {
					t.Errorf("process %d of %v is still running although another client holds the lock", pid, all)
				}
			}
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // The error only reports the signal.
		})
	}
}

// When its command exits, holt lock kills the remaining descendants before it releases the lock, and exits with the
// command's status.
func TestLockKillsLeftoverProcessesBeforeReleasing(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	const script = `setsid sh -c 'trap "" TERM; echo $$ >stray.pid; while :; do sleep 0.1; done' & while [ ! -s stray.pid ]; do sleep 0.01; done; exit 5`
	cmd := lockCommand(t, []string{m.URL}, "lock", "/a", "--session-timeout", "12s", "--", "sh", "-c", script)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stray := awaitPIDs(t, cmd.Dir, 1)
	session, err := m.Client().OpenSession(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.Mutex("/a").Lock(t.Context()); err != nil {
		t.Fatalf("Lock() while the holder's command exits = %v, want success", err)
	}
	if alive(stray[0]) {
		t.Error("the command's background process is still running although another client holds the lock")
	}
	wantExitStatus(t, cmd, 5)
}

// wantExitStatus waits for a command and checks that it exits with the given nonzero status.
func wantExitStatus(t *testing.T, cmd *exec.Cmd, code int) {
	t.Helper()
	err := cmd.Wait()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != code {
		t.Errorf("%q ended with the error %v, want exit status %d", cmd.Args[1:], err, code)
	}
}

// testLockSurvivesKill checks that a command under holt lock keeps running while one member is down for longer than the
// session timeout. The timeouts in this file are long, because a busy machine can delay renewals for seconds, and holt
// lock would then be right to kill the command.
func testLockSurvivesKill(t *testing.T, victim func(c *harness.Cluster) *harness.Member) {
	t.Parallel()
	const timeout = 15 * time.Second
	c := bin.NewCluster(t, 3, nil).Start()
	cmd := lockCommand(t, c.URLs(0), "lock", "/a", "--session-timeout", timeout.String(), "--", "sh", "-c", "echo $$ >own.pid; while [ ! -e end ]; do sleep 0.1; done; exit 5")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	own := awaitPIDs(t, cmd.Dir, 1)
	victim(c).Kill()
	time.Sleep(timeout + time.Second)
	if !alive(own[0]) {
		t.Error("the command was terminated, want it to keep running while a quorum is available")
	}
	if err := os.WriteFile(filepath.Join(cmd.Dir, "end"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantExitStatus(t, cmd, 5)
}

// A command under holt lock keeps running for longer than its session timeout after the member at its first endpoint is
// killed.
func TestALockSurvivesTheLossOfTheHoldersMember(t *testing.T) {
	testLockSurvivesKill(t, func(c *harness.Cluster) *harness.Member { return c.Members[0] })
}

// A command under holt lock keeps running for longer than its session timeout after the leader is killed, although only
// that leader knew when the session was last renewed.
func TestALockSurvivesTheLossOfTheLeader(t *testing.T) {
	testLockSurvivesKill(t, (*harness.Cluster).Leader)
}

// fencedCounter is a resource protected by a lock. It refuses a fencing token that is lower than one it has seen.
type fencedCounter struct {
	mu             sync.Mutex
	token, updates uint64
}

// read is the first half of an increment, and write is the second. Another client can run between them.
func (g *fencedCounter) read(token uint64) (uint64, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.token {
		return 0, false
	}
	g.token = token
	return g.updates, true
}

func (g *fencedCounter) write(token, value uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.token {
		return false
	}
	g.updates = value
	return true
}

// lockHolder is a client that believes that it has acquired the lock.
type lockHolder struct {
	session  *client.Session
	released atomic.Bool
}

// A counter that checks fencing tokens loses no increment while leaders are killed, frozen and partitioned, and while one
// holder keeps working after its session has expired. No client gets the lock until the previous holder has released it
// or knows that its session may be lost.
func TestNoUpdateIsLostUnderALock(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := bin.NewSplit(t, 3, nil).Start()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var resource fencedCounter
	var done, late atomic.Uint64
	var last atomic.Pointer[lockHolder]
	var workers sync.WaitGroup
	for i := range 6 {
		workers.Go(func() {
			for turn := 0; ctx.Err() == nil; turn++ {
				session, err := c.Client(i%3).OpenSession(ctx, 2*time.Second)
				if err != nil {
					continue
				}
				for range 20 {
					held, err := session.Mutex("/counter").Lock(ctx)
					if err != nil {
						break
					}
					me := &lockHolder{session: session}
					if before := last.Swap(me); before != nil && !before.released.Load() && before.session.Err() == nil && session.Err() == nil {
						t.Error("two clients with live sessions hold the lock at once")
					}
					value, ok := resource.read(held.Token)
					if i == 0 && turn%2 == 0 {
						session.Leave()             // Stop renewing, like a frozen process.
						time.Sleep(3 * time.Second) // Other clients get the lock in this time.
						late.Add(1)                 // Continue as if the lock were still held.
					}
					if ok && resource.write(held.Token, value+1) {
						done.Add(1)
					}
					me.released.Store(true)
					if held.Unlock(ctx) != nil {
						break
					}
				}
				_ = session.Close(context.WithoutCancel(ctx)) // The session may have expired.
			}
		})
	}
	for _, fault := range []func(leader *harness.Member){
		func(m *harness.Member) { m.Kill(); c.StartMember(m).Ready() },
		func(m *harness.Member) { m.Signal(syscall.SIGSTOP); time.Sleep(time.Second); m.Signal(syscall.SIGCONT) },
		func(m *harness.Member) { c.Isolate(m); time.Sleep(time.Second); c.Heal() },
	} {
		time.Sleep(2 * time.Second)
		fault(c.Leader())
	}
	harness.Eventually(t, harness.SettleTime, "two holders have outlived their sessions and over 100 updates have succeeded", func() bool { return late.Load() >= 2 && done.Load() > 100 })
	stop()
	workers.Wait()
	if resource.updates != done.Load() {
		t.Errorf("the counter is %d after %d successful increments, want them equal", resource.updates, done.Load())
	}
	t.Logf("%d updates, %d by holders whose sessions had expired", done.Load(), late.Load())
}

// Three clients wait for a lock, each on a different member. After one member is killed, they still get the lock in their
// original order.
func TestALockWaiterKeepsItsPositionWhenItsMemberIsKilled(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	ctx := t.Context()
	open := func(first int) *client.Session {
		s, err := c.Client(first).OpenSession(ctx, 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	holder, err := open(0).Mutex("/a").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	order := make(chan int, 3)
	lockAndUnlock := func(i int) {
		held, err := open(i).Mutex("/a").Lock(ctx)
		if err != nil {
			t.Errorf("waiter %d: Lock() = %v, want success", i, err)
			return
		}
		order <- i
		if err := held.Unlock(ctx); err != nil {
			t.Errorf("waiter %d: Unlock() = %v, want success", i, err)
		}
	}
	var all sync.WaitGroup
	defer all.Wait()
	for i := range 3 {
		all.Go(func() { lockAndUnlock(i) })
		harness.Eventually(t, harness.SettleTime, fmt.Sprintf("waiter %d is queued", i), func() bool {
			s, err := c.Client(0).Stat(ctx, "/a", client.Linearizable)
			return err == nil && s.Stat.NumChildren == int64(i+2)
		})
	}
	c.Members[1].Kill()
	if err := holder.Unlock(ctx); err != nil {
		t.Fatalf("Unlock() after a member was killed = %v, want success", err)
	}
	for want := range 3 {
		if got := <-order; got != want {
			t.Errorf("waiter %d got the lock next, want waiter %d", got, want)
		}
	}
}

// holt register creates its znode whenever the --check command passes, and deletes it whenever the check fails.
func TestAServerIsRegisteredOnlyWhileItsCheckPasses(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	// The period is also the check's timeout, so it must let a shell start on a busy machine.
	cmd := lockCommand(t, []string{m.URL}, "register", "/servers/one", "--data", "10.0.0.1:80", "--check", "[ -e well ]", "--check-every", "1s", "--",
		"sh", "-c", "while [ ! -e end ]; do sleep 0.1; done")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	hasStatus := func(want int) func() bool {
		return func() bool { return m.Status("/v1/znodes/servers/one") == want }
	}
	healthyFile, end := filepath.Join(cmd.Dir, "well"), filepath.Join(cmd.Dir, "end")
	for range 2 {
		if err := os.WriteFile(healthyFile, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.SettleTime, "the server is registered", hasStatus(200))
		if err := os.Remove(healthyFile); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.SettleTime, "the server is deregistered", hasStatus(404))
	}
	if err := os.WriteFile(end, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("holt register failed after its command exited normally: %v", err)
	}
}

// With 1,000 waiters on three members, a release wakes only the next waiter. It completes two requests: the release
// itself and that waiter's long poll.
func TestALockReleaseWakesOneOfAThousandWaiters(t *testing.T) {
	t.Parallel()
	const many, releases, locks = 1000, 5, `holt_http_requests_total\{.*route="/v1/locks/.*`
	c := bin.NewCluster(t, 3, nil).Start()
	session, err := c.Client(0).OpenSession(t.Context(), 10*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	request := func(method string, i int) int {
		q := fmt.Sprintf("%s/v1/locks/a?holder=%d", c.Members[i%3].URL, i)
		if method == http.MethodPost {
			q += "&wait=5m"
		}
		r, err := http.NewRequest(method, q, nil)
		if err != nil {
			t.Errorf("building the lock request: %v", err)
			return 0
		}
		r.Header.Set("Holt-Session", string(session.ID))
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Errorf("%s %s failed: %v, want a response", method, q, err)
			return 0
		}
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body)
		return res.StatusCode
	}
	counted := func(name string) (sum int) {
		for _, m := range c.Members {
			sum += int(m.Sum(name))
		}
		return sum
	}
	harness.Eventually(t, harness.SettleTime, "the first holder has the lock", func() bool { return request(http.MethodPost, 0) == 200 })
	turns := make(chan int, many)
	var all sync.WaitGroup
	defer all.Wait()
	defer func() { _ = session.Close(context.WithoutCancel(t.Context())) }() // This ends the remaining long polls.
	for i := range many {
		all.Go(func() {
			if request(http.MethodPost, i+1) == 200 {
				turns <- i + 1
			}
		})
	}
	harness.Eventually(t, harness.SettleTime, "all waiters are queued", func() bool { return counted("holt_long_polls") == many })
	requests, woken, holder := counted(locks), counted("holt_lock_wakeups_total"), 0
	for range releases {
		if status := request(http.MethodDelete, holder); status != 204 {
			t.Fatalf("releasing the lock returned %d, want 204", status)
		}
		holder = <-turns
	}
	if r, w, p := counted(locks)-requests, counted("holt_lock_wakeups_total")-woken, counted("holt_long_polls"); r != 2*releases || w != releases || p != many-releases {
		t.Errorf("%d releases completed %d requests, woke %d waiters and left %d, want %d, %d and %d",
			releases, r, w, p, 2*releases, releases, many-releases)
	}
}
