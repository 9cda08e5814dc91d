package process

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// defaultKills is the number of kills in a test unless HOLT_TEST_KILLS is set.
const defaultKills = 5

func kills(t *testing.T) int {
	t.Helper()
	s := os.Getenv("HOLT_TEST_KILLS")
	if s == "" {
		return defaultKills
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		t.Fatalf("HOLT_TEST_KILLS: %q is not a number of kills", s)
	}
	return n
}

func TestAcknowledgedWritesSurviveRepeatedMemberKills(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	l := startLoad(t, c)
	for i := range kills(t) {
		l.awaitWrites(200)
		victim := c.Leader()
		if i%2 == 1 { // Alternate between the leader and a follower.
			victim = c.Followers()[i/2%2]
		}
		begun := time.Now()
		victim.Kill()
		l.awaitWrites(1)
		t.Logf("kill %d, of %s: the next write was acknowledged after %v", i+1, victim.Name, time.Since(begun).Round(time.Millisecond))
		l.awaitWrites(100)
		victim.Start().Ready()
	}
	l.awaitWrites(100)
	l.end()
	l.verify()
}

func TestAcknowledgedWritesSurviveKillingAllMembersAtOnce(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	l := startLoad(t, c)
	for range 2 {
		l.awaitWrites(200)
		for _, m := range c.Members {
			m.Signal(syscall.SIGKILL)
		}
		for _, m := range c.Members {
			m.Kill()
		}
		for _, m := range c.Members {
			m.Start()
		}
		for _, m := range c.Members {
			m.Ready()
		}
	}
	l.awaitWrites(100)
	l.end()
	l.verify()
}

// awaitSnapshotRestored waits until a member logs that it has restored a snapshot. The log arrives through a pipe, so it
// can lag.
func awaitSnapshotRestored(t *testing.T, m *harness.Member) {
	t.Helper()
	harness.Eventually(t, endTime, m.Name+" has caught up by a snapshot", func() bool { return m.Log.Has("restored a snapshot") })
}

