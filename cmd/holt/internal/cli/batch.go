package cli

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// Batches splits ops into as few transactions as a member's limits allow, with at most maxOps in each. An op that exceeds a limit
// by itself gets its own transaction, which the member then rejects.
func Batches(ops []wire.Op, limits wire.Limits, maxOps int64) (all [][]wire.Op) {
	limits.TxnOps = min(limits.TxnOps, maxOps)
	empty := txnSize{body: int64(len(`{"ops":[]}`)), values: 1}
	start := 0
	size := empty
	for i, op := range ops {
		added := sizeOf(op)
		if i > start && !size.plus(added).fits(&limits) {
			all = append(all, ops[start:i])
			start = i
			size = empty
		}
		size = size.plus(added)
	}
	if start < len(ops) {
		all = append(all, ops[start:])
	}
	return all
}

// txnSize measures ops by each limit of a transaction.
type txnSize struct {
	ops, values       int64
	data, paths, body int64 // in bytes
}

func sizeOf(op wire.Op) txnSize {
	encoded, _ := json.Marshal(op) // An op that cannot be encoded fails when it is sent.
	_, values := wire.CountJSON(string(encoded))
	// In the list, each op is one more value, and has a comma.
	return txnSize{ops: 1, values: int64(values + 1), data: int64(dataBytes(op)), paths: int64(len(op.Path)), body: int64(len(encoded) + 1)}
}

func (s txnSize) plus(t txnSize) txnSize {
	return txnSize{s.ops + t.ops, s.values + t.values, s.data + t.data, s.paths + t.paths, s.body + t.body}
}

func (s txnSize) fits(limits *wire.Limits) bool {
	return s.ops <= limits.TxnOps && s.data <= limits.TxnBytes && s.body <= limits.TxnBodyBytes &&
		s.paths <= znode.MaxLargeTxnBytes && s.values <= max(wire.MaxJSONValues, s.ops*wire.MaxOpValues)
}

// dataBytes returns an upper bound of the bytes that op counts towards the data limit of a transaction.
func dataBytes(op wire.Op) int {
	switch {
	case op.Data == nil:
		return len(op.ACL)
	case op.Encoding == wire.Base64:
		return len(op.ACL) + base64.RawStdEncoding.DecodedLen(len(strings.TrimRight(*op.Data, "=")))
	}
	return len(op.ACL) + len(*op.Data)
}
