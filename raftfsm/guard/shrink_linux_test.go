package guard

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"holt/tests/tier"
)

// The log's ACL admits one named user, so its mode is 640 although its group may not read it.
func TestShrinkDoesNotGiveTheMaskOfAnACLToTheGroup(t *testing.T) {
	tier.Slow(t)
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	path := filepath.Join(dir, BoltFile)
	err := unix.Setxattr(path, "system.posix_acl_access", []byte{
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
	noError(t, guardStores(t, Config{Raw: store}).Shrink())
	info, err := os.Stat(path)
	noError(t, err)
	if info.Mode() != 0o600 {
		t.Errorf("after Shrink(), the mode is %o, want 600", info.Mode())
	}
}
