package service

import (
	"testing"

	"holt/raftfsm/znode"
)

// At version 13, a transaction carries only the key that the previous release computes. Afterwards it carries both.
func TestFormerKeysAreUsedUntilTheRaise(t *testing.T) {
	named, former := znode.HashKey("by name"), znode.HashKey("of password")
	for rules, want := range map[znode.Rules]znode.Once{
		znode.Version13Rules: {Key: former},
		znode.NamedKeyRules:  {Key: named, FormerKey: former},
	} {
		txns := []znode.Txn{{}, {Once: &znode.Once{Key: named, FormerKey: former}}, {Once: &znode.Once{Key: named}}}
		useFormerKeys(&znode.State{Rules: rules}, txns)
		if *txns[1].Once != want || *txns[2].Once != (znode.Once{Key: named}) {
			t.Errorf("under rules %d, the keys are %v and %v, want %v and an unchanged one", rules, txns[1].Once, txns[2].Once, want)
		}
	}
}
