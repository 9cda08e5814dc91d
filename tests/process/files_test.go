package process

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"holt/internal/service/login/jwt/jwttest"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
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

// Behind a symbolic link, ".." leads to the parent of the link's target, in a member's settings and in arguments. holt
// writes nothing to the directory that the text of such a name suggests.
func TestFileNamesAreResolvedByTheKernel(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	m := bin.NewMember(t, "a")
	shell := func(script string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
		cmd.Dir = top
		cmd.Env = []string{"PATH=" + filepath.Dir(bin.Path) + ":" + os.Getenv("PATH"), "HOLT_ENDPOINTS=" + m.URL}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("the script failed: %v\n%s", err, out)
		}
	}
	issuers := jwttest.WriteIssuers(t, jwttest.NewKey("k"))
	shell(`mkdir -p real/inner real/config; ln -s real/inner link; printf right >real/config/key
		echo '{{get "/key"}}' >real/template; cp ` + filepath.Dir(issuers) + `/* real`)
	m.Env["HOLT_DATA_DIR"] = top + "/link/../data"
	m.Env["HOLT_SEED"] = top + "/link/../config"
	m.Env["HOLT_JWT_ISSUERS_FILE"] = top + "/link/../issuers.yaml"
	m.Env["HOLT_BACKUP_DIR"] = top + "/link/../backups"
	m.Env["HOLT_BACKUP_EVERY"] = "1s"
	m.Start().Ready().AwaitLog("wrote a backup")

	shell(`cd link; holt apply /app ../config; test "$(holt get /app/key)" = right`)
	shell(`cd link; holt render ../template -o ../rendered --check 'cd /; grep right "$HOLT_FILE"'; grep right ../rendered`)
	shell(`ln -s ../shared link/output; holt render real/template -o link/output; grep right real/shared`)
	// With --watch, the output follows a later switch of a link.
	shell(`cd real; mkdir one two; ln -s one current
		await() { for i in $(seq 600); do test -s "$1" && return; sleep 0.1; done; false; }
		holt render template --watch -o current/file & trap "kill $!" EXIT
		await one/file; ln -sfn two current; holt set /key changed; await two/file`)
	shell(`holt snapshot save link/../saved; test -s real/saved`)
	shell(`holt certs 'link/../[certs]' a; holt certs 'link/../[certs]' --renew | grep /a.crt`)
	shell(`cd link; holt lock /lock --ca '../[certs]/ca.crt' -- sh -c 'cd /; test -s "$HOLT_CA"'`)
	shell(`holt export / --to-zookeeper link/../zk; ls real/zk/version-2/snapshot.*`)
	shell(`holt import /copy --from-zookeeper link/../zk 2>&1 | grep 'has no transaction logs'`) // It has found the snapshot.
	m.Kill()
	shell(`holt recover --yes --data-dir link/../data; ls real/data/snapshots/*/state.bin`)
	shell(`holt check link/../data; cd link; holt check ../data`)
	m.Start().Ready().Kill()
	shell(`test "$(echo *)" = 'link real'`)

	// Older releases kept the data where the text of the name leads. The member must not start empty next to it.
	shell(`mv real/data data`)
	if status := m.Start().Exit(harness.ReadyTime); status != 2 || !m.Log.Has("does not lead to the data in") {
		t.Errorf("the member exited with %d, want 2 and a message that names the other directory", status)
	}
}

// A member restarts under another user ID of the group that Kubernetes' fsGroup has given its files to. It may not change
// the mode of the previous user's snapshot, which causes only a warning.
func TestAMemberStartsIfItCannotRestrictASnapshot(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "setpriv")
	if os.Geteuid() != 0 {
		needs.Missing(t, "root")
	}
	m := bin.NewMember(t, "a")
	m.Start().Ready().Kill()
	recoverDataDir(t, m) // This writes a snapshot.
	m.StartAs(nil, "sh", "-ec", `chmod 755 . ..; install -m 755 "$0" holt
		chgrp -R 61234 "$1"; chmod -R g+rwX "$1"; chmod o+r "$1"/snapshots/*/state.bin
		exec setpriv --pdeathsig=keep --reuid=61235 --regid=61234 --clear-groups ./holt serve`, bin.Path, m.Dir)
	m.Ready().AwaitLog("WARN", "other users may be able to read a snapshot")
}
