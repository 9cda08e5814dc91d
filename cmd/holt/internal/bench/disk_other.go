//go:build !linux

package bench

import "os"

// syncData makes the file durable.
func syncData(f *os.File) error { return f.Sync() }
