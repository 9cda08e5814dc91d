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

// lockCommand is holt lock with a command in sh, which writes its process ids into a folder of its own.
func lockCommand(t *testing.T, urls []string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := bin.Command(t.Context(), args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Env, "HOLT_ENDPOINTS="+strings.Join(urls, ","))
	cmd.Stderr = os.Stderr
	return cmd
}

// pids waits until so many processes have written who they are, and gives them.
func pids(t *testing.T, folder string, n int) (all []int) {
	t.Helper()
	harness.Eventually(t, harness.SettleTime, fmt.Sprintf("%d processes run", n), func() bool {
		files, _ := filepath.Glob(filepath.Join(folder, "*.pid"))
		all = nil
		for _, file := range files {
			text, _ := os.ReadFile(file)
			if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
				all = append(all, pid)
			}
		}
		return len(all) == n
	})
	return all
}

// alive says whether a process runs that is not only waited for.
func alive(pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(text), ") Z ")
}

// family is a command that ignores TERM, and so do a child of it and a grandchild in a session of its own.
const family = `trap "" TERM; sh -c 'echo $$ >child.pid; while :; do sleep 0.1; done' &
setsid sh -c 'echo $$ >stray.pid; while :; do sleep 0.1; done' &
echo $$ >own.pid; while :; do sleep 0.1; done`

// Whatever becomes of holt lock, the command and all that it started are dead before the next can hold the lock.
func TestTheChildThatOutlivesItsLock(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	for what, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGSTOP} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			cmd := lockCommand(t, []string{m.URL}, "lock", "/"+what, "--session-timeout", "12s", "--", "sh", "-c", family)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			all := pids(t, cmd.Dir, 3)
			ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
			defer cancel()
			session, err := m.Client().OpenSession(ctx, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			if _, err := session.Mutex("/" + what).Lock(ctx); err != nil {
				t.Fatal(err)
			}
			for _, pid := range all {
				if alive(pid) {
					t.Errorf("%d of %v runs while another holds the lock", pid, all)
				}
			}
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // by a signal
		})
	}
}

// A command that ends leaves nobody behind who goes on without the lock.
func TestTheGrandchildThatIsNotKilled(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	const leaves = `setsid sh -c 'trap "" TERM; echo $$ >stray.pid; while :; do sleep 0.1; done' & while [ ! -s stray.pid ]; do sleep 0.01; done; exit 5`
	cmd := lockCommand(t, []string{m.URL}, "lock", "/a", "--session-timeout", "12s", "--", "sh", "-c", leaves)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stray := pids(t, cmd.Dir, 1)
	session, err := m.Client().OpenSession(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.Mutex("/a").Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if alive(stray[0]) {
		t.Error("it runs while another holds the lock")
	}
	endsWith(t, cmd, 5)
}

// endsWith checks the exit code of a command that was started.
func endsWith(t *testing.T, cmd *exec.Cmd, code int) {
	t.Helper()
	err := cmd.Wait()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != code {
		t.Errorf("it ends with %v, want %d", err, code)
	}
}

// outlives has a command hold a lock while a member is away for longer than its session lasts without a renewal. That is long here, as in all
// of these stories: a machine that is busy enough keeps a client from renewing for seconds, and then the command is rightly ended.
func outlives(t *testing.T, victim func(c *harness.Cluster) *harness.Member) {
	t.Parallel()
	const timeout = 15 * time.Second
	c := bin.NewCluster(t, 3, nil).Start()
	cmd := lockCommand(t, c.URLs(0), "lock", "/a", "--session-timeout", timeout.String(), "--", "sh", "-c", "echo $$ >own.pid; while [ ! -e end ]; do sleep 0.1; done; exit 5")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	own := pids(t, cmd.Dir, 1)
	victim(c).Kill()
	time.Sleep(timeout + time.Second)
	if !alive(own[0]) {
		t.Error("the command was ended")
	}
	if err := os.WriteFile(filepath.Join(cmd.Dir, "end"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	endsWith(t, cmd, 5)
}

// The member that dies is the one that the holder talks to.
func TestTheLockLostWithOneOfThreeMembers(t *testing.T) {
	outlives(t, func(c *harness.Cluster) *harness.Member { return c.Members[0] })
}

// The member that dies is the leader, which knew when the session was renewed.
func TestTheRenewalThatStopsAtAnElection(t *testing.T) {
	outlives(t, (*harness.Cluster).Leader)
}

// guarded is what a lock guards: it refuses whoever comes with a lesser token than it has seen.
type guarded struct {
	mu             sync.Mutex
	token, updates uint64
}

// read and write are the two halves of an update: between them another could come.
func (g *guarded) read(token uint64) (uint64, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.token {
		return 0, false
	}
	g.token = token
	return g.updates, true
}

func (g *guarded) write(token, value uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.token {
		return false
	}
	g.updates = value
	return true
}

// holding is who holds a lock by their own account.
type holding struct {
	session  *client.Session
	released atomic.Bool
}

// With the token checked, no update is lost, while leaders are killed, stopped and cut off, and holders go on after their session is over; and each wait ends.
// Nobody gets the lock before the one before has given it back, or knows that it may be lost.
func TestNoUpdateIsLostUnderALock(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := bin.NewSplit(t, 3, nil).Start()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var what guarded
	var done, late atomic.Uint64
	var last atomic.Pointer[holding]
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
					me := &holding{session: session}
					if before := last.Swap(me); before != nil && !before.released.Load() && before.session.Err() == nil && session.Err() == nil {
						t.Error("two hold the lock")
					}
					was, ok := what.read(held.Token)
					if i == 0 && turn%2 == 0 {
						session.Leave()             // as if it had been stopped,
						time.Sleep(3 * time.Second) // until others hold the lock,
						late.Add(1)                 // and does not notice
					}
					if ok && what.write(held.Token, was+1) {
						done.Add(1)
					}
					me.released.Store(true)
					if held.Unlock(ctx) != nil {
						break
					}
				}
				_ = session.Close(context.WithoutCancel(ctx)) // it may be over
			}
		})
	}
	for _, happens := range []func(leader *harness.Member){
		func(m *harness.Member) { m.Kill(); c.StartMember(m).Ready() },
		func(m *harness.Member) { m.Signal(syscall.SIGSTOP); time.Sleep(time.Second); m.Signal(syscall.SIGCONT) },
		func(m *harness.Member) { c.Isolate(m); time.Sleep(time.Second); c.Heal() },
	} {
		time.Sleep(2 * time.Second)
		happens(c.Leader())
	}
	harness.Eventually(t, harness.SettleTime, "holders came late, and others went on", func() bool { return late.Load() >= 2 && done.Load() > 100 })
	stop()
	workers.Wait()
	if what.updates != done.Load() {
		t.Errorf("%d updates were done, %d are there", done.Load(), what.updates)
	}
	t.Logf("%d updates, %d by holders that came too late", done.Load(), late.Load())
}