func TestAMemberThatWasAwayCatchesUpBySnapshot(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536"}).Start()
	lagging := c.Followers()[0]
	index := lagging.Metric("holt_raft_last_index")
	lagging.Kill()
	leader := c.Leader()
	survivors := leader.Client()
	data := make([]byte, 16<<10)
	// Write entries of 16 KiB until the leader has compacted the entries that the killed member needs.
	for i := 0; i%50 > 0 || leader.Metric("holt_raft_last_index") < index+400; i++ {
		if _, err := survivors.Put(t.Context(), fmt.Sprintf("/big%d", i%8), data, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := survivors.Put(t.Context(), "/last", []byte("while it was away"), client.Any()); err != nil {
		t.Fatal(err)
	}
	lagging.Start().Ready()
	z, err := lagging.Client().Get(t.Context(), "/last", client.Linearizable)
	if err != nil || string(z.Data) != "while it was away" {
		t.Errorf("Get(/last) on the restarted member = %v, %v, want the write that it missed", z, err)
	}
	awaitSnapshotRestored(t, lagging)
	c.Equal()
	// The installed snapshot must survive a restart.
	lagging.Restart().Ready()
	c.Equal()
}

// A leader that gets SIGTERM transfers leadership, so no write fails or waits for an election timeout. After the first
// election, the heartbeat is set to 20 seconds, so that a slow transfer cannot be mistaken for a timeout.
func TestALeaderTransfersLeadershipOnSIGTERM(t *testing.T) {
	t.Parallel()
	const heartbeat = 20 * time.Second
	c := bin.NewCluster(t, 3, nil).Start()
	followers := c.Followers()
	for _, m := range c.Members {
		m.Env["HOLT_HEARTBEAT"] = heartbeat.String() // This takes effect at the next start.
	}
	for _, m := range followers {
		m.Restart().Ready()
	}
	l := startLoad(t, c)
	l.awaitWrites(200)
	for range 3 {
		leader := c.Leader()
		l.slowest.Store(0)
		leader.Signal(syscall.SIGTERM)
		l.awaitWrites(200)
		if code := leader.Exit(endTime); code != 0 {
			t.Errorf("after SIGTERM, the member exited with status %d, want 0", code)
		}
		slowest := time.Duration(l.slowest.Load())
		t.Logf("%s was stopped: no write took longer than %v", leader.Name, slowest.Round(time.Millisecond))
		if slowest > heartbeat*3/4 {
			t.Errorf("a write took %v while the leader shut down, want at most %v, which rules out an election timeout", slowest, heartbeat*3/4)
		}
		leader.Start().Ready()
	}
	l.end()
	if l.unknown > 0 || len(l.refused) > 0 {
		t.Errorf("%d writes had an unknown outcome and %d were refused, want none of either", l.unknown, len(l.refused))
	}
	l.verify()
}

func TestTheFirstWriteAfterALeaderKillSucceeds(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	for i := range 3 {
		leader, survivor := c.Leader(), c.Followers()[i%2]
		writes := survivor.Client()
		if _, err := writes.Put(t.Context(), "/warm", nil, client.Any()); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		leader.Kill()
		_, err := writes.Create(t.Context(), "/after-", nil, client.PersistentSequential)
		if err != nil {
			t.Errorf("after leader kill %d, the first write on member %s failed: %v, want it to succeed", i+1, survivor.Name, err)
		}
		t.Logf("leader killed: first write on a survivor acknowledged after %v", time.Since(begun).Round(time.Millisecond))
		leader.Start().Ready()
	}
}

// After two of three members are killed, the third is live but not ready. It serves consistency=local, and fails writes and
// other reads until a second member returns.
func TestAMemberWithoutAQuorumServesOnlyLocalReads(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_WRITE_WAIT": "2s"}).Start()
	survivor, others := c.Members[0], c.Members[1:]
	if _, err := survivor.Client().Put(t.Context(), "/there", []byte("before"), client.Any()); err != nil {
		t.Fatal(err)
	}
	for _, m := range others {
		m.Kill()
	}
	harness.Eventually(t, endTime, "the member notices that it is alone", func() bool {
		return survivor.Status("/readyz") == http.StatusServiceUnavailable
	})
	if status := survivor.Status("/livez"); status != http.StatusOK {
		t.Errorf("/livez returned %d, want 200 because a restart would not help", status)
	}
	harness.Eventually(t, endTime, "the member refuses a plain read", func() bool {
		status, _, body := survivor.Get("/v1/znodes/there")
		return status == http.StatusServiceUnavailable && problemCode(body) == "behind"
	})
	if status, _, body := survivor.Get("/v1/znodes/there?consistency=local"); status != http.StatusOK || body != "before" {
		t.Errorf("a local read returned %d %q, want 200 with the old data", status, body)
	}
	status, header, body := survivor.Get("/v1/znodes/there?consistency=linearizable")
	if status != http.StatusServiceUnavailable || problemCode(body) != "no_leader" || header.Get("Retry-After") == "" {
		t.Errorf("a linearizable read returned %d %q %v, want 503 no_leader with Retry-After", status, body, header)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, survivor.URL+"/v1/znodes/lost", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatalf("a write without a quorum got no response: %v, want 503 or 504", err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusServiceUnavailable && res.StatusCode != http.StatusGatewayTimeout {
		t.Errorf("a write without a quorum returned %d, want 503 or 504", res.StatusCode)
	}

	others[0].Start().Ready()
	survivor.Ready()
	z, err := survivor.Client().Get(t.Context(), "/there", client.Linearizable)
	if err != nil || string(z.Data) != "before" {
		t.Errorf("with a quorum again, a linearizable read returned %v, %v, want the old data", z, err)
	}
	if _, err := survivor.Client().Put(t.Context(), "/there", []byte("after"), client.Any()); err != nil {
		t.Errorf("with a quorum again, a write failed: %v", err)
	}
	if _, err := survivor.Client().Get(t.Context(), "/never", client.Linearizable); !errors.Is(err, client.NoNode) {
		t.Errorf("Get() of a znode that was never created = %v, want no_node", err)
	}
}
