package service

import (
	"strings"
	"testing"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// applyEncoded encodes, decodes and applies a transaction, as a member does.
func applyEncoded(t *testing.T, m *znode.Machine, txn *znode.Txn) *znode.Result {
	t.Helper()
	var c command.Command
	if err := c.Decode((&command.Command{Seq: 1, Txns: []znode.Txn{*txn}}).Append(nil)); err != nil {
		t.Fatal(err)
	}
	return m.Apply(&c.Txns[0])
}

// Result.SessionOver is true only if the session that sent the transaction has ended. A failed check of another session
// must not set SessionOver. A replay with an idempotency key gives the same result.
func TestSessionOverRefersOnlyToTheTransactionsOwnSession(t *testing.T) {
	m := znode.NewMachine()
	m.Advance(1000, 1)
	alive, ended := znode.SessionKey{1}, znode.SessionKey{2}
	m.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(alive, 10_000)}})
	for name, tt := range map[string]struct {
		key  znode.SessionKey
		op   znode.Op
		want bool
	}{
		"an ended session checks itself":      {ended, znode.CheckSessionOp(0), true},
		"an ended session checks a live one":  {ended, znode.CheckSessionOp(1), true},
		"an ended session checks a znode":     {ended, znode.CheckOp(znode.Root), true},
		"a live session checks a missing one": {alive, znode.CheckSessionOp(99), false},
	} {
		txn := &znode.Txn{Ops: []znode.Op{tt.op}}
		txn.Session = &tt.key
		if got := applyEncoded(t, m, txn).SessionOver; got != tt.want {
			t.Errorf("%s: SessionOver = %t, want %t", name, got, tt.want)
		}
		txn.Once = znode.NewOnce(name, txn)
		for _, replayed := range []bool{false, true} {
			if r := applyEncoded(t, m, txn); r.SessionOver != tt.want || r.Replayed != replayed {
				t.Errorf("%s, with an idempotency key: SessionOver = %t and Replayed = %t, want %t and %t", name, r.SessionOver, r.Replayed, tt.want, replayed)
			}
		}
	}
}

// Every member applies a batch in one step, so a batch holds fewer pipeline lines if their ops are expensive.
func TestABatchIsLimitedByItsEstimatedWork(t *testing.T) {
	deep := znode.CreateOp(znode.MustPath(strings.Repeat("/d", znode.MaxPathDepth)), "", znode.Persistent)
	deep.Parents = true
	for name, tt := range map[string]struct {
		op       znode.Op
		ops, fit int
	}{
		"recursive deletes":     {znode.DeleteTreeOp(znode.MustPath("/a")), 1, 3},
		"many deletes per line": {znode.DeleteTreeOp(znode.MustPath("/a")), 50, 3},
		"document checks":       {znode.CheckDocumentOp(znode.Root, znode.DocumentTag{}), 1, 3},
		"many sets per line":    {znode.SetOp(znode.Root, ""), command.MaxBatchOps / 4, 4},
		"lists":                 {znode.ChildrenOp(znode.Root), 1, 79},
		"parents":               {deep, 10, 31},
		"sets":                  {znode.SetOp(znode.Root, ""), 1, command.MaxBatchTxns},
	} {
		var b Batch[int]
		fit := 0
		for ; ; fit++ {
			var txn znode.Txn
			for range tt.ops {
				txn.Ops = append(txn.Ops, tt.op)
			}
			if !b.add(fit, 100, &txn) {
				break
			}
		}
		if fit != tt.fit {
			t.Errorf("%s: the batch accepted %d lines, want %d", name, fit, tt.fit)
		}
	}
}

// A batch fits into one log entry, and holds a bounded number of requests and bytes even if they are all invalid.
func TestABatchIsLimitedByItsSize(t *testing.T) {
	for name, tt := range map[string]struct {
		ops       []znode.Op
		size, fit int
	}{
		"data":          {[]znode.Op{znode.SetOp(znode.Root, strings.Repeat("x", command.MaxBatchBytes/8))}, 1, 8},
		"long lines":    {nil, maxBatchBytes / 4, 4},
		"invalid lines": {nil, 1, maxBatchRequests},
	} {
		var b Batch[int]
		for range tt.fit + 1 {
			b.add(0, tt.size, &znode.Txn{Ops: tt.ops})
		}
		if b.Len() != tt.fit {
			t.Errorf("%s: the batch accepted %d lines, want %d", name, b.Len(), tt.fit)
		}
	}
}

func TestNoPutOrItemCutsABatch(t *testing.T) {
	machine := znode.NewMachine()
	machine.SetRules(znode.NewestRules)
	p := NewPipeline[int](&Service{reader: &machineStateReader{machine: machine}}, &Caller{}, func() {})
	queue := znode.MustPath("/q")
	put := znode.Op{Kind: znode.Put, Path: queue, Mode: znode.PersistentWithTTL, TTL: 60_000}
	item := znode.CreateSequentialOp(znode.Prefix(queue.Child(itemPrefix)), "", znode.PersistentSequential)
	item.DefaultACL = true
	for i, op := range []znode.Op{put, znode.DeleteOp(queue), put, item} {
		if !p.filling.add(0, 1, &znode.Txn{Ops: []znode.Op{op}}) {
			t.Errorf("line %d, a %v, does not join the batch", i+1, op.Kind)
		}
	}
}
