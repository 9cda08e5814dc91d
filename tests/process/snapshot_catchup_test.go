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

// snapshotDir is where a data folder has its snapshots.
const snapshotDir = "snapshots"

// smallSnapshots has members take snapshots often, so that their logs are short.
var smallSnapshots = harness.Env{"HOLT_SNAPSHOT_BYTES": "262144"}

// outgrow writes a state of some 4 MB through m, and so much more that the logs do not reach back to where they began.
func outgrow(t *testing.T, m *harness.Member) {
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

// unanswered is a cluster whose leader waits for a member to answer to a snapshot. That member has installed it, and its answer does not arrive.
func unanswered(t *testing.T) (c *harness.Split, behind *harness.Member, kill func()) {
	t.Helper()
	c = bin.NewSplit(t, 3, smallSnapshots).Start()
	behind = c.Followers()[0]
	behind.Kill()
	outgrow(t, c.Leader())
	kill = c.Unheard(behind, mib) // which nothing else comes to
	c.StartMember(behind)
	harness.Eventually(t, harness.SettleTime, "the snapshot is installed", func() bool { return behind.Log.Has("restored a snapshot") })
	return c, behind, kill
}

// The leader sends a snapshot until it is answered. The member that has it, and was killed before it could say so, takes it again.
func TestAMemberIsKilledBetweenInstallingASnapshotAndAnswering(t *testing.T) {
	tier.Integration(t)
	c, behind, kill := unanswered(t)
	leader := c.Leader()
	kill()
	c.StartMember(behind).Ready()
	c.Equal()
	if c.Leader() != leader {
		t.Error("the leader has changed, and another one knows nothing of the answer that was lost: nothing is tested")
	}

	// After all have stopped, one alone knows what it lacks, and says it.
	for _, m := range c.Members {
		m.Kill()
	}
	c.StartMember(behind).Listening()
	status, _, body := behind.Get("/v1/znodes/small")
	if status != http.StatusServiceUnavailable || problemCode(body) != "behind" || !strings.Contains(body, "a majority of the members must be running") {
		t.Errorf("a member alone: %d %s", status, body)
	}
}

// Compose and systemd wait for 30 s. A member has minutes to install a snapshot of this size, and this one is frozen.
func TestALeaderIsStoppedWhileAFrozenMemberInstallsASnapshot(t *testing.T) {
	tier.Integration(t)
	c, frozen, _ := unanswered(t)
	frozen.Signal(syscall.SIGSTOP)
	leader := c.Leader()
	leader.Signal(syscall.SIGTERM)
	begun := time.Now()
	if code := leader.Exit(endTime); code != 0 || !leader.Log.Has("msg=stopped") {
		t.Errorf("exit code %d; want 0, and that all of it has ended", code)
	}
	t.Logf("stopped after %v", time.Since(begun).Round(time.Millisecond))
}

func TestAByteOfEachSnapshotIsFlipped(t *testing.T) {
	m := bin.NewMember(t, "flipped")
	m.Env["HOLT_SNAPSHOT_BYTES"] = smallSnapshots["HOLT_SNAPSHOT_BYTES"]
	m.Start().Ready()
	outgrow(t, m)
	m.Kill()
	states, err := filepath.Glob(filepath.Join(m.Dir, snapshotDir, "*-*-*[0-9]", "state.bin"))
	if err != nil || len(states) == 0 {
		t.Fatalf("there are no snapshots: %v", err)
	}
	for _, s := range states { // in the older ones, too: where the log reaches back to one of them, the member goes on from that, and is right
		b, err := os.ReadFile(s)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		write(t, s, b)
	}
	before := folder(t, m.Dir)
	if code := m.Start().Exit(endTime); code != exitStorage {
		t.Errorf("exit code %d, want %d", code, exitStorage)
	}
	if !m.Log.Has(filepath.Join(m.Dir, snapshotDir), "cannot be read", "what to do: ") || m.Log.Has("goroutine ") {
		t.Errorf("it does not say what is wrong and what to do, or shows a stack:\n%s", m.Log)
	}
	if after := folder(t, m.Dir); after != before {
		t.Errorf("the folder was changed from %s to %s", before, after)
	}
}
