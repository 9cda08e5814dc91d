package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/wire"
)

func TestBatchesFillTheLimitOfJSONValuesExactly(t *testing.T) {
	opWith := func(values int) wire.Op {
		return wire.Op{Op: "set_acl", Path: "/a", ACL: json.RawMessage("[0" + strings.Repeat(",0", values-1) + "]")}
	}
	body, err := json.Marshal(wire.Txn{Ops: []wire.Op{opWith(1), opWith(1)}})
	if err != nil {
		t.Fatal(err)
	}
	_, values := wire.CountJSON(string(body))
	room := wire.MaxJSONValues - values
	limits := wire.Limits{TxnOps: 10, TxnBytes: 1 << 20, TxnBodyBytes: 1 << 20}
	for excess := range 2 {
		if got := len(Batches([]wire.Op{opWith(1), opWith(1 + room + excess)}, limits, 10)); got != 1+excess {
			t.Errorf("with %d values above the limit, Batches() returned %d transactions, want %d", excess, got, 1+excess)
		}
	}
}

func TestBatchesRespectTheOtherLimits(t *testing.T) {
	ops := slices.Repeat([]wire.Op{{Op: "set", Path: "/a", Data: new(strings.Repeat("x", 100))}}, 5)
	for _, limits := range []wire.Limits{
		{TxnOps: 2, TxnBytes: 1000, TxnBodyBytes: 1000},
		{TxnOps: 10, TxnBytes: 200, TxnBodyBytes: 1000},
		{TxnOps: 10, TxnBytes: 1000, TxnBodyBytes: 300},
	} {
		if got := Batches(ops, limits, 10); len(got) != 3 || len(got[2]) != 1 {
			t.Errorf("Batches() with %d ops, %d bytes and a body of %d returned %d transactions, want 2, 2 and 1 ops",
				limits.TxnOps, limits.TxnBytes, limits.TxnBodyBytes, len(got))
		}
	}
}
