package guard

import (
	"syscall"
	"testing"
)

// The free space is the number of available blocks times the fragment size, or times the block size if statfs reports
// no fragment size. For a real directory, FreeBytes returns a positive number.
func TestFreeBytesUsesTheFragmentSizeIfItIsSet(t *testing.T) {
	for name, c := range map[string]struct {
		st   syscall.Statfs_t
		want uint64
	}{
		"equal sizes":                  {syscall.Statfs_t{Bavail: 10, Bsize: 4096, Frsize: 4096}, 40960},
		"transfers larger than blocks": {syscall.Statfs_t{Bavail: 10, Bsize: 1 << 20, Frsize: 4096}, 40960},
		"no fragment size":             {syscall.Statfs_t{Bavail: 10, Bsize: 4096}, 40960},
	} {
		if got := freeBytes(&c.st); got != c.want {
			t.Errorf("%s: %d bytes free, want %d", name, got, c.want)
		}
	}
	if free, err := FreeBytes(t.TempDir()); err != nil || free == 0 {
		t.Errorf("FreeBytes() of a real directory = %d, %v, want a positive number", free, err)
	}
}
