package clients

import (
	"encoding/json"
	"slices"
	"syscall"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// forEachLanguage runs a scenario for all clients in parallel.
func forEachLanguage(t *testing.T, scenario func(t *testing.T, language string)) {
	forLanguages(t, languages, scenario)
}

// forLanguages runs a scenario for the given clients in parallel.
func forLanguages(t *testing.T, names []string, scenario func(t *testing.T, language string)) {
	for _, language := range names {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			scenario(t, language)
		})
	}
}

func openSession(t *testing.T, c *client.Client) *client.Session {
	t.Helper()
	s, err := c.OpenSession(t.Context(), harness.SettleTime)
	check(t, err)
	t.Cleanup(s.Leave)
	return s
}

// awaitWaiter waits until a lock has one waiter, and returns its entry.
func awaitWaiter(t *testing.T, m *harness.Member, path string) (waiter wire.LockPlace) {
	t.Helper()
	harness.EventuallyObserved(t, time.Minute, path+" has one waiter", func() (any, bool) {
		var lock struct{ Waiting []wire.LockPlace }
		_, _, body := m.Get("/v1/locks" + path)
		if json.Unmarshal([]byte(body), &lock) == nil && len(lock.Waiting) == 1 {
			waiter = lock.Waiting[0]
		}
		return body, waiter.Path != ""
	})
	return waiter
}

// A holder whose renewals or their responses are lost learns that it has lost the lock before a waiter acquires it. A
// holder that is suspended during the takeover reports the lock as not held as soon as it resumes. The next holder gets
// a higher fencing token.
func TestHolderLearnsOfALossBeforeTheNextHolderStarts(t *testing.T) { testLossOfALock(t, bin) }

func testLossOfALock(t *testing.T, server *harness.Binary) {
	t.Parallel()
	requirePackages(t)
	cluster := server.NewCluster(t, 3, nil).Start()
	const sessionTimeout = 5 * time.Second
	// takeOver returns the time at which another client acquired the driver's lock.
	takeOver := func(t *testing.T, d *driver, path string, disturb func()) int64 {
		t.Helper()
		d.send("lock", path)
		token := number(t, d.await("held", 1)[0])
		disturb()
		next, err := openSession(t, cluster.Client(0)).Lock(t.Context(), path, client.LockOptions{})
		acquired := time.Now().UnixMicro()
		requireSuccess(t, "taking over the lock of "+d.name, err)
		if next.Token <= uint64(token) {
			t.Errorf("the next holder has token %d, want more than %d", next.Token, token)
		}
		return acquired
	}
	for name, f := range map[string]fault{"no request arrives": silent, "no response arrives": swallowing} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachLanguage(t, func(t *testing.T, language string) {
				d := startDriver(t, language, cluster.Members, callTimeout, sessionTimeout)
				acquired := takeOver(t, d, "/"+t.Name(), func() { d.proxies.set(f) })
				if lost := number(t, d.await("lost", 1)[0]); lost >= acquired {
					t.Errorf("the holder learned of the loss %d µs after the next holder had started, want it to learn before", lost-acquired)
				}
			})
		})
	}
	t.Run("the holder is suspended", func(t *testing.T) {
		t.Parallel()
		forEachLanguage(t, func(t *testing.T, language string) {
			d := startDriver(t, language, cluster.Members, callTimeout, sessionTimeout)
			takeOver(t, d, "/"+t.Name(), func() { d.signal(syscall.SIGSTOP) })
			d.proxies.set(silent)
			d.send("held")
			d.signal(syscall.SIGCONT)
			if d.await("holding", 1)[0] != "false" {
				t.Error("the resumed holder reports the lock as held although another client has taken it, want it reported as lost")
			}
		})
	})
}

// Each client library distinguishes three failures of a write. A rejected write fails with no_node, and a write that
// all members refuse with 503 fails with behind and is not applied. An applied write whose responses are lost fails
// with outcome_unknown, even if other members refuse its retries.
func TestOutcomesAreDistinct(t *testing.T) { testOutcomes(t, bin) }

func testOutcomes(t *testing.T, server *harness.Binary) {
	t.Parallel()
	requirePackages(t)
	cluster := server.NewCluster(t, 3, nil).Start()
	forEachLanguage(t, func(t *testing.T, language string) {
		c, path := cluster.Client(0), "/"+language
		d := startDriver(t, language, cluster.Members, callTimeout, steadySession)
		failures := 0
		expect := func(code string, children int64) {
			t.Helper()
			failures++
			d.send("append", path)
			if got := d.await("failed", failures)[1]; got != code {
				t.Errorf("the write failed with %s, want %s", got, code)
			}
			if z, err := c.Stat(t.Context(), path, client.Linearizable); err == nil && z.Stat.NumChildren != children {
				t.Errorf("after %s there are %d znodes, want %d", code, z.Stat.NumChildren, children)
			}
		}
		expect("no_node", 0)
		create(t, c, path)
		d.proxies.set(sick)
		expect("behind", 0)
		// The later rejections say nothing about the first attempt.
		d.proxies.set(dropping)
		d.proxies[1:].set(sick)
		expect("outcome_unknown", 1)
	})
}

