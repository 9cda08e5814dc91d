package command

import (
	"bytes"
	"encoding/hex"
	"math"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"holt/raftfsm/znode"
)

// sampleBatch returns transactions with and without a session and an idempotency key. They use every kind of op that
// was introduced with batches.
func sampleBatch() *Command {
	a, ann := znode.MustPath("/a"), key(1)
	once := &znode.Once{Key: [16]byte{1, 2, 3}, Print: [16]byte{4, 5, 6}}
	open := znode.OpenSessionOp(key(2), 10_000)
	open.Path, open.Session.Seal = znode.Root, znode.Seal{7, 8, 9}
	check := znode.CheckSessionOp(300)
	check.Path = znode.Root
	made := znode.CreateOp(a, "hi", znode.PersistentWithTTL)
	made.TTL, made.Parents = 1000, true
	put := znode.PutOp(a, "x")
	put.Mode, put.Parents = znode.Container, true
	return &Command{Origin: 0x0123456789abcdef, Seq: 300, Txns: []znode.Txn{
		{Ops: []znode.Op{made, put}},
		{Ops: []znode.Op{znode.DeleteTreeOp(a, znode.Tag{Version: 1, Czxid: 2}), check}, Session: &ann},
		{Ops: []znode.Op{open}, Once: once},
		{Ops: []znode.Op{znode.GetOp(a), znode.ChildrenOp(a), znode.ExistsOp(a)}, Session: &ann, Once: once},
		{Ops: []znode.Op{znode.LoadOp(a, "é", znode.PersistentWithTTL, 9, true), znode.RaiseOp(a, 1<<40)}},
		{Ops: []znode.Op{znode.ReapOp(a, znode.Tag{Version: 3, Czxid: 4})}},
	}}
}

// A command with several transactions encodes to and decodes from its golden file.
func TestBatchFormatIsFixed(t *testing.T) {
	want := golden(t, "testdata/batch-v1.hex")
	if got := sampleBatch().Append(nil); !bytes.Equal(got, want) {
		t.Errorf("the batch is encoded as\n%s\nwant the golden file\n%s", hex.Dump(got), hex.Dump(want))
	}
	if got := decoded(t, want); !reflect.DeepEqual(got, sampleBatch()) {
		t.Errorf("the golden file reads as %+v, want %+v", got, sampleBatch())
	}
}

// Decode returns ErrMalformed for a batch that is truncated, has an extra byte or has no transaction. Validate and
// Decode accept a batch at the limits on transactions, ops and data, and reject one above them.
func TestTruncatedOrOversizedBatchIsRejected(t *testing.T) {
	b := sampleBatch().Append(nil)
	if n := sampleBatch().Size(); len(b) > n {
		t.Errorf("Size() = %d, want at least the encoded length %d", n, len(b))
	}
	for n := range b {
		checkMalformed(t, b[:n], "a batch cut to %d bytes", n)
	}
	checkMalformed(t, append(bytes.Clone(b), 0), "a batch and one extra byte")
	a := znode.MustPath("/a")
	of := func(txns, ops, data int) *Command {
		c := &Command{}
		for range txns {
			var t znode.Txn
			for range ops {
				t.Ops = append(t.Ops, znode.PutOp(a, strings.Repeat("x", data)))
			}
			c.Txns = append(c.Txns, t)
		}
		return c
	}
	for _, tt := range []struct {
		name string
		c    *Command
		ok   bool
	}{
		{"as many transactions as the limit allows", of(MaxBatchTxns, 1, 1), true},
		{"too many transactions", of(MaxBatchTxns+1, 1, 1), false},
		{"as many ops as the limit allows", of(2, MaxBatchOps/2, 1), true},
		{"too many ops", of(2, MaxBatchOps/2+1, 1), false},
		{"as much data as the limit allows", of(4, 1, znode.BatchBytes/4), true},
		{"too much data", of(5, 1, znode.BatchBytes/4), false},
	} {
		if err := tt.c.Validate(); (err == nil) != tt.ok {
			t.Errorf("%s: Validate() = %v, want success: %t", tt.name, err, tt.ok)
		}
		b := tt.c.Append(nil)
		if tt.ok {
			decoded(t, b)
		} else {
			checkMalformed(t, b, "%s", tt.name)
		}
	}
	checkMalformed(t, (&Command{Seq: math.MaxUint64, Txns: nil}).appendEmpty(), "no transaction")
}

// appendEmpty returns the encoding of a batch without transactions.
func (c *Command) appendEmpty() []byte {
	b := sampleBatch().Append(nil)[:9]
	return append(b, 1, 0)
}

// Random batches are decoded one after another into the same Command. Each result equals the original, with nothing
// left from the previous batch, and each encoding fits in Size.
func TestDecodeOverwritesAReusedCommand(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		used := new(Command)
		for range 4 {
			c := drawBatch(t)
			if err := c.Validate(); err != nil {
				t.Fatalf("the generated batch is invalid: %v", err)
			}
			if n := len(c.Append(nil)); n > c.Size() {
				t.Fatalf("Size() = %d, want at least the encoded length %d", c.Size(), n)
			}
			if err := used.Decode(c.Append(nil)); err != nil || !sameCommand(used, c) {
				t.Fatalf("round trip of %+v = %+v, %v, want the same value", c, used, err)
			}
		}
	})
}
