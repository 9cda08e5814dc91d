//go:build !linux

package guard

import "syscall"

// freeBytes returns the available space in bytes. On these systems, block counts are in units of st.Bsize.
func freeBytes(st *syscall.Statfs_t) uint64 { return uint64(st.Bavail) * uint64(st.Bsize) }
