package httpapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/watch"
	"holt/raftfsm/znode"
)

func TestOnlyEphemeralChildrenAreLockEntries(t *testing.T) {
	s := start(t)
	ann, bob := s.open(), s.open()
	s.do("POST /v1/znodes/a/item-?mode=persistent_sequential&parents").is(201)
	s.do("PUT /v1/znodes/a/s9.shared7-lock-0000000000").is(201)
	s.do("PUT /v1/znodes/a/unnumbered?mode=ephemeral" + as(bob)).is(201)
	if turn := s.lock(ann, "a?limit=1"); !turn.Held || turn.Position != 0 {
		t.Fatalf("after persistent children, the first request got %+v, want a grant at position 0", turn)
	}
	s.do("POST /v1/znodes/a/item-?mode=persistent_sequential").is(201)
	waiting := s.poll("POST /v1/locks/a?wait=1m" + as(bob))
	if l := read[wire.Lock](s.do("GET /v1/locks/a").is(200)); l.Places != 2 || l.Holders[0].Owner != ann.Owner {
		t.Errorf("the lock is %+v, want 2 entries with ann as the holder", l)
	}
	s.do("DELETE /v1/locks/a" + as(ann)).is(204)
	s.awaitPoll(waiting).is(200)
}

// The acl parameter of a lock request applies to both the lock's znode and the queue entry, so another user can neither
// join the queue nor delete the entry. An invalid ACL gets 400.
func TestALockIsCreatedWithAnACL(t *testing.T) {
	s := start(t)
	ann, bob := s.open(), s.open()
	s.do("POST /v1/locks/a?acl=world:bob:r"+as(ann)).fails(400, wire.InvalidACL)
	turn := read[wire.LockTurn](s.do("POST /v1/locks/a?acl=auth::cdrwa&acl=world:anyone:r" + as(ann) + basic("ann")).is(200))
	for _, path := range []string{"/a", turn.Path} {
		if got := read[wire.ACL](s.do("GET /v1/acl" + path).is(200)); len(got.ACL) != 2 {
			t.Errorf("the ACL of %s is %+v, want 2 entries", path, got.ACL)
		}
	}
	s.do("POST /v1/locks/a"+as(bob)+basic("bob")).fails(403, wire.NoAuth)
	s.do("DELETE /v1/znodes"+turn.Path+basic("bob")).fails(403, wire.NoAuth)
	s.do("DELETE /v1/locks/a" + as(ann) + basic("ann") + "\nIdempotency-Key: k").is(204)
}

// A response waits until the session's event streams have caught up. The time of that wait is subtracted from
// expires_in_ms.
func TestLockLeaseExcludesTheWaitForEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStreamServer(t, newPipes())
		session, key, owner := w.openSession(1)
		w.run(&key, znode.AddWatchOp(znode.Root, znode.PersistentRecursive))
		stuck, err := w.Hub.Subscribe(watch.Filter{Session: owner}, 0)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(3*time.Second, stuck.Close)
		res := w.sendRequest(t.Context(), "POST /v1/locks/a", "Holt-Session: "+session)
		defer res.Body.Close()
		var turn wire.LockTurn
		if err := json.NewDecoder(res.Body).Decode(&turn); err != nil || turn.ExpiresInMs != 7000 {
			t.Errorf("3 s into a lease of 10 s, the response is %+v, %v, want expires_in_ms 7000", turn, err)
		}
	})
}

// The cached queue of a large lock matches the tree, in the current state and in earlier ones.
func TestCachedLockQueueMatchesTheTree(t *testing.T) {
	f := newLockFixture(t, 40, "")
	random := rand.New(rand.NewPCG(1, 2))
	var states []*znode.State
	for step := range 600 {
		holder := random.IntN(60)
		switch {
		case step%200 == 199:
			f.apply(nil, znode.DeleteTreeOp(benchLock))
			f.fill(30, "")
		case step%7 == 0:
			f.apply(nil, znode.CreateSequentialOp(znode.Prefix(benchLock.Child("item-")), "", znode.PersistentSequential))
		case random.IntN(2) == 0:
			f.request(fmt.Sprintf("POST /v1/locks/a?holder=h%d", holder))
		default:
			f.request(fmt.Sprintf("DELETE /v1/locks/a?holder=h%d", holder))
		}
		state, _ := f.State()
		states = append(states, state)
		if step%3 == 0 {
			state = states[max(0, step-random.IntN(20))]
		}
		var want, got []string
		for child := range state.Tree.Children(benchLock, "") {
			if child.Owner() != 0 {
				want = append(want, child.Path().String())
			}
		}
		slices.SortFunc(want, func(a, b string) int { return strings.Compare(a[len(a)-10:], b[len(b)-10:]) })
		f.next = state
		var lock wire.Lock
		if err := json.Unmarshal(f.request("GET /v1/locks/a").Body.Bytes(), &lock); err != nil {
			t.Fatalf("step %d: decoding the response to GET /v1/locks/a: %v", step, err)
		}
		for _, p := range append(lock.Holders, lock.Waiting...) {
			got = append(got, p.Path)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("step %d: the queue is %q, want %q", step, got, want)
		}
	}
}

// In a long queue, each holder of a session can leave and return to the end. Entries of other locks do not count.
func TestHoldersOfOneSessionLeaveAndRejoinALongQueue(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		const holders = 20
		o := s.open()
		for i := range holders {
			s.lock(o, fmt.Sprint("a?holder=", i))
		}
		s.lock(o, "b")
		for _, holder := range []string{"12", "3", "0"} {
			s.do("DELETE /v1/locks/a?holder=" + holder + as(o)).is(204)
			if turn := s.lock(o, "a?holder="+holder); turn.Held || turn.Position != holders-1 {
				t.Errorf("holder %s returned as %+v, want it to wait at position %d", holder, turn, holders-1)
			}
		}
	})
}

// staleOnce is a Reader whose next State can be an earlier one, as it is for a request that others have overtaken.
type staleOnce struct {
	*apitest.Node
	next *znode.State
}

func (r *staleOnce) State() (*znode.State, error) {
	if s := r.next; s != nil {
		r.next = nil
		return s, nil
	}
	return r.Node.State()
}
