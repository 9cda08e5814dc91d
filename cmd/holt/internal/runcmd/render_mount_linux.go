package runcmd

import "golang.org/x/sys/unix"

// isMountPoint reports whether a file is mounted at path, as docker run -v does. It is always false before Linux 5.8.
//
// It must never be true for an ordinary file, which would then be overwritten in place. Package mountinfo cannot promise
// that: on older kernels it compares devices, and on overlayfs a file and its directory may report different ones.
func isMountPoint(path string) bool {
	var stat unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &stat) == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
