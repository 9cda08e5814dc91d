package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holt/cmd/holt/atomicfile"
	"holt/raftfsm/guard"
	"holt/raftfsm/znode"
)

const (
	// defaultBackupKeep is the default number of scheduled backups that a member keeps.
	defaultBackupKeep = 24
	// maxBackupKeep is the largest valid value of HOLT_BACKUP_KEEP.
	maxBackupKeep = 100_000
	// minBackupEvery is the shortest backup interval. Each backup writes the whole tree.
	minBackupEvery = time.Second
	// backupPollInterval is how often the scheduler checks whether a backup is due.
	backupPollInterval = time.Second
)

// backupName matches the file name of a scheduled backup. The zxid comes before the timestamp, so that names sort from
// the oldest state to the newest.
var backupName = regexp.MustCompile(`^holt-([0-9]{20})-[0-9]{8}T[0-9]{6}Z\.snapshot$`)

// backups periodically writes this member's state to a directory.
type backups struct {
	dir     string
	every   time.Duration
	keep    int
	reserve uint64 // bytes that must remain free on the backup disk
	log     *slog.Logger
	state   func() (*znode.State, error)
	now     func() time.Time

	failed prometheus.Counter
	last   prometheus.Gauge
}

// newBackups creates the backup scheduler. Its metrics are registered even if backups are disabled.
func newBackups(cfg Config, log *slog.Logger, state func() (*znode.State, error), metrics prometheus.Registerer) (*backups, error) {
	if cfg.BackupEvery > 0 {
		if err := os.MkdirAll(cfg.BackupDir, 0o700); err != nil {
			return nil, configError{fmt.Errorf("HOLT_BACKUP_DIR: %w", err)}
		}
	}
	b := &backups{
		dir: cfg.BackupDir, every: cfg.BackupEvery, keep: cfg.BackupKeep, reserve: cfg.DiskReserve, log: log, state: state, now: time.Now,
		failed: prometheus.NewCounter(prometheus.CounterOpts{Name: "holt_backup_failures_total", Help: "Number of scheduled backups that failed."}),
		last: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "holt_backup_last_success_timestamp_seconds",
			Help: "Unix time at which the newest scheduled backup was last up to date, or 0 if there is none or backups are disabled.",
		}),
	}
	metrics.MustRegister(b.failed, b.last)
	return b, nil
}

// openBackups runs before the data directory is opened, so that a first start with an unusable backup directory does
// not leave a data directory behind.
func (m *member) openBackups() (err error) {
	m.backups, err = newBackups(m.cfg, m.log, func() (*znode.State, error) { return m.node.State() }, m.metrics.registry)
	return err
}

// checkBackups validates the backup settings.
func (c Config) checkBackups() error {
	switch {
	case c.BackupEvery != 0 && c.BackupEvery < minBackupEvery:
		return fmt.Errorf("HOLT_BACKUP_EVERY must be 0 or at least %v", minBackupEvery)
	case c.BackupEvery != 0 && c.BackupDir == "":
		return errors.New("HOLT_BACKUP_EVERY requires HOLT_BACKUP_DIR, the directory to write backups to")
	case c.BackupEvery == 0 && c.BackupDir != "":
		return errors.New("HOLT_BACKUP_DIR requires HOLT_BACKUP_EVERY, the interval between backups")
	case c.BackupKeep < 1 || c.BackupKeep > maxBackupKeep:
		return fmt.Errorf("HOLT_BACKUP_KEEP must be between 1 and %d", maxBackupKeep)
	}
	return nil
}

// run writes backups until ctx is done. The first backup is due one interval after the newest existing one, so a member
// that restarts often is still backed up.
func (b *backups) run(ctx context.Context) {
	if b.every == 0 {
		return
	}
	b.removeIncomplete()
	tick := time.NewTicker(min(b.every, backupPollInterval))
	defer tick.Stop()
	due := b.firstDue()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now := b.now(); !now.Before(due) {
			due = now.Add(b.every)
			b.runOnce(ctx)
		}
	}
}

