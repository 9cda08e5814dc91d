package client

import (
	"crypto/rand"
	"fmt"
	"time"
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
)

// Keyed returns a Client whose writes use the given idempotency key (1 to MaxKey visible ASCII characters) instead of a
// random one. It shares its connections and its latest zxid with c.
//
// Use a key for one write only. That write is applied at most once, even if another program repeats it with the same
// credentials. Servers store the outcome for 10 minutes, or less if there are too many, and return it with Replayed
// set. If the write's session has expired in the meantime, the error is SessionExpired, and Problem.Done reports that
// the write had been applied. A different write with the same key fails with IdempotencyMismatch.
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
