package httpapi

import (
	"net/textproto"
	"strconv"
)

// MaxIdempotencyKeyBytes bounds an Idempotency-Key, without its quotes.
const MaxIdempotencyKeyBytes = 128

// replayed is the value of Idempotent-Replayed.
var replayed = []string{"true"}

// readKey takes the request's Idempotency-Key. Where nothing is written, or it does no harm to do it again, there is none:
// a key that is ignored would be a promise that is broken.
func (req *request) readKey() error {
	values, ok := req.r.Header["Idempotency-Key"]
	switch {
	case !ok:
		return nil
	case req.at.duplex:
		return badArguments("a pipeline has no Idempotency-Key: each of its lines may have an idempotency_key")
	case !req.at.keyed:
		return badArguments("Idempotency-Key has no meaning for " + req.r.Method + " here")
	case len(values) > 1:
		return badArguments("header Idempotency-Key is there twice")
	}
	var err error
	req.key, err = parseKey(values[0])
	return err
}

// parseKey is an Idempotency-Key without its quotes, which may be left out: "a" and a are the same key.
func parseKey(value string) (string, error) {
	key := textproto.TrimString(value)
	if n := len(key); n >= 2 && key[0] == '"' && key[n-1] == '"' {
		key = key[1 : n-1]
	}
	if n := len(key); n == 0 || n > MaxIdempotencyKeyBytes {
		return "", badArguments("an idempotency key has 1 to " + strconv.Itoa(MaxIdempotencyKeyBytes) + " characters, not " + strconv.Itoa(n))
	}
	for i := range len(key) {
		if c := key[i]; c <= ' ' || c >= 0x7f || c == '"' {
			return "", badArguments("an idempotency key is of visible ASCII characters, with quotes around it or without")
		}
	}
	return key, nil
}
