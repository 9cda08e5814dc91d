//go:build !windows

package membercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"holt/internal/base/filename"
	"holt/internal/base/shellwords"
	"holt/raftfsm/guard"
)

// keepOwner calls change, which writes to a stopped member's data directory. If root does that for a member that runs as
// another user, the files that root owns afterwards are given to that user, even if change has failed. Becoming the user
// instead would not work, because the directory may be below one that only root can enter.
func keepOwner(dir string, change func() error) error {
	if os.Geteuid() != 0 {
		return change()
	}
	for _, path := range []string{dir, filename.Join(dir, guard.BoltFile)} { // The top of a volume may belong to root.
		if info, err := os.Stat(path); err == nil && ownerOf(info).Uid != 0 {
			return errors.Join(change(), chownFromRoot(dir, ownerOf(info)))
		}
	}
	return change()
}

func ownerOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// chownFromRoot gives root's files below dir to the owner. It follows no symbolic link out of dir.
func chownFromRoot(dir string, owner *syscall.Stat_t) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if name == "lost+found" && entry.IsDir() {
			return fs.SkipDir
		}
		info, err := root.Lstat(name)
		if err != nil || ownerOf(info).Uid != 0 {
			return err
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
	if err != nil {
		return fmt.Errorf("%w; before you start the member, run 'chown -R %d:%d' on its data directory", err, owner.Uid, owner.Gid)
	}
	return nil
}

// withOwnerAdvice adds the remedy to an error about a missing permission for the data directory. It goes by the text, because
// the error may come from a child process, or from a library that does not wrap its cause.
func withOwnerAdvice(dir string, err error) error {
	if err == nil || !strings.Contains(err.Error(), syscall.EACCES.Error()) {
		return err
	}
	path, info := findForbidden(dir)
	if info == nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		dir = target // chown -R would change only the link.
	}
	remedy := fmt.Sprintf("run holt as the owner, or run: chown -R %d:%d %s", os.Geteuid(), os.Getegid(), shellwords.Quote(dir))
	owner := int(ownerOf(info).Uid)
	if _, err := os.Stat(dir); err != nil {
		remedy = fmt.Sprintf("make sure that %s exists and that this user can reach it; then %s", dir, remedy)
	} else if owner == os.Geteuid() {
		remedy = "run: chmod -R u+rwX " + shellwords.Quote(dir)
	}
	return fmt.Errorf("%w; holt runs as %s, and %s belongs to %s with the mode %v; %s",
		err, describeUser(os.Geteuid()), path, describeUser(owner), info.Mode(), remedy)
}

// findForbidden returns the first file in the tree at dir that this process may not read and write. If dir is missing or out of
// reach, it examines the nearest parent instead. info is nil if it finds nothing.
func findForbidden(dir string) (path string, info fs.FileInfo) {
	examine := func(name string) bool {
		found, err := os.Stat(name)
		if err == nil && errors.Is(unix.Access(name, unix.R_OK|unix.W_OK), syscall.EACCES) {
			path, info = name, found
		}
		return err == nil
	}
	for name := dir; !examine(name) && name != filename.Dir(name); {
		name = filename.Dir(name)
	}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		if info == nil && name != "lost+found" {
			examine(filename.Join(dir, name))
		}
		return nil
	})
	return path, info
}

func describeUser(uid int) string {
	if u, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		return fmt.Sprintf("user %s (%d)", u.Username, uid)
	}
	return fmt.Sprintf("user %d", uid)
}
