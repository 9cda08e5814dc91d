package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

const mib = 1 << 20

// These are the sizes in bytes of the disk, of the member's reserve, and of a ballast file. The ballast alone leaves less
// than the reserve, however much space the member frees. The member checks once a second, and the remaining space is
// several times as much as a fast machine writes in that time.
const smallDisk, smallReserve, smallBallast = 192 * mib, 96 * mib, 104 * mib

// fill writes up to limit znodes of 16 KiB, stops at the first error, and returns the number of acknowledged writes.
func fill(ctx context.Context, c *client.Client, limit int) (int, error) {
	for i := range limit {
		if _, err := c.Put(ctx, fmt.Sprintf("/fill%d", i), fillData(i), client.Any()); err != nil {
			return i, err
		}
	}
	return limit, nil
}

func fillData(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", i), 2048) }

// Below HOLT_DISK_RESERVE, sets and creates fail with disk_full. They succeed again without a restart once space is
// freed.
func TestANearlyFullDiskAllowsOnlyReadsAndDeletes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "small")
	m.Env["HOLT_DISK_RESERVE"] = fmt.Sprint(smallReserve)
	m.StartOnSmallDisk(smallDisk).Ready()
	c, pid := m.Client(), m.Pid
	n, err := fill(t.Context(), c, 20)
	if err != nil {
		t.Fatal(err)
	}
	ballast := filepath.Join(m.Disk(), "ballast")
	write(t, ballast, make([]byte, smallBallast))
	if again, err := fill(t.Context(), c, 100_000); !errors.Is(err, client.DiskFull) {
		t.Fatalf("with the ballast on the disk, %d writes ended with the error %v, want disk_full", again, err)
	}
	_, err = c.Put(t.Context(), "/fill0", fillData(0), client.Any())
	if e, ok := errors.AsType[*client.Error](err); !ok {
		t.Errorf("a set on the full disk returned %v, want an error with status 507", err)
	} else if e.Problem.Status != 507 {
		t.Errorf("a set on the full disk returned status %d, want 507", e.Problem.Status)
	}
	for _, i := range []int{0, n / 2, n - 1} {
		z, err := c.Get(t.Context(), fmt.Sprintf("/fill%d", i), client.Linearizable)
		if err != nil || !bytes.Equal(z.Data, fillData(i)) {
			t.Errorf("the acknowledged znode /fill%d is unreadable or has the wrong data (error: %v)", i, err)
		}
	}
	if _, err := c.Create(t.Context(), "/more", nil, client.Persistent); !errors.Is(err, client.DiskFull) {
		t.Errorf("Create() on the full disk = %v, want disk_full", err)
	}
	if _, err := c.Delete(t.Context(), "/fill0", client.Any()); err != nil {
		t.Errorf("Delete() on the full disk = %v, want success", err)
	}

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.SettleTime, "writes are accepted again", func() bool {
		_, err := c.Put(t.Context(), "/more", []byte("room"), client.Any())
		return err == nil
	})
	if m.Pid != pid || m.Ended() {
		t.Errorf("after space was freed, the member has PID %d (exited: %t), want process %d to be still running", m.Pid, m.Ended(), pid)
	}
	if m.Log.Has("client exceeded a quota") {
		t.Error("the member logged \"client exceeded a quota\", want no client to be blamed for the full disk")
	}
	if _, err := c.Get(t.Context(), "/fill0", client.Linearizable); !errors.Is(err, client.NoNode) {
		t.Errorf("Get() of the deleted znode = %v, want no_node", err)
	}
}

// A member that runs into ENOSPC accepts writes again once space is freed, and has every acknowledged write after a
// restart.
func TestADiskThatIsReallyFullLosesNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "full")
	m.Env["HOLT_DISK_RESERVE"] = "1" // Without a reserve, the write itself fails.
	m.StartOnSmallDisk(48 * mib).Ready()
	disk := m.Disk()
	ballast := filepath.Join(disk, "ballast")
	write(t, ballast, make([]byte, 16*mib))
	c, err := client.New(client.Config{Endpoints: []string{m.URL}, Timeout: 5 * time.Second, Unreachable: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	n, err := fill(t.Context(), c, 100_000)
	if err == nil || n == 0 {
		t.Fatalf("filling the disk stopped after %d writes with the error %v, want at least one write and then an error", n, err)
	}
	harness.Eventually(t, harness.SettleTime, "the log has the cause", func() bool {
		return m.Log.Has("no space left") || m.Log.Has("the disk is nearly full")
	})
	t.Logf("%d writes of 16 KiB, then: %v", n, err)

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.SettleTime, "writes are accepted again", func() bool {
		_, err := c.Put(t.Context(), "/more", []byte("room"), client.Any())
		return err == nil
	})

	m.Kill()
	m.Dir = filepath.Join(t.TempDir(), "larger")
	if err := os.CopyFS(m.Dir, os.DirFS(disk)); err != nil {
		t.Fatal(err)
	}
	m.Env["HOLT_DATA_DIR"] = m.Dir
	again := m.Start().Ready().Client()
	for i := range n {
		z, err := again.Get(t.Context(), fmt.Sprintf("/fill%d", i), client.Local)
		if err != nil || !bytes.Equal(z.Data, fillData(i)) {
			t.Fatalf("after %d writes and a restart, Get(/fill%d) failed or returned other data (error: %v), want %.20q", n, i, err, fillData(i))
		}
	}
	if _, err := again.Get(t.Context(), "/more", client.Local); err != nil {
		t.Errorf("reading the znode that was written after space was freed failed: %v", err)
	}
}
