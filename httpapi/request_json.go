package httpapi

import (
	"strconv"
	"strings"

	"holt/raftfsm/znode"
)

// MaxTxnOps limits the ops of a transaction over HTTP, where it may have an idempotency key.
const MaxTxnOps = znode.MaxKeyedTxnWork

const (
	// The values in one JSON document are limited to maxJSONValues, or to maxOpValues for each op if that is more. The
	// size of a document is not enough of a bound, because two bytes can decode to a whole op.
	maxJSONValues = 272 << 10
	maxOpValues   = 16
	// A document with more than freeOps ops reserves decodedOpBytes for each op and decodedValueBytes for each value,
	// which they take from decoding until the response has been sent.
	freeOps           = 1024
	decodedOpBytes    = 512
	decodedValueBytes = 32
)

// checkJSONCounts rejects a document with too many ops or values before it is decoded, and otherwise returns the memory
// to reserve for its ops. It allocates nothing, and leaves all other errors to the decoder.
func checkJSONCounts(text string) (decodedBytes int, err error) {
	if len(text) < 2*freeOps {
		return 0, nil
	}
	ops, values := countJSON(text)
	switch limit := max(maxJSONValues, ops*maxOpValues); {
	case ops > MaxTxnOps:
		return 0, tooManyOps(ops)
	case values > limit:
		return 0, tooLargeProblem("the JSON has more than "+strconv.Itoa(limit)+" values", limit, int64(values))
	case ops > freeOps:
		return ops*decodedOpBytes + values*decodedValueBytes, nil
	}
	return 0, nil
}

// countJSON returns the number of elements in the top-level fields ops and txn, and the number of values at any depth.
// An empty array or object counts as if it had one element.
func countJSON(text string) (ops, values int) {
	depth, inOps := 0, false
	name := "" // the last string at depth 1, which precedes an array as its name
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '"':
			start := i + 1
			i = stringEnd(text, start)
			if depth == 1 {
				name = text[start:i]
			}
		case '[', '{':
			if depth++; depth == 2 {
				inOps = c == '[' && (strings.EqualFold(name, "ops") || strings.EqualFold(name, "txn"))
			}
			fallthrough
		case ',':
			values++
			if depth == 2 && inOps {
				ops++
			}
		case ']', '}':
			depth--
		}
	}
	return ops, values
}

// stringEnd returns the index of the quote that ends the string whose content begins at start, or len(text).
func stringEnd(text string, start int) int {
	for i := start; ; i++ {
		n := strings.IndexByte(text[i:], '"')
		if n < 0 {
			return len(text)
		}
		i += n
		if backslashes := i - start - len(strings.TrimRight(text[start:i], `\`)); backslashes%2 == 0 {
			return i
		}
	}
}

func tooManyOps(n int) *problem {
	return tooLargeProblem("a transaction can have at most "+strconv.Itoa(MaxTxnOps)+" ops", MaxTxnOps, int64(n))
}
