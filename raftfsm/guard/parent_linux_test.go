package guard

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// An administrator may allow a service to enter a directory but not to list it. Root can list any directory, so as root
// the test changes its thread's file system user.
func TestOpenStoreWorksBelowAnUnlistableDirectory(t *testing.T) {
	const nobody = 65534
	root := os.Geteuid() == 0
	parent := filepath.Join(t.TempDir(), "parent")
	dir := filepath.Join(parent, "holt")
	noError(t, os.MkdirAll(dir, 0o700))
	noError(t, os.Chmod(parent, 0o311))
	t.Cleanup(func() { os.Chmod(parent, 0o700) })
	if root {
		noError(t, os.Chown(dir, nobody, nobody))
		noError(t, os.Chmod(filepath.Dir(parent), 0o711))
		noError(t, os.Chmod(filepath.Dir(filepath.Dir(parent)), 0o711))
	}
	starts := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		defer close(starts)
		if root {
			if _, _, e := syscall.RawSyscall(syscall.SYS_SETFSUID, nobody, 0, 0); e != 0 {
				starts <- e
				return
			}
		}
		if _, err := os.ReadDir(parent); !errors.Is(err, os.ErrPermission) {
			starts <- errors.New("the parent can be listed, but the test needs that to be denied")
			return
		}
		for range 2 {
			store, err := OpenStore(dir, testIdentity)
			if err == nil {
				err = store.Close()
			}
			starts <- err
		}
	}()
	for err := range starts {
		if err != nil {
			t.Errorf("opening a store below an unlistable directory = %v, want nil", err)
		}
	}
}
