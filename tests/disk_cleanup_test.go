package tests

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// Deleting znodes must free space on a disk that they have filled, although the deleted data is still in the log, in older
// snapshots and in the history. The sizes are in the same proportion to the reserve as the defaults.
func TestDeletingMakesRoomOnAFullDisk(t *testing.T) {
	t.Parallel()
	const reserve = 16 * mib
	m := bin.NewMember(t, "relief")
	m.Env["HOLT_DISK_RESERVE"] = fmt.Sprint(reserve)
	m.Env["HOLT_SNAPSHOT_BYTES"] = fmt.Sprint(reserve / 4)
	m.Env["HOLT_HISTORY_BYTES"] = fmt.Sprint(reserve / 8)
	m.StartOnSmallDisk(5 * reserve).Ready()
	c := m.Client()
	n, err := fillNoise(t.Context(), c, 10_000)
	if !errors.Is(err, client.DiskFull) {
		t.Fatalf("after %d writes: %v, want disk_full", n, err)
	}
	t.Logf("disk_full after %d writes", n)
	for i := range n {
		if _, err := c.Delete(t.Context(), fmt.Sprintf("/noise%d", i), client.Any()); err != nil {
			t.Fatalf("delete %d of %d: %v", i, n, err)
		}
	}
	harness.Eventually(t, harness.SettleTime, "writes are taken again", func() bool {
		_, err := c.Put(t.Context(), "/more", []byte("room"), client.Any())
		return err == nil
	})
	// What was deleted goes in steps, and a busy machine writes faster than it comes to them.
	harness.Eventually(t, harness.SettleTime, "half as much is written again", func() bool {
		_, err := fillNoise(t.Context(), c, n/2)
		return err == nil
	})
}

// fillNoise writes znodes of 200 KiB that cannot be compressed until an error comes, and gives how many were acknowledged.
func fillNoise(ctx context.Context, c *client.Client, most int) (int, error) {
	noise, data := rand.NewChaCha8([32]byte{}), make([]byte, 200<<10)
	for i := range most {
		noise.Read(data)
		if _, err := c.Put(ctx, fmt.Sprintf("/noise%d", i), data, client.Any()); err != nil {
			return i, err
		}
	}
	return most, nil
}
