package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"holt/raftfsm/znode"
)

// listLineage returns the scheduled backups with the given lineage, from the oldest state to the newest.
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

// prune deletes the cluster's oldest backups beyond Keep, but never the one that was just written. It returns an error
// unless that backup is still there afterwards.
func (s *Scheduler) prune(ctx context.Context, written Info) error {
	backups, err := s.list(ctx, written.Lineage)
	if err != nil {
		return err
	}
	for _, name := range s.failed {
		if s.cfg.Store.Delete(ctx, name) != nil {
			break // The next backup tries again.
		}
	}
	// Without a lineage, a name does not show whose backup it is, so only those that this process wrote are deleted.
	if written.Lineage == 0 {
		s.withoutLineage = append(s.withoutLineage, written.Name)
	}
	older := slices.DeleteFunc(slices.Clone(backups), func(b Info) bool {
		return b.Name == written.Name || (b.Lineage == 0 && !slices.Contains(s.withoutLineage, b.Name))
	})
	for _, b := range older[:max(len(older)+1-max(s.cfg.Keep, 1), 0)] {
		if err := s.cfg.Store.Delete(ctx, b.Name); err != nil {
			s.cfg.Logger.Warn("failed to remove an old backup", "error", err)
			break
		}
		s.withoutLineage = slices.DeleteFunc(s.withoutLineage, func(name string) bool { return name == b.Name })
	}
	if backups, err = s.list(ctx, written.Lineage); err != nil {
		return err
	}
	if !slices.ContainsFunc(backups, func(b Info) bool { return b.Name == written.Name }) {
		return fmt.Errorf("%s disappeared right after it was written", s.cfg.Store.Path(written.Name))
	}
	return nil
}

// removeIncomplete removes the temporary files that a crash has left of this cluster's backups.
func (s *Scheduler) removeIncomplete(ctx context.Context, lineage znode.Lineage) {
	files, _ := s.cfg.Store.List(ctx) // The backup that follows reports any error.
	for _, f := range files {
		info, ok := parseTemporaryName(f.Name)
		if ok && info.Lineage == lineage && s.cfg.Store.Delete(ctx, f.Name) == nil {
			s.cfg.Logger.Info("removed an incomplete backup left by a crash", "file", f.Name)
		}
	}
}
