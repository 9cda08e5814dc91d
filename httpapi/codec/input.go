package codec

import (
	"encoding/base64"
	"strconv"

	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// MaxTxnOps limits the ops of a transaction over HTTP, where it may have an idempotency key.
const MaxTxnOps = znode.MaxKeyedTxnWork

// minCountedBytes is the size from which CheckCounts counts a document. A shorter one is far below the limits.
const minCountedBytes = 2 << 10

// JSONLimit returns the limit in bytes on a JSON document that has the limit base under the default data limit, if a znode can have
// dataBytes. It grows by enough for the larger value, of which each byte can take six as an escape.
func JSONLimit(base, dataBytes int) int {
	return base + 6*max(dataBytes-znode.DefaultDataBytes, 0)
}

// CheckCounts rejects a JSON document with too many ops or values before it is decoded. Otherwise it returns their numbers, or zeros
// for a short document. It allocates nothing, and leaves all other errors to the decoder.
func CheckCounts(text string) (ops, values int, err error) {
	if len(text) < minCountedBytes {
		return 0, 0, nil
	}
	ops, values = wire.CountJSON(text)
	if ops > MaxTxnOps {
		return 0, 0, TooManyOps(ops)
	}
	if limit := max(wire.MaxJSONValues, ops*wire.MaxOpValues); values > limit {
		return 0, 0, TooLarge("the JSON has more than "+strconv.Itoa(limit)+" values", limit, int64(values))
	}
	return ops, values, nil
}

// TooManyOps returns the error for a transaction with n ops, which is more than MaxTxnOps.
func TooManyOps(n int) *Error {
	return TooLarge("a transaction can have at most "+strconv.Itoa(MaxTxnOps)+" ops", MaxTxnOps, int64(n))
}

// DecodeData decodes data from JSON, where binary data is in base64.
func DecodeData(data, encoding string) (string, error) {
	switch encoding {
	case "", wire.UTF8:
		return data, nil
	case wire.Base64:
		b, err := base64.StdEncoding.Strict().DecodeString(data)
		if err != nil {
			return "", BadArguments("the data is not base64: " + err.Error())
		}
		return string(b), nil
	default:
		return "", BadArguments("encoding must be " + wire.UTF8 + " or " + wire.Base64 + ", not " + Quote(encoding))
	}
}

// ParseType parses the field type of an op or a stat.
func ParseType(name string) (znode.Type, error) {
	t, ok := znode.ParseType(name)
	if !ok {
		return t, BadArguments("type must be string, number, boolean, null, list, mapping or inferred, not " + Quote(name))
	}
	return t, nil
}

// ParseACLEntries parses each entry of an ACL. It does not check the list as a whole.
func ParseACLEntries(entries []wire.ACLEntry) ([]acl.Entry, error) {
	all := make([]acl.Entry, len(entries))
	for i, e := range entries {
		entry, err := acl.EntryText(e).Parse()
		if err != nil {
			return nil, InvalidACL(err)
		}
		all[i] = entry
	}
	return all, nil
}
