//go:build !linux

package guard

import "os"

// syncData makes the contents and all metadata of a file durable.
func syncData(f *os.File) error { return f.Sync() }

// dropCache does nothing on this system.
func dropCache(*os.File) {}
