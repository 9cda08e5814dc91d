package guard

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// syncData makes the contents and the size of a file durable.
func syncData(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// dropCache asks the kernel to drop the clean pages of a file from the page cache. Large reads and writes leave the file
// in large folios, and each later write and sync of one block would have to visit every block of its folio.
func dropCache(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // It is only a hint.
}
