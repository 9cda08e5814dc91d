package command

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"testing"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// rawBatch encodes a batch that declares count transactions.
func rawBatch(count uint64, txns ...[]byte) []byte {
	b := append([]byte{kindBatch}, make([]byte, 9)...)
	return append(binary.AppendUvarint(b, count), slices.Concat(txns...)...)
}

// rawTxn encodes one transaction of a batch: its flags, header and ops.
func rawTxn(flags byte, head []byte, ops ...op) []byte {
	return slices.Concat([]byte{flags}, head, rawCommand(1, uint64(len(ops)), ops...)[10:])
}

// Decode accepts batches up to the limits on transactions, ops and data. It rejects larger or malformed batches, and
// ops with invalid combinations of flags and fields.
func TestDecodeValidatesBatches(t *testing.T) {
	create := op{kind: 1, path: "/a"}
	check := op{kind: 5, path: "/"}
	ann, once := make([]byte, 32), make([]byte, 32)
	one := func(o op) []byte { return rawBatch(1, rawTxn(0, nil, o)) }
	idempotent := func(o op) []byte { return rawBatch(1, rawTxn(txnOnce, once, o)) }
	watch := op{kind: 8, flags: opSession, path: "/a", rest: sessionFields(0, 0, 0, 0, 1)}
	open := op{kind: 6, flags: opSession, path: "/", rest: sessionFields(0, 100, 0, 0, 0)}
	sealed := op{kind: 6, flags: opSession | opSeal, path: "/", rest: append(sessionFields(0, 100, 0, 0, 0), slices.Repeat([]byte{7}, 32)...)}
	many := func(n, ops int) (txns [][]byte) {
		for range n {
			txns = append(txns, rawTxn(0, nil, slices.Repeat([]op{check}, ops)...))
		}
		return txns
	}
	mib := op{kind: 1, path: "/a", data: strings.Repeat("x", znode.DefaultDataBytes)}
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"one transaction", true, one(create)},
		{"two", true, rawBatch(2, rawTxn(0, nil, create, check), rawTxn(0, nil, create))},
		{"none", false, rawBatch(0)},
		{"fewer than declared", false, rawBatch(2, rawTxn(0, nil, create))},
		{"more than declared", false, rawBatch(1, rawTxn(0, nil, create), rawTxn(0, nil, create))},
		{"a transaction count of MaxUint64", false, rawBatch(math.MaxUint64, rawTxn(0, nil, create))},
		{"as many as the limit allows", true, rawBatch(MaxBatchTxns, many(MaxBatchTxns, 1)...)},
		{"too many transactions", false, rawBatch(MaxBatchTxns+1, many(MaxBatchTxns+1, 1)...)},
		{"as many ops as the limit allows", true, rawBatch(2, many(2, MaxBatchOps/2)...)},
		{"too many ops", false, rawBatch(2, many(2, MaxBatchOps/2+1)...)},
		{"as much data as the limit allows", true, rawBatch(2, rawTxn(0, nil, mib, mib), rawTxn(0, nil, mib, mib))},
		{"too much data", false, rawBatch(3, rawTxn(0, nil, mib, mib), rawTxn(0, nil, mib, mib), rawTxn(0, nil, op{kind: 1, path: "/a", data: "x"}))},
		{"a transaction without ops", false, rawBatch(2, rawTxn(0, nil, create), rawTxn(0, nil))},
		{"a malformed transaction after a valid one", false, rawBatch(2, rawTxn(0, nil, create), rawTxn(0, nil, op{kind: 1, path: "a"}))},

		{"a session", true, rawBatch(1, rawTxn(txnSession, ann, create))},
		{"a session and a key", true, rawBatch(1, rawTxn(txnSession|txnOnce, slices.Concat(ann, once), create))},
		{"a former key", true, rawBatch(1, rawTxn(txnOnce|txnFormerKey, slices.Concat(once, slices.Repeat([]byte{1}, 16)), create))},
		{"a former key of zeros", false, rawBatch(1, rawTxn(txnOnce|txnFormerKey, slices.Concat(once, make([]byte, 16)), create))},
		{"only a former key", false, rawBatch(1, rawTxn(txnFormerKey, slices.Repeat([]byte{1}, 16), create))},
		{"a session without its key", false, rawBatch(1, rawTxn(txnSession, nil, create))},
		{"an unknown flag in a transaction header", false, rawBatch(1, rawTxn(0x80, nil, create))},
		{"no transaction header", false, rawBatch(1, rawCommand(1, 1, create)[10:])},
		{"a create with an idempotency key", true, idempotent(create)},
		{"a watch with an idempotency key", false, rawBatch(1, rawTxn(txnSession|txnOnce, slices.Concat(ann, once), watch))},
		{"a watch", true, rawBatch(1, rawTxn(txnSession, ann, watch))},
		{"a reap with an idempotency key", false, idempotent(op{kind: 16, flags: opIf, path: "/a", rest: []byte{1, 2, 3}})},
		{"a reap", true, one(op{kind: 16, flags: opIf, path: "/a", rest: []byte{1, 2, 3}})},
		{"a sealed id with an idempotency key", true, idempotent(sealed)},
		{"a sealed id without an idempotency key", false, one(sealed)},
		{"an open session without an idempotency key", true, one(open)},
		{"a seal cut short", false, idempotent(op{kind: 6, flags: opSession | opSeal, path: "/", rest: sealed.rest[:len(sealed.rest)-1]})},

		{"parents", true, one(op{kind: 2, flags: opParents, path: "/a/b"})},
		{"parents of a delete", false, one(op{kind: 4, flags: opParents, path: "/a/b"})},
		{"a recursive delete", true, one(op{kind: 4, flags: opRecursive, path: "/a"})},
		{"a recursive create", false, one(op{kind: 1, flags: opRecursive, path: "/a"})},
		{"a load that replaces", true, one(op{kind: 14, flags: opReplace, path: "/a"})},
		{"a put that replaces", false, one(op{kind: 2, flags: opReplace, path: "/a"})},
		{"a load with a ttl", true, one(op{kind: 14, mode: 5, flags: opNumber, path: "/a", rest: []byte{9}})},
		{"a load with a ttl of 0", false, one(op{kind: 14, mode: 5, flags: opNumber, path: "/a", rest: []byte{0}})},
		{"a load with a ttl below 0", false, one(op{kind: 14, mode: 5, flags: opNumber, path: "/a", rest: uvarint(math.MaxUint64)})},
		{"the longest ttl", true, one(op{kind: 1, mode: 5, flags: opNumber, path: "/a", rest: uvarint(znode.MaxTTL)})},
		{"a longer ttl", false, one(op{kind: 1, mode: 5, flags: opNumber, path: "/a", rest: uvarint(znode.MaxTTL + 1)})},
		{"a load of an ephemeral", false, rawBatch(1, rawTxn(txnSession, ann, op{kind: 14, mode: 1, path: "/a"}))},
		{"a raise", true, one(op{kind: 15, flags: opNumber, path: "/a", rest: uvarint(znode.MaxCreated)})},
		{"a raise too far", false, one(op{kind: 15, flags: opNumber, path: "/a", rest: uvarint(znode.MaxCreated + 1)})},
		{"a check of a session", true, one(op{kind: 10, flags: opSession, path: "/", rest: keylessSessionFields(7, 0, 0, 0, 0)})},
		{"a check of its own session", true, rawBatch(1, rawTxn(txnSession, ann, op{kind: 10, flags: opSession, path: "/", rest: keylessSessionFields(0, 0, 0, 0, 0)}))},
		{"a check of its own session without one", false, one(op{kind: 10, flags: opSession, path: "/", rest: keylessSessionFields(0, 0, 0, 0, 0)})},
		{"a check of a session without session fields", false, one(op{kind: 10, path: "/"})},
		{"a get", true, one(op{kind: 11, path: "/"})},
		{"a get with data", false, one(op{kind: 11, path: "/", data: "x"})},
		{"children at a version", false, one(op{kind: 12, flags: opIf, path: "/", rest: []byte{1, 2, 3}})},
		{"exists where absent", false, one(op{kind: 13, flags: opAbsent, path: "/"})},
	} {
		if err := new(Command).Decode(tt.bytes); (err == nil) != tt.ok {
			t.Errorf("%s: Decode() = %v, want valid = %t (an invalid input must give ErrMalformed)", tt.name, err, tt.ok)
		} else if err != nil {
			checkMalformed(t, tt.bytes, "%s", tt.name)
		}
	}
}

