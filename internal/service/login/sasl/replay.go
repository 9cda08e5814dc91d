package sasl

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"holt/internal/service/login"
)

// MaxRememberedLogins bounds the Kerberos logins that a member remembers in order to recognize a replay.
const MaxRememberedLogins = 65536

var (
	errReplay = errors.New("the ticket was presented with an authenticator that has been used before")
	// errReplayUnknown is transient: a client that is not replaying succeeds with a later authenticator.
	errReplayUnknown = &login.Error{Transient: true, Detail: "there are too many Kerberos logins to rule out a replay; retry later"}
)

// replayCache remembers each authenticator until it is too old to be accepted anyway.
//
// A full cache never admits a replay, and one principal cannot fill it for the others. The authenticators of the
// busiest principals are replaced by their latest time, and those principals must then present later ones.
type replayCache struct {
	limit int

	mu        sync.Mutex // guards the fields below
	clients   map[string]*clientLogins
	size      int // one for each client, and one for each authenticator
	compacted time.Time
}

// clientLogins holds the recent logins of one principal.
type clientLogins struct {
	sent      map[[16]byte]time.Time // by the hash of the authenticator
	forgotten time.Time              // the latest time of an authenticator that was dropped early
}

// add records an authenticator that a client sent at the given time. It returns an error if it may be a replay.
func (r *replayCache) add(client string, authenticator []byte, sent, now time.Time) error {
	sum := sha256.Sum256(authenticator)
	hash := [16]byte(sum[:16])
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := now.Sub(r.compacted); age > MaxClockSkew || r.isFull() && age > time.Second {
		r.compact(now)
	}
	logins := r.clients[client]
	if logins != nil {
		if _, seen := logins.sent[hash]; seen {
			return errReplay
		}
		if !sent.After(logins.forgotten) {
			return errReplayUnknown
		}
	}
	if r.isFull() {
		return errReplayUnknown
	}
	if logins == nil {
		logins = &clientLogins{sent: map[[16]byte]time.Time{}}
		r.clients[client] = logins
		r.size++
	}
	logins.sent[hash] = sent
	r.size++
	return nil
}

// isFull reports whether there is no space for the login of a new client.
func (r *replayCache) isFull() bool { return r.size+2 > r.limit }

// compact drops the logins that are too old. If the cache was full, it also frees half of it if possible.
func (r *replayCache) compact(now time.Time) {
	wasFull, oldest := r.isFull(), now.Add(-MaxClockSkew)
	r.size, r.compacted = 0, now
	for client, logins := range r.clients {
		maps.DeleteFunc(logins.sent, func(_ [16]byte, sent time.Time) bool { return sent.Before(oldest) })
		if len(logins.sent) == 0 && logins.forgotten.Before(oldest) {
			delete(r.clients, client)
		} else {
			r.size += 1 + len(logins.sent)
		}
	}
	if !wasFull {
		return
	}
	busiestFirst := func(a, b *clientLogins) int { return cmp.Compare(len(b.sent), len(a.sent)) }
	for _, logins := range slices.SortedFunc(maps.Values(r.clients), busiestFirst) {
		if r.size <= r.limit/2 {
			return
		}
		for _, sent := range logins.sent {
			if sent.After(logins.forgotten) {
				logins.forgotten = sent
			}
		}
		r.size -= len(logins.sent)
		logins.sent = map[[16]byte]time.Time{}
	}
}
