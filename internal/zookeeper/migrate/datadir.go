package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"holt/internal/base/filename"
	"holt/internal/base/plural"
)

// versionDir is the subdirectory in which ZooKeeper stores its files.
const versionDir = "version-2"

// maxTried limits how many snapshots are tried in the search for an intact one.
const maxTried = 10

// logName matches a transaction log. The zxid in the name is that of its first transaction.
var logName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^log\.([0-9a-f]{1,16})(\.gz)?$`) })

// file is a snapshot or log file, with the zxid from its name.
type file struct {
	path string
	zxid uint64
}

// readDataDir reads the newest intact snapshot in a data directory and replays the later transactions. logDir is "" if
// the logs are in the same directory.
func readDataDir(ctx context.Context, dir, logDir string, notes *notes) (*tree, error) {
	logDir = cmp.Or(logDir, dir)
	snapshots, err := listFiles(dir, snapshotName())
	if err != nil {
		return nil, err
	}
	logs, err := listFiles(logDir, logName())
	if err != nil {
		return nil, err
	}
	if len(snapshots) == 0 {
		return nil, noSnapshotError(dir, logDir)
	}
	if len(logs) == 0 {
		return nil, fmt.Errorf("%s has no transaction logs, so the tree would be out of date: give the log directory with --log-dir "+
			"(dataLogDir in zoo.cfg), or, if there are no logs, import the snapshot alone: %s", logDir, snapshots[len(snapshots)-1].path)
	}
	t, err := newestSnapshot(ctx, snapshots, notes)
	if err != nil {
		return nil, err
	}
	from := t.zxid
	for _, s := range snapshots {
		if s.zxid > from {
			t.laterSnapshots = append(t.laterSnapshots, s)
		}
	}
	// Start with the last log that begins at or before the snapshot, because it may contain later transactions.
	first := 0
	for i, l := range logs {
		if l.zxid <= from {
			first = i
		}
	}
	for i, l := range logs[first:] {
		partial, err := replayFile(ctx, l.path, t)
		if err != nil {
			return nil, err
		}
		if partial && i == len(logs[first:])-1 {
			notes.add("the last transaction in %s is incomplete and was skipped", l.path)
		}
	}
	if err := t.requireSnapshotsReached(math.MaxUint64); err != nil {
		return nil, err
	}
	notes.add("the tree is as of zxid %#x: the snapshot at %#x and %s logged after it; the log of a server in an "+
		"ensemble may end with transactions that were never committed", t.zxid, from, plural.Count(t.replayed, "transaction"))
	return t, nil
}

// newestSnapshot reads the newest intact one of the snapshots. There must be at least one.
func newestSnapshot(ctx context.Context, snapshots []file, notes *notes) (*tree, error) {
	var failed []error
	for _, s := range slices.Backward(snapshots[max(0, len(snapshots)-maxTried):]) {
		t, err := readSnapshotFile(ctx, s.path)
		if err == nil {
			t.zxid = s.zxid
			return t, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		notes.add("skipped an unreadable snapshot: %v", err)
		failed = append(failed, err)
	}
	return nil, errors.Join(failed...)
}

func noSnapshotError(dir, logDir string) error {
	if logs, _ := listFiles(logDir, logName()); len(logs) == 0 {
		return fmt.Errorf("%s has no snapshot (snapshot.*), so it is not a ZooKeeper data directory", dir)
	}
	return fmt.Errorf("%s has no snapshot (snapshot.*), although there are transaction logs; if it is the dataLogDir, pass it with --log-dir "+
		"beside the dataDir; if ZooKeeper 3.4 has not written a snapshot yet, run it with snapCount=2 until you have written a few znodes", dir)
}

// filesDir returns dir/version-2 if that exists, and otherwise dir.
func filesDir(dir string) string {
	if inner := filename.Join(dir, versionDir); isDir(inner) {
		return inner
	}
	return dir
}

// listFiles returns the files in filesDir(dir) whose names match, sorted by zxid.
func listFiles(dir string, name *regexp.Regexp) ([]file, error) {
	dir = filesDir(dir)
	all, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []file
	for _, e := range all {
		m := name.FindStringSubmatch(e.Name())
		if m == nil {
			continue
		}
		if info, err := os.Stat(filename.Join(dir, e.Name())); err != nil || !info.Mode().IsRegular() { // Stat follows symbolic links.
			continue
		}
		zxid, err := strconv.ParseUint(m[1], 16, 64)
		if err != nil {
			return nil, err
		}
		out = append(out, file{filename.Join(dir, e.Name()), zxid})
	}
	slices.SortFunc(out, func(a, b file) int { return cmp.Compare(a.zxid, b.zxid) })
	return out, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
