package guard

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// admitOneReader stores a POSIX ACL in the given attribute of path. It lets one named user read, but not the file's group.
func admitOneReader(t *testing.T, path, attribute string) {
	t.Helper()
	err := unix.Setxattr(path, attribute, []byte{
		2, 0, 0, 0, // the version
		0x01, 0, 6, 0, 0, 0, 0, 0, // user::rw-
		0x02, 0, 4, 0, 0, 0, 0, 0, // user:0:r--
		0x04, 0, 0, 0, 0, 0, 0, 0, // group::---
		0x10, 0, 4, 0, 0, 0, 0, 0, // mask::r--
		0x20, 0, 0, 0, 0, 0, 0, 0, // other::---
	}, 0)
	if errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system has no ACLs")
	}
	noError(t, err)
}

// The group bits of a log with an ACL are that ACL's mask. Snapshots get them only if they inherit an ACL too.
func TestSnapshotsGetNoGroupBitsThatTheLogOwesToAnACL(t *testing.T) {
	const groupRead fs.FileMode = 0o040
	for name, tt := range map[string]struct {
		open     func(t *testing.T, dir, log string)
		isDenied bool
	}{
		"the log's group may read": {func(t *testing.T, _, log string) { noError(t, os.Chmod(log, 0o640)) }, false},
		"the log has an ACL":       {func(t *testing.T, _, log string) { admitOneReader(t, log, accessACL) }, true},
		"new files inherit the ACL": {func(t *testing.T, dir, log string) {
			admitOneReader(t, log, accessACL)
			admitOneReader(t, dir, defaultACL)
		}, false},
		"the snapshots' directory is older than that ACL": {func(t *testing.T, dir, log string) {
			noError(t, os.Mkdir(filepath.Join(dir, SnapshotDir), 0o755))
			admitOneReader(t, log, accessACL)
			admitOneReader(t, dir, defaultACL)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			log := filepath.Join(dir, BoltFile)
			noError(t, os.WriteFile(log, nil, 0o600))
			tt.open(t, dir, log)
			if denied := deniedByLog(dir); (denied&groupRead != 0) != tt.isDenied {
				t.Errorf("deniedByLog() = %o, want the group's read permission to be denied: %t", denied, tt.isDenied)
			}
		})
	}
}
