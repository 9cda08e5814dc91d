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

// queueUp asks for a lock with so many holders of one session, and gives what they are told, one after the other.
func (w *world) queueUp(holders int, session string) <-chan string {
	told := make(chan string, holders)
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
			told <- string(body)
		}()
		synctest.Wait()
	}
	return told
}

// However many wait, a release is one request and one write, one of them is woken, and nobody asks the leader for anything.
func TestAReleaseAmongAThousandWakesOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 1000
		counts := &tally{}
		w := newWorld(t, newPipes(), func(c *apitest.Config) { c.Metrics = counts })
		session, _, _ := w.openSession(1)
		told := w.queueUp(many, session)
		counts.is(t, "polls", many-1)
		asked, renewed := w.Asked(), w.Renewed()
		w.Fail(apitest.Faults{Linearizable: command.ErrNoLeader, Sessions: command.ErrNoLeader})
		for i := range 20 {
			if got := <-told; len(told) > 0 || !strings.Contains(got, fmt.Sprintf(`"path":"/a/%d@s1-lock-`, i)) || !strings.Contains(got, `"held":true`) {
				t.Fatalf("number %d, and %d more: %s", i, len(told), got)
			}
			res := w.ask(t.Context(), fmt.Sprintf("DELETE /v1/locks/a?holder=%d", i), "Holt-Session: "+session)
			_ = res.Body.Close()
			if res.StatusCode != http.StatusNoContent {
				t.Fatalf("the release is answered %s", res.Status)
			}
			synctest.Wait()
			counts.is(t, "woken", i+1)
			counts.is(t, "polls", many-2-i)
			if w.Asked() != asked+i+1 || w.Renewed() != renewed {
				t.Fatalf("%d writes, %d renewals for %d releases", w.Asked()-asked, w.Renewed()-renewed, i+1)
			}
		}
	})
}

// Whoever has waited for longer than a session lasts is told how long it has by what was heard of it meanwhile, or by the leader.
func TestHowLongTheNextHolderHas(t *testing.T) {
	for _, c := range []struct {
		name  string
		here  bool // whether the session is renewed through this member
		asked int  // renewals by the member itself
	}{{"renewed here", true, 0}, {"renewed elsewhere", false, 1}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, newPipes())
				session, _, _ := w.openSession(1)
				told := w.queueUp(2, session)
				<-told
				for range 10 {
					time.Sleep(3 * time.Second)
					if c.here {
						_ = w.ask(t.Context(), "POST /v1/sessions/"+session+"/keepalive").Body.Close()
					}
				}
				time.Sleep(time.Second)
				before := w.Renewed()
				_ = w.ask(t.Context(), "DELETE /v1/locks/a?holder=0", "Holt-Session: "+session).Body.Close()
				want := `"expires_in_ms":10000,`
				if c.here {
					want = `"expires_in_ms":9000,`
				}
				if got := <-told; !strings.Contains(got, want) || w.Renewed() != before+c.asked {
					t.Errorf("after %d renewals: %s", w.Renewed()-before, got)
				}
			})
		})
	}
}

// A member that is behind does not know the place that is to be given back, or knows an earlier one. Then it asks.
func TestAMemberThatIsBehindGivesALockBack(t *testing.T) {
	s := start(t)
	o := s.open()
	nothing, _ := s.State()
	s.lock(o, "a")
	earlier, _ := s.State()
	for _, old := range []*znode.State{nothing, earlier} {
		s.lock(o, "a")
		s.Fail(apitest.Faults{Old: old})
		s.do("DELETE /v1/locks/a" + as(o)).is(204)
		s.do("DELETE /v1/locks/a"+as(o)).fails(404, wire.NoNode)
		s.Fail(apitest.Faults{})
	}
}

func TestGrantAfterAWaitRenewsOnlyTheSessionOfAScript(t *testing.T) {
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
			w := newWorld(t, newPipes(), func(c *apitest.Config) {
				c.Sessions = expiringSessions{c.Sessions, time.Now().Add(11 * time.Second)}
			})
			holder, _, owner := w.openSession(1)
			waiter, _, _ := w.openSession(2)
			<-w.queueUp(1, holder)
			time.AfterFunc(8*time.Second, func() { w.Expire(owner) })
			res := w.ask(t.Context(), "POST /v1/locks/a?wait=1m"+c.query, append(c.header, "Holt-Session: "+waiter)...)
			defer res.Body.Close()
			if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), `"expires_in_ms":3000,`) || w.Renewed() != c.renewals {
				t.Errorf("%+v: got %s after %d renewals, want the 3000 ms that the leader reports", c, body, w.Renewed())
			}
		})
	}
}
