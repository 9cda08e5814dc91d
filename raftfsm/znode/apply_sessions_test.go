package znode

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"holt/tests/tier"
)

// Members of cluster version 8 delete the znodes one by one, and must reach the same state and the same events.
func TestDeletingEphemeralsInBulkEqualsDeletingThemOneByOne(t *testing.T) {
	parents := []string{"", "/a", "/a/b", "/a/b-", "/a/b/c", "/d"} // The children of /a are not adjacent in path order.
	for _, seed := range tier.SeedRange(t, 100) {
		random, r := rand.New(rand.NewPCG(seed, 0)), newRigWith(t, Version9Rules)
		r.SetSettings(Settings{HistoryBytes: 1 << 20})
		owner := r.open("ann")
		withSomeACL := func(op Op) Op {
			if random.IntN(4) == 0 {
				op.ACL = addressList(t, 1+random.IntN(3))
			}
			return op
		}
		for _, p := range parents[1:] {
			r.do(withSomeACL(CreateOp(path(p), "", []Mode{Persistent, Container}[random.IntN(2)])))
		}
		for range random.IntN(20) {
			r.doInSession("ann", withSomeACL(createEphemeralSequential(parents[random.IntN(len(parents))]+[]string{"/a", "/z"}[random.IntN(2)])))
		}
		result := func(unlink func(*Machine, Zxid)) []byte {
			m := FromState(r.State())
			m.Advance(1000, 1)
			m.zxid, m.time = m.zxid+1, m.now
			unlink(m, m.zxid)
			m.recordEvents(m.zxid)
			m.recordVersions("")
			return encode(t, m.State())
		}
		together := result(func(m *Machine, z Zxid) { m.unlinkEphemerals(owner, z, Expired) })
		each := result(func(m *Machine, z Zxid) {
			for _, p := range slices.Collect(m.sessions.Ephemerals(owner)) {
				m.unlink(m.tree.Get(p), z, Expired)
			}
		})
		if !bytes.Equal(together, each) {
			t.Fatalf("seed %d: deleting the ephemerals in bulk and one by one produced different states", seed)
		}
	}
}
