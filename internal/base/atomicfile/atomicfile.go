// Package atomicfile replaces files atomically, so that readers never see a partly written file.
package atomicfile

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"holt/internal/base/dirsync"
	"holt/internal/base/filename"
)

// bufferSize is the size of the write buffer in bytes.
const bufferSize = 256 << 10

// Write calls write to produce the contents of a file. It writes a temporary file, syncs it, renames it to name and syncs
// the directory. After an error the temporary file is removed. An existing file keeps its mode, its owner and, on Linux, its
// POSIX ACL. A new one gets mode 0600. Symbolic links are followed and stay in place. Anything that is not a regular file, such
// as a pipe, is written directly.
func Write(name string, write func(io.Writer) error) error { return WriteChecked(name, write, nil) }

// WriteChecked is like Write, but it calls check with the absolute path of the finished temporary file just before the
// rename. An error from check leaves the existing file in place. check may be nil, and is not called for a pipe or device.
func WriteChecked(name string, write func(io.Writer) error, check func(temporary string) error) error {
	return WriteCheckedAs(name, "", write, check)
}

// WriteCheckedAs is like WriteChecked, but the name of the temporary file ends with the given extension, such as ".yaml".
func WriteCheckedAs(name, extension string, write func(io.Writer) error, check func(temporary string) error) (err error) {
	if name, err = filename.Abs(name); err != nil {
		return err
	}
	name, existing, err := resolveLinks(name)
	switch {
	case err != nil:
		return err
	case existing != nil && !existing.Mode().IsRegular():
		return writeInto(name, write)
	}
	f, err := os.CreateTemp(filename.Dir(name), "."+filepath.Base(name)+".*"+extension)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			f.Close()
			os.Remove(f.Name())
		}
	}()
	if err := keepAccess(f, name, existing); err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, bufferSize)
	if err := write(w); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if check != nil {
		if err := check(f.Name()); err != nil {
			return err
		}
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	return dirsync.SyncIfPossible(filename.Dir(name))
}

// maxLinks is the longest chain of symbolic links that is followed.
const maxLinks = 40

// resolveLinks follows symbolic links and returns the final name. The FileInfo is nil if that file does not exist.
func resolveLinks(name string) (string, fs.FileInfo, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return name, info, nil // Only the kernel can follow a link such as /dev/stdout to a pipe, which has no path.
	}
	for range maxLinks {
		info, err := os.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) {
			return name, nil, nil
		}
		if err != nil || info.Mode()&fs.ModeSymlink == 0 {
			return name, info, err
		}
		to, err := os.Readlink(name)
		if err != nil {
			return "", nil, err
		}
		if !filepath.IsAbs(to) {
			to = filename.Join(filename.Dir(name), to)
		}
		name = to
	}
	return "", nil, fmt.Errorf("%s: more than %d levels of symbolic links", name, maxLinks)
}

// writeInto writes directly to an existing pipe or device.
func writeInto(name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, bufferSize)
	err = write(w)
	flushErr := w.Flush() // After an error, the last bytes may be those that tell the reader about it.
	return errors.Join(cmp.Or(err, flushErr), f.Close())
}
