package process

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
)

// The data directory of the only member is moved away twice. The member refuses writes with the reason, and still gives a backup.
// Writes resume when the directory returns. SIGTERM ends the member although a write is blocked, and no acknowledged write is lost.
func TestAMemberWithoutItsDirectoryAcknowledgesNoWrite(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a")
	m.Env["HOLT_WRITE_WAIT"] = "2s"
	m.Start().Ready()
	c, away := m.Client(), m.Dir+".away"
	put := func(path string) error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := c.Put(ctx, path, nil, client.Any())
		return err
	}
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, endTime, "a write succeeds", func() bool { return put("/before") == nil })

	move(m.Dir, away)
	m.AwaitLog("data_files")
	if err := put("/refused"); !errors.Is(err, client.Behind) || !strings.Contains(err.Error(), "data directory has been moved") {
		t.Errorf("Put() without the directory = %v, want behind with the reason", err)
	}
	if _, _, err := c.BackupWith(t.Context(), io.Discard, client.Stale); err != nil {
		t.Errorf("BackupWith() without the directory = %v, want nil", err)
	}
	move(away, m.Dir)
	harness.Eventually(t, endTime, "writes resume", func() bool { return put("/resumed") == nil })

	move(m.Dir, away)
	if err := put("/lost"); err == nil { // It usually arrives before the periodic check.
		t.Error("Put() just after the move = nil, want an error")
	}
	m.Signal(syscall.SIGTERM)
	m.Exit(time.Minute)
	move(away, m.Dir)
	m.Start().Ready()
	for _, path := range []string{"/before", "/resumed"} {
		if _, err := c.Get(t.Context(), path, client.Linearizable); err != nil {
			t.Errorf("Get(%s) after the restart = %v, want nil", path, err)
		}
	}
}

// A member starts on the bare mount point of its volume, which then appears. It exits, so that its supervisor starts it
// on the volume.
func TestAMemberWithoutDataExitsWhenItsVolumeIsMountedLate(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "a")
	m.Start().Ready()
	c, volume := m.Client(), m.Dir+".volume"
	if _, err := c.Put(t.Context(), "/config", []byte("kept"), client.Any()); err != nil {
		t.Fatal(err)
	}
	m.Signal(syscall.SIGTERM)
	m.Exit(time.Minute)
	if err := os.Rename(m.Dir, volume); err != nil {
		t.Fatal(err)
	}
	m.Start().Ready()
	if err := errors.Join(os.Rename(m.Dir, m.Dir+".hidden"), os.Rename(volume, m.Dir)); err != nil {
		t.Fatal(err)
	}
	// The systemd unit restarts a member after any failure but status 2.
	if status := m.Exit(time.Minute); status == 0 || status == 2 ||
		!strings.Contains(m.Log.String(), "start the member again") {
		t.Errorf("the member exited with status %d, want one that causes a restart, and that advice:\n%s", status,
			m.Log)
	}
	m.Start().Ready()
	if _, err := c.Get(t.Context(), "/config", client.Linearizable); err != nil {
		t.Errorf("Get() after the restart = %v, want nil", err)
	}
}
