package guard

import "golang.org/x/sys/unix"

// inodeAt returns the inode that path names, if that is known. It asks for no times, because a file whose times were read gets
// exact new ones at its next write, which slows each append.
func inodeAt(path string) (found inode, ok bool) {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &st) != nil || st.Mask&unix.STATX_INO == 0 {
		return inode{}, false
	}
	return inode{device: unix.Mkdev(st.Dev_major, st.Dev_minor), number: st.Ino}, true
}
