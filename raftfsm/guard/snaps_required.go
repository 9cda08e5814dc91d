package guard

import (
	"errors"

	"holt/internal/base/filename"
)

// keySnapshot is the key of the index that the newest snapshot must reach. Normally the start of the log shows that a
// snapshot is missing. A member whose whole log was replaced by a snapshot would instead look as if it had never received
// anything. Older programs ignore the key, and it stays true under them, because they only add newer snapshots.
const keySnapshot = "HoltSnapshot"

// RequireSnapshot records that a durable snapshot ending at index is about to replace the log. On a full disk it records
// nothing, because deleting the log is what frees space.
func (s *Store) RequireSnapshot(index uint64) error {
	required, err := s.requiredSnapshot()
	if err != nil || required >= index {
		return err
	}
	if err := s.SetUint64([]byte(keySnapshot), index); !isCleanDiskFull(err) {
		return err
	}
	return nil
}

func (s *Store) requiredSnapshot() (uint64, error) {
	index, err := s.GetUint64([]byte(keySnapshot))
	if errors.Is(err, errKeyNotFound) {
		return 0, nil
	}
	return index, err
}

// CheckNewestSnapshot returns a *StoreError if entries are neither in the log nor in the newest snapshot, which ends at index.
// It does not check the start of the log, which depends on the snapshot that can be restored.
func (s *Store) CheckNewestSnapshot(index uint64) error {
	if gap := s.db.gap; gap.last > index {
		return refuse(ReasonDamaged, s.db.path, nil, "the log has a gap from entry %d to entry %d", gap.first, gap.last)
	}
	required, err := s.requiredSnapshot()
	if err == nil && required > index {
		return refuse(ReasonDamaged, filename.Join(s.dir, SnapshotDir), nil, "the snapshot that ends at entry %d is missing", required)
	}
	return err
}
