//go:build !linux && !windows

package atomicfile

import "os"

// keepACL does nothing. ACLs are kept only on Linux.
func keepACL(*os.File, string, os.FileMode) error { return nil }
