package bench

import (
	"os"
	"syscall"
)

// syncData makes the file's data and length durable, but not its timestamps.
func syncData(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
