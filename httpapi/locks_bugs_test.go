package httpapi_test

import (
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
)

// Each test here is called after a bug that lock recipes of ZooKeeper, etcd or Consul had. More are in locks_test.go, in package client and, over
// processes, in tests/process/locks_test.go.

// Whoever never heard that they stand in the queue asked again and waited behind themselves, for ever.
func TestTheWaiterBehindItself(t *testing.T) {
	s := start(t)
	o := s.open()
	s.Fail(apitest.Faults{Swallow: command.ErrUnknown})
	s.do("POST /v1/locks/a"+as(o)).fails(504, wire.OutcomeUnknown)
	s.Fail(apitest.Faults{})
	if turn := s.lock(o, "a"); !turn.Held || turn.Position != 0 {
		t.Errorf("asked again, it is told %+v", turn)
	}
}

// A waiter took the lock when the one before it was gone, though that one had only waited itself.
func TestTheWaiterThatTookAnEndForARelease(t *testing.T) {
	s := start(t)
	ann, bob, eve := s.open(), s.open(), s.open()
	s.lock(ann, "a")
	s.lock(bob, "a")
	held := s.poll("POST /v1/locks/a?wait=1m" + as(eve))
	s.Expire(ownerOf(t, bob))
	if turn := s.lock(eve, "a"); turn.Held || turn.Position != 1 {
		t.Errorf("after bob's end eve is told %+v", turn)
	}
	s.do("DELETE /v1/locks/a" + as(ann)).is(204)
	if turn := read[wire.LockTurn](s.got(held).is(200)); !turn.Held {
		t.Errorf("%+v", turn)
	}
}

// The number of a znode began anew when its parent had been deleted, and with it the fencing token.
func TestTheTokenThatBeginsAgain(t *testing.T) {
	s := start(t)
	o := s.open()
	first := s.lock(o, "a")
	s.do("DELETE /v1/locks/a" + as(o)).is(204)
	s.do("DELETE /v1/znodes/a").is(204)
	if again := s.lock(o, "a"); again.Path != first.Path || again.FencingToken <= first.FencingToken {
		t.Errorf("%+v, then %+v", first, again)
	}
}

// Places were sorted by their whole names, so that a later one could come first.
func TestTheQueueInTheOrderOfNames(t *testing.T) {
	s := start(t)
	o := s.open()
	if first := s.lock(o, "a?holder=z"); !first.Held {
		t.Errorf("%+v", first)
	}
	if second := s.lock(o, "a?holder=b"); second.Held {
		t.Errorf("%+v", second)
	}
}

// After a holder's session had ended the lock was nobody's for 15 seconds more.
func TestTheDelayNobodyAskedFor(t *testing.T) {
	s := start(t)
	ann, bob := s.open(), s.open()
	s.lock(ann, "a")
	s.Expire(ownerOf(t, ann))
	if turn := s.lock(bob, "a"); !turn.Held {
		t.Errorf("%+v", turn)
	}
}
