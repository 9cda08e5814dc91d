package service

import (
	"context"

	"holt/raftfsm/znode"
)

// CheckRestore applies the rules for writes to a backup that has been received, because a restore is not a transaction.
// The upload may have taken long, so it checks the caller's login and session again.
//
// The data limit does not apply. Lowering it leaves stored znodes in place, and a cluster must be able to restore its own backup.
func (s *Service) CheckRestore(ctx context.Context, c *Caller, backup *znode.State) error {
	if err := s.logins.Check(&c.Identity); err != nil {
		return err
	}
	if err := s.RequireAlive(ctx, c); err != nil {
		return err
	}
	return s.CheckRestoredAccess(backup)
}
