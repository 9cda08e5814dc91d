package guard

import "syscall"

// freeBytes returns the available space in bytes. Block counts are in units of st.Frsize. st.Bsize is the preferred
// transfer size, which is 256 times larger on some mounts, including those of Docker Desktop.
func freeBytes(st *syscall.Statfs_t) uint64 {
	unit := st.Frsize
	if unit == 0 { // Some file systems report only one block size.
		unit = st.Bsize
	}
	return st.Bavail * uint64(unit)
}
