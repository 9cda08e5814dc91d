package atomicfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// setACL stores an ACL of the kind "access" or "default" that gives the current user's named entry the permissions, and the
// file's group none.
func setACL(t *testing.T, path, kind string, permissions uint16) {
	t.Helper()
	const version, owner, namedUser, group, mask, others = 2, 0x01, 0x02, 0x04, 0x10, 0x20
	acl, _ := binary.Append(binary.LittleEndian.AppendUint32(nil, version), binary.LittleEndian, []struct {
		tag, permissions uint16
		id               uint32
	}{{owner, 6, 0}, {namedUser, permissions, uint32(os.Getuid())}, {group, 0, 0}, {mask, permissions, 0}, {others, 0, 0}})
	err := unix.Setxattr(path, "system.posix_acl_"+kind, acl, 0)
	if errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system has no ACLs")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// describeAccess returns everything that decides which users can access a file.
func describeAccess(t *testing.T, path string) string {
	t.Helper()
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		t.Fatal(err)
	}
	acl := make([]byte, 1024)
	size, _ := unix.Getxattr(path, "system.posix_acl_access", acl)
	return fmt.Sprintf("owner %d:%d, mode %o and ACL [%x]", stat.Uid, stat.Gid, stat.Mode, acl[:max(size, 0)])
}

// The same users can access a file before and after it is replaced, whatever its directory gives to new files. Other
// extended attributes are not copied.
func TestAReplacedFileKeepsItsAccess(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T){
		"no ACL":      func(*testing.T) {},
		"ACL":         func(t *testing.T) { setACL(t, "file", "access", 4) },
		"default ACL": func(t *testing.T) { setACL(t, ".", "default", 6) },
		"both ACLs": func(t *testing.T) {
			setACL(t, "file", "access", 4)
			setACL(t, ".", "default", 6)
		},
		"setgid directory": func(t *testing.T) {
			if err := errors.Join(os.Chown(".", -1, os.Getgid()+1), os.Chmod(".", 0o700|os.ModeSetgid)); err != nil {
				t.Skip("the directory cannot be given to another group")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := errors.Join(os.WriteFile("file", nil, 0o640), os.Symlink("file", "link")); err != nil {
				t.Fatal(err)
			}
			_ = unix.Setxattr("file", "user.checksum", []byte("old"), 0) // Some file systems have no such attributes.
			prepare(t)
			want := describeAccess(t, "file")
			if err := Write("link", func(io.Writer) error { return nil }); err != nil {
				t.Fatalf("Write() = %v, want nil", err)
			}
			if got := describeAccess(t, "file"); got != want {
				t.Errorf("the new file has %s, want %s", got, want)
			}
			if _, err := unix.Getxattr("file", "user.checksum", nil); err == nil {
				t.Error("the attribute user.checksum was copied")
			}
		})
	}
}

// In a user namespace that does not map the user in an ACL, a file is replaced only if the new one inherits that ACL.
func TestAnACLWithAnUnmappedUserMustBeInherited(t *testing.T) {
	if os.Getenv("HOLT_TEST_UNMAPPED") != "" {
		for name, wantSuccess := range map[string]bool{"inherited": true, "different": false} {
			if err := Write(name, func(io.Writer) error { return nil }); (err == nil) != wantSuccess {
				t.Errorf("Write(%q) = %v, want success: %t", name, err, wantSuccess)
			}
		}
		return
	}
	t.Chdir(t.TempDir())
	setACL(t, ".", "default", 4)
	if err := errors.Join(os.WriteFile("inherited", nil, 0o640), os.WriteFile("different", nil, 0o640)); err != nil {
		t.Fatal(err)
	}
	setACL(t, "different", "access", 6)
	want := describeAccess(t, "inherited")
	child := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "HOLT_TEST_UNMAPPED=1")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER}
	out, err := child.CombinedOutput()
	if child.Process == nil {
		t.Skipf("cannot create a user namespace: %v", err)
	}
	if err != nil {
		t.Fatalf("the test failed in the namespace: %v\n%s", err, out)
	}
	if got := describeAccess(t, "inherited"); got != want {
		t.Errorf("the new file has %s, want %s", got, want)
	}
}
