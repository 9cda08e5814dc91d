package znode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"holt/tests/tier"
)

func TestEvictionQueueMatchesASortedSet(t *testing.T) {
	tier.Slow(t)
	rng := rand.New(rand.NewPCG(1, 2))
	q, model := newEvictionQueue(), treeOf(newBTree(lessEvictionKey))
	hints := map[evictionKey]int32{}
	check := func() {
		if want, _ := model.Min(); q.min() != want || q.len() != model.Len() {
			t.Fatalf("the least of %d keys is %v, want %v of %d", q.len(), q.min(), want, model.Len())
		}
	}
	for zxid := range uint64(2000) {
		for range pick(rng, 1, 5, 128) {
			now := surplusRanks + zxid
			k := evictionKey{rank: pick(rng, now, now, now, rng.Uint64N(now)), path: fmt.Sprint("/", rng.Uint64())}
			hints[k] = q.add(k)
			model.Set(k)
			check()
		}
		if !slices.Equal(q.sorted(), model.Items()) {
			t.Fatalf("at zxid %d, the keys are %v, want %v", zxid, q.sorted(), model.Items())
		}
		for range min(model.Len(), pick(rng, 1, 20, 128)) {
			k, _ := model.DeleteAt(pick(rng, 0, rng.IntN(model.Len())))
			q.remove(k, pick(rng, hints[k], hints[k], rng.Int32N(200)))
			check()
		}
	}
}
