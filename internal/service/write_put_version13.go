package service

import (
	"context"
	"math"
	"slices"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// An existing znode keeps its ACL and its mode in a put. A put that names an ACL or a TTL must not leave its data with other
// readers, or forever. At cluster version 13, Apply does not check that, so such a put is proposed as an op that fails unless the
// znode is as it was judged: a create, or a set on the znode's czxid. The idempotency key stays bound to the put.

// putAttempts bounds the proposals of a put whose znode others keep creating and deleting.
const putAttempts = 4

// isGuardedPut reports whether op is a put with a TTL, or with an ACL that restricts reading.
func isGuardedPut(op *znode.Op) bool {
	return op.Kind == znode.Put && (op.Mode.HasTTL() || !op.ACL.Allows("", acl.Read))
}

// canCreate reports whether the caller may create a znode at path, which must not be the root.
func (v View) canCreate(path znode.Path) bool {
	return v.PolicyAllows(path, acl.Create) && v.aclAllows(v.nearestZnode(path.Parent()), acl.Create)
}

// guardedTxn is proposed in place of a transaction with guarded puts.
type guardedTxn struct {
	ops []znode.Op
	// refuses means that an op stands for a refusal.
	refuses bool
	// needsLatest means that the ops are right only if the view was linearizable, because they would not detect a stale one.
	needsLatest bool
}

// guardPuts judges the guarded puts of a transaction. If mayRepeat is set, the caller proposes again after a rejection that
// lostPutRace recognizes. Otherwise a put is at risk of such a rejection only if a race could expose its data.
func (v View) guardPuts(request []znode.Op, mayRepeat bool) guardedTxn {
	g := guardedTxn{ops: slices.Clone(request)}
	setsACL := map[znode.Path]bool{} // The transaction is atomic, so such an op may also follow the put.
	for i := range request {
		if request[i].Kind == znode.SetACL {
			setsACL[request[i].Path] = true
		}
	}
	earlier := newTxnEffects(v.state.Tree, request)
	for i := range request {
		if put := &request[i]; isGuardedPut(put) {
			isSecret := !setsACL[put.Path] && !put.ACL.Allows("", acl.Read)
			g.ops[i] = g.guard(v, put, earlier.find(put.Path), isSecret, mayRepeat)
		}
		earlier.record(i)
	}
	return g
}

// guard returns the op that stands for one put. isSecret means that only the readers in the put's ACL may get its data.
func (g *guardedTxn) guard(v View, put *znode.Op, found foundZnode, isSecret, mayRepeat bool) znode.Op {
	n, create := found.stored, *put
	create.Kind = znode.Create
	if isSecret && found.exposes(v, put) || put.Mode.HasTTL() && found.neverExpires(put.Path) {
		g.needsLatest = true
		if n != nil && !v.Can(n, acl.Write) {
			return setOnCzxid(put, n) // Apply denies it.
		}
		g.refuses = true
		if n != nil && v.Can(n, acl.Read) && (put.Path.IsRoot() || !v.canCreate(put.Path)) {
			return znode.Op{Kind: znode.Check, Path: put.Path, Absent: true} // A create would be denied, which hides the cause.
		}
		return create
	}
	// A set would not detect a new ACL, and a put would not detect anything.
	g.needsLatest = g.needsLatest || isSecret && (found.exists() || put.Mode.Ephemeral()) || found.creator != nil
	switch {
	case put.Mode.Ephemeral(): // Apply lets it write only a znode of its own session.
	case found.creator != nil:
	case !mayRepeat && !isSecret:
	case n == nil:
		g.needsLatest = g.needsLatest || !v.canCreate(put.Path)
		return create
	default:
		return setOnCzxid(put, n)
	}
	return *put
}

// exposes reports whether the znode that a put will find has readers that the put's ACL lacks.
func (f foundZnode) exposes(v View, put *znode.Op) bool {
	target := v.target(put.Path)
	if f.creator != nil {
		target = acl.Target{ACL: f.acl, Policy: target.Policy}
	}
	return f.exists() && target.Exposes(put.ACL)
}

// neverExpires reports whether the znode at path exists, and has neither a TTL nor a session.
func (f foundZnode) neverExpires(path znode.Path) bool {
	if f.creator != nil {
		return f.creator.Path != path || !f.creator.Mode.HasTTL() && !f.creator.Mode.Ephemeral()
	}
	return f.stored != nil && f.stored.Owner() == 0 && !f.stored.Mode().HasTTL()
}

// setOnCzxid returns the op that writes the data of a put to n, and to no later znode at its path.
func setOnCzxid(put *znode.Op, n *znode.Znode) znode.Op {
	set := znode.SetOp(put.Path, put.Data, znode.Tag{Version: znode.AnyVersion, Czxid: n.Czxid()})
	set.Type = put.Type
	set.Null = put.Null
	return set
}

// lostPutRace reports whether a rejection may mean that the znode of a put has appeared or disappeared since it was judged.
func lostPutRace(request []znode.Op, res *znode.Result) bool {
	if !lostRace(res) {
		return false
	}
	put := &request[res.Failed]
	lacksParent := res.Code == znode.NoNode && res.Ops[res.Failed].Path != put.Path
	return isGuardedPut(put) && !put.Mode.Ephemeral() && !lacksParent
}

// isDeniedCreate reports whether the create that stands for a put was denied. Apply denies it even if the znode exists, in which
// case the put needs no such permission.
func isDeniedCreate(request, proposed []znode.Op, res *znode.Result) bool {
	return res.Code == znode.NoAuth && request[res.Failed].Kind == znode.Put && proposed[res.Failed].Kind == znode.Create
}

// writePuts is like Write, for a transaction with a guarded put. It judges by this member's state if the ops would detect that
// it is stale, and otherwise by a linearizable one.
//
// As in WriteDocument, each attempt has its own key. A stored refusal looks like a lost race, so with a key it is repeated until the
// attempts are used up, and a repeated request then meets nothing but rejections.
func (s *Service) writePuts(ctx context.Context, c *Caller, key string, request []znode.Op) (res *znode.Result, err error) {
	if s.audit != nil {
		defer func() { s.auditWrite(c, request, res, err) }()
	}
	if err := s.AwaitSeen(ctx, c); err != nil {
		return nil, err
	}
	state, err := s.awaitState(ctx, true)
	if err != nil {
		return nil, err
	}
	if state.Rules >= znode.GuardRules {
		return s.writePutsOnce(ctx, c, key, request)
	}
	n := 0
	if g := newView(state, c).guardPuts(request, true); !g.needsLatest {
		res, err := s.writeUnaudited(ctx, c, key, g.ops, request, nil)
		switch {
		case err != nil:
			return nil, err
		case lostPutRace(request, res):
			n++
		case isDeniedCreate(request, g.ops, res): // A denial is not stored, so the next attempt has the same key.
		default:
			return res, nil
		}
	}
	for ; ; n++ {
		state, err := s.linearizableAndRenew(ctx, nil)
		if err != nil {
			return nil, err
		}
		mayRepeat := n < putAttempts-1
		g := newView(state, c).guardPuts(request, mayRepeat)
		res, err = s.writeUnaudited(ctx, c, chainedKey(key, n), g.ops, request, nil)
		if err != nil || !mayRepeat || g.refuses && key == "" || !lostPutRace(request, res) {
			return res, err
		}
	}
}

// writePutsOnce leaves the puts to Apply. A request that was first sent at version 13 may have been applied by a later attempt, so
// after a replayed race it asks for the outcomes of those, with an op that cannot succeed.
func (s *Service) writePutsOnce(ctx context.Context, c *Caller, key string, request []znode.Op) (*znode.Result, error) {
	first, err := s.writeUnaudited(ctx, c, key, request, nil, nil)
	if err != nil || !first.Replayed || !lostPutRace(request, first) {
		return first, err
	}
	probe := slices.Clone(request)
	probe[first.Failed] = znode.SetOp(request[first.Failed].Path, "", znode.Tag{Version: math.MaxInt64})
	for n := 1; n < putAttempts; n++ {
		later, err := s.writeUnaudited(ctx, c, chainedKey(key, n), probe, request, nil)
		if err != nil || later.Replayed && later.Code == znode.OK {
			return later, err
		}
		if !later.Replayed {
			break
		}
	}
	return first, nil
}

// proposeGuardedBatch calls propose for a batch with the puts that guardBatch has judged, and again if all of them lose a race.
func (s *Service) proposeGuardedBatch(ctx context.Context, c *Caller, txns []znode.Txn, stop <-chan struct{}, propose func([]znode.Txn) ([]*znode.Result, error)) ([]*znode.Result, error) {
	for attempt := 1; ; attempt++ {
		guarded, refuses, err := s.guardBatch(ctx, c, txns)
		if err != nil {
			return nil, err
		}
		results, err := propose(guarded)
		if err != nil || refuses || attempt == putAttempts || isClosed(stop) || !lostWholeBatch(txns, results) {
			return results, err
		}
	}
}

// guardBatch returns the transactions to propose in place of a batch, and whether one of them stands for a refusal. Proposing only
// one of them again would break the order, so a put may fail if another client creates or deletes its znode in the meantime.
func (s *Service) guardBatch(ctx context.Context, c *Caller, txns []znode.Txn) (_ []znode.Txn, refuses bool, _ error) {
	if !anyOpOfBatch(txns, isGuardedPut) {
		return txns, false, nil
	}
	state, err := s.reader.Linearizable(ctx)
	if err != nil {
		return nil, false, err
	}
	txns = slices.Clone(txns)
	for i := range txns {
		if anyOp(txns[i].Ops, isGuardedPut) {
			g := newView(state, c).guardPuts(txns[i].Ops, false)
			txns[i].Ops = g.ops
			refuses = refuses || g.refuses
		}
	}
	return txns, refuses, nil
}

// lostWholeBatch reports whether every transaction of a batch has lost the race of a put, and none has stored that under a key.
// Such a batch has changed nothing, so proposing it again keeps the order.
func lostWholeBatch(txns []znode.Txn, results []*znode.Result) bool {
	for i := range txns {
		if txns[i].Once != nil || !lostPutRace(txns[i].Ops, results[i]) {
			return false
		}
	}
	return true
}
