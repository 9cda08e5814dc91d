//go:build !linux

package guard

import "syscall"

// syncDisk syncs all file systems, because these platforms have no call that syncs only one.
func syncDisk(string) error { return syscall.Sync() }
