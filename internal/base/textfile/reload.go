package textfile

import (
	"bytes"
	"context"
	"maps"
	"os"
	"time"

	"holt/internal/base/background"
)

// emptyWait is how long a file that was truncated in place must stay empty before that counts as a change. With
// "generate > file", it is empty for as long as the program runs.
const emptyWait = 5 * time.Second

// ReadFunc returns the contents of a file.
type ReadFunc func(path string) ([]byte, error)

// A Reloader keeps a set of files in effect. It applies a change only once two polls in a row agree, because the first part
// of a file that is being written can be valid, and would lock out everyone in the rest. It is not safe for concurrent use.
type Reloader struct {
	read ReadFunc
	load func(ReadFunc) error

	applied fileSet   // the files that are in effect
	seen    fileSet   // the files that load last asked for, as of the latest poll
	changed time.Time // when a poll last found a difference
	failure error     // why the files are not in effect
}

// fileSet holds the result of reading each path.
type fileSet map[string]file

type file struct {
	contents []byte
	info     os.FileInfo // nil if the file does not exist
	err      error
}

func (s fileSet) equal(other fileSet) bool {
	return maps.EqualFunc(s, other, func(a, b file) bool {
		return bytes.Equal(a.contents, b.contents) && (a.err == nil) == (b.err == nil)
	})
}

// NewReloader calls load for the first time. load must get its files from the function that it is given, which is based on
// read. It must either put them into effect, or change nothing and return an error.
func NewReloader(read ReadFunc, load func(ReadFunc) error) (*Reloader, error) {
	r := &Reloader{read: read, load: load}
	return r, r.apply()
}

// FixAction is the background.Task.Action for files that cannot be reloaded.
const FixAction = "correct the file, which takes effect without a restart; until then, the member would fail to start again"

// Run polls at the given interval until ctx is done, and reports each result to status. It then calls polled, unless that is nil.
func (r *Reloader) Run(ctx context.Context, interval time.Duration, status *background.Status, polled func(reloaded bool)) {
	for background.Sleep(ctx, interval) { // After a stall, a ticker could fire twice in quick succession.
		var reloaded bool
		status.Do(func() (err error) {
			reloaded, err = r.Poll()
			return err
		})
		if polled != nil {
			polled(reloaded)
		}
	}
}

// Refresh is for callers that do not poll regularly. It polls, and if it finds a change, polls again after the interval.
func (r *Reloader) Refresh(interval time.Duration) error {
	previous := r.seen
	_, err := r.Poll()
	if !r.seen.equal(previous) {
		time.Sleep(interval)
		_, err = r.Poll()
	}
	return err
}

// Poll reads the files, and loads them if they have changed and settled. A load that failed is repeated at every poll, and
// its error is returned until the files are in effect again.
func (r *Reloader) Poll() (reloaded bool, err error) {
	previous := r.seen
	r.seen = fileSet{}
	truncated := false
	for path := range previous {
		now, before := r.readFile(path), r.applied[path]
		r.seen[path] = now
		if len(now.contents) == 0 && len(before.contents) > 0 && now.err == nil && os.SameFile(now.info, before.info) {
			truncated = true
		}
	}
	switch {
	case !r.seen.equal(previous):
		r.changed = time.Now()
		return false, r.failure
	case r.seen.equal(r.applied):
		r.applied = r.seen // A file may have been replaced with an equal one.
		r.failure = nil
		return false, nil
	case truncated && time.Since(r.changed) < emptyWait:
		return false, r.failure
	}
	r.failure = r.apply()
	return r.failure == nil, r.failure
}

// apply calls load with the contents of the latest poll.
func (r *Reloader) apply() error {
	used := fileSet{}
	err := r.load(func(path string) ([]byte, error) {
		f, polled := r.seen[path]
		if !polled {
			f = r.readFile(path)
		}
		used[path] = f
		return f.contents, f.err
	})
	r.seen = used
	if err == nil {
		r.applied = used
	}
	return err
}

// readFile reads a file. A pipe or a device can be read only once, so it keeps the contents that are in effect.
func (r *Reloader) readFile(path string) file {
	info, err := os.Stat(path)
	if applied, ok := r.applied[path]; ok && err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return applied
	}
	contents, err := r.read(path)
	return file{contents, info, err}
}
