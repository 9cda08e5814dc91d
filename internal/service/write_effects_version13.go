package service

import (
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// At cluster version 13, a guarded put and a new item of a queue are judged before they are proposed, by a znode that an earlier
// op may affect. Within a transaction, that op is certain to succeed, so txnEffects predicts its result. Within a batch it may
// fail, so the batch is cut.

// txnEffects predicts which znodes exist, and with which ACLs, after the first ops of a transaction.
type txnEffects struct {
	tree *znode.Tree
	ops  []znode.Op
	// These hold the position of the last op with that effect on a path. The first op has the position 1.
	created, deleted, aclSet map[znode.Path]int
}

func newTxnEffects(tree *znode.Tree, ops []znode.Op) *txnEffects {
	return &txnEffects{tree: tree, ops: ops, created: map[znode.Path]int{}, deleted: map[znode.Path]int{}, aclSet: map[znode.Path]int{}}
}

// foundZnode describes the znode that an op will find at a path. It is the zero value if there is none.
type foundZnode struct {
	stored  *znode.Znode // the znode, if it is older than the transaction
	creator *znode.Op    // otherwise, the op that creates it, perhaps as a missing parent
	acl     acl.List
}

func (f foundZnode) exists() bool { return f.stored != nil || f.creator != nil }

// find returns the znode at path after the ops that have been recorded.
func (e *txnEffects) find(path znode.Path) (f foundZnode) {
	deleted := 0
	for p := path; len(e.deleted) > 0 && !p.IsRoot(); p = p.Parent() {
		deleted = max(deleted, e.deleted[p])
	}
	if created := e.created[path]; created > deleted {
		f = foundZnode{creator: &e.ops[created-1], acl: e.ops[created-1].ACL}
	} else if n := e.tree.Get(path); n != nil && deleted == 0 {
		f = foundZnode{stored: n, acl: n.ACL()}
	}
	if set := e.aclSet[path]; set > deleted {
		f.acl = e.ops[set-1].ACL
	}
	return f
}

// record adds the effects of op i, which must follow the one that was recorded last.
func (e *txnEffects) record(i int) {
	op := &e.ops[i]
	switch {
	case i == len(e.ops)-1: // No op follows.
	case op.Kind == znode.Delete:
		e.deleted[op.Path] = i + 1
	case op.Kind == znode.SetACL:
		e.aclSet[op.Path] = i + 1
	case op.Kind == znode.Create || op.Kind == znode.Put:
		if !op.Mode.Sequential() && !e.find(op.Path).exists() {
			e.created[op.Path] = i + 1
		}
		for p := op.Path; op.Parents && !p.IsRoot() && !e.find(p.Parent()).exists(); p = p.Parent() {
			e.created[p.Parent()] = i + 1
		}
	}
}

// affects reports whether op may create or delete the znode at path, or change its ACL.
func affects(op *znode.Op, path znode.Path) bool {
	switch op.Kind {
	case znode.Create, znode.Put, znode.Delete, znode.SetACL:
		return op.Path == path || op.Recursive && op.Path.Covers(path) || op.Parents && path.Covers(op.Path)
	}
	return false
}

// replacesACL reports whether op may remove or replace the ACL of an existing znode.
func replacesACL(op *znode.Op) bool { return op.Kind == znode.Delete || op.Kind == znode.SetACL }

func givesACL(op *znode.Op) bool { return !op.ACL.IsOpen() }

// changesACL reports whether op may leave a path with another ACL than before. A path without a znode counts as open.
func changesACL(op *znode.Op) bool { return replacesACL(op) || givesACL(op) }

// batchEffects summarizes the ops of a batch for mustFollow.
type batchEffects struct {
	changesACL, deletes bool
	followsDelete       bool // the previous batch, which may still be in flight, has a delete
}

func (e *batchEffects) record(ops []znode.Op) {
	for i := range ops {
		e.changesACL = e.changesACL || changesACL(&ops[i])
		e.deletes = e.deletes || ops[i].Kind == znode.Delete
	}
}

// mustFollow reports whether op can be judged only when the batch has been applied.
func (b *Batch[T]) mustFollow(op *znode.Op) bool {
	switch {
	case !isGuardedPut(op) && !needsQueueACL(op), !b.service.MayBeAtVersion13():
	case isGuardedPut(op):
		// Creating a znode that exists has no effect, so repeated puts of one znode can share a batch.
		state, err := b.service.reader.State()
		exists := err == nil && !b.effects.followsDelete && state.Tree.Get(op.Path) != nil
		return anyOp(b.ops, func(earlier *znode.Op) bool { return (!exists || replacesACL(earlier)) && affects(earlier, op.Path) })
	case b.effects.changesACL && needsQueueACL(op):
		queue := op.Path.Parent()
		return anyOp(b.ops, func(earlier *znode.Op) bool { return changesACL(earlier) && affects(earlier, queue) })
	}
	return false
}

func anyOpOfBatch(txns []znode.Txn, matches func(*znode.Op) bool) bool {
	for i := range txns {
		if anyOp(txns[i].Ops, matches) {
			return true
		}
	}
	return false
}
