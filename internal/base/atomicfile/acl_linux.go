package atomicfile

import (
	"bytes"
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
// its directory. mode is that of the named file.
func keepACL(f *os.File, name string, mode os.FileMode) error {
	acl := make([]byte, maxAttributeBytes)
	size, err := unix.Getxattr(name, aclAttribute, acl)
	if err != nil || size == 0 { // File systems without ACLs differ in how they fail both calls.
		_ = unix.Fremovexattr(int(f.Fd()), aclAttribute)
		return nil
	}
	err = unix.Fsetxattr(int(f.Fd()), aclAttribute, acl[:size], 0)
	if err != nil && !inheritsACL(f, mode, acl[:size]) {
		return fmt.Errorf("cannot replace %s and keep its ACL (%w); remove the ACL, or write to standard output", name, err)
	}
	return nil
}

// inheritsACL gives f the mode, and reports whether f then has the wanted ACL. In a user namespace, an ACL that names an
// unmapped user can be inherited, but cannot be set.
func inheritsACL(f *os.File, mode os.FileMode, want []byte) bool {
	if err := f.Chmod(mode); err != nil {
		return false
	}
	acl := make([]byte, maxAttributeBytes)
	size, err := unix.Fgetxattr(int(f.Fd()), aclAttribute, acl)
	return err == nil && bytes.Equal(acl[:size], want)
}
