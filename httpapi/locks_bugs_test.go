package httpapi_test

import (
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

// These tests guard against bugs that the lock recipes of ZooKeeper, etcd or Consul have had. There are more in
// locks_test.go, in package client and in tests/process/locks_test.go.

// If a lock request was applied but returned outcome_unknown, its retry is granted the lock at position 0. A retry that
// added a second queue entry would wait forever behind the first.
func TestLockRetryAfterAnUnknownOutcomeReusesItsEntry(t *testing.T) {
	s := start(t)
	o := s.open()
	s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	s.do("POST /v1/locks/a"+as(o)).fails(504, wire.OutcomeUnknown)
	s.Fail(apitest.Faults{})
	if turn := s.lock(o, "a"); !turn.Held || turn.Position != 0 {
		t.Errorf("the retry got %+v, want a grant at position 0", turn)
	}
}

func TestExpiryOfAnEarlierWaiterDoesNotGrantTheLock(t *testing.T) {
	s := start(t)
	ann, bob, eve := s.open(), s.open(), s.open()
	s.lock(ann, "a")
	s.lock(bob, "a")
	held := s.poll("POST /v1/locks/a?wait=1m" + as(eve))
	s.Expire(ownerOf(t, bob))
	if turn := s.lock(eve, "a"); turn.Held || turn.Position != 1 {
		t.Errorf("after bob's session expired, eve got %+v, want to wait at position 1", turn)
	}
	s.do("DELETE /v1/locks/a" + as(ann)).is(204)
	if turn := read[wire.LockTurn](s.awaitPoll(held).is(200)); !turn.Held {
		t.Errorf("after the release, eve got %+v, want a grant", turn)
	}
}

// Sequence numbers restart when the lock's znode is deleted, but fencing tokens must not.
func TestFencingTokenGrowsAfterTheLockIsRecreated(t *testing.T) {
	s := start(t)
	o := s.open()
	first := s.lock(o, "a")
	s.do("DELETE /v1/locks/a" + as(o)).is(204)
	s.do("DELETE /v1/znodes/a").is(204)
	if again := s.lock(o, "a"); again.Path != first.Path || again.FencingToken <= first.FencingToken {
		t.Errorf("the grant is %+v before the lock was recreated and %+v after, want the same path with a higher token", first, again)
	}
}

func TestLockQueueIsOrderedByArrivalNotByName(t *testing.T) {
	s := start(t)
	o := s.open()
	if first := s.lock(o, "a?holder=z"); !first.Held {
		t.Errorf("the first request got %+v, want a grant", first)
	}
	if second := s.lock(o, "a?holder=b"); second.Held {
		t.Errorf("the second request got %+v, want it to wait", second)
	}
}

func TestLockIsFreeAsSoonAsTheHoldersSessionExpires(t *testing.T) {
	s := start(t)
	ann, bob := s.open(), s.open()
	s.lock(ann, "a")
	s.Expire(ownerOf(t, ann))
	if turn := s.lock(bob, "a"); !turn.Held {
		t.Errorf("after the holder expired, the next request got %+v, want a grant", turn)
	}
}
