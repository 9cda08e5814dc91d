package service

import (
	"context"
	"slices"
	"time"

	"holt/raftfsm/background"
	"holt/raftfsm/znode"
)

const (
	// newClusterWait is how long the first writes with types wait for a new cluster to reach its version. It is spent only
	// once, because an initial member may never start.
	newClusterWait = 3 * time.Second
	// newClusterPause separates the reads of that wait.
	newClusterPause = 25 * time.Millisecond
)

// StoresTypes reports whether znodes can record types. It never answers false merely because this member lags, or because
// the members of a new cluster are just starting.
func (s *Service) StoresTypes(ctx context.Context) (bool, error) {
	if state, err := s.reader.State(); err == nil && state.Rules >= znode.TypeRules {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.settings.WriteWait+newClusterWait)
	defer cancel()
	for {
		state, err := s.reader.Linearizable(ctx)
		if err != nil {
			return false, err
		}
		s.typesDue.CompareAndSwap(nil, new(time.Now().Add(newClusterWait)))
		mayBeNew := state.Rules <= znode.BootstrapRules && time.Now().Before(*s.typesDue.Load())
		if !mayBeNew || !background.Sleep(ctx, newClusterPause) {
			return state.Rules >= znode.TypeRules, nil
		}
	}
}

func hasTypes(txn znode.Txn) bool {
	return slices.ContainsFunc(txn.Ops, func(op znode.Op) bool { return op.Type != znode.NoType })
}

// dropUnsupportedTypes removes the types of all ops unless the cluster stores them. An idempotency key has been bound by
// then, so a retry after the upgrade still matches it.
func (s *Service) dropUnsupportedTypes(ctx context.Context, txns []znode.Txn) error {
	if stored, err := s.StoresTypes(ctx); stored || err != nil {
		return err
	}
	for _, txn := range txns {
		for i := range txn.Ops {
			txn.Ops[i].Type = znode.NoType
		}
	}
	return nil
}
