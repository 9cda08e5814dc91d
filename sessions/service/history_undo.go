package service

import (
	"fmt"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// undoPlanner plans the revert of one transaction. It walks the timelines instead of reading the past, so it needs only
// the history of the znodes that the transaction wrote.
//
// It compares values and not versions, so that several transactions can be undone from the newest to the oldest.
type undoPlanner struct {
	*revertPlanner
	found    bool         // whether the transaction wrote a znode in the scope
	restores [][]znode.Op // the ops of each znode that is not deleted, parents first
	// undone is the conflict of a znode that already has its earlier value. It is ignored if all of them do, so that an
	// undo can be repeated after an unknown outcome.
	undone error
}

func (p *undoPlanner) planUndo() error {
	state := p.now.state
	if err := p.now.Require(p.Path, acl.Read); err != nil {
		return err
	}
	if t, ok := state.Timeline(p.Path); ok && state.Versions.Enabled() && p.Transaction > state.Versions.Since().Zxid {
		if _, err := p.visit(t, state.Tree.Get(p.Path.Parent()), nil); err != nil {
			return err
		}
	}
	if !p.found {
		if _, err := p.now.past(p.Path, p.To, p.scope()); err != nil {
			return err
		}
		if !p.Recursive {
			return p.conflict(znode.NoNode, p.Path, fmt.Sprintf("itself was not written by transaction %d; revert it recursively to include its descendants", p.Transaction))
		}
		return p.conflict(znode.NoNode, p.Path, fmt.Sprintf("has no persistent znode that transaction %d wrote", p.Transaction))
	}
	for _, ops := range p.restores {
		if err := p.add(ops...); err != nil {
			return err
		}
	}
	if p.plan.Changes == 0 {
		p.plan.Transactions = nil // Without restored children, no counter needs to be raised.
		return nil
	}
	if p.undone != nil {
		return p.undone
	}
	return p.service.CheckTxnSize(new(znode.SizeOf(p.plan.Transactions[0])), true)
}

// visit plans the undo at and below t, and reports whether it deletes the znode of t. parent is the parent as the undo
// leaves it, or nil. denied is the error for an ancestor that the caller may not read. Such a subtree is not mentioned
// unless the transaction wrote to it.
func (p *undoPlanner) visit(t znode.Timeline, parent *znode.Znode, denied error) (deleted bool, err error) {
	path, tree := t.Path(), p.now.state.Tree
	before, after := t.Search(p.To), t.Search(znode.AtZxid(p.Transaction))
	for _, i := range []int{t.Len() - 1, before, after} {
		if i >= 0 && denied == nil {
			denied = p.require(path, t.Change(i).Znode, acl.Read)
		}
	}
	current := tree.Get(path)
	target := current
	written := before != after || t.Born() == p.Transaction
	lostChild := p.Recursive && t.LastForgottenChild() == p.Transaction
	p.found = p.found || written || lostChild
	switch {
	case denied != nil && (written || lostChild):
		return false, denied
	case lostChild && !p.Partial:
		return false, p.expired("a deleted child of ", path)
	case written:
		if target, err = p.undoWrite(t, before, after, parent); err != nil {
			return false, err
		}
	case denied == nil && after < 0 && t.Born() < p.Transaction:
		p.skip(path, UnknownVersion)
	}
	deletedChildren := 0
	if p.Recursive && denied == nil && t.Born() < p.Transaction && t.LastForgottenChild() >= p.Transaction {
		p.skip(path, UnknownChildren)
	}
	if p.Recursive && t.HadChildren() {
		if deletedChildren, err = p.visitChildren(path, target, denied); err != nil {
			return false, err
		}
	}
	if current == nil || target != nil {
		return false, nil
	}
	if int(current.NumChildren()) > deletedChildren {
		p.skip(path, HasChildren)
		return false, nil
	}
	return true, p.delete(current, tree.Get(path.Parent()))
}

func (p *undoPlanner) visitChildren(path znode.Path, parent *znode.Znode, denied error) (deleted int, _ error) {
	for child := range p.now.state.ChildTimelines(path) {
		gone, err := p.visit(child, parent, denied)
		if err != nil {
			return 0, err
		}
		if gone {
			deleted++
		}
	}
	return deleted, nil
}

// undoWrite handles a znode that the transaction wrote. before and after are the indexes of its versions in t, or -1. It
// returns the znode as the undo leaves it. If that is nil, deleting the current znode is left to the caller.
func (p *undoPlanner) undoWrite(t znode.Timeline, before, after int, parent *znode.Znode) (*znode.Znode, error) {
	path := t.Path()
	current := p.now.state.Tree.Get(path)
	switch {
	case before < 0 && t.Born() < p.Transaction, before >= 0 && t.Change(before).Erased:
		if !p.Partial {
			return nil, p.expired("the earlier value of ", path)
		}
		p.skip(path, UnknownVersion)
		return current, nil
	case before >= 0 && !p.now.mayReadVersion(p.now.state, path, p.To):
		return nil, p.now.deniedByFormerPolicy(path)
	case after < 0:
		return nil, p.changedSince(t, p.Transaction)
	}
	old, written := versionOf(t, before), versionOf(t, after)
	withACL := old != nil && written != nil && old.ACL() != written.ACL()
	erased := t.Change(after).Erased
	switch {
	case !erased && sameValue(old, written, withACL):
		return current, nil
	case current != nil && current.Owner() != 0:
		return nil, p.conflict(znode.NodeExists, path, "is now an ephemeral znode")
	case written == nil && sameBytes(current, old, true) && old.Data() == "":
		// An application recreates the parent of its locks or items on demand. Only the counter is left to restore.
	case sameValue(current, old, withACL):
		p.undone = p.changedSince(t, p.Transaction)
		return current, nil
	case erased || !sameValue(current, written, withACL):
		return nil, p.changedSince(t, p.Transaction)
	case old == nil:
		return nil, nil
	case current != nil && !withACL: // A later change of the ACL stays.
		p.restores = append(p.restores, []znode.Op{restoreDataOp(current, old)})
		return current, p.require(path, current, acl.Write)
	case parent == nil || parent.Owner() != 0:
		return nil, p.conflict(znode.NoNode, path.Parent(), "has been deleted; create or revert it first")
	}
	ops, err := p.opsToRestore(old, parent)
	p.restores = append(p.restores, ops)
	return old, err
}

// expired returns the error for a version that the undo needs. The subject is followed by path.
func (p *undoPlanner) expired(subject string, path znode.Path) error {
	detail := fmt.Sprintf("transaction %d cannot be undone, because the history no longer has %s%s", p.Transaction, subject, path)
	return (&Error{Code: HistoryExpired, Path: path.String(), Detail: detail + offerPartial + p.service.describeNewestBackup(p.To)}).at(p.now.Zxid)
}

// versionOf returns the znode after change i of t. It returns nil if i is -1 or the znode did not exist.
func versionOf(t znode.Timeline, i int) *znode.Znode {
	if i < 0 || t.Change(i).Deleted {
		return nil
	}
	return t.Change(i).Znode
}

// sameValue is like sameBytes, but also compares the types.
func sameValue(a, b *znode.Znode, withACL bool) bool {
	return sameBytes(a, b, withACL) && (a == nil || a.Type() == b.Type())
}

// sameBytes reports whether a and b are both nil, or have the same data and, if withACL is set, the same ACL.
func sameBytes(a, b *znode.Znode, withACL bool) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Data() == b.Data() && a.Null() == b.Null() && (!withACL || a.ACL() == b.ACL())
}
