package guard

import (
	"fmt"
	"syscall"
)

// FreeBytes returns the free space that is available to this process on the file system that contains path.
func FreeBytes(path string) (uint64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return 0, fmt.Errorf("statfs %s: %w", path, err)
	}
	return freeBytes(&st), nil
}
