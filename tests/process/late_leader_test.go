package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// blackHole discards the rest of a connection from its first large write on, if one of its ends is the faulty member.
type blackHole struct {
	io.Writer
	faulty           *atomic.Value // the member's name
	listener, dialer string
	clogged          bool
}

func (h *blackHole) Write(b []byte) (int, error) {
	const mtu, dialerInHello = 8900, 41
	if h.dialer == "" && len(b) > dialerInHello {
		h.dialer = string(b[dialerInHello]) // The names have one letter.
	}
	faulty := h.faulty.Load()
	if h.clogged || len(b) > mtu && (faulty == h.dialer || faulty == h.listener) {
		h.clogged = true
		return len(b), nil
	}
	return h.Writer.Write(b)
}

// awaitHandover writes through a follower until another member than old leads.
func awaitHandover(t *testing.T, old, follower *harness.Member) {
	t.Helper()
	start, c := time.Now(), follower.Client()
	harness.EventuallyObserved(t, harness.SettleTime, "a member other than "+old.Name+" leads", func() (any, bool) {
		awaitWrite(t, follower, "/small")
		now, err := c.Cluster(t.Context())
		if err != nil {
			return err, false
		}
		return fmt.Sprintf("the leader is %q", now.Leader), now.Leader != "" && now.Leader != old.Name
	})
	t.Logf("another member committed a write after %v", time.Since(start))
}

// Each of the leader's peer connections stalls at its first large packet, as in an MTU black hole. After a client sends
// a write of 30 kB, another member becomes the leader, and small writes succeed.
func TestALeaderWhoseLargePacketsAreLostGivesUpLeadership(t *testing.T) {
	t.Parallel()
	var faulty atomic.Value
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_WRITE_WAIT": "2s"})
	proxyPeers(t, c, func(m *harness.Member) func(io.Writer) io.Writer {
		return func(w io.Writer) io.Writer { return &blackHole{Writer: w, faulty: &faulty, listener: m.Name} }
	})
	leader, follower := c.Start().Leader(), c.Followers()[0]
	faulty.Store(leader.Name)
	writer := leader.Client()
	go func() { _, _ = writer.Put(t.Context(), "/large", make([]byte, 30_000), client.Any()) }()
	awaitHandover(t, leader, follower)
}

// If only the leader's disk syncs are slow, another member becomes the leader. The test is not parallel, because the
// followers must be measurably faster.
func TestALeaderWithTheOnlySlowDiskHandsOver(t *testing.T) {
	tier.Long(t)
	needs.Program(t, "strace")
	c := bin.NewCluster(t, 3, nil).Start()
	leader, follower := c.Leader(), c.Followers()[0]
	strace := exec.CommandContext(t.Context(), "strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
		"-e", "inject=fsync,fdatasync:delay_enter=400ms", "-p", strconv.Itoa(leader.Pid))
	if err := strace.Start(); err != nil {
		t.Fatal(err)
	}
	awaitHandover(t, leader, follower)
	leader.Kill()
	_ = strace.Wait()
}

func TestALargeWriteOnEquallySlowDisksKeepsTheLeader(t *testing.T) {
	tier.Long(t)
	needs.Program(t, "strace")
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_MAX_DATA_BYTES": "16777216", "HOLT_WRITE_WAIT": "20s"})
	for _, m := range c.Members {
		startWithSlowSyncs(m, bin, 300*time.Millisecond)
	}
	awaitWrite(t, c.Members[0].Ready(), "/small")
	time.Sleep(12 * time.Second) // The members forget how slow their last writes were.
	leader := c.Leader()
	if _, err := leader.Client().Put(t.Context(), "/large", make([]byte, 5<<20), client.Any()); err != nil {
		t.Fatalf("a write of 5 MiB on slow disks failed: %v, want it to succeed", err)
	}
	if now := c.Leader(); now != leader || leader.Log.Has("giving up leadership") || leader.Log.Has("withheld") {
		t.Errorf("the leader was %s and is now %s, want the same leader, with no withheld append or resignation in its log", leader.Name, now.Name)
	}
}

// POST /v1/sync returns the header Holt-Pace-Ms, the member's longest recent wait for its disk or a transaction, only
// with "Prefer: pace". When each disk sync takes a second, the value rises to at least 500. A client uses it to tell a
// slow write from a lost one.
func TestASyncReportsTheMembersPaceOnRequest(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "curl")
	m := bin.NewCluster(t, 1, nil).Start().Members[0]
	o := newOperator(t, harness.Env{"URL": m.URL + "/v1/sync"})
	const printPace = `curl -fsS -X POST -o /dev/null -w '%header{Holt-Pace-Ms}' "$URL"`
	if pace := o.must(printPace); pace != "" {
		t.Errorf("a sync without the preference reports the pace %q, want none", pace)
	}
	defer m.InjectIntoCalls("fsync,fdatasync", "delay_enter=1s")()
	harness.Eventually(t, harness.SettleTime, "the pace shows the slow disk", func() bool {
		awaitWrite(t, m, "/a")
		ms, err := strconv.Atoi(o.must(printPace + " -H 'Prefer: pace'"))
		if err != nil {
			t.Fatalf("Holt-Pace-Ms is not a number: %v", err)
		}
		return ms >= 500
	})
}
