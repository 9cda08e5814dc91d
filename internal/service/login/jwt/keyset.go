package jwt

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holt/internal/base/background"
)

// Limits on the requests to an issuer.
const (
	// KeyRefreshInterval is the time after which the keys at a URL are fetched again, so that removed keys stop working.
	KeyRefreshInterval = 5 * time.Minute
	// JWTs with an unknown key cause at most KeyFetchBurst fetches at once, and then one every KeyFetchPause. A failed
	// fetch is also repeated after KeyFetchPause.
	KeyFetchBurst = 3
	KeyFetchPause = 5 * time.Second
	// KeyFetchWait limits how long a login waits for a fetch, and MaxKeyWaiters how many logins wait for the same one.
	// Any other login gets a transient error.
	KeyFetchWait  = 2 * time.Second
	MaxKeyWaiters = 1024
)

// keySet holds the keys of one issuer. It keeps them for as long as the issuer cannot be reached.
type keySet struct {
	fetch    func(context.Context) ([]byte, error)
	interval time.Duration // between two fetches that no login has requested
	log      *slog.Logger
	current  atomic.Pointer[fetchedKeys]
	wake     chan struct{} // holds a value if a fetch may have been requested

	mu        sync.Mutex    // guards the fields below
	requested chan struct{} // closed when the requested fetch has ended; nil once it has begun, or if there is none
	waiters   int           // logins that have waited for requested
	rested    time.Time     // when a full burst of fetches is allowed again
}

// fetchedKeys is the result of a successful fetch. It is immutable.
type fetchedKeys struct {
	keys []*key
	asOf time.Time // when the fetch began; zero before the first
}

func newKeySet(fetch func(context.Context) ([]byte, error), interval time.Duration, log *slog.Logger) *keySet {
	s := &keySet{fetch: fetch, interval: interval, log: log, wake: make(chan struct{}, 1)}
	s.current.Store(&fetchedKeys{})
	return s
}

// run fetches the keys now, at every interval and when a login requests it, until ctx is done.
func (s *keySet) run(ctx context.Context) {
	status := background.Track(s.log, background.Task{
		Name: "jwt_keys", Problem: "cannot fetch the keys of a JWT issuer",
		Action: "check the issuer and its entry in HOLT_JWT_ISSUERS_FILE; only the keys that the member has already fetched work, and only until it restarts",
	})
	defer status.Clear()
	for {
		done := s.takeRequest()
		err := s.load(ctx)
		if done != nil {
			close(done)
		}
		if ctx.Err() != nil {
			return
		}
		status.Report(err, "keys_in_use", len(s.current.Load().keys))
		pause := s.interval
		if err != nil {
			pause = min(pause, KeyFetchPause)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		case <-s.wake:
		}
	}
}

// load fetches the keys and withdraws those that are gone. Keys that remain keep their identity, and so their logins.
func (s *keySet) load(ctx context.Context) error {
	began := time.Now()
	text, err := s.fetch(ctx)
	if err != nil {
		return err
	}
	keys, err := parseKeys(text)
	if err != nil {
		return err
	}
	previous := s.current.Load().keys
	for i, k := range keys {
		if at := slices.IndexFunc(previous, k.equal); at >= 0 {
			keys[i] = previous[at]
		}
	}
	s.current.Store(&fetchedKeys{keys, began})
	for _, k := range previous {
		k.withdrawn.Store(!slices.Contains(keys, k))
	}
	if len(keys) == 0 {
		return errNoUsableKey
	}
	return nil
}

// refresh waits for a fetch that begins after the call, if the limits allow one. It reports whether the current keys
// are the result of such a fetch.
func (s *keySet) refresh(ctx context.Context) bool {
	before := s.current.Load()
	called := time.Now()
	done := s.request(called)
	if done == nil {
		return false
	}
	select {
	case <-done:
	case <-time.After(KeyFetchWait):
	case <-ctx.Done():
	}
	after := s.current.Load()
	return after != before && !after.asOf.Before(called)
}

// request returns a channel that is closed when the next fetch has ended, or nil if a limit has been reached.
func (s *keySet) request(now time.Time) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requested == nil {
		debt := max(s.rested.Sub(now), 0)
		if debt > (KeyFetchBurst-1)*KeyFetchPause {
			return nil
		}
		s.rested = now.Add(debt + KeyFetchPause)
		s.requested, s.waiters = make(chan struct{}), 0
		s.wake <- struct{}{} // takeRequest has emptied the channel.
	}
	if s.waiters == MaxKeyWaiters {
		return nil
	}
	s.waiters++
	return s.requested
}

// takeRequest returns the channel of the requested fetch, which is about to begin, or nil.
func (s *keySet) takeRequest() chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.wake:
	default:
	}
	done := s.requested
	s.requested = nil
	return done
}
