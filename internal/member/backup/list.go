package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// MaxInspectedFiles limits the files that List opens because their names do not describe them.
const MaxInspectedFiles = 1000

// List describes the backups in a store, oldest first. It recognizes scheduled backups by their names, and others by
// their first bytes. A file that cannot be read is included with its error.
// skipped is the number of files beyond MaxInspectedFiles.
func List(ctx context.Context, store Store) (backups []Info, skipped int, err error) {
	files, err := store.List(ctx)
	if err != nil {
		return nil, 0, err
	}
	inspected := 0
	for _, f := range files {
		info, ok := parseName(f.Name)
		switch {
		case ok || strings.HasPrefix(f.Name, "."): // Hidden files include those that are still being written.
		case inspected == MaxInspectedFiles:
			skipped++
		default:
			inspected++
			info, ok, err = inspect(ctx, store, f.Name)
			if ctx.Err() != nil {
				return nil, 0, ctx.Err()
			}
			if err != nil {
				info, ok = Info{Err: err}, true
			}
		}
		if ok {
			info.File = f
			backups = append(backups, info)
		}
	}
	slices.SortFunc(backups, func(a, b Info) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Zxid, b.Zxid), strings.Compare(a.Name, b.Name))
	})
	return backups, skipped, nil
}

// inspect describes a file by its first bytes. ok is false if it is not a backup.
func inspect(ctx context.Context, store Store, name string) (info Info, ok bool, err error) {
	file, err := store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return Info{}, false, nil
	}
	if err != nil {
		return Info{}, false, err
	}
	defer file.Close()
	in := bufio.NewReader(file)
	if _, err := in.Peek(len(ageMagic)); err != nil && !errors.Is(err, io.EOF) {
		return Info{}, false, err
	}
	if !IsBackup(in) {
		return Info{}, false, nil
	}
	if isEncrypted(in) {
		return Info{Encrypted: true}, true, nil
	}
	header, err := znode.DecodeHeader(in)
	if err != nil {
		return Info{}, false, fmt.Errorf("%s: %w", store.Path(name), err)
	}
	return Info{Lineage: header.Lineage, Zxid: header.Zxid, Time: time.UnixMilli(header.Time).UTC()}, true, nil
}
