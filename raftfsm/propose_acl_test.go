package raftfsm_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
)

// While ann repeatedly revokes and restores access to a znode, an anonymous client (bob) writes to it through members
// that may be stale. No write may succeed at a zxid at which access was revoked, because the ACL is checked at the
// write's position in the log. Many writes must succeed, and many must be denied.
func TestAWriteIsCheckedAgainstTheACLAtItsLogPosition(t *testing.T) {
	withCluster(t, raftfsmtest.Config{}, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		ann, err := acl.NewWho(acl.DigestOf("ann", "a"))
		if err != nil {
			t.Fatal(err)
		}
		onlyAnn, err := acl.NewList([]acl.Entry{{ID: acl.DigestOf("ann", "a"), Perms: acl.All}})
		if err != nil {
			t.Fatal(err)
		}
		mustPropose(t, c, 0, znode.CreateOp(path("/safe"), "", znode.Persistent))
		ask := func(i int, who acl.Who, op znode.Op) *znode.Result {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			r, err := c.Node(i).Propose(ctx, &znode.Txn{Who: who, Ops: []znode.Op{op}})
			if err != nil {
				t.Errorf("Propose() through %s = %v, want nil", c.Name(i), err)
				return &znode.Result{}
			}
			return r
		}
		var mu sync.Mutex // guards written
		var written []znode.Zxid
		refused := 0
		var bobs sync.WaitGroup
		for i := range c.Len() {
			bobs.Go(func() {
				for range 200 {
					time.Sleep(2 * time.Millisecond) // Virtual time would not advance without this.
					r := ask(i, "", znode.SetOp(path("/safe"), "bob was here"))
					mu.Lock()
					if r.Code == znode.OK {
						written = append(written, r.Zxid)
					} else {
						refused++
					}
					mu.Unlock()
				}
			})
		}
		var changes []znode.Zxid // zxids that alternately revoke and restore access
		for n := range 100 {
			list := onlyAnn
			if n%2 == 1 {
				list = acl.List{}
			}
			changes = append(changes, ask(n%c.Len(), ann, znode.SetACLOp(path("/safe"), list)).Zxid)
			time.Sleep(5 * time.Millisecond)
		}
		bobs.Wait()
		for _, z := range written {
			if before, _ := slices.BinarySearch(changes, z); before%2 == 1 {
				t.Errorf("bob wrote at zxid %d, although access was revoked at %d", z, changes[before-1])
			}
		}
		if len(written) < 50 || refused < 50 {
			t.Errorf("%d writes succeeded and %d were denied, want at least 50 of each", len(written), refused)
		}
	})
}
