package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"holt/internal/base/atomicfile"
	"holt/internal/base/filename"
)

// Directory is a Store in the local file system.
type Directory string

// Put implements Store. The file and its name are durable when it returns.
func (d Directory) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return atomicfile.Write(d.Path(name), func(w io.Writer) error { return write(contextWriter{ctx, w}) })
}

// Get implements Store.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.Path(name))
}

// List implements Store.
func (d Directory) List(context.Context) (files []File, err error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() { // The file may have been deleted meanwhile.
			files = append(files, File{e.Name(), info.Size()})
		}
	}
	return files, nil
}

// ScheduledBytes returns the total size of the scheduled backups in the directory, including one that is being written.
func (d Directory) ScheduledBytes(ctx context.Context) (total int64) {
	files, _ := d.List(ctx) // A directory that cannot be read has none that is known.
	for _, f := range files {
		_, isComplete := parseName(f.Name)
		_, isTemporary := parseTemporaryName(f.Name)
		if isComplete || isTemporary {
			total += f.Bytes
		}
	}
	return total
}

// Delete implements Store.
func (d Directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.Path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Path implements Store.
func (d Directory) Path(name string) string { return filename.Join(string(d), name) }

// parseTemporaryName parses the name under which Directory.Put writes a scheduled backup before it is complete.
func parseTemporaryName(name string) (info Info, ok bool) {
	suffix := strings.LastIndexByte(name, '.')
	if suffix < 1 || name[0] != '.' {
		return Info{}, false
	}
	return parseName(name[1:suffix])
}
