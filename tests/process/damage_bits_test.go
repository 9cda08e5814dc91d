package process

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
	"holt/tests/harness"
)

func readBytes(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// putValues writes count znodes of about 1 KiB whose names start with prefix.
func putValues(t *testing.T, c *client.Client, prefix string, count int) {
	t.Helper()
	for i := range count {
		if _, err := c.Put(t.Context(), fmt.Sprintf("/%s%d", prefix, i), bytes.Repeat([]byte("value "), 170), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
}

// A member must refuse to start if a bit flip has turned a command into a no-op. Otherwise it would forget an
// acknowledged lock, pass the entry to a lagging member, and grant the lock a second time.
func TestAFlippedEntryTypeDoesNotEraseALock(t *testing.T) {
	t.Parallel()
	const lock = "/lock-in-a-damaged-entry"
	c := bin.NewCluster(t, 3, nil).Start()
	damaged, followers := c.Leader(), c.Followers()
	healthy, lagging := followers[0], followers[1]
	lagging.Kill()
	holder, err := damaged.Client().OpenSession(t.Context(), 10*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := holder.Mutex(lock).TryLock(t.Context()); err != nil {
		t.Fatal(err)
	}
	holder.Leave()
	healthy.Kill()
	damaged.Restart().Listening().Kill() // A start moves the journal to raft.db.

	path := filepath.Join(damaged.Dir, logFile)
	b, flips := readBytes(t, path), 0
	for rest := b; bytes.Contains(rest, []byte(lock)); flips++ { // Free pages may hold older copies of the entry.
		_, rest, _ = bytes.Cut(rest, []byte(lock))
		_, rest, _ = bytes.Cut(rest, []byte("\xa4Type"))
		rest[0] ^= 1
	}
	if flips == 0 {
		t.Fatalf("the lock is not in %s", path)
	}
	write(t, path, b)

	lagging.Start()
	if status := damaged.Start().Exit(endTime); status != exitStorage || !damaged.Log.Has(path, "is damaged") {
		t.Fatalf("the damaged member exited with status %d (damage logged: %t), want %d and a message that %s is damaged",
			status, damaged.Log.Has(path, "is damaged"), exitStorage, path)
	}
	healthy.Start().Ready()
	other, err := lagging.Ready().Client().OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Leave()
	if _, err := other.Mutex(lock).TryLock(t.Context()); !errors.Is(err, client.Locked) {
		t.Errorf("TryLock() by a second session = %v, want %v", err, client.Locked)
	}
}

// After a random bit is flipped in one member's data directory, the other members still serve the acknowledged tree. The
// damaged member first runs with only a lagging member, and must either bring it up to date or exit and name the file.
// raftfsm's TestAFlippedBitIsRefusedOrHarmless tries many more bits without processes.
func TestAFlippedBitReachesNoOtherMember(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SNAPSHOT_BYTES": "65536", "HOLT_HEARTBEAT": "200ms"}).Start()
	damaged, healthy, lagging := c.Members[0], c.Members[1], c.Members[2]
	putValues(t, c.Client(0), "early", 5)
	c.Equal()
	lagging.Kill()
	putValues(t, damaged.Client(), "late", 300)
	damaged.Restart().Ready()
	putValues(t, damaged.Client(), "last", 5)
	c.Of(damaged, healthy).Equal()
	_, _, want := healthy.Get("/v1/snapshot")
	for _, m := range []*harness.Member{damaged, healthy} {
		m.Signal(syscall.SIGTERM) // This seals the journal. A damaged record that is not sealed looks like a torn write.
		m.Exit(endTime)
	}
	saved := t.TempDir()
	copyDirectories := func(to, from func(*harness.Member) string) {
		for _, m := range c.Members {
			if err := errors.Join(os.RemoveAll(to(m)), os.CopyFS(to(m), os.DirFS(from(m)))); err != nil {
				t.Fatal(err)
			}
		}
	}
	live := func(m *harness.Member) string { return m.Dir }
	kept := func(m *harness.Member) string { return filepath.Join(saved, m.Name) }
	copyDirectories(kept, live)

	for _, pattern := range []string{identityFile, "members.json", logFile, journalFile, "snapshots/*/meta.json", "snapshots/*/state.bin"} {
		for range harness.Size(1, 10) {
			copyDirectories(live, kept)
			paths, err := filepath.Glob(filepath.Join(damaged.Dir, pattern))
			if err != nil || len(paths) == 0 {
				t.Fatalf("no file matches %s: %v", pattern, err)
			}
			path := paths[rand.IntN(len(paths))]
			t.Logf("flipped bit %d of %s", flipUsedBit(t, path), path)
			logged := len(damaged.Log.String())
			damaged.Start()
			lagging.Start()
			harness.Eventually(t, harness.SettleTime, "the damaged member exits or supplies the lagging one", func() bool {
				return damaged.Ended() || lagging.Status("/readyz") == http.StatusOK
			})
			healthy.Start()
			for _, m := range []*harness.Member{healthy.Ready(), lagging.Ready(), damaged} {
				status, _, got := m.Get("/v1/snapshot")
				if (status == http.StatusOK || m != damaged) && !sameTree(t, got, want) {
					t.Errorf("after a bit flip in %s, the snapshot of member %s differs from the acknowledged state in its zxid or znodes", path, m.Name)
				}
			}
			if damaged.Ended() && (damaged.Exit(endTime) != exitStorage || !strings.Contains(damaged.Log.String()[logged:], path)) {
				t.Errorf("the damaged member exited with status %d, want %d and a message that names %s; it logged:\n%s",
					damaged.Exit(endTime), exitStorage, path, damaged.Log.String()[logged:])
			}
			for _, m := range c.Members {
				m.Kill()
			}
		}
	}
}

// flipUsedBit flips a random bit of a byte that is not zero, and returns its position in the file.
func flipUsedBit(t *testing.T, path string) int {
	t.Helper()
	b := readBytes(t, path)
	used := len(bytes.TrimRight(b, "\x00"))
	bit := rand.IntN(used * 8)
	for b[bit/8] == 0 {
		bit = rand.IntN(used * 8)
	}
	b[bit/8] ^= 1 << (bit % 8)
	write(t, path, b)
	return bit
}

// sameTree reports whether two backups have the same zxid and the same znodes. Their clocks may differ.
func sameTree(t *testing.T, a, b string) bool {
	t.Helper()
	first, err1 := znode.DecodeState(strings.NewReader(a))
	second, err2 := znode.DecodeState(strings.NewReader(b))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatalf("decoding the two snapshots to compare failed: %v, want both to be valid", err)
	}
	// The leader clears this setting within seconds of the first write, without using a zxid.
	first.Settings.AwaitData = second.Settings.AwaitData
	return first.Zxid == second.Zxid && first.Digest() == second.Digest()
}

func TestAFlippedBitInABackupIsRefused(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	putValues(t, m.Client(), "n", 3)
	_, _, intact := m.Get("/v1/snapshot")
	for bit := range len(intact) * 8 {
		if !harness.Long() && bit%11 != 0 {
			continue
		}
		damaged := []byte(intact)
		damaged[bit/8] ^= 1 << (bit % 8)
		if _, err := znode.DecodeState(bytes.NewReader(damaged)); err == nil {
			t.Errorf("a backup whose bit %d is flipped can be decoded", bit)
		}
	}
	path := filepath.Join(t.TempDir(), "backup.holt")
	for range harness.Size(3, 50) {
		write(t, path, []byte(intact))
		bit := flipUsedBit(t, path)
		for _, args := range [][]string{{"snapshot", "verify", path}, {"snapshot", "restore", "--replace", path}} {
			if status, out := runHolt(t, m.Alone(), args...); status == 0 || !strings.Contains(out, path) {
				t.Errorf("bit %d: holt %v exited with status %d, want a failure that names the file:\n%s", bit, args, status, out)
			}
		}
	}
	if _, _, now := m.Get("/v1/snapshot"); !sameTree(t, now, intact) {
		t.Error("a refused restore has changed the tree")
	}
}
