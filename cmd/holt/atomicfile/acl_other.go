//go:build !linux && !windows

package atomicfile

import "os"

// keepACL does nothing. ACLs are kept only on Linux.
func keepACL(*os.File, string) error { return nil }
