package service

import (
	"context"

	"holt/raftfsm/znode"
)

// CheckRestore applies the rules for writes to a backup that has been received, because a restore is not a transaction.
// The upload may have taken long, so it checks the caller's login and session again.
func (s *Service) CheckRestore(ctx context.Context, c *Caller, backup *znode.State) error {
	if err := s.logins.Check(&c.Identity); err != nil {
		return err
	}
	if err := s.RequireAlive(ctx, c); err != nil {
		return err
	}
	if err := s.CheckRestoredAccess(backup); err != nil {
		return err
	}
	if s.DataLimit() == znode.MaxDataBytes {
		return nil // No znode can hold more.
	}
	for n := range backup.Tree.Within(znode.Root, "") {
		if err := s.DataLimit().Check(n.Path(), n.Data()); err != nil && n.Owner() == 0 { // Ephemeral znodes are not restored.
			e := ErrorOf(err)
			e.Detail += ", so nothing was changed; raise HOLT_MAX_DATA_BYTES to restore this backup"
			return e
		}
	}
	return nil
}
