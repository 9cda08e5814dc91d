package process

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"holt/tests/harness"
)

// copyOf returns an unstarted member with a copy of m's data directory and new addresses. m must be stopped.
func copyOf(t *testing.T, m *harness.Member) *harness.Member {
	t.Helper()
	clone := newReplacement(t, m)
	delete(clone.Env, "HOLT_REPLACE")
	if err := os.CopyFS(clone.Dir, os.DirFS(m.Dir)); err != nil {
		t.Fatal(err)
	}
	return clone
}

// awaitRefusal waits until m logs that holder is running as the same member, and checks that m is not ready.
func awaitRefusal(t *testing.T, m, holder *harness.Member) {
	t.Helper()
	harness.Eventually(t, harness.ReadyTime, "the process reports the holder of its seat", func() bool {
		return m.Log.Has("another process is running as this member", holder.RaftAddr, "restore a backup")
	})
	m.Listening()
	if status := m.Status("/readyz"); status != 503 {
		t.Errorf("/readyz of the refused process of member %s = %d, want 503", m.Name, status)
	}
	if got := taskMetric(m, "seat"); got != 1 {
		t.Errorf("holt_task_failing for the task seat on the refused process of member %s = %v, want 1", m.Name, got)
	}
}

func wantVotersAtOwnAddresses(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, m := range c.Members {
		awaitWrite(t, m, "/after")
		if known := m.Alone().Known(m.Name); known.RaftAddr != m.RaftAddr || known.URL != m.URL || !known.Voter {
			t.Errorf("the member is %+v, want a voter at %s and %s", known, m.RaftAddr, m.URL)
		}
	}
}

// Servers that start from copies of running members' data directories are refused, and the voters keep their addresses.
// After holt recover, a copy is a separate cluster whose writes do not reach the original.
func TestCopiesOfAllMembersLeaveTheClusterAlone(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	var clones []*harness.Member
	for _, m := range c.Members {
		m.Kill()
		clones = append(clones, copyOf(t, m))
		m.Start().Ready()
	}
	delete(clones[2].Env, "HOLT_RAFT_ADVERTISE") // This copy believes that it is at the original's address.
	for i, clone := range clones {
		awaitRefusal(t, clone.Start(), c.Members[i])
	}
	wantVotersAtOwnAddresses(t, c)

	separate := clones[0]
	separate.Kill()
	if status, out := holt(t, "recover", "--data-dir", separate.Dir, "--yes"); status != 0 {
		t.Fatalf("holt recover exited with status %d, want 0: %s", status, out)
	}
	awaitWrite(t, separate.Start().Ready(), "/rehearsal")
	wantVotersAtOwnAddresses(t, c)
	if status := c.Members[0].Status("/v1/znodes/rehearsal"); status != 404 {
		t.Errorf("the original cluster responds with %d for a znode of the copy, want 404", status)
	}
}

// After a member has been replaced, the old server starts again with its old data at a new address. It logs that
// another process runs as that member and does not become ready, and the replacement remains a voter.
func TestAReplacedMachineAtANewAddressDoesNotEvictItsReplacement(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	old := c.Members[2]
	old.Kill()
	m := newReplacement(t, old).Start().Ready()
	now := c.Of(c.Members[0], c.Members[1], m)
	now.Votes(harness.SettleTime, m)
	old.Move()
	awaitRefusal(t, old.Start(), m)
	wantVotersAtOwnAddresses(t, now)
}

// All members restart with the IPv4-mapped IPv6 form of their Raft addresses. The cluster records the new addresses, and
// all members remain voters.
func TestAllMembersChangeToOtherNamesOfTheirAddresses(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	for _, m := range c.Members {
		m.Kill()
		m.RaftAddr = "[::ffff:" + strings.Replace(m.RaftAddr, ":", "]:", 1)
		m.Env["HOLT_RAFT_ADVERTISE"] = m.RaftAddr
	}
	c.Start()
	for _, m := range c.Members {
		harness.Eventually(t, harness.ReadyTime, "the new address is recorded", func() bool { return c.Known(m.Name).RaftAddr == m.RaftAddr })
	}
	wantVotersAtOwnAddresses(t, c)
}

// Two members restart from old copies of their data directories. The third exits with status 8 at each start, and after
// holt recover it serves a write that the others lost.
func TestAMemberStopsWhenTheOthersAreRolledBack(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	witness, others := c.Members[0], c.Members[1:]
	images := map[*harness.Member]string{}
	for _, m := range others {
		m.Kill()
		images[m] = copyOf(t, m).Dir
		m.Start().Ready()
	}
	awaitWrite(t, witness, "/lost")
	// In a short log, a reused term could match at the last index, which only the digests would reveal.
	for i := range 30 {
		awaitWrite(t, witness, fmt.Sprint("/lost-", i))
	}
	before, err := witness.Alone().Client(0).Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	witness.Signal(syscall.SIGTERM)
	witness.Exit(endTime)
	for _, m := range others {
		m.Kill()
		m.Env["HOLT_DATA_DIR"] = images[m]
	}
	// If the witness had the later term, it could win an election, and the others would stop instead.
	rolledBack := c.Of(others...).Start()
	harness.Eventually(t, harness.SettleTime, "the others have a later term", func() bool {
		rolledBack.Leader().Kill()
		for _, m := range others {
			if m.Ended() {
				m.Start().Ready()
			}
		}
		now, err := rolledBack.Client(0).Cluster(t.Context())
		return err == nil && now.Term > before.Term+1
	})
	if status := witness.Start().Exit(endTime); status != 8 || !witness.Log.Has("contradicts", "keep the data directory") {
		t.Fatalf("the member that was not rolled back exited with status %d (advice logged: %t), want 8 and the advice to keep its data directory",
			status, witness.Log.Has("contradicts", "keep the data directory"))
	}
	if status := witness.Start().Exit(endTime); status != 8 {
		t.Fatalf("at its second start, the member exited with status %d, want 8", status)
	}
	if status, out := holt(t, "recover", "--data-dir", witness.Dir, "--yes"); status != 0 {
		t.Fatalf("holt recover exited with status %d, want 0: %s", status, out)
	}
	if status := witness.Start().Ready().Status("/v1/znodes/lost"); status != 200 {
		t.Errorf("the recovered member responds with %d for the lost write, want 200", status)
	}
}
