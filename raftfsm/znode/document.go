package znode

import (
	"slices"
	"strconv"

	"holt/raftfsm/acl"
)

// DocumentTag identifies the contents of a document: the paths and data of a subtree without its ephemerals. The zero
// value stands for a document that does not exist.
//
// Equal tags mean equal documents. A znode that was written between two states and still exists raises Mzxid, and
// without such a znode, every deletion lowers Znodes. Tags have no order, and one recurs if a key is added and removed.
type DocumentTag struct {
	Znodes int64 // the number of znodes
	Mzxid  Zxid  // their greatest mzxid
}

// Add counts one more znode.
func (t *DocumentTag) Add(mzxid Zxid) {
	t.Znodes++
	t.Mzxid = max(t.Mzxid, mzxid)
}

// String returns the ETag, with its quotes.
func (t DocumentTag) String() string {
	return `"d` + strconv.FormatInt(t.Znodes, 10) + "." + strconv.FormatUint(uint64(t.Mzxid), 10) + `"`
}

// Tag returns the form in which an op carries t.
func (t DocumentTag) Tag() Tag { return Tag{Version: t.Znodes, Czxid: t.Mzxid} }

// DocumentTag is the inverse of DocumentTag.Tag.
func (t Tag) DocumentTag() DocumentTag { return DocumentTag{Znodes: t.Version, Mzxid: t.Czxid} }

// CheckDocumentOp returns an op that requires the document at p to have the given tag. It requires DocumentRules.
func CheckDocumentOp(p Path, t DocumentTag) Op {
	return Op{Kind: CheckDocument, Path: p, If: []Tag{t.Tag()}}
}

// checkDocument applies a CheckDocument op. It judges the znodes in preorder, so that a denial never names a znode whose
// parent the caller may not list.
func (m *Machine) checkDocument(op *Op) OpResult {
	if m.rules < DocumentRules {
		return refused(BadArguments, op.Path, nil) // The proposer should have checked the rules.
	}
	var tag DocumentTag
	for n := range m.tree.ScanSubtree(op.Path) {
		m.checked++
		if m.checked > MaxDocumentZnodes {
			return refused(TooLarge, op.Path, nil)
		}
		if n.Owner() != 0 {
			continue
		}
		if m.policies != nil || !n.acl.IsOpen() {
			if r, denied := m.deny(n, acl.Read); denied {
				return r
			}
		}
		tag.Add(n.mzxid)
	}
	if !slices.Contains(op.If, tag.Tag()) {
		return refused(BadVersion, op.Path, nil)
	}
	return OpResult{}
}
