//go:build !windows

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"holt/raftfsm/acl"
	"holt/tests/processtest"
	"holt/tests/tier"
)

// holt bench runs without errors against a member that requires a login, even if TMPDIR does not exist, as in the
// container image.
func TestBenchLogsInAndNeedsNoTemporaryDirectory(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	password, users := filepath.Join(dir, "password"), filepath.Join(dir, "users")
	os.WriteFile(password, []byte("secret\n"), 0o600)
	os.WriteFile(users, nil, 0o600)
	addr := processtest.Serve(t, "", "HOLT_REQUIRE_LOGIN=true", "HOLT_USERS_FILE="+users, "HOLT_SUPER="+acl.DigestOf("root", "secret").Name).Ready()
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	t.Setenv("HOLT_DATA_DIR", dir)
	exit, out, errText := holt(t.Context(), "", "bench", "--endpoints", addr, "--user=root", "--password-file", password,
		"--work=read,pipeline", "--clients=1", "--duration=200ms", "--warmup=0s", "--keys=2", "--json")
	var report struct{ Rows []struct{ Ops, Errors int64 } }
	if err := json.Unmarshal([]byte(out), &report); exit != 0 || err != nil || len(report.Rows) != 2 {
		t.Fatalf("holt bench exited with status %d: %s%s, want 0 and two rows", exit, out, errText)
	}
	for _, row := range report.Rows {
		if row.Ops == 0 || row.Errors > 0 {
			t.Errorf("holt bench printed %s, want operations and no errors in every row", out)
		}
	}
}
