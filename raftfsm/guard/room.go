package guard

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"

	"holt/internal/base/filename"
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

// SameDisk reports whether two paths exist on the same file system.
func SameDisk(a, b string) bool {
	var statA, statB syscall.Stat_t
	return syscall.Stat(a, &statA) == nil && syscall.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}

// OwnBytes returns the disk space that the log and the snapshots in a data directory occupy. Other files in it do not count.
func OwnBytes(dir string) (total int64) {
	for _, name := range []string{BoltFile, JournalFile, SnapshotDir} {
		total += usedBytes(filename.Join(dir, name))
	}
	return total
}

// usedBytes returns the disk space of a file, or of the files below a directory. It leaves out those that it cannot examine.
func usedBytes(path string) (total int64) {
	const blockBytes = 512
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return 0
	}
	dir, top := filepath.Split(path)
	_ = fs.WalkDir(os.DirFS(dir+"."), top, func(name string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(dir+name, &stat) == nil {
			total += stat.Blocks * blockBytes
		}
		return nil
	})
	return total
}
