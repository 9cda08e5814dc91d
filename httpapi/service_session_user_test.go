package httpapi_test

import (
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// After its user is removed, a session is refused and no longer renewed, even for a caller that presents only its ID and for
// requests that were already waiting. It can still be closed, and other sessions of a bulk keepalive are renewed.
func TestTheSessionOfARemovedUserIsRefusedOnEveryRoute(t *testing.T) {
	withVirtualServer(t, withAccounts, func(t *testing.T, s *virtualServer) {
		s.addUser("ann")
		ann := read[wire.SessionOpened](s.do("POST /v1/sessions?timeout=10s" + basic("ann")).is(201))
		bob := s.open()
		s.lock(bob, "a")
		waiting := []*pendingCall{
			s.park("GET /v1/znodes/jobs?wait=1m" + as(ann)),
			s.park("GET /v1/queues/jobs?wait=1m" + as(ann)),
			s.park("POST /v1/locks/a?wait=1m&holder=h\nIdempotency-Key: k" + as(ann)),
		}
		s.do("DELETE /v1/users/ann" + basic("root")).is(204)
		renewed := s.Renewed()
		time.Sleep(6 * time.Second)
		s.addJobs(1)
		s.do("DELETE /v1/locks/a" + as(bob)).is(204)
		for _, call := range waiting {
			call.wait().fails(401, wire.AuthFailed)
		}
		for _, request := range []string{"GET /v1/znodes", "POST /v1/sync", "PUT /v1/znodes/b", "POST /v1/sessions/" + ann.ID + "/keepalive"} {
			s.do(request+as(ann)).fails(401, wire.AuthFailed)
		}
		results := read[[]wire.KeepaliveResult](s.do(fmt.Sprintf("POST /v1/keepalive\n\n[%q,%q]", ann.ID, bob.ID)).is(200))
		if n := s.Renewed() - renewed; results[0].Code != wire.AuthFailed || results[1].Kept == nil || n != 1 {
			t.Errorf("the bulk keepalive returned %s after %d renewals, want auth_failed and one renewal", marshal(results), n)
		}
		s.do("DELETE /v1/sessions/" + ann.ID).is(204)
	})
}

func TestAProvisionalSessionCannotWriteOverHTTP(t *testing.T) {
	withLoginConnection(t, func(c *loginConnection) {
		c.do("PUT /v1/znodes/a?mode=ephemeral\nHolt-Session: "+hex.EncodeToString(c.id[:])+basic("ann")).fails(401, wire.AuthFailed)
	})
}

func TestAProvisionalSessionBeyondTheBudgetIsThrottledWithoutAWrite(t *testing.T) {
	withLoginConnection(t, func(c *loginConnection) {
		const budget = znode.MaxProvisionalSessions / 2
		var err error
		for range budget {
			_, _, err = c.other.OpenSession(c.t.Context(), &service.Caller{}, "", "", 0)
		}
		if err == nil || service.ErrorOf(err).Code != service.Throttled || c.Proposed() != budget {
			c.t.Errorf("OpenSession() = %v after %d proposals, want throttled after %d", err, c.Proposed(), budget)
		}
	})
}