// firstDue returns the time at which the first backup is due, based on the newest backup in the directory.
func (b *backups) firstDue() time.Time {
	now := b.now()
	names, err := b.names()
	if err != nil || len(names) == 0 {
		return now
	}
	info, err := os.Stat(filepath.Join(b.dir, names[len(names)-1]))
	if err != nil || info.ModTime().After(now) {
		return now
	}
	b.last.Set(float64(info.ModTime().Unix()))
	return info.ModTime().Add(b.every)
}

// runOnce writes a backup, unless the newest one already contains the current state, and then prunes old backups.
func (b *backups) runOnce(ctx context.Context) {
	s, err := b.state()
	if err != nil {
		b.log.Debug("skipped a scheduled backup because this member has not caught up yet", "error", err)
		return
	}
	name, err := b.write(ctx, s)
	if ctx.Err() != nil {
		return // the member is shutting down
	}
	if err != nil {
		b.failed.Inc()
		b.log.Error("failed to write a scheduled backup", "dir", b.dir, "zxid", uint64(s.Zxid), "error", err)
		return
	}
	b.last.Set(float64(b.now().Unix()))
	if name != "" {
		b.log.Info("wrote a backup", "file", name, "zxid", uint64(s.Zxid), "znodes", s.Tree.Len())
	}
	if err := b.prune(); err != nil {
		b.log.Warn("failed to remove old backups", "dir", b.dir, "error", err)
	}
}

// write writes a backup of s and returns its path. It returns "" if the newest backup already contains s.
func (b *backups) write(ctx context.Context, s *znode.State) (string, error) {
	names, err := b.names()
	if err != nil {
		return "", err
	}
	if len(names) > 0 && zxidOf(names[len(names)-1]) == s.Zxid {
		return "", nil
	}
	if err := b.checkFreeSpace(s); err != nil {
		return "", err
	}
	name := fmt.Sprintf("holt-%020d-%s.snapshot", uint64(s.Zxid), b.now().UTC().Format("20060102T150405Z"))
	path := filepath.Join(b.dir, name)
	err = atomicfile.Write(path, func(w io.Writer) error { return s.Encode(contextWriter{ctx, w}) })
	if err == nil {
		err = syncDir(b.dir)
	}
	return path, err
}

// checkFreeSpace returns an error if the disk cannot hold a backup of s in addition to the reserve.
func (b *backups) checkFreeSpace(s *znode.State) error {
	free, err := guard.FreeBytes(b.dir)
	if err != nil {
		return err
	}
	if needed := uint64(s.Tree.Bytes()) + b.reserve; free < needed {
		return fmt.Errorf("not enough disk space: %d bytes are free, but the backup and HOLT_DISK_RESERVE need about %d", free, needed)
	}
	return nil
}

// contextWriter is a writer that fails once ctx is done.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (w contextWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.w.Write(p)
}

// names returns the file names of the backups in the directory, oldest state first. Other files are ignored.
func (b *backups) names() ([]string, error) {
	entries, err := os.ReadDir(b.dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() && backupName.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, nil
}

// zxidOf returns the zxid in the file name of a backup.
func zxidOf(name string) znode.Zxid {
	z, err := strconv.ParseUint(backupName.FindStringSubmatch(name)[1], 10, 64)
	if err != nil {
		return 0 // the number overflows a zxid
	}
	return znode.Zxid(z)
}

// prune removes the oldest backups beyond the retention count. It never removes the newest one.
func (b *backups) prune() error {
	names, err := b.names()
	if err != nil {
		return err
	}
	for len(names) > max(b.keep, 1) {
		if err := os.Remove(filepath.Join(b.dir, names[0])); err != nil {
			return err
		}
		names = names[1:]
	}
	return nil
}

// removeIncomplete removes the temporary files of backups that a crash interrupted.
func (b *backups) removeIncomplete() {
	entries, err := os.ReadDir(b.dir)
	if err != nil {
		return // the first backup will report the error
	}
	for _, e := range entries {
		name, _, ok := strings.Cut(strings.TrimPrefix(e.Name(), "."), ".snapshot.")
		if ok && strings.HasPrefix(e.Name(), ".") && backupName.MatchString(name+".snapshot") {
			if err := os.Remove(filepath.Join(b.dir, e.Name())); err == nil {
				b.log.Info("removed an incomplete backup left by a crash", "file", e.Name())
			}
		}
	}
}

// syncDir syncs a directory, which makes renames in it durable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
