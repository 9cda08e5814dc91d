package process

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"holt/tests/harness"
)

// openDirectory creates a directory that every user can read and write, and returns its path.
func openDirectory(t *testing.T, path string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(path, 0o777), os.Chmod(path, 0o777)); err != nil {
		t.Fatal(err)
	}
	return path
}

// expectPrivateContents checks that a directory from openDirectory has kept its mode, that it contains a match for each
// pattern, and that only the owner has access to anything in it.
func expectPrivateContents(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if found, _ := fs.Glob(os.DirFS(dir), pattern); len(found) == 0 {
			t.Errorf("%s contains no %s", dir, pattern)
		}
	}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		switch {
		case err != nil:
		case path == dir && info.Mode().Perm() != 0o777:
			t.Errorf("the mode of %s was changed to %v", path, info.Mode())
		case path != dir && info.Mode()&0o077 != 0:
			t.Errorf("%s has the mode %v, want access only for its owner", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// With the umask 000 and in directories that are open to every user, nothing that members and commands write is
// accessible to another user.
func TestEveryWrittenFileIsPrivate(t *testing.T) {
	t.Parallel()
	harness.Apart(t, func(t *testing.T) { // The umask applies to the whole process.
		defer syscall.Umask(syscall.Umask(0))
		c := bin.NewCluster(t, 3, smallSnapshots)
		for _, m := range c.Members {
			openDirectory(t, m.Dir)
			m.Env["HOLT_BACKUP_DIR"] = openDirectory(t, m.Dir+"-backups")
			m.Env["HOLT_BACKUP_EVERY"] = "1s"
			m.Env["HOLT_AUDIT_LOG"] = openDirectory(t, m.Dir+"-logs") + "/audit.log"
		}
		stopAndCheck := func(m *harness.Member) {
			t.Helper()
			harness.Eventually(t, harness.SettleTime, m.Name+" has a snapshot and a backup", func() bool {
				snapshots, _ := filepath.Glob(m.Dir + "/snapshots/*[0-9]")
				backups, _ := filepath.Glob(m.Dir + "-backups/[^.]*")
				return len(snapshots) > 0 && len(backups) > 0
			})
			m.Kill()
			expectPrivateContents(t, m.Dir, "raft.db", "snapshots/*/state.bin")
			expectPrivateContents(t, m.Dir+"-backups")
			expectPrivateContents(t, m.Dir+"-logs", "audit.log")
		}

		lagging := c.Start().Followers()[0]
		lagging.Kill()
		writeUntilLogIsCompacted(t, c.Leader())
		lagging.Start().AwaitLog("restored a snapshot")
		stopAndCheck(lagging)
		lagging.Start().Ready()

		out := openDirectory(t, t.TempDir())
		endpoints := "--endpoints=" + c.Leader().URL
		for _, args := range [][]string{
			{"snapshot", "save", out + "/backup", endpoints},
			{"snapshot", "restore", out + "/backup", "--replace", endpoints},
			{"export", "/small", "-o", out + "/export", endpoints},
			{"export", "/", "--to-zookeeper", out, endpoints},
			{"certs", out, "a"},
		} {
			if status, output := holt(t, args...); status != 0 {
				t.Fatalf("holt %q exited with %d, want 0:\n%s", args, status, output)
			}
		}
		holt(t, "doctor", "--bundle", out+"/bundle", endpoints) // The exit status depends on the findings.
		expectPrivateContents(t, out, "backup", "export", "version-2/snapshot.*", "ca.key", "bundle")
		c.Equal()
		for _, m := range c.Members {
			stopAndCheck(m)
		}

		recoverDataDir(t, lagging)
		expectPrivateContents(t, lagging.Dir, "snapshots/*/state.bin")
		stopAndCheck(lagging.Start().Ready())
	})
}
