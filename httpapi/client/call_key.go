package client

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"sync"
	"time"

	"holt/httpapi/wire"
)

const (
	// keyHeader identifies a write, so that it is applied once however often it is sent.
	keyHeader = "Idempotency-Key"
	// replayedHeader marks the stored response to an earlier request with the same key.
	replayedHeader = "Idempotent-Replayed"

	// MaxKey is the maximum length of an idempotency key, in bytes.
	MaxKey = 128
	// maxRetryAge is how long a keyed write may be retried. It is half of the time for which servers store its outcome.
	maxRetryAge = 5 * time.Minute
	// maxUnsettledKeys is the number of recent unknown outcomes that a Client is certain to remember. It may hold twice
	// as many.
	maxUnsettledKeys = 10_000
)

// Keyed returns a Client whose writes use the given idempotency key (1 to MaxKey visible ASCII characters) instead of a
// random one. An empty key selects random keys again. It shares its connections and its latest zxid with c.
//
// Use a key for one write only. That write is applied at most once, even if another program repeats it with the same
// credentials. Servers store the outcome for 10 minutes, or less if there are too many, and return it with Replayed
// set. If the write's session has expired in the meantime, the error is SessionExpired, and Problem.Done reports that
// the write had been applied. A different write with the same key fails with IdempotencyMismatch.
//
// The key may have been used before, so a write that no member can serve fails with OutcomeUnknown. If c has reported the
// outcome for a key as unknown, so does every other failure of a repeat, unless a member settles the outcome.
func (c *Client) Keyed(key string) *Client {
	d := *c
	d.key, d.keyless = key, false
	return &d
}

// Keyless returns a Client whose writes have no idempotency key. Such writes are cheaper for the servers, but are
// retried only if they were certainly not applied. A write whose response is lost fails with OutcomeUnknown.
func (c *Client) Keyless() *Client {
	d := *c
	d.key, d.keyless = "", true
	return &d
}

// assignKey sets the idempotency key of a write that needs one.
func (c *Client) assignKey(q *call) error {
	switch {
	case !q.write, q.idempotent, c.keyless:
		return nil
	case c.key == "":
		q.key = rand.Text() // 130 bits
		return nil
	case !validKey(c.key):
		return argumentError(q, fmt.Sprintf("an idempotency key must consist of 1 to %d visible ASCII characters", MaxKey))
	}
	q.key = c.key
	return nil
}

// validKey reports whether key can be sent in a header without escaping.
func validKey(key string) bool {
	for i := range len(key) {
		if key[i] <= ' ' || key[i] > '~' {
			return false
		}
	}
	return key != "" && len(key) <= MaxKey
}

// publicKey returns the idempotency key for use in an error, or "" if the key is secret.
func (q *call) publicKey() string {
	if q.secretKey {
		return ""
	}
	return q.key
}

// forSuppliedKey returns the final error of a write whose key the caller chose. Another process may have applied that
// write, so an unavailable cluster leaves its outcome unknown.
func (e *Error) forSuppliedKey() *Error {
	status := e.Problem.Status
	unavailable := e.Code() == Unreachable || status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
	if !unavailable || e.Code() == OutcomeUnknown {
		return e
	}
	unknown := *e
	unknown.Problem.Code = wire.OutcomeUnknown
	unknown.Problem.Title = "Outcome unknown"
	unknown.Problem.Retryable = false
	unknown.Problem.Detail = fmt.Sprintf("an earlier request with this key may have been applied, and this one failed: %s: %s", e.Code(), e.Problem.Detail)
	return &unknown
}

// unsettledKeys remembers the writes whose outcome was reported as unknown. When the caller repeats one with its key, a
// failure to reach the cluster must not be reported as if nothing had been applied.
type unsettledKeys struct {
	mu            sync.Mutex
	recent, older map[string]Error
}

// lookup returns a copy of the error with which an earlier call with q's key ended, or nil if none is unsettled.
func (u *unsettledKeys) lookup(q *call) *Error {
	if !q.reliesOnKey() {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, keys := range [...]map[string]Error{u.recent, u.older} {
		if err, ok := keys[q.key]; ok {
			earlier := err
			return &earlier
		}
	}
	return nil
}

// update records how a call ended. err is nil if it succeeded.
func (u *unsettledKeys) update(q *call, err *Error) {
	if !q.reliesOnKey() || q.secretKey || q.poll != nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil || err.Code() != OutcomeUnknown {
		delete(u.recent, q.key)
		delete(u.older, q.key)
		return
	}
	if u.recent == nil || len(u.recent) >= maxUnsettledKeys {
		u.recent, u.older = map[string]Error{}, u.recent
	}
	u.recent[q.key] = *err
}
