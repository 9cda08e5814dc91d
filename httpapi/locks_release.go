package httpapi

import (
	"net/http"
	"strconv"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// deleteLock handles DELETE /v1/locks{path}. It removes the session's queue entry, which releases the lock or cancels
// the wait for it.
//
// A delayed duplicate of a plain release cannot be told apart from a release of the session's next hold. A client rules
// that out with a fencing token, with an idempotency key, or by using a new holder name for every acquisition.
func (a *API) deleteLock(req *request) error {
	token, err := req.fencingToken()
	if err != nil {
		return err
	}
	lr, s, err := req.parseLockRequest()
	if err != nil {
		return err
	}
	var res *znode.Result
	if req.key != "" {
		res, err = req.releaseOnce(lr, token)
	} else {
		res, err = req.releaseNow(lr, token, s)
	}
	switch {
	case err != nil:
		return err
	case res.Code == znode.OK:
		req.setZxid(res.Zxid)
		req.WriteHeader(http.StatusNoContent)
		return nil
	case res.Code == znode.BadVersion && token != 0:
		return newProblem(wire.BadVersion, "nothing was released: the session's entry for this lock does not have fencing token "+
			strconv.FormatUint(uint64(token), 10)).atPath(lr.lock, res.Zxid)
	case res.Code == znode.BadVersion, res.Code == znode.NoNode, res.Code == noEntryCode:
		return newProblem(wire.NoNode, "the session neither holds the lock nor waits for it").atPath(lr.lock, res.Zxid)
	}
	return req.rejection(res)
}

// fencingToken parses the fencing_token parameter. It returns 0 if the parameter is absent.
func (req *request) fencingToken() (znode.Zxid, error) {
	v, ok := req.query.get("fencing_token")
	if !ok {
		return 0, nil
	}
	token, err := strconv.ParseUint(v, 10, 63)
	if err != nil || token == 0 {
		return 0, badArguments("fencing_token must be a positive integer, not " + quoted(v))
	}
	return znode.Zxid(token), nil
}

// releaseNow releases a lock without an idempotency key. The next holder is waiting, so it first tries the entry in the
// local state s, and pays for a linearizable read only if s turns out to be stale.
func (req *request) releaseNow(lr *lockRequest, token znode.Zxid, s service.View) (*znode.Result, error) {
	if ops, expected := req.api.releaseOps(lr, token, s); expected == znode.OK {
		res, err := req.write(ops...)
		if err != nil || res.Code != znode.NoNode && res.Code != znode.BadVersion {
			return res, err
		}
	}
	s, err := req.api.service.Latest(req.r.Context(), &req.caller)
	if err != nil {
		return nil, err
	}
	ops, expected := req.api.releaseOps(lr, token, s)
	if expected != znode.OK {
		return &znode.Result{Code: expected, Zxid: s.Zxid}, nil
	}
	return req.write(ops...)
}

// releaseOnce releases a lock under the request's idempotency key.
//
// The first outcome is final, so the entry is looked up in a linearizable state. An op is proposed even if it is certain
// to fail, because a duplicate must get the same failure instead of releasing an entry that was created in the meantime.
func (req *request) releaseOnce(lr *lockRequest, token znode.Zxid) (*znode.Result, error) {
	s, err := req.api.service.Latest(req.r.Context(), &req.caller)
	if err != nil {
		return nil, err
	}
	ops, _ := req.api.releaseOps(lr, token, s)
	// The op depends on the state, and so differs between duplicates. The key is therefore bound to a description of the
	// request. The description is not a valid op, so no other request has the same fingerprint.
	description := deleteByCzxid(lr.lock, token)
	description.Data = "release by holder " + lr.holder
	if err := req.parseSeenZxid(); err != nil {
		return nil, err
	}
	// An outcome can be replayed only for the same number of ops, so any further entries are deleted separately.
	res, err := req.api.service.WriteDerived(req.r.Context(), &req.caller, req.key, description, ops[0])
	req.markReplayed(res, err)
	req.key = ""
	if err != nil || res.Code != znode.OK || res.Replayed || len(ops) == 1 {
		return res, err
	}
	// The release itself is applied, so it is not reported as a failure. The remaining entries were never granted.
	if rest, err := req.write(ops[1:]...); err == nil {
		res = &znode.Result{Zxid: rest.Zxid}
	}
	return res, nil
}

// noEntryCode is the result of deleting the root. That op fails in the same way in every state and for every caller, so
// releaseOps uses it to record that there was no entry to release.
const noEntryCode = znode.BadArguments

// releaseOps returns at least one op for a release, and the result that the ops have in state s. A holder has more than
// one entry only until an entry that was rejected as conflicting has been deleted.
func (a *API) releaseOps(lr *lockRequest, token znode.Zxid, s service.View) (ops []znode.Op, expected znode.Code) {
	entries := a.lockQueueAt(s.Unchecked(), lr.lock).OwnedBy(uint64(lr.session.Owner), lr.holder)
	if len(entries) == 0 {
		return []znode.Op{znode.DeleteOp(znode.Root)}, noEntryCode
	}
	for _, entry := range entries {
		if n := s.Unchecked().Tree.Get(lr.lock.Child(entry.Name)); token == 0 || n.Czxid() == token {
			ops = append(ops, deleteByCzxid(n.Path(), n.Czxid()))
		}
	}
	if len(ops) == 0 {
		return []znode.Op{deleteByCzxid(lr.lock.Child(entries[0].Name), token)}, znode.BadVersion
	}
	return ops, znode.OK
}

// deleteByCzxid returns an op that deletes a znode only if it was created at czxid. The path alone does not identify a
// queue entry, because sequence numbers restart when the lock's znode is deleted and created again.
func deleteByCzxid(path znode.Path, czxid znode.Zxid) znode.Op {
	return znode.DeleteOp(path, znode.Tag{Version: znode.AnyVersion, Czxid: czxid})
}
