package atomicfile

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// aclAttribute is the extended attribute that holds a file's POSIX ACL.
	aclAttribute = "system.posix_acl_access"
	// maxAttributeBytes is the kernel's limit on the size of an extended attribute.
	maxAttributeBytes = 64 << 10
)

// keepACL gives f the POSIX ACL of the named file. If that file has none, f loses the one that it may have inherited from
// its directory.
func keepACL(f *os.File, name string) error {
	acl := make([]byte, maxAttributeBytes)
	size, err := unix.Getxattr(name, aclAttribute, acl)
	if err != nil || size == 0 { // File systems without ACLs differ in how they fail both calls.
		_ = unix.Fremovexattr(int(f.Fd()), aclAttribute)
		return nil
	}
	if err := unix.Fsetxattr(int(f.Fd()), aclAttribute, acl[:size], 0); err != nil {
		return fmt.Errorf("cannot replace %s and keep its ACL (%w); remove the ACL, or write to standard output", name, err)
	}
	return nil
}
