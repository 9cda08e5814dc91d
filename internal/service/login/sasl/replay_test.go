package sasl

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// While one client floods the replay cache with logins, the cache stays within its limit, rejects every replay and
// accepts the logins of other clients. Expired entries are removed.
func TestAFullReplayCacheAdmitsNoReplayAndLocksOutNoOtherClient(t *testing.T) {
	type accepted struct {
		client, authenticator string
		sent                  time.Time
	}
	cache := replayCache{limit: 200, clients: map[string]*clientLogins{}}
	random, now := rand.New(rand.NewPCG(1, 2)), time.Unix(1e9, 0)
	var history []accepted
	for i := range 20000 {
		now = now.Add(50 * time.Millisecond)
		next := accepted{"flood", fmt.Sprint(i), now.Add(time.Duration(random.Int64N(int64(MaxClockSkew))))}
		if i%200 == 0 { // Modest clients have slow clocks, and the flooding one has a fast clock.
			next.client, next.sent = fmt.Sprint("modest", i%3), now.Add(-time.Minute)
		} else if i%2 == 0 {
			next.sent = now.Add(MaxClockSkew)
		}
		if err := cache.add(next.client, []byte(next.authenticator), next.sent, now); err == nil {
			history = append(history, next)
		} else if next.client != "flood" || !errors.Is(err, errReplayUnknown) {
			t.Fatalf("add() of login %d of %s = %v, want nil, or errReplayUnknown for the flooding client", i, next.client, err)
		}
		old := history[random.IntN(len(history))]
		if now.Sub(old.sent) <= MaxClockSkew && cache.add(old.client, []byte(old.authenticator), old.sent, now) == nil {
			t.Fatalf("the replay of %+v is accepted at %v", old, now)
		}
		size := 0
		for _, logins := range cache.clients {
			size += 1 + len(logins.sent)
		}
		if size > cache.limit {
			t.Fatalf("the cache has %d entries, want at most %d", size, cache.limit)
		}
	}
	now = now.Add(3 * MaxClockSkew)
	if err := cache.add("late", nil, now, now); err != nil || cache.size != 2 {
		t.Errorf("after a pause, add() = %v and the size is %d; want nil and 2, for the new client and its login", err, cache.size)
	}
	if n := len(cache.clients); n != 1 {
		t.Errorf("after a pause, the cache has %d clients, want 1", n)
	}
}

// A burst of logins cannot grow the cache beyond its limit, and stays protected from replays however often the cache is compacted.
func TestABurstOfLoginsCannotBeReplayedLater(t *testing.T) {
	cache := replayCache{limit: 10, clients: map[string]*clientLogins{}}
	start := time.Unix(1e9, 0)
	for round := range 3 {
		now := start.Add(time.Duration(round) * time.Minute)
		accepted := 0
		for i := range 2 * cache.limit {
			if cache.add(fmt.Sprint("client", round), []byte{byte(i)}, now, now) == nil {
				accepted++
			}
		}
		if accepted == 0 || accepted > cache.limit {
			t.Errorf("round %d: %d logins were accepted, want 1 to %d", round, accepted, cache.limit)
		}
	}
	if cache.add("client0", []byte{0}, start, start.Add(3*time.Minute)) == nil {
		t.Error("a replay of the first login was accepted")
	}
}
