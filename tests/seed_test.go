package tests

import (
	"os"
	"path/filepath"
	"testing"

	"holt/httpapi/client"
	"holt/tests/harness"
)

func TestCorrectedSeedWorksOnTheSameDirectories(t *testing.T) {
	t.Parallel()
	seed := filepath.Join(t.TempDir(), "seed.yaml")
	writeSeed := func(text string) {
		if err := os.WriteFile(seed, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	writeSeed("mode: lax\nmode: strict\n")
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SEED": seed})
	for _, m := range c.Members {
		m.Start()
	}
	for _, m := range c.Members {
		if status := m.Exit(harness.ReadyTime); status != 2 || !m.Log.Has(seed, "line 2") {
			t.Fatalf("%s exited with status %d, want 2 and the place of the mistake", m.Name, status)
		}
	}

	wantMode := func(want string) {
		t.Helper()
		for _, m := range c.Members {
			m.Restart()
		}
		for _, m := range c.Members {
			if _, _, got := m.Ready().Get("/v1/znodes/mode"); got != want {
				t.Errorf("the first read from %s = %q, want %q", m.Name, got, want)
			}
		}
	}
	writeSeed("mode: strict\n")
	wantMode("strict")
	if _, err := c.Client(0).Put(t.Context(), "/mode", []byte("changed"), client.Any()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(seed); err != nil {
		t.Fatal(err)
	}
	wantMode("changed")
}
