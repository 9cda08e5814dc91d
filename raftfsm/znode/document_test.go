package znode

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// document returns the tag of the document at p, and its contents.
func (r *rig) document(p string) (tag DocumentTag, contents string) {
	for n := range r.tree.All() {
		if strings.HasPrefix(n.Path().String()+"/", p+"/") && n.Owner() == 0 {
			tag.Add(n.Stat().Mzxid)
			contents += fmt.Sprintln(n.Path(), n.Data())
		}
	}
	return tag, contents
}

// After each random write, a CheckDocument op passes with the subtree's current DocumentTag (its ETag) and fails with
// every other tag seen so far. The same tag never identifies two different contents.
func TestCheckDocumentPassesOnlyForTheCurrentTagOfTheSubtree(t *testing.T) {
	r, rng := newRigWithNewestRules(t), rand.New(rand.NewPCG(1, 2))
	r.open("ann")
	seen := map[DocumentTag]string{}
	for i := range 400 {
		p := pick(rng, "/a", "/a/x", "/a/y", "/a/x/z", "/a!", "/b")
		write := put(p, fmt.Sprint(i))
		r.Apply(&Txn{Session: new(key("ann")), Ops: []Op{pick(rng, write, write, DeleteOp(path(p)), createEphemeral(p))}})
		current, contents := r.document("/a")
		if earlier, ok := seen[current]; ok && earlier != contents {
			t.Fatalf("the tag %s stands for both %q and %q", current, earlier, contents)
		}
		seen[current] = contents
		for tag := range seen {
			if code := r.try(CheckDocumentOp(path("/a"), tag)).Code; (code == OK) != (tag == current) {
				t.Fatalf("the check of %s returned %v for a document with the tag %s, want ok exactly if the tags are equal", tag, code, current)
			}
		}
	}
}

// A transaction can check a subtree of MaxDocumentZnodes/2 znodes twice, but a third check fails with TooLarge.
func TestCheckDocumentOpsInOneTransactionShareMaxDocumentZnodes(t *testing.T) {
	r := newRigWithNewestRules(t)
	ops := []Op{create("/a")}
	for i := range MaxDocumentZnodes/2 - 1 {
		ops = append(ops, create(fmt.Sprint("/a/", i)))
	}
	check := CheckDocumentOp(path("/a"), DocumentTag{int64(len(ops)), r.do(ops...).Zxid})
	if got := r.try(check, check, check); got.Code != TooLarge || got.Failed != 2 {
		t.Errorf("three checks returned %v at op %d, want too_large at op 2", got.Code, got.Failed)
	}
	r.do(check, check)
}
