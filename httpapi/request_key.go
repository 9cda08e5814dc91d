package httpapi

import (
	"net/textproto"
	"strconv"
)

// MaxIdempotencyKeyBytes bounds an Idempotency-Key, without its quotes.
const MaxIdempotencyKeyBytes = 128

// replayed is the value of the header Idempotent-Replayed.
var replayed = []string{"true"}

// readKey parses the Idempotency-Key header. An endpoint that does not support it rejects it, because a client would
// otherwise rely on a guarantee that it does not have.
func (req *request) readKey() error {
	values, ok := req.r.Header["Idempotency-Key"]
	switch {
	case !ok:
		return nil
	case req.endpoint.duplex:
		return badArguments("a pipeline does not accept Idempotency-Key; set idempotency_key on each line instead")
	case !req.endpoint.keyed:
		return badArguments("Idempotency-Key is not supported for " + req.r.Method + " on this route")
	case len(values) > 1:
		return badArguments("header Idempotency-Key is given more than once")
	}
	var err error
	req.key, err = parseKey(values[0])
	return err
}

// parseKey validates an idempotency key and removes its optional quotes.
func parseKey(value string) (string, error) {
	key := textproto.TrimString(value)
	if n := len(key); n >= 2 && key[0] == '"' && key[n-1] == '"' {
		key = key[1 : n-1]
	}
	if n := len(key); n == 0 || n > MaxIdempotencyKeyBytes {
		return "", badArguments("an idempotency key must have 1 to " + strconv.Itoa(MaxIdempotencyKeyBytes) + " characters, not " + strconv.Itoa(n))
	}
	for i := range len(key) {
		if c := key[i]; c <= ' ' || c >= 0x7f || c == '"' {
			return "", badArguments("an idempotency key must consist of visible ASCII characters, optionally in double quotes")
		}
	}
	return key, nil
}
