package process

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// snapshotDir is the subdirectory of a data directory that holds the snapshots.
const snapshotDir = "snapshots"

// smallSnapshots has members take snapshots often, so that their logs are short.
var smallSnapshots = harness.Env{"HOLT_SNAPSHOT_BYTES": "262144"}

// writeUntilLogIsCompacted writes about 4 MB of znodes through m, and then enough entries that members with
// smallSnapshots drop the start of their logs.
func writeUntilLogIsCompacted(t *testing.T, m *harness.Member) {
	t.Helper()
	c, data := m.Client(), make([]byte, 800<<10)
	for i := range 500 {
		p, d := "/small", data[:8<<10]
		if i < 5 {
			rand.Read(data) // never fails, and cannot be compressed
			p, d = fmt.Sprintf("/large%d", i), data
		}
		if _, err := c.Put(t.Context(), p, d, client.Any()); err != nil {
			t.Fatal(err)
		}
	}
}

// startWithUnacknowledgedSnapshot starts a cluster in which a follower has installed a snapshot, but its acknowledgment
// to the leader is blocked. kill kills that follower and discards the acknowledgment.
func startWithUnacknowledgedSnapshot(t *testing.T) (c *harness.Split, lagging *harness.Member, kill func()) {
	t.Helper()
	c = bin.NewSplit(t, 3, smallSnapshots).Start()
	lagging = c.Followers()[0]
	lagging.Kill()
	writeUntilLogIsCompacted(t, c.Leader())
	kill = c.Unheard(lagging, mib) // Only the snapshot exceeds this size.
	c.StartMember(lagging)
	harness.Eventually(t, harness.SettleTime, "the snapshot is installed", func() bool { return lagging.Log.Has("restored a snapshot") })
	return c, lagging, kill
}

// A member that is killed after installing a snapshot, but before the leader has its acknowledgment, catches up after a
// restart. When it later restarts without its peers, reads get 503 with the code behind.
func TestAMemberKilledBeforeAcknowledgingASnapshotCatchesUp(t *testing.T) {
	tier.Integration(t)
	c, lagging, kill := startWithUnacknowledgedSnapshot(t)
	leader := c.Leader()
	kill()
	c.StartMember(lagging).Ready()
	c.Equal()
	if c.Leader() != leader {
		t.Error("the leader changed, so the test did not exercise the lost acknowledgment")
	}

	// When the member restarts alone, it must report that it is behind.
	for _, m := range c.Members {
		m.Kill()
	}
	c.StartMember(lagging).Listening()
	status, _, body := lagging.Get("/v1/znodes/small")
	if status != http.StatusServiceUnavailable || problemCode(body) != "behind" || !strings.Contains(body, "a majority of the members must be running") {
		t.Errorf("a read on the lone member returned %d %s, want 503 behind with a hint to start a majority", status, body)
	}
}

// On SIGTERM, a leader closes all its components and exits with status 0, although a frozen member has not acknowledged
// a snapshot. The shutdown must abort that transfer, whose timeout is longer than the 30 seconds that Compose and
// systemd wait.
func TestALeaderIsStoppedWhileAFrozenMemberInstallsASnapshot(t *testing.T) {
	tier.Integration(t)
	c, frozen, _ := startWithUnacknowledgedSnapshot(t)
	frozen.Signal(syscall.SIGSTOP)
	leader := c.Leader()
	leader.Signal(syscall.SIGTERM)
	begun := time.Now()
	if code := leader.Exit(endTime); code != 0 || !leader.Log.Has("msg=stopped") {
		t.Errorf("the leader exited with %d, want 0 and msg=stopped in its log", code)
	}
	t.Logf("stopped after %v", time.Since(begun).Round(time.Millisecond))
}

// With one bit flipped in each snapshot, the member exits with status 8, logs the damage and a remedy, and leaves the
// sizes of its files unchanged.
func TestAMemberRefusesToStartIfEverySnapshotIsDamaged(t *testing.T) {
	m := bin.NewMember(t, "flipped")
	m.Env["HOLT_SNAPSHOT_BYTES"] = smallSnapshots["HOLT_SNAPSHOT_BYTES"]
	m.Start().Ready()
	writeUntilLogIsCompacted(t, m)
	m.Kill()
	states, err := filepath.Glob(filepath.Join(m.Dir, snapshotDir, "*-*-*[0-9]", "state.bin"))
	if err != nil || len(states) == 0 {
		t.Fatalf("searching %s for snapshots returned %q, %v, want at least one", m.Dir, states, err)
	}
	for _, s := range states { // Damage the older ones too, or the member could start from one that its log still covers.
		b, err := os.ReadFile(s)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		write(t, s, b)
	}
	before := fileSizes(t, m.Dir)
	if code := m.Start().Exit(endTime); code != exitStorage {
		t.Errorf("with every snapshot damaged, the member exited with status %d, want %d", code, exitStorage)
	}
	if !m.Log.Has(filepath.Join(m.Dir, snapshotDir), "cannot be read", "what to do: ") || m.Log.Has("goroutine ") {
		t.Errorf("the log should name the damage and a remedy, without a stack trace:\n%s", m.Log)
	}
	if after := fileSizes(t, m.Dir); after != before {
		t.Errorf("the refused start changed the file sizes from %s to %s", before, after)
	}
}
