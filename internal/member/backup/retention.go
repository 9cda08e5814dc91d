package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

// pruneTimeout limits one round of deletions.
const pruneTimeout = 10 * time.Minute

var pruningTask = background.Task{
	Name:    "backup_pruning",
	Problem: "failed to remove an old backup",
	Action:  "allow the member to delete the backup, or move it out of HOLT_BACKUP_DIR",
}

// listLineage returns the scheduled backups with the given lineage, sorted by zxid.
func listLineage(ctx context.Context, store Store, lineage znode.Lineage) (backups []Info, err error) {
	files, err := store.List(ctx)
	for _, f := range files {
		if info, ok := parseName(f.Name); ok && info.Lineage == lineage {
			info.File = f
			backups = append(backups, info)
		}
	}
	slices.SortFunc(backups, func(a, b Info) int { return cmp.Or(cmp.Compare(a.Zxid, b.Zxid), strings.Compare(a.Name, b.Name)) })
	return backups, err
}

// isPlausible reports whether a backup can be what its name says. A time beyond the next period comes from a wrong clock.
func (s *Scheduler) isPlausible(b Info, now time.Time) bool {
	return b.Bytes > 0 && b.Time.Before(now.Add(s.cfg.Every))
}

// noteListed records when each backup was first listed, and forgets those that are gone.
func (s *Scheduler) noteListed(backups []Info) {
	s.lastListing = time.Now()
	listed := make(map[string]time.Time, len(backups))
	for _, b := range backups {
		listed[b.Name] = cmp.Or(s.firstListed[b.Name], s.lastListing)
	}
	s.firstListed = listed
}

// takenAt returns the latest time at which a backup of the last listing can have been taken, or zero if it is implausible.
//
// After a clock has been put back, the store has a backup that is dated in each of the next periods. None of them may count for
// its period when that arrives, so no backup is taken to be newer than its first listing.
func (s *Scheduler) takenAt(b Info, now time.Time) time.Time {
	if !s.isPlausible(b, now) {
		return time.Time{}
	}
	if listed := now.Add(s.firstListed[b.Name].Sub(s.lastListing)); listed.Before(b.Time) {
		return listed
	}
	return b.Time
}

// sortByAge puts the oldest backup first. It goes by time, because zxids fall when the data directories are rolled back.
// Implausible backups count as the oldest, so that they never displace good ones.
func (s *Scheduler) sortByAge(backups []Info) {
	now := s.cfg.Now()
	slices.SortStableFunc(backups, func(a, b Info) int { return s.takenAt(a, now).Compare(s.takenAt(b, now)) })
}

// prune deletes the cluster's oldest backups beyond Keep, but never the one that was just written. It returns an error
// unless that backup is still there afterwards.
func (s *Scheduler) prune(ctx context.Context, written Info) error {
	backups, err := s.list(ctx, written.Lineage)
	if err != nil {
		return err
	}
	older := slices.DeleteFunc(slices.Clone(backups), func(b Info) bool {
		// A backup from the future waits for its time, because this member's clock may be the wrong one.
		fromTheFuture := b.Bytes > 0 && !s.isPlausible(b, written.Time)
		return fromTheFuture || b.Name == written.Name
	})
	s.obsolete = slices.Clone(s.failed)
	for _, b := range older[:max(len(older)+1-max(s.cfg.Keep, 1), 0)] {
		s.obsolete = append(s.obsolete, b.Name)
	}
	s.deleteObsolete(ctx)
	if backups, err = s.list(ctx, written.Lineage); err != nil {
		return err
	}
	if !slices.ContainsFunc(backups, func(b Info) bool { return b.Name == written.Name }) {
		return fmt.Errorf("%s disappeared right after it was written", s.cfg.Store.Path(written.Name))
	}
	return nil
}

// deleteObsolete tries to delete every obsolete backup, and reports those that remain as a standing failure.
func (s *Scheduler) deleteObsolete(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	var remaining []string
	var failure error
	for _, name := range s.obsolete {
		if err := s.cfg.Store.Delete(limited, name); err != nil {
			remaining = append(remaining, name)
			failure = cmp.Or(failure, err)
		}
	}
	s.obsolete = remaining
	if len(remaining) > 1 {
		failure = fmt.Errorf("%w (and %s)", failure, plural.Count(len(remaining)-1, "more backup"))
	}
	if ctx.Err() == nil {
		s.pruning.Report(failure)
	}
}

// removeIncomplete removes the temporary files that a crash has left of this cluster's backups. It keeps those that were begun
// after this member started, because another member that was given the same directory may be writing them.
func (s *Scheduler) removeIncomplete(ctx context.Context, lineage znode.Lineage) {
	files, _ := s.cfg.Store.List(ctx) // The backup that follows reports any error.
	for _, f := range files {
		info, ok := parseTemporaryName(f.Name)
		if ok && info.Lineage == lineage && !info.Time.After(s.started) && s.cfg.Store.Delete(ctx, f.Name) == nil {
			s.cfg.Logger.Info("removed an incomplete backup left by a crash", "file", f.Name)
		}
	}
}