// A lock wait and a watch leave a member that stops serving them. The waiter keeps its session and its queue entry.
// Afterwards, the client does not accept a stale read from that member.
func testWaitersMove(t *testing.T, disrupt func(*harness.Split, *harness.Member, []*driver)) {
	t.Parallel()
	requirePackages(t)
	cluster := bin.NewSplit(t, 3, nil).Start()
	followers := cluster.Followers()
	members := []*harness.Member{followers[0], followers[1], cluster.Leader()}
	c := harness.NewClient(t, members[1].URL, members[2].URL)
	create(t, c, "/events", "/value")
	rival := openSession(t, c)
	drivers := startDrivers(t, memberList, members, callTimeout, steadySession)
	var locks []*client.Held
	for _, d := range drivers {
		lock, err := rival.Lock(t.Context(), "/"+d.language, client.LockOptions{})
		check(t, err)
		locks = append(locks, lock)
		d.send("lock", "/"+d.language)
		d.send("watch", "/events")
	}
	var tokens []uint64
	for _, d := range drivers {
		d.await("watching", 1)
		tokens = append(tokens, awaitWaiter(t, members[2], "/"+d.language).FencingToken)
	}

	disrupt(cluster, members[0], drivers)
	began := time.Now()
	_, err := c.Put(t.Context(), "/value", []byte("new"), client.Any())
	check(t, err)
	create(t, c, "/events/first")
	for _, lock := range locks {
		check(t, lock.Unlock(t.Context()))
	}
	for i, d := range drivers {
		if token := number(t, d.await("held", 1)[0]); uint64(token) != tokens[i] {
			t.Errorf("%s holds the lock with token %d, but it queued with %d", d.language, token, tokens[i])
		}
		if got := d.await("created", 1); !slices.Equal(got, []string{"/events/first"}) {
			t.Errorf("%s: the first event is for %v, want /events/first", d.language, got)
		}
	}
	time.Sleep(harness.Size(0, steadySession+2*time.Second) - time.Since(began))
	for _, d := range drivers {
		if len(d.printed("lost")) > 0 {
			t.Errorf("%s reported the lost locks %q, want none while a quorum is reachable", d.language, d.printed("lost"))
		}
		d.proxies[1:].set(sick)
		d.send("get", "/value")
	}
	for _, d := range drivers {
		d.awaitFailedRead("from a member that has missed the write")
	}
}

// Lock waiters and watches move from a partitioned follower to another member without losing their queue positions or
// events. Afterwards, the clients accept no stale read from that follower.
func TestWaitersLeaveAMemberThatIsCutOff(t *testing.T) {
	testWaitersMove(t, func(s *harness.Split, m *harness.Member, _ []*driver) { cutOff.begin(s, m) })
}

// Lock waiters and watches move to another member without losing their queue positions or events. A later read fails if
// the healthy members refuse it too.
func TestClientLibrariesLeaveAFrozenMember(t *testing.T) {
	tier.Long(t)
	testWaitersMove(t, func(s *harness.Split, m *harness.Member, _ []*driver) { freeze.begin(s, m) })
}

// Lock waiters and watches move to another member without losing their queue positions or events. A later read fails if
// the healthy members refuse it too.
func TestWaitersLeaveAKilledMember(t *testing.T) {
	tier.Long(t)
	testWaitersMove(t, func(s *harness.Split, m *harness.Member, _ []*driver) { kill.begin(s, m) })
}

// Lock waiters and watches move to another member without losing their queue positions or events. A later read fails if
// the healthy members refuse it too.
func TestWaitersLeaveAMemberThatRespondsWith503(t *testing.T) {
	tier.Long(t)
	testWaitersMove(t, func(_ *harness.Split, _ *harness.Member, drivers []*driver) {
		for _, d := range drivers {
			d.proxies[0].set(sick)
		}
	})
}

// Lock waiters and watches move to another member without losing their queue positions or events. A later read fails if
// the healthy members refuse it too.
func TestWaitersLeaveAMemberWhoseResponsesNeverArrive(t *testing.T) {
	tier.Long(t)
	testWaitersMove(t, func(_ *harness.Split, _ *harness.Member, drivers []*driver) {
		for _, d := range drivers {
			d.proxies[0].set(swallowing)
		}
	})
}

// The member can still dial the others, but receives nothing from the leader. Lock waiters and watches move to another
// member without losing their queue positions or events. Afterwards, the clients accept no stale read from the lagging
// member.
func TestWaitersLeaveAMemberThatFallsBehind(t *testing.T) {
	tier.Long(t)
	testWaitersMove(t, func(s *harness.Split, m *harness.Member, _ []*driver) { s.BlockInbound(m) })
}
