package guard

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"holt/internal/base/filename"
)

// lockRetryEvery is the pause between two attempts to lock a directory.
const lockRetryEvery = 50 * time.Millisecond

// lockDirectoryOf takes an exclusive lock on the directory that contains the log file at path. The lock is held until
// the returned file is closed. If another process holds it for lockTimeout, the error is a *StoreError with
// ReasonLocked.
//
// bbolt locks the log file itself, but Shrink has to close and replace that file. A second process that got in at that
// moment would write to the journal of a running member. On a file system that cannot lock a directory, such as NFS,
// only bbolt's lock applies.
func lockDirectoryOf(path string) (*os.File, error) {
	dir, err := os.Open(filename.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	if !tryLock(dir, syscall.LOCK_EX) {
		return nil, errors.Join(errLocked(path), dir.Close())
	}
	return dir, nil
}

// tryLock locks f until it is closed. It returns false if another process holds a conflicting lock for lockTimeout.
func tryLock(f *os.File, how int) bool {
	for deadline := time.Now().Add(lockTimeout); time.Now().Before(deadline); time.Sleep(lockRetryEvery) {
		if err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			return true
		}
	}
	return false
}

// errLocked is the error for a log file that another process is using.
func errLocked(path string) error {
	return refuse(ReasonLocked, path, nil, "another holt process is using this data directory")
}
