package dirsync

import (
	"errors"
	"io/fs"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

func TestBothFunctionsReportAMissingDirectory(t *testing.T) {
	for name, sync := range map[string]func(string) error{"Sync": Sync, "SyncIfPossible": SyncIfPossible} {
		dir := t.TempDir()
		if err := sync(dir); err != nil {
			t.Errorf("%s() = %v, want nil", name, err)
		}
		if err := sync(filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s() of a missing directory = %v, want %v", name, err, fs.ErrNotExist)
		}
	}
}

func TestOnlySyncReportsAFileSystemWithoutTheOperation(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test needs /proc, which cannot be synced")
	}
	if err := Sync("/proc"); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("Sync() = %v, want %v", err, syscall.EINVAL)
	}
	if err := SyncIfPossible("/proc"); err != nil {
		t.Errorf("SyncIfPossible() = %v, want nil", err)
	}
}

func TestAFailingDiskIsNeverTolerated(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{
		syscall.EACCES: true, syscall.EINVAL: true, syscall.ENOTSUP: true,
		syscall.EIO: false, syscall.ENOSPC: false, syscall.EROFS: false,
	} {
		if got := isImpossible(&fs.PathError{Op: "sync", Err: errno}); got != want {
			t.Errorf("isImpossible(%v) = %t, want %t", errno, got, want)
		}
	}
}
