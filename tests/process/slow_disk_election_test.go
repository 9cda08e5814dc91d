package process

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// startWithSlowSyncs starts a member whose every sync is delayed.
func startWithSlowSyncs(m *harness.Member, binary *harness.Binary, delay time.Duration) {
	const calls = "fsync,fdatasync"
	m.StartAs(nil, "strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.DevNull, "-e", "trace="+calls,
		"-e", fmt.Sprintf("inject=%s:delay_enter=%d", calls, delay.Microseconds()), binary.Path, "serve")
}

// awaitWrite repeats a write through m until it is acknowledged.
func awaitWrite(t *testing.T, m *harness.Member, path string) {
	t.Helper()
	c := m.Client()
	harness.EventuallyObserved(t, harness.SettleTime, "a write of "+path+" through member "+m.Name+" succeeds", func() (any, bool) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err := c.Put(ctx, path, []byte("x"), client.Any())
		return err, err == nil
	})
}

// failOverOnSlowDisks bootstraps a cluster on slow disks, sends its leader a signal, and checks that the next leader stays.
func failOverOnSlowDisks(t *testing.T, members int, delay time.Duration, signal syscall.Signal) {
	t.Helper()
	needs.Program(t, "strace")
	c := bin.NewCluster(t, members, harness.Env{})
	for _, m := range c.Members {
		startWithSlowSyncs(m, bin, delay)
	}
	for _, m := range c.Members {
		m.Ready()
	}
	awaitWrite(t, c.Members[0], "/before")
	old, survivors := c.Leader(), c.Followers()
	witness := survivors[0]

	first, start := witness.Metric("holt_raft_term"), time.Now()
	// Process.Signal would wait for a stopped state, which a traced process does not report.
	if err := syscall.Kill(old.Pid, signal); err != nil {
		t.Fatal(err)
	}
	awaitWrite(t, witness, "/after")
	term := witness.Metric("holt_raft_term")
	t.Logf("the failover took %v and %v terms", time.Since(start).Round(time.Millisecond), term-first)
	for _, m := range survivors {
		awaitWrite(t, m, "/through-"+m.Name)
	}
	if got := witness.Metric("holt_raft_term"); got != term {
		t.Errorf("the term changed from %v to %v after the failover, want no further election", term, got)
	}
	old.Kill()
}

// After the leader is killed, every survivor accepts a write, and no further election happens during those writes.
func TestFailoverSucceedsWithDiskSyncsOf250Milliseconds(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	failOverOnSlowDisks(t, 3, 250*time.Millisecond, syscall.SIGKILL)
}

// After the leader of three or five members is killed or frozen, every survivor accepts a write, and no further
// election happens during those writes.
func TestFailoverSucceedsWithDiskSyncsOfOneSecond(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, members := range []int{3, 5} {
		for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
			t.Run(fmt.Sprintf("%d members, %v", members, signal), func(t *testing.T) {
				t.Parallel()
				failOverOnSlowDisks(t, members, time.Second, signal)
			})
		}
	}
}

// Members are killed at different stages of an election, and switch between this release and the previous one.
// No member restarts in a lower Raft term, and the older release serves the last acknowledged write.
func TestThePreviousReleaseContinuesAnInterruptedElection(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	needs.Program(t, "strace")
	const delay = 100 * time.Millisecond
	c := startPreviousRelease(t, harness.Env{"HOLT_UPGRADE": "manual"})
	// switchAll kills the members, and starts each one alone to compare its term, which cannot change without a quorum.
	switchAll := func(running []*harness.Member, binary *harness.Binary) {
		t.Helper()
		reported := make(map[*harness.Member]float64)
		for _, m := range running {
			reported[m] = m.Metric("holt_raft_term")
		}
		for _, m := range running {
			m.Signal(syscall.SIGKILL)
		}
		for _, m := range running {
			m.Exit(endTime)
		}
		for _, m := range running {
			m.StartAs(nil, binary.Path, "serve")
			harness.Eventually(t, harness.ReadyTime, "member "+m.Name+" is live", func() bool { return m.Status("/livez") == http.StatusOK })
			if got := m.Metric("holt_raft_term"); got < reported[m] {
				t.Errorf("member %s was in term %v, but restarted in term %v, want no lower term", m.Name, reported[m], got)
			}
			m.Kill()
		}
	}
	for after := 3 * delay / 2; after < 7*delay; after += delay {
		switchAll(c.Members, bin)
		for _, m := range c.Members {
			startWithSlowSyncs(m, bin, delay)
		}
		for _, m := range c.Members {
			m.Ready()
		}
		leader, survivors := c.Leader(), c.Followers()
		path := fmt.Sprint("/written-", after.Milliseconds())
		awaitWrite(t, leader, path)
		leader.Kill()
		time.Sleep(after)
		switchAll(survivors, c.previous)
		for _, m := range c.Members {
			m.StartAs(nil, c.previous.Path, "serve")
		}
		for _, m := range c.Members {
			c.mustSend(m.Ready(), "GET", "/v1/znodes"+path+"?consistency=linearizable", "")
		}
	}
}
