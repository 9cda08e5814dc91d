package guard

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"

	"holt/raftfsm/filename"
)

// FreeBytes returns the free space that is available to this process on the file system that contains path.
func FreeBytes(path string) (uint64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return 0, fmt.Errorf("statfs %s: %w", path, err)
	}
	return freeBytes(&st), nil
}

// CapacityBytes returns what FreeBytes would return if the file system were empty, or the largest value if that is unknown.
func CapacityBytes(path string) uint64 {
	var st syscall.Statfs_t
	if syscall.Statfs(path, &st) != nil {
		return math.MaxUint64
	}
	oneBlock := st
	oneBlock.Bavail = 1
	return freeBytes(&st) + (st.Blocks-st.Bfree)*freeBytes(&oneBlock)
}

// UsedBytes returns the disk space that the files below dir occupy. It leaves out those that it cannot examine.
func UsedBytes(dir string) (total int64) {
	const blockBytes = 512
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return 0
	}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(filename.Join(dir, name), &stat) == nil {
			total += stat.Blocks * blockBytes
		}
		return nil
	})
	return total
}
