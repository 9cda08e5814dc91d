//go:build !windows

package atomicfile

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// keepOwner gives f the mode and owner of the file that it will replace, if there is one.
func keepOwner(f *os.File, existing fs.FileInfo) error {
	if existing == nil {
		return nil
	}
	old, ok := existing.Sys().(*syscall.Stat_t)
	if ok && (int(old.Uid) != os.Geteuid() || int(old.Gid) != os.Getegid()) {
		if err := f.Chown(int(old.Uid), int(old.Gid)); err != nil {
			return fmt.Errorf("cannot replace %s and keep its owner (%w); run as its owner, or write to standard output", existing.Name(), err)
		}
	}
	return f.Chmod(existing.Mode().Perm())
}
