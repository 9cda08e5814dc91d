//go:build !windows

package atomicfile

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// keepAccess gives f the owner, ACL and mode of the named file that it will replace, if there is one.
func keepAccess(f *os.File, name string, existing fs.FileInfo) error {
	if existing == nil {
		return nil
	}
	if old, ok := existing.Sys().(*syscall.Stat_t); ok {
		// Even the caller's own file needs the call, because f may have inherited its directory's group. In that case,
		// only a file system that cannot change owners refuses it.
		isOwn := int(old.Uid) == os.Geteuid() && int(old.Gid) == os.Getegid()
		if err := f.Chown(int(old.Uid), int(old.Gid)); err != nil && !isOwn {
			return fmt.Errorf("cannot replace %s and keep its owner (%w); run as its owner, or write to standard output", existing.Name(), err)
		}
	}
	// The ACL comes first. The mode holds the ACL's mask, which would otherwise apply to the file's group for a moment.
	if err := keepACL(f, name, existing.Mode().Perm()); err != nil {
		return err
	}
	return f.Chmod(existing.Mode().Perm())
}
