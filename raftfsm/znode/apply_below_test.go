package znode

import (
	"strings"
	"testing"
)

// itemWithChild returns the ops that create a sequential znode with the given prefix, and its child.
func itemWithChild(prefix, child string) []Op {
	item := createSequential(prefix)
	return []Op{item, CreateBelowOp(item.Prefix(), child, "why")}
}

func TestCreateBelowFindsTheNumberOfItsParent(t *testing.T) {
	r := newRig(t)
	r.SetRules(NewestRules)
	r.do(create("/q"), create("/q/item-")) // Its name is that of the prefix, and it must get only its own child.
	ops := append(itemWithChild("/q/item-", "note"), create("/q/item-/own"))
	const want = "/q/item-0000000001/note"
	for _, result := range []*Result{r.once("key", ops...), r.once("key", ops...)} {
		if result.Code != OK || result.Ops[1].Where().String() != want {
			t.Fatalf("the result is %v with the path %s, want ok with %s", result.Code, result.Ops[1].Where(), want)
		}
	}
	for p, children := range map[string]int64{"/q": 2, "/q/item-": 1, "/q/item-0000000001": 1, want: 0} {
		if got := r.stat(p).NumChildren; got != children {
			t.Errorf("%s has %d children, want %d", p, got, children)
		}
	}
	r.wantConsistent()
}

func TestCreateBelowIsRejectedWithItsTransaction(t *testing.T) {
	r := newRig(t)
	r.SetRules(NewestRules)
	long := itemWithChild("/item-", strings.Repeat("n", MaxPathBytes-len("/item-/")))
	r.wantRejected(BadArguments, long[1].Path.String(), long...)

	r = newRig(t)
	r.SetRules(ItemChildRules - 1)
	r.wantRejected(BadArguments, "/item-/note", itemWithChild("/item-", "note")...)
}

func TestCreateBelowMustFollowTheCreationOfItsParent(t *testing.T) {
	ops := itemWithChild("/item-", "note")
	withParents := ops[1]
	withParents.Parents = true
	for name, invalid := range map[string][]Op{
		"alone":                    {ops[1]},
		"after another prefix":     {createSequential("/other-"), ops[1]},
		"after a plain create":     {create("/item-"), ops[1]},
		"after an op in between":   {ops[0], check("/"), ops[1]},
		"with the flag of parents": {ops[0], withParents},
	} {
		if err := (&Txn{Ops: invalid}).Validate(); err == nil {
			t.Errorf("%s: Validate() = nil, want an error", name)
		}
	}
	if err := (&Txn{Ops: ops}).Validate(); err != nil {
		t.Errorf("Validate() = %v, want nil", err)
	}
}
