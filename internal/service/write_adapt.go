package service

import (
	"context"
	"slices"
	"time"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Some requests become a transaction with auxiliary ops that the client did not ask for, such as a check of the parent. Apply
// judges those like any other op, so they could deny a request that the caller may make. The writes in this file replace such
// an op with a stand-in that changes nothing.
//
// The idempotency key stays bound to the original ops, and the number of ops stays the same. Every member therefore replays the
// outcome, whichever ops it would have chosen, and even if its release never replaces any.

// WriteInParent is like Write, for one op on an existing znode. The transaction first checks that the parent exists, so that the
// result tells a missing parent from a missing znode. If a policy hides the parent, the caller must be allowed to read the znode
// instead, and the result does not tell them apart.
func (s *Service) WriteInParent(ctx context.Context, c *Caller, key string, op znode.Op) (*znode.Result, error) {
	request := []znode.Op{znode.CheckOp(op.Path.Parent()), op}
	return s.writeAdapted(ctx, c, key, request, nil, func(v View) []znode.Op {
		if v.PolicyAllows(op.Path.Parent(), acl.Read) { // An ACL never denies a check of existence.
			return request
		}
		return []znode.Op{v.readStandIn(op.Path), op}
	})
}

// WriteImport is like WriteRetrying, for one batch of an import to target. It does not let the ops that prepare a parent, or
// that raise a counter which is high enough already, deny the batch. A znode whose parent was not checked and is
// missing has the result znode.LoadedNot.
func (s *Service) WriteImport(ctx context.Context, c *Caller, key string, target znode.Path, batch []znode.Op, limit time.Duration, stop <-chan struct{}) (*znode.Result, error) {
	res, err := s.writeAdapted(ctx, c, key, batch, patientRetries(key, limit, stop), func(v View) []znode.Op {
		if !v.Guarded() {
			return batch
		}
		standIn := v.readStandIn(target)
		if !v.PolicyAllows(target, acl.Read) {
			standIn = znode.RaiseOp(target, 0) // Such a caller can import only if it has the create permission.
		}
		ops := slices.Clone(batch)
		for i := range ops {
			if v.needlesslyDenies(&ops[i], target) {
				ops[i] = standIn
			}
		}
		return ops
	})
	if err == nil && res.Code == znode.NoAuth {
		switch r := &res.Ops[res.Failed]; {
		case r.Denial == nil || !r.Denial.ByPolicy:
		case r.Path == target && batch[res.Failed].Path != target:
			// If the policy denies the stand-in of an ancestor, it also denies the target's own op, for which r might do.
			r.Denial = &znode.Denial{Missing: acl.Create | acl.Read, ByPolicy: true, Path: r.Denial.Path}
		case !target.Covers(r.Path) && r.Denial.Missing == acl.Create|acl.Read:
			// Only a missing ancestor has no stand-in, so r would not do.
			r.Denial = &znode.Denial{Missing: acl.Create, ByPolicy: true, Path: r.Denial.Path}
		}
	}
	return res, err
}

// readStandIn returns an op that needs only the read permission in the policy of path, and passes whether or not a znode exists
// there. A check would fail for a missing znode, and an older member would replay that outcome as a missing parent.
func (v View) readStandIn(path znode.Path) znode.Op {
	if v.Require(path, acl.Read) != nil {
		return znode.CheckOp(path) // Either the policy denies it, or the znode exists and has an ACL that would deny Exists.
	}
	return znode.ExistsOp(path)
}

// needlesslyDenies reports whether op is an auxiliary op of an import to target that may be denied, and that the import can do
// without.
func (v View) needlesslyDenies(op *znode.Op, target znode.Path) bool {
	switch {
	case op.Kind == znode.Check:
		return !v.PolicyAllows(op.Path, acl.Read)
	case op.Kind == znode.Raise && !target.Covers(op.Path): // The target may exist already, or have a policy of its own.
		return v.Require(op.Path, acl.Create) != nil
	case op.Kind == znode.Raise:
		n := v.state.Tree.Get(op.Path)
		return n != nil && n.Created() >= op.Created && !v.Can(n, acl.Create)
	case op.Kind != znode.Load || target.Covers(op.Path):
		return false
	}
	// The op creates an ancestor of the target if that is missing.
	if n := v.state.Tree.Get(op.Path); n != nil {
		return !v.Can(n, acl.Read)
	}
	// A denial would reveal that the ancestor is missing, which only a caller that may create the target can learn otherwise.
	return !v.PolicyAllows(target, acl.Create)
}

// writeAdapted applies the ops that adapt returns for this member's state, under a key that is bound to request. They must be as
// many as those of request.
//
// The state may be stale. If an op is denied that adapt would not choose at the zxid of the denial, the write is tried once more.
// That is safe, because a denied transaction changes nothing and its outcome is not stored.
func (s *Service) writeAdapted(ctx context.Context, c *Caller, key string, request []znode.Op, retry *retryPolicy, adapt func(View) []znode.Op) (res *znode.Result, err error) {
	ops := request
	if s.audit != nil {
		defer func() { s.auditWrite(c, ops, res, err) }()
	}
	if err := s.AwaitSeen(ctx, c); err != nil {
		return nil, err
	}
	if v, err := s.Current(c); err == nil {
		ops = adapt(v)
	}
	res, err = s.writeUnaudited(ctx, c, key, ops, request, retry)
	if err != nil || res.Code != znode.NoAuth {
		return res, err
	}
	v, err := s.CatchUp(ctx, c, res.Zxid)
	if err != nil {
		return res, nil //nolint:nilerr // The denial is a valid outcome.
	}
	fresh := adapt(v)
	if denied, chosen := &ops[res.Failed], &fresh[res.Failed]; chosen.Kind == denied.Kind && chosen.Path == denied.Path {
		return res, nil
	}
	ops = fresh
	return s.writeUnaudited(ctx, c, key, ops, request, retry)
}