// Whoever waits keeps the place when the member dies that they waited at, and asks again elsewhere.
func TestThePlaceInTheQueueLostByABrokenConnection(t *testing.T) {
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
	waits := func(i int) {
		held, err := open(i).Mutex("/a").Lock(ctx)
		if err != nil {
			t.Errorf("%d: %v", i, err)
			return
		}
		order <- i
		if err := held.Unlock(ctx); err != nil {
			t.Errorf("%d: %v", i, err)
		}
	}
	var all sync.WaitGroup
	defer all.Wait()
	for i := range 3 {
		all.Go(func() { waits(i) })
		harness.Eventually(t, harness.SettleTime, "it stands in the queue", func() bool {
			s, err := c.Client(0).Stat(ctx, "/a", client.Linearizable)
			return err == nil && s.Stat.NumChildren == int64(i+2)
		})
	}
	c.Members[1].Kill()
	if err := holder.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	for want := range 3 {
		if got := <-order; got != want {
			t.Errorf("%d is the next, not %d", got, want)
		}
	}
}

// A server is registered for as long as it runs and passes its check.
func TestAServerIsRegisteredWhileItIsWell(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "alone").Start().Ready()
	cmd := lockCommand(t, []string{m.URL}, "register", "/servers/one", "--data", "10.0.0.1:80", "--check", "[ -e well ]", "--check-every", "100ms", "--",
		"sh", "-c", "while [ ! -e end ]; do sleep 0.1; done")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	there := func(want int) func() bool {
		return func() bool { return m.Status("/v1/znodes/servers/one") == want }
	}
	well, end := filepath.Join(cmd.Dir, "well"), filepath.Join(cmd.Dir, "end")
	for range 2 {
		if err := os.WriteFile(well, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.SettleTime, "it is registered", there(200))
		if err := os.Remove(well); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.SettleTime, "it is not, while the check fails", there(404))
	}
	if err := os.WriteFile(end, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// Of 1,000 who wait at three members, a release wakes the next alone, and costs two requests: itself, and the answer to that one.
func TestAReleaseAmongAThousand(t *testing.T) {
	t.Parallel()
	const many, releases, locks = 1000, 5, `holt_http_requests_total\{.*route="/v1/locks/.*`
	c := bin.NewCluster(t, 3, nil).Start()
	session, err := c.Client(0).OpenSession(t.Context(), 10*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(method string, i int) int {
		q := fmt.Sprintf("%s/v1/locks/a?holder=%d", c.Members[i%3].URL, i)
		if method == http.MethodPost {
			q += "&wait=5m"
		}
		r, err := http.NewRequest(method, q, nil)
		if err != nil {
			t.Error(err)
			return 0
		}
		r.Header.Set("Holt-Session", string(session.ID))
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Error(err)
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
	harness.Eventually(t, harness.SettleTime, "there are locks", func() bool { return ask(http.MethodPost, 0) == 200 })
	turns := make(chan int, many)
	var all sync.WaitGroup
	defer all.Wait()
	defer func() { _ = session.Close(context.WithoutCancel(t.Context())) }() // which ends all that wait
	for i := range many {
		all.Go(func() {
			if ask(http.MethodPost, i+1) == 200 {
				turns <- i + 1
			}
		})
	}
	harness.Eventually(t, harness.SettleTime, "all wait", func() bool { return counted("holt_long_polls") == many })
	requests, woken, holder := counted(locks), counted("holt_lock_wakeups_total"), 0
	for range releases {
		if status := ask(http.MethodDelete, holder); status != 204 {
			t.Fatalf("the release is answered %d", status)
		}
		holder = <-turns
	}
	if r, w, p := counted(locks)-requests, counted("holt_lock_wakeups_total")-woken, counted("holt_long_polls"); r != 2*releases || w != releases || p != many-releases {
		t.Errorf("%d releases were %d requests and woke %d; %d wait", releases, r, w, p)
	}
}
