package guard

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCheckFilesAcceptsTheStoresOwnReplacementOfTheLog(t *testing.T) {
	store, dir := compactedStore(t, osFiles{})
	defer store.Close()
	before, err := os.Stat(filepath.Join(dir, BoltFile))
	noError(t, errors.Join(err, store.Shrink()))
	if after, err := os.Stat(filepath.Join(dir, BoltFile)); err != nil || os.SameFile(before, after) {
		t.Fatalf("Shrink() has not replaced the file: %v", err)
	}
	if err := store.CheckFiles(); err != nil {
		t.Errorf("CheckFiles() after Shrink() = %v, want nil", err)
	}
}

func TestIsSameFileDoesNotRelyOnInodeNumbers(t *testing.T) {
	file := func(inode uint64, changed int64) *unix.Stat_t {
		return &unix.Stat_t{Ino: inode, Nlink: 1, Ctim: unix.NsecToTimespec(changed)}
	}
	deleted := &unix.Stat_t{Ino: 1}
	for name, tt := range map[string]struct {
		before, named, after *unix.Stat_t
		want                 bool
	}{
		"cached attributes":              {file(1, 20), file(1, 10), file(1, 20), true},
		"a new number":                   {file(1, 10), file(2, 10), file(1, 10), true},
		"a new number during writes":     {file(1, 10), file(2, 20), file(1, 30), true},
		"no count of links":              {deleted, deleted, deleted, true},
		"a later copy":                   {file(1, 10), file(2, 20), file(1, 10), false},
		"an earlier copy":                {file(1, 20), file(2, 10), file(1, 30), false},
		"a copy that has the old number": {deleted, file(1, 0), deleted, false},
	} {
		if got := isSameFile(tt.before, tt.named, tt.after); got != tt.want {
			t.Errorf("isSameFile() with %s = %t, want %t", name, got, tt.want)
		}
	}
}
