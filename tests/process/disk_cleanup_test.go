package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

// Deleting znodes must free space on a disk that they have filled, although the deleted data is still in the log, in older
// snapshots and in the history. The sizes are in the same proportion to the reserve as the defaults.
func TestDeletingMakesRoomOnAFullDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const reserve = 16 * mib
	m := bin.NewMember(t, "relief")
	m.Env["HOLT_DISK_RESERVE"] = fmt.Sprint(reserve)
	m.Env["HOLT_SNAPSHOT_BYTES"] = fmt.Sprint(reserve / 4)
	m.Env["HOLT_HISTORY_BYTES"] = fmt.Sprint(reserve / 8)
	m.StartOnSmallDisk(5 * reserve).Ready()
	c := m.Client()
	n, err := fillNoise(t.Context(), c, 0, 10_000)
	if !errors.Is(err, client.DiskFull) {
		t.Fatalf("filling the disk stopped after %d writes with the error %v, want disk_full", n, err)
	}
	t.Logf("disk_full after %d writes", n)
	// The disk cannot hold the znodes of all rounds. Space is freed in steps, so a write may have to wait.
	const rounds, perRound = 4, 80
	deleted := 0
	for range rounds {
		for ; deleted < n; deleted++ {
			if _, err := c.Delete(t.Context(), fmt.Sprintf("/noise%d", deleted), client.Any()); err != nil {
				t.Fatalf("delete %d of %d failed on the full disk: %v", deleted, n, err)
			}
		}
		harness.Eventually(t, harness.SettleTime, "writes succeed again", func() bool {
			n, err = fillNoise(t.Context(), c, n, deleted+perRound)
			return err == nil
		})
	}
}

// fillNoise writes the znodes /noiseN, with N from first to end-1. Each holds 200 KiB that cannot be compressed. It stops
// at the first error, and returns the next N.
func fillNoise(ctx context.Context, c *client.Client, first, end int) (int, error) {
	noise, data := rand.NewChaCha8([32]byte{byte(first), byte(first >> 8)}), make([]byte, 200<<10)
	for i := first; i < end; i++ {
		noise.Read(data)
		if _, err := c.Put(ctx, fmt.Sprintf("/noise%d", i), data, client.Any()); err != nil {
			return i, err
		}
	}
	return end, nil
}

// On a small disk, a member shrinks its history so that overwrites keep succeeding. The sizes are a sixteenth of the
// defaults. HOLT_HISTORY_BYTES is set explicitly, so that the ten znodes may use the whole history.
func TestTheHistoryGivesWayToASmallDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const valueBytes, historyBytes = 64 << 10, 16 << 20
	m := bin.NewMember(t, "a")
	m.Env["HOLT_HISTORY_BYTES"] = fmt.Sprint(historyBytes)
	m.Env["HOLT_DISK_RESERVE"] = "16MiB"
	m.Env["HOLT_SNAPSHOT_BYTES"] = "4MiB"
	c := m.StartOnSmallDisk(45 << 20).Ready().Client()
	noise, value := rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)
	for i := range 320 {
		noise.Read(value)
		harness.Eventually(t, time.Minute, fmt.Sprintf("overwrite %d is accepted", i), func() bool {
			_, err := c.Put(t.Context(), fmt.Sprint("/k", i%10), value, client.Any())
			return err == nil
		})
	}
	m.AwaitLog("lowering the budget of the history")
	if got := m.Metric("holt_previous_versions_bytes"); got <= 0 {
		t.Errorf("the history has %.0f bytes, want some", got)
	}
}
