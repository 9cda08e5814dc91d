package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/wire"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// queueUp requests a lock for several holders of one session, in order. The channel delivers the response bodies.
func (w *streamServer) queueUp(holders int, session string) <-chan string {
	responses := make(chan string, holders)
	for i := range holders {
		r, err := http.NewRequest(http.MethodPost, fmt.Sprintf("http://localhost/v1/locks/a?wait=5m&holder=%d", i), nil)
		if err != nil {
			w.t.Fatal(err)
		}
		r.Header.Set("Holt-Session", session)
		go func() {
			res, err := w.clients.Do(r)
			if err != nil {
				return // the server was closed
			}
			defer res.Body.Close()
			body, _ := io.ReadAll(res.Body)
			responses <- string(body)
		}()
		synctest.Wait()
	}
	return responses
}

// However long the queue is, a release costs one write, and needs no linearizable read or session renewal.
func TestReleaseWakesOneOfAThousandWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 1000
		counts := &streamCounters{}
		w := newStreamServer(t, newPipes(), func(c *apitest.Config) { c.Metrics = counts })
		session, _, _ := w.openSession(1)
		responses := w.queueUp(many, session)
		counts.is(t, "polls", many-1)
		asked, renewed := w.Asked(), w.Renewed()
		w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader, Sessions: command.ErrNoLeader})
		for i := range 20 {
			if got := <-responses; len(responses) > 0 || !strings.Contains(got, fmt.Sprintf(`"path":"/a/%d@s1-lock-`, i)) || !strings.Contains(got, `"held":true`) {
				t.Fatalf("the next response is %s, with %d others pending, want only a grant to holder %d", got, len(responses), i)
			}
			res := w.sendRequest(t.Context(), fmt.Sprintf("DELETE /v1/locks/a?holder=%d", i), "Holt-Session: "+session)
			_ = res.Body.Close()
			if res.StatusCode != http.StatusNoContent {
				t.Fatalf("the release by holder %d returned %s, want 204", i, res.Status)
			}
			synctest.Wait()
			counts.is(t, "woken", i+1)
			counts.is(t, "polls", many-2-i)
			if w.Asked() != asked+i+1 || w.Renewed() != renewed {
				t.Fatalf("got %d writes and %d renewals for %d releases, want one write each and no renewal", w.Asked()-asked, w.Renewed()-renewed, i+1)
			}
		}
	})
}

// After a wait longer than the session timeout, expires_in_ms comes from the last keepalive that this member has seen. If it
// has seen none, it renews the session at the leader.
func TestGrantAfterALongWaitReportsTheRemainingSessionTime(t *testing.T) {
	for _, c := range []struct {
		name           string
		renewedLocally bool // whether the session is renewed through this member
		asked          int  // renewals by the member itself
	}{{"renewed here", true, 0}, {"renewed elsewhere", false, 1}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStreamServer(t, newPipes())
				session, _, _ := w.openSession(1)
				responses := w.queueUp(2, session)
				<-responses
				for range 10 {
					time.Sleep(3 * time.Second)
					if c.renewedLocally {
						_ = w.sendRequest(t.Context(), "POST /v1/sessions/"+session+"/keepalive").Body.Close()
					}
				}
				time.Sleep(time.Second)
				before := w.Renewed()
				_ = w.sendRequest(t.Context(), "DELETE /v1/locks/a?holder=0", "Holt-Session: "+session).Body.Close()
				want := `"expires_in_ms":10000,`
				if c.renewedLocally {
					want = `"expires_in_ms":9000,`
				}
				if got := <-responses; !strings.Contains(got, want) || w.Renewed() != before+c.asked {
					t.Errorf("after %d renewals, the grant is %s, want %d renewals and %s", w.Renewed()-before, got, c.asked, want)
				}
			})
		})
	}
}

// A member releases a lock even if its stale local state lacks the session's queue entry or still has an earlier one.
func TestLaggingMemberReleasesALock(t *testing.T) {
	s := start(t)
	o := s.open()
	nothing, _ := s.State()
	s.lock(o, "a")
	earlier, _ := s.State()
	for _, old := range []*znode.State{nothing, earlier} {
		s.lock(o, "a")
		s.Fail(apitest.Faults{Old: old})
		s.do("DELETE /v1/locks/a"+as(o)).inCase("the stale state has an entry: %t", old == earlier).is(204)
		s.do("DELETE /v1/locks/a"+as(o)).inCase("the stale state has an entry: %t", old == earlier).fails(404, wire.NoNode)
		s.Fail(apitest.Faults{})
	}
}

// When a lock is granted late in the waiter's session timeout, the member renews the session, and the grant has the
// remaining time that the leader reports. It does not renew if the request has both a holder and an idempotency key:
// such a request is taken to come from a client library, which sends its own keepalives.
func TestGrantAfterAWaitRenewsTheSessionExceptForClientLibraries(t *testing.T) {
	const key = "Idempotency-Key: acquisition-0123456789"
	for _, c := range []struct {
		query    string
		header   []string
		renewals int
	}{
		{"", nil, 1},
		{"", []string{key}, 1},
		{"&holder=h", nil, 1},
		{"&holder=h", []string{key}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newStreamServer(t, newPipes(), func(c *apitest.Config) {
				c.Sessions = expiringSessions{c.Sessions, time.Now().Add(11 * time.Second)}
			})
			holder, _, owner := w.openSession(1)
			waiter, _, _ := w.openSession(2)
			<-w.queueUp(1, holder)
			time.AfterFunc(8*time.Second, func() { w.Expire(owner) })
			res := w.sendRequest(t.Context(), "POST /v1/locks/a?wait=1m"+c.query, append(c.header, "Holt-Session: "+waiter)...)
			defer res.Body.Close()
			if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), `"expires_in_ms":3000,`) || w.Renewed() != c.renewals {
				t.Errorf("%+v: the grant is %s after %d renewals, want expires_in_ms 3000 after %d", c, body, w.Renewed(), c.renewals)
			}
		})
	}
}

// A lock passes back and forth between two sessions. Each time, both a request and its retry are granted at once.
func TestAReleaseWakesEveryRequestOfTheNextEntry(t *testing.T) {
	withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
		holder, waiter := s.open(), s.open()
		s.lock(holder, "a")
		for range 2 {
			request := "POST /v1/locks/a?wait=1m" + as(waiter)
			first, retry := s.park(request), s.park(request)
			s.do("POST /v1/sessions/" + holder.ID + "/keepalive").is(200)
			s.do("DELETE /v1/locks/a" + as(holder)).is(204)
			s.promptly(first).is(200)
			s.promptly(retry).is(200)
			holder, waiter = waiter, holder
		}
	})
}

// A waiter gets 503 as soon as its member can no longer follow the lock, so that it can wait on another member.
func TestALockWaitFailsWhenItsMemberCannotFollowTheLock(t *testing.T) {
	for code, fail := range map[wire.Code]func(*virtualServer){
		wire.ShuttingDown: func(s *virtualServer) { s.Hub.Close() },
		wire.Behind: func(s *virtualServer) {
			s.Fail(apitest.Faults{State: command.ErrBehind})
			s.Expire(1)
		},
	} {
		withVirtualServer(t, nil, func(_ *testing.T, s *virtualServer) {
			s.lock(s.open(), "a")
			waiting := s.park("POST /v1/locks/a?wait=1m" + as(s.open()))
			fail(s)
			s.promptly(waiting).fails(503, code)
		})
	}
}
