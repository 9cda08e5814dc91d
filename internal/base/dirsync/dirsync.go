// Package dirsync makes the entries of a directory durable. A file that was created, renamed or removed survives a power
// failure in that state only after its directory has been synced.
//
// Windows has no such operation, so the functions do nothing there.
package dirsync

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// Sync syncs a directory and returns every error.
func Sync(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// SyncIfPossible is like Sync, but returns nil if the directory cannot be synced at all: if it may be written but not read,
// or if its file system lacks the operation, as some network file systems do. It still returns an I/O error.
func SyncIfPossible(dir string) error {
	err := Sync(dir)
	if isImpossible(err) {
		return nil
	}
	return err
}

func isImpossible(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
