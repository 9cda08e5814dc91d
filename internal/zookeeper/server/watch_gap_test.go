package server

import (
	"math/rand/v2"
	"testing"

	"holt/raftfsm/znode"
)

// triggers reports whether an event fires a watch, by the rules of watchIndex.fireRecord.
func triggers(e znode.Event, key watchKey) bool {
	watched := znode.MustPath(key.path)
	switch {
	case key.kind == recursiveWatch:
		return e.Type != znode.NodeChildrenChanged && watched.Covers(e.Path)
	case e.Path.String() != key.path:
		return false
	case key.kind == dataWatch:
		return e.Type != znode.NodeChildrenChanged
	case key.kind == childWatch:
		return e.Type == znode.NodeChildrenChanged || e.Type == znode.NodeDeleted
	}
	return true
}

// If the event buffer no longer has some events, gap.mayHaveFired must tell from the tree which watches they could have
// fired. After random writes, it is true for every watch that their events would trigger, and false for watches in a
// subtree that has not changed.
func TestAnEventBufferGapAffectsEveryFiredWatchAndNoneInAnUnchangedSubtree(t *testing.T) {
	rng, machine := rand.New(rand.NewPCG(1, 53)), znode.NewMachine()
	apply := func(op znode.Op) { machine.Apply(&znode.Txn{Ops: []znode.Op{op}}) }
	for _, p := range []string{"/busy", "/quiet", "/quiet/a"} {
		apply(znode.PutOp(znode.MustPath(p), ""))
	}
	busy, fired := []string{"/busy/a", "/busy/a/a", "/busy/a/a/a", "/busy/a/b", "/busy/b"}, 0
	for range 500 {
		since := machine.Zxid()
		for range 1 + rng.IntN(3) {
			p := znode.MustPath(busy[rng.IntN(len(busy))])
			apply([]znode.Op{znode.PutOp(p, "x"), znode.PutOp(p, "y"), znode.DeleteTreeOp(p)}[rng.IntN(3)])
		}
		g := gap{since: since, state: machine.State()}
		var events []znode.Event
		records, _ := g.state.Events.After(since)
		for r := range records {
			events = append(events, r.Events...)
		}
		for kind := range numWatchKinds {
			for _, p := range append([]string{"/", "/busy"}, busy...) {
				for _, e := range events {
					if key := (watchKey{p, kind}); triggers(e, key) {
						fired++
						if !g.mayHaveFired(key) {
							t.Fatalf("mayHaveFired(%v) = false after %s of %s, want true", key, e.Type, e.Path)
						}
					}
				}
			}
			for _, p := range []string{"/quiet", "/quiet/a", "/quiet/missing/a"} {
				if g.mayHaveFired(watchKey{p, kind}) {
					t.Fatalf("mayHaveFired(%s, %d) = true, want false because nothing has changed there", p, kind)
				}
			}
		}
	}
	if fired < 1000 {
		t.Errorf("only %d watches fired, want at least 1000", fired)
	}
}
