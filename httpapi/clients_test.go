package httpapi_test

import (
	"testing"
	"time"

	"holt/httpapi/wire"
	"holt/internal/service/limits"
	"holt/raftfsm/znode"
)

// Sessions and watches are counted for the whole cluster, including those of clients that use other members.
func TestClientsIncludeTheSessionsAndWatchesOfOtherMembers(t *testing.T) {
	withClients(t, nil, func(c *testClients) {
		key := znode.SessionKey{1}
		open := znode.OpenSessionOp(key, 10_000)
		open.Session.Label.From = hog
		c.apply(open)
		c.do(modest, setWatch(c.session(modest), "/a", "exists")).is(201)
		report := read[wire.Clients](c.do(operator, "GET /v1/clients?sort=load").is(200))
		got := map[string][2]int64{}
		for _, client := range report.Clients {
			got[client.Client] = [2]int64{client.Sessions, client.Watches}
		}
		if got[hog] != [2]int64{1, 0} || got[modest] != [2]int64{1, 1} {
			t.Errorf("the sessions and watches are %v, want 1 and 0 for %s, and 1 and 1 for %s", got, hog, modest)
		}
		for p, want := range map[limits.Pool]int64{limits.Sessions: 2, limits.Watches: 1, limits.Streams: 0} {
			if got := report.Pools[p].InUse; got != want {
				t.Errorf("%d units of %s are in use, want %d", got, p, want)
			}
		}
	})
}

// A session counts for its user however many others come and go, and a rejected one does not count.
func TestASessionStaysAttributedToItsUser(t *testing.T) {
	withBareService(t, withSuperuser, func(s *bareService) {
		root := s.logIn("root")
		root.Claim = new(limits.Claim)
		s.Limits().Open(root.Claim, root.Client(), time.Now())
		defer root.Claim.Close()
		const sessions = 1100
		for i := range sessions {
			s.mustWrite(root, znode.OpenSessionOp(znode.SessionKey{1, byte(i), byte(i >> 8)}, 10_000))
		}
		_, err := s.Write(s.t.Context(), root, "", znode.OpenSessionOp(znode.SessionKey{1}, 10_000))
		s.must(err)
		clients, err := s.Clients(root)
		s.must(err)
		if len(clients) != 1 || clients[0].Held[limits.Sessions] != sessions {
			t.Errorf("the clients are %+v, want only root with %d sessions", clients, sessions)
		}
	})
}
