package clients

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// requeuePause is the least time between the deletion of a waiter's entry and its next one.
const requeuePause = time.Second

// forStandbys runs a scenario for each implementation, which waits behind another holder of the lock /LANGUAGE/master.
func forStandbys(t *testing.T, scenario func(t *testing.T, m *harness.Member, d *driver, waiter wire.LockPlace)) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forLanguages(t, implementations, func(t *testing.T, language string) {
		path := "/" + language + "/master"
		_, err := openSession(t, m.Client()).Lock(t.Context(), path, client.LockOptions{})
		check(t, err)
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, time.Minute)
		d.send("elect", path)
		scenario(t, m, d, awaitWaiter(t, m, path))
	})
}

// The pause lets a tool finish that deletes the entries one by one, and then the lock.
func TestAStandbyQueuesAgainAfterAPauseIfItsSubtreeIsDeleted(t *testing.T) {
	forStandbys(t, func(t *testing.T, m *harness.Member, d *driver, _ wire.LockPlace) {
		began := time.Now()
		_, err := m.Client().DeleteTree(t.Context(), "/"+d.language, client.Any())
		check(t, err)
		elected := time.UnixMicro(number(t, d.await("elected", 1)[1]))
		if pause := elected.Sub(began); pause < requeuePause {
			t.Errorf("the standby led %v after the deletion, want a pause of at least %v", pause, requeuePause)
		}
		d.eventually("has warned", func() bool { return d.log.Has("queueing again", "entry was deleted") })
	})
}

func TestAStandbyWhoseSessionIsKilledFails(t *testing.T) {
	forStandbys(t, func(t *testing.T, m *harness.Member, d *driver, waiter wire.LockPlace) {
		if out, err := bin.Command(t.Context(), "session", "kill", waiter.Owner, "--endpoints", m.URL).CombinedOutput(); err != nil {
			t.Fatalf("holt session kill: %v\n%s", err, out)
		}
		d.await("failed", 1)
		if d.log.Has("queueing again") {
			t.Error("the standby queued again, want it to fail at once")
		}
	})
}

// An operator deletes each new entry, while another client keeps the lock. The limit of 3 s leaves time for three pauses.
func TestAWaiterKeepsItsTimeLimitWhileItsEntriesAreDeleted(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	forEachLanguage(t, func(t *testing.T, language string) {
		c, path := m.Client(), "/"+language
		held, err := openSession(t, c).Lock(t.Context(), path, client.LockOptions{})
		check(t, err)
		d := startDriver(t, language, []*harness.Member{m}, time.Minute, time.Minute)
		d.send("attempt", path)
		deleted := 0
		d.eventually("has given up", func() bool {
			for child, err := range c.AllChildren(t.Context(), path, client.ChildrenQuery{}) {
				check(t, err)
				if entry := path + "/" + child.Name; entry != held.Path {
					if _, err := c.Delete(t.Context(), entry, client.Any()); err == nil {
						deleted++
					}
				}
			}
			return len(d.printed("late")) > 0
		})
		if deleted > 4 {
			t.Errorf("the waiter created %d entries, want at most 4", deleted)
		}
	})
}

// The proxy removes the parameter holder, so that the member reports a busy lock with 423 instead of 202.
func TestClientsKeepWaitingForALockAfter423(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	m := bin.NewMember(t, "a").Start().Ready()
	var subtests sync.WaitGroup // They mostly sleep, so they count as one parallel test.
	defer subtests.Wait()
	for _, language := range omitLayers(implementations) {
		run := func(t *testing.T) {
			session, err := m.Client().OpenSession(t.Context(), time.Minute)
			check(t, err)
			defer session.Leave()
			held, err := session.Lock(t.Context(), "/"+language, client.LockOptions{})
			check(t, err)
			var polls atomic.Int64
			d := startDriver(t, language, []*harness.Member{m}, harness.Patience, time.Minute)
			d.proxies.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/v1/locks/") {
					polls.Add(1)
					r.URL.RawQuery = "wait=100ms"
				}
				next.ServeHTTP(w, r)
			})
			d.send("lock", "/"+language)
			harness.EventuallyObserved(t, harness.SettleTime, "the client has asked three times", func() (any, bool) {
				return d.printed("failed"), polls.Load() >= 3
			})
			if got := d.printed("held"); got != nil {
				t.Errorf("the client printed the token %v, want it to wait", got)
			}
			check(t, held.Unlock(t.Context()))
			d.await("held", 1)
		}
		subtests.Go(func() { t.Run(language, run) })
	}
}
