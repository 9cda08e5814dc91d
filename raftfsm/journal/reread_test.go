package journal

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestOverwrittenNoticesAnEarlierCopy(t *testing.T) {
	for name, tt := range map[string]struct{ before, after func(*Log) error }{
		"only the marks differ": {(*Log).syncMarks, func(*Log) error { return nil }},
		"later writes follow": {
			func(l *Log) error { return l.StoreLogs(entryRange(1, 1)) },
			func(l *Log) error { must(t, l.StoreLogs(entryRange(2, 2))); return l.syncMarks() },
		},
	} {
		d := newFixture(t)
		l, err := open(d.config())
		must(t, err)
		earlier := make([]byte, ringOffset+simCapacity)
		_, err = d.file.ReadAt(earlier, 0)
		must(t, err)
		must(t, tt.before(l))
		if l.Overwritten() {
			t.Errorf("%s: Overwritten() = true before the copy", name)
		}
		_, err = d.file.WriteAt(earlier, 0)
		must(t, err)
		must(t, tt.after(l))
		if !l.Overwritten() {
			t.Errorf("%s: Overwritten() = false after the copy", name)
		}
	}
}

// interruptedFile calls beforeRead, if it is set, before each read.
type interruptedFile struct {
	File
	beforeRead func()
}

func (f *interruptedFile) ReadAt(b []byte, offset int64) (int, error) {
	if f.beforeRead != nil {
		f.beforeRead()
	}
	return f.File.ReadAt(b, offset)
}

func TestOverwrittenIgnoresTheLogsOwnWrites(t *testing.T) {
	cfg := newFixture(t).config()
	file := &interruptedFile{File: cfg.File}
	cfg.File = file
	var index uint64
	for appendsPerRead := range 24 { // Each round is a restart. The later ones lap the ring and the marks during a check.
		file.beforeRead = nil
		l, err := open(cfg)
		must(t, err)
		file.beforeRead = func() {
			for range appendsPerRead {
				index++
				must(t, l.StoreLog(&raft.Log{Index: index, Data: make([]byte, index%3*blockBytes)}))
				must(t, l.syncMarks())
				if index%50 == 0 {
					must(t, l.DeleteRange(1, index))
				}
			}
		}
		for range 4 {
			if l.Overwritten() {
				t.Fatalf("Overwritten() = true with %d appends before each read", appendsPerRead)
			}
		}
	}
}
