package httpapi_test

import (
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// Sessions are listed and killed by their user. Killing needs the superuser, and an invalid filter is never ignored.
func TestSessionsAreListedAndKilledByUser(t *testing.T) {
	users := &fakeUsers{of: map[string]string{"ann": "ann", "bob": "bob"}}
	s := start(t, withSuperuser, func(c *apitest.Config) { c.Login.Users = users })
	for _, user := range []string{"ann", "bob", ""} {
		s.do("POST /v1/sessions?name=web" + loginOf(user)).is(201)
	}
	wantListed := func(query, want string) {
		t.Helper()
		if got := s.listed(query, "10"); got != want {
			t.Errorf("the sessions with %q are %q, want %q", query, got, want)
		}
	}
	s.do("DELETE /v1/sessions?user=ann"+basic("bob")).fails(403, wire.NoAuth)
	for _, filter := range []string{"user=", "from=x"} {
		s.do("DELETE /v1/sessions?name=web&"+filter+basic("root")).fails(400, wire.BadArguments)
	}
	wantListed("user=ann", "s1")
	wantListed("text=bo", "s2")
	s.do("DELETE /v1/sessions?user=ann" + basic("root")).is(200)
	wantListed("text=web", "s2 s3")
	s.do("DELETE /v1/sessions?name=web" + basic("root")).is(200)
	wantListed("text=web", "")
}

// A bulk kill reports the sessions that it has ended, and those that it did not reach in time. It may end the caller's own.
func TestABulkKillCountsKilledAndRemainingSessions(t *testing.T) {
	for _, c := range []struct {
		name                 string
		sessions, ephemerals int
		writeTime            time.Duration
		want                 wire.SessionsKilled
	}{
		{"many sessions", 130, 0, 0, wire.SessionsKilled{Killed: 130}},
		{"slow writes", 130, 0, service.MaxKillTime, wire.SessionsKilled{Killed: 128, Remaining: 2}},
		{"a large session ends alone", 2, 10_001, service.MaxKillTime, wire.SessionsKilled{Killed: 1, Remaining: 1}},
	} {
		withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
			own := s.open()
			s.createMany(new(keyOf(t, own)), c.ephemerals, "/%d", znode.Ephemeral)
			for range c.sessions - 1 {
				s.open()
			}
			s.delayWrites(c.writeTime)
			got := read[wire.SessionsKilled](s.do("DELETE /v1/sessions?from=0.0.0.0/0" + as(own)).is(200))
			if left := s.current().Sessions.Len(); got != c.want || left != c.want.Remaining {
				t.Errorf("%s: the result is %+v with %d sessions left, want %+v", c.name, got, left, c.want)
			}
		})
	}
}

// A failed bulk kill gets 503 only if it is certain that no session was ended.
func TestABulkKillReportsFailedWrites(t *testing.T) {
	for _, c := range []struct {
		failures [2]error // of the two sessions, in the order of their outcomes
		status   int
	}{
		{[2]error{command.ErrNoLeader, command.ErrNoLeader}, 503},
		{[2]error{nil, command.ErrNoLeader}, 504},
		{[2]error{command.ErrUnknown, command.ErrNoLeader}, 504},
	} {
		withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
			s.open()
			s.open()
			s.beforeWrites(func(ops []znode.Op) error {
				i := ops[0].Session.Owner - 1
				time.Sleep(time.Duration(i) * time.Millisecond)
				return c.failures[i]
			})
			s.do("DELETE /v1/sessions?from=0.0.0.0/0").inCase("%v", c.failures).is(c.status)
		})
	}
}

func TestABulkKillDoesNotCountASessionThatHasJustExpired(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		o := s.open()
		s.beforeNextWrite(func() { s.Expire(ownerOf(t, o)) })
		s.do("DELETE /v1/sessions?from=0.0.0.0/0").wantBody(`{"killed":0,"remaining":0}` + "\n")
	})
}

func TestExpiringASessionDuringAnElectionCanBeRetried(t *testing.T) {
	withVirtualServer(t, nil, func(t *testing.T, s *virtualServer) {
		expire := "DELETE /v1/sessions/" + ownerOf(t, s.open()).String() + "?expire=true"
		s.beforeWrites(func(ops []znode.Op) error {
			ops[0].Session.Term++ // After an election, the term of the request differs from that of its log entry.
			return nil
		})
		s.do(expire).fails(503, wire.NoLeader)
		s.writeHook.Store(nil)
		s.do(expire).is(204)
	})
}
