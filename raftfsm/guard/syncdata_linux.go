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