func uvarint(n uint64) []byte { return binary.AppendUvarint(nil, n) }

// A batch that reaches the limits on transactions, ops and data fits in MaxCommandBytes and survives a round trip.
func TestLargestBatchFits(t *testing.T) {
	p := znode.MustPath("/" + strings.Repeat("x", znode.LegacyPathBytes-1))
	tags := slices.Repeat([]znode.Tag{{Version: -1, Czxid: math.MaxUint64}}, znode.MaxTags)
	ann := key(1)
	c := &Command{Origin: math.MaxUint64, Seq: math.MaxUint64}
	for i := range MaxBatchTxns {
		id := acl.ID{Scheme: acl.X509, Name: strings.Repeat(string(rune('a'+i%2)), acl.MaxIDBytes)}
		txn := znode.Txn{Session: &ann, Who: who(id, id, id, id)}
		for range MaxBatchOps / MaxBatchTxns {
			txn.Ops = append(txn.Ops, znode.SetOp(p, strings.Repeat("x", znode.BatchBytes/MaxBatchOps), tags...))
		}
		txn.Once = znode.NewOnce("k", &txn)
		c.Txns = append(c.Txns, txn)
	}
	b := c.Append(nil)
	if len(b) > MaxCommandBytes || len(b) > c.Size() {
		t.Errorf("encoded %d bytes, want at most the limit %d and Size() = %d", len(b), MaxCommandBytes, c.Size())
	}
	if got := decoded(t, b); !sameCommand(got, c) {
		t.Error("the decoded command differs from the original")
	}
	if len(c.Txns) != MaxBatchTxns || len(b) < 2*MaxBatchBytes {
		t.Errorf("the batch has only %d transactions and %d bytes, want it to reach the limits", len(c.Txns), len(b))
	}
}
