package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holt/internal/base/filename"
	"holt/internal/base/textfile"
)

// Source names the files of one ZooKeeper server.
type Source struct {
	Path   string // a data directory or a zoo.cfg
	LogDir string // overrides the directory of the transaction logs, if not empty
}

// ServerFiles describes how far the files of one server reach.
type ServerFiles struct {
	Dir  string `json:"dir"`
	Zxid uint64 `json:"zxid"` // of the last transaction

	logDir string // "" if the logs are in Dir
	epoch  uint64 // of the last leader with which the server synchronized
}

// findServers resolves the sources and returns the distinct servers with the newest first, and the first zoo.cfg, if any.
// If lenient is set, a zoo.cfg whose data directory is missing or unused on this machine only contributes its settings.
func findServers(ctx context.Context, sources []Source, lenient bool) (servers []ServerFiles, config *zooConfig, err error) {
	var seen []os.FileInfo
	for _, source := range sources {
		s, cfg, err := resolveSource(source)
		if err != nil {
			return nil, nil, err
		}
		config = cmp.Or(config, cfg)
		info, err := os.Stat(filesDir(s.Dir))
		switch {
		case lenient && len(sources) > 1 && cfg != nil && (err != nil || s.isUnused()):
			cfg.settingsOnly = true
			continue
		case err != nil:
			return nil, nil, fmt.Errorf("the dataDir of %s: %w; if the files were copied, pass the copy itself", source.Path, err)
		case slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }):
			continue
		}
		if err := s.readPosition(ctx); err != nil {
			return nil, nil, err
		}
		seen, servers = append(seen, info), append(servers, s)
	}
	if len(servers) == 0 {
		return nil, nil, fmt.Errorf("none of the data directories exists and has transactions; if the files were copied, pass the copy itself")
	}
	// This is the order of ZooKeeper's election. A deposed leader may have a higher zxid than the others, but its last
	// transactions were never committed, and clients may have seen the tree without them.
	slices.SortStableFunc(servers, func(a, b ServerFiles) int { return cmp.Or(cmp.Compare(b.epoch, a.epoch), cmp.Compare(b.Zxid, a.Zxid)) })
	return servers, config, nil
}

// isUnused reports whether the directories show no sign of a transaction, as after ZooKeeper's package has been installed. A
// directory that cannot be read counts as empty.
func (s *ServerFiles) isUnused() bool {
	snapshots, _ := listFiles(s.Dir, snapshotName())
	logs, _ := listFiles(cmp.Or(s.logDir, s.Dir), logName())
	return len(logs) == 0 && !slices.ContainsFunc(snapshots, func(f file) bool { return f.zxid > 0 })
}

// resolveSource returns the directories of a source, and its settings if it is a zoo.cfg.
func resolveSource(source Source) (ServerFiles, *zooConfig, error) {
	info, err := os.Stat(source.Path)
	name := filepath.Base(source.Path)
	switch {
	case err != nil:
		return ServerFiles{}, nil, fmt.Errorf("an exact import reads a server's data directory or zoo.cfg, not a running ensemble: %w", err)
	case info.IsDir():
		return ServerFiles{Dir: source.Path, logDir: source.LogDir}, nil, nil
	case snapshotName().MatchString(name), logName().MatchString(name):
		return ServerFiles{}, nil, fmt.Errorf("%s alone is not the whole state; pass the data directory that contains it", source.Path)
	}
	cfg, err := readZooConfig(source.Path)
	if err != nil {
		return ServerFiles{}, nil, err
	}
	return ServerFiles{Dir: cfg.values["dataDir"], logDir: cmp.Or(source.LogDir, cfg.values["dataLogDir"])}, cfg, nil
}

// readPosition sets the zxid and the epoch without loading the tree.
func (s *ServerFiles) readPosition(ctx context.Context) error {
	snapshots, err := listFiles(s.Dir, snapshotName())
	if err != nil {
		return err
	}
	logDir := cmp.Or(s.logDir, s.Dir)
	logs, err := listFiles(logDir, logName())
	switch {
	case err != nil:
		return err
	case len(snapshots) == 0:
		return noSnapshotError(s.Dir, logDir)
	case len(logs) == 0:
		return fmt.Errorf("%s has no transaction logs (log.*), so the latest changes and sessions would be missing: "+
			"pass the server's zoo.cfg, or its dataLogDir with --log-dir", logDir)
	}
	s.Zxid = 0
	for i := len(logs) - 1; i >= 0 && s.Zxid == 0; i-- { // The last log may not contain a whole transaction.
		if s.Zxid, err = lastZxid(ctx, logs[i].path); err != nil {
			return err
		}
	}
	s.Zxid = max(s.Zxid, snapshots[len(snapshots)-1].zxid)
	s.epoch = s.Zxid >> epochShift
	path := filename.Join(filesDir(s.Dir), "currentEpoch")
	text, err := textfile.Read(path, maxConfigBytes)
	if os.IsNotExist(err) { // A standalone server has no such file.
		return nil
	} else if err != nil {
		return err
	}
	epoch, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 31)
	if err != nil {
		return fmt.Errorf("%s: %w: %.20q is not an epoch", path, ErrCorrupt, text)
	}
	s.epoch = max(s.epoch, epoch)
	return nil
}

// lastZxid returns the zxid of the last whole transaction in a log, or 0.
func lastZxid(ctx context.Context, path string) (zxid uint64, err error) {
	_, err = scanLogFile(path, func(r io.Reader) error {
		return eachRecord(ctx, r, &zxid, func(record []byte) error {
			d := newDecoder(record)
			zxid = d.header().zxid
			return d.Err()
		})
	})
	return zxid, err
}

// load reads the server's whole state, and fails if the logs end before the snapshot does.
func (s *ServerFiles) load(ctx context.Context) (*tree, error) {
	t, err := readDataDir(ctx, s.Dir, s.logDir, new(notes))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Dir, err)
	}
	if t.newest > t.zxid {
		return nil, fmt.Errorf("%s: %w", s.Dir, missingError(t.newest, t.zxid))
	}
	return t, nil
}

// changed reports whether the server has logged a transaction since its position was read.
func (s ServerFiles) changed(ctx context.Context) (bool, error) {
	before := s.Zxid
	err := s.readPosition(ctx)
	return s.Zxid != before, err
}
