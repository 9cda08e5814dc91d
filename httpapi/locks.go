package httpapi

import (
	"math"
	"net/http"
	"strconv"
	"time"

	"holt/httpapi/codec"
	"holt/httpapi/queue"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// MaxLockLimit is the largest limit that a shared lock can have.
const MaxLockLimit = 1_000_000

// lockRequest identifies a lock and the session that acquires or releases it.
type lockRequest struct {
	lock    znode.Path
	session *znode.Session
	holder  string // distinguishes several queue entries of one session; may be empty

	// The remaining fields are set once an acquisition has its queue entry.
	entry      queue.Place
	czxid      znode.Zxid // of the entry; this is the fencing token
	leaseUntil time.Time  // the session cannot expire before this time
}

func (lr *lockRequest) entryPath() znode.Path { return lr.lock.Child(lr.entry.Name) }

// lockStatus is the state of a queue entry.
type lockStatus struct {
	held     bool
	position int // the number of earlier entries, including holders
}

// postLock handles POST /v1/locks{path}. It adds the session to the lock's queue, unless the session already has an
// entry there, and waits for the lock.
func (a *API) postLock(req *request) error {
	start := time.Now()
	wait, err := req.pollTime()
	if err != nil {
		return err
	}
	lr, op, err := req.parseAcquisition()
	if err != nil {
		return err
	}
	created, err := req.enqueue(lr, op, start)
	if err != nil {
		return err
	}
	if err := req.rejectConflictingEntry(lr, created); err != nil {
		return err
	}
	status, err := req.awaitLock(lr, wait)
	if err != nil {
		return err
	}
	return req.writeLockStatus(lr, status)
}

// parseAcquisition parses a POST request and returns the op that creates its queue entry.
func (req *request) parseAcquisition() (lr *lockRequest, op znode.Op, err error) {
	kind, err := req.lockKind()
	if err != nil {
		return nil, op, err
	}
	mark := queue.DefaultMark
	if v, ok := req.query.get("prefix"); ok {
		if reason := queue.CheckMark(v); reason != "" {
			return nil, op, badArguments("invalid prefix (the text before the sequence number, such as __lock__): " + reason)
		}
		mark = v
	}
	if lr, _, err = req.parseLockRequest(); err != nil {
		return nil, op, err
	}
	name := lr.lock.Child(queue.Prefix(lr.session.Owner.String(), lr.holder, kind, mark)).String()
	prefix, err := znode.ParsePrefix(name)
	if err != nil {
		return nil, op, badPath(name, err)
	}
	data, err := req.dataBody()
	if err != nil {
		return nil, op, err
	}
	op = znode.QueueOp(prefix, data)
	op.ACL, err = req.aclParameter()
	return lr, op, err
}

// parseLockRequest parses the lock's path, the session and the holder name. It also returns a state in which the
// session is alive.
func (req *request) parseLockRequest() (lr *lockRequest, s service.View, err error) {
	path, err := req.znodePath()
	switch {
	case err != nil:
		return nil, s, err
	case path.IsRoot():
		return nil, s, badArguments("the root znode cannot be used as a lock")
	case req.caller.Session == nil:
		return nil, s, badArguments("the Holt-Session header is required, because a lock is held by a session")
	}
	lr = &lockRequest{lock: path}
	if v, ok := req.query.get("holder"); ok {
		if v == "" {
			return nil, s, badArguments("invalid holder name: it must not be empty")
		}
		if reason := queue.CheckHolder(v); reason != "" {
			return nil, s, badArguments("invalid holder name: " + reason)
		}
		lr.holder = v
	}
	// A session that this member knows needs no separate renewal, because the proposal that follows renews it.
	s, err = req.current()
	if err == nil {
		lr.session = s.OwnSession()
	}
	if lr.session == nil {
		if lr.session, s, err = req.findSession(service.SessionRef{Key: req.caller.Session}); err != nil {
			return nil, s, err
		}
	}
	if s.Rules() < znode.ThirdRules {
		return nil, s, newProblem(wire.Behind, "a lock "+command.NeedsVersion(znode.ThirdRules, s.Rules()))
	}
	return lr, s, nil
}

// lockKind parses the mode and limit parameters.
func (req *request) lockKind() (k queue.Kind, err error) {
	mode, hasMode := req.query.get("mode")
	if hasMode && mode != "exclusive" && mode != "shared" {
		return k, badArguments("mode must be exclusive or shared, not " + quoted(mode))
	}
	k.Shared = mode == "shared"
	v, ok := req.query.get("limit")
	if !ok {
		return k, nil
	}
	k.Limit, err = strconv.Atoi(v)
	switch {
	case err != nil || k.Limit < 1 || k.Limit > MaxLockLimit:
		return k, badArguments("limit must be a number of holders from 1 to " + strconv.Itoa(MaxLockLimit) + ", not " + quoted(v))
	case mode == "exclusive" && k.Limit > 1:
		return k, badArguments("mode=exclusive allows one holder, which contradicts limit=" + v)
	case mode == "exclusive":
		return queue.Kind{}, nil
	}
	k.Shared = true
	return k, nil
}

// enqueue proposes the queue op and records the resulting entry in lr. It reports whether the op created the entry.
// The request began no later than start.
func (req *request) enqueue(lr *lockRequest, op znode.Op, start time.Time) (created bool, err error) {
	res, err := req.write(op)
	if err != nil {
		return false, err
	}
	req.key = "" // the idempotency key belongs to this proposal, not to a later clean-up
	if res.Code != znode.OK {
		p := req.rejection(res)
		if res.Code == znode.NoChildrenForEphemerals {
			p.Detail = p.Path + " is ephemeral and cannot be used as a lock"
		}
		return false, p
	}
	result := &res.Ops[0]
	lr.entry, _ = queue.Parse(result.Where().Name())
	lr.czxid = result.Stat().Czxid
	switch {
	case res.Replayed: // the state machine did nothing, so it has not renewed the session either
		err = req.requireAlive()
	case result.Created: // a write renews its session when it is applied
		lr.leaseUntil = start.Add(time.Duration(lr.session.Timeout) * time.Millisecond)
	}
	return result.Created, err
}

// rejectConflictingEntry returns an error if the entry conflicts with an earlier one, and then deletes the entry if this
// request created it.
func (req *request) rejectConflictingEntry(lr *lockRequest, created bool) error {
	s, q, err := req.api.currentLockQueue(&req.caller, lr.lock)
	if err != nil {
		return err
	}
	other, reason := lr.findConflict(q)
	if reason == "" {
		return nil
	}
	if created {
		if _, err := req.write(deleteByCzxid(lr.entryPath(), lr.czxid)); err != nil {
			return err
		}
	}
	path := lr.lock.Child(other.Name)
	if !s.PolicyAllows(path, acl.Read) {
		path = lr.lock
	}
	return newProblem(wire.NodeExists, reason).atPath(path, s.Zxid)
}

// findConflict looks for an earlier entry that rules out this one: each holder may have only one entry, and all shared
// entries must specify the same limit. The reason is empty if there is no conflict.
func (lr *lockRequest) findConflict(q *queue.Queue) (other queue.Place, reason string) {
	own := lr.entry
	if entries := q.OwnedBy(uint64(lr.session.Owner), lr.holder); len(entries) > 0 && entries[0].Number < own.Number {
		return entries[0], "the session already has an entry for this lock in another mode or with another prefix; " +
			"release that entry first, or use a different holder name"
	}
	if own.Shared {
		for p := range q.FirstOfEachKind {
			if p.Shared && p.Limit != own.Limit && p.Number < own.Number {
				return p, "this lock is shared with " + describeLockLimit(p.Limit) + ", not with " + describeLockLimit(own.Limit)
			}
		}
	}
	return other, ""
}

func describeLockLimit(limit int) string {
	if limit == 0 {
		return "no limit"
	}
	return "a limit of " + strconv.Itoa(limit)
}

// writeLockStatus writes a wire.LockTurn.
func (req *request) writeLockStatus(lr *lockRequest, status lockStatus) error {
	req.setOwnZxid()
	code, expiresIn := http.StatusAccepted, int64(0)
	if status.held {
		// A slow event stream of the session delays the response. That wait must end before the lease is measured.
		req.awaitEvents()
		var err error
		if expiresIn, err = req.remainingLease(lr); err != nil {
			return err
		}
		code = http.StatusOK
	}
	w := req.begin(code)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), lr.entryPath().String())
	w.b = strconv.AppendBool(append(w.b, `,"held":`...), status.held)
	if status.held {
		w.b = strconv.AppendUint(append(w.b, `,"fencing_token":`...), uint64(lr.czxid), 10)
		w.b = strconv.AppendInt(append(w.b, `,"expires_in_ms":`...), expiresIn, 10)
	}
	w.b = strconv.AppendInt(append(w.b, `,"position":`...), int64(status.position), 10)
	w.b = append(w.b, '}', '\n')
	return w.end()
}

// remainingLease returns the number of milliseconds for which the session is certain to stay alive, counted from now.
// It renews the session unless more than half of the timeout is known to remain.
func (req *request) remainingLease(lr *lockRequest) (int64, error) {
	if remaining := time.Until(lr.leaseUntil).Milliseconds(); remaining > lr.session.Timeout/2 {
		return remaining, nil
	}
	lease, err := req.api.service.Renew(req.r.Context(), &req.caller)
	return max(0, lease.ExpiresIn), err
}

// getLock handles GET /v1/locks{path}. It lists the holders and waiters from one consistent view. The ETag is
// the same as for a listing of the lock's children.
func (a *API) getLock(req *request) error {
	limit, err := req.limit(0, math.MaxInt)
	if err != nil {
		return err
	}
	n, s, err := req.readZnode(childrenAspect)
	if err != nil {
		return err
	}
	stat := n.Stat()
	req.setZxid(s.Zxid)
	same, err := req.isUnchanged(childrenAspect, &stat)
	if err != nil {
		return err
	}
	req.Header()["ETag"] = []string{childrenAspect.tag(&stat)}
	if same {
		return req.notModified()
	}
	q := a.lockQueueAt(s.Unchecked(), n.Path())
	w := req.begin(http.StatusOK)
	defer w.free()
	w.b = codec.AppendString(append(w.b, `{"path":`...), n.Path().String())
	w.appendLockEntries(s, n.Path(), q, limit)
	w.b = strconv.AppendInt(append(w.b, `,"places":`...), int64(q.Len()), 10)
	w.b = append(codec.AppendStat(append(w.b, `,"stat":`...), &stat), '}', '\n')
	return w.end()
}

// appendLockEntries appends the holders and waiting fields, with at most limit entries in total. A limit of 0 means all.
func (w *streamedResponse) appendLockEntries(s service.View, lock znode.Path, q *queue.Queue, limit int) {
	w.b = append(w.b, `,"holders":[`...)
	written, inArray, inWaiting := 0, 0, false
	for p, holds := range q.All {
		if limit > 0 && written == limit {
			break
		}
		if !holds && !inWaiting {
			w.b, inArray, inWaiting = append(w.b, `],"waiting":[`...), 0, true
		}
		if !w.comma(inArray) {
			return
		}
		n := s.Unchecked().Tree.Get(lock.Child(p.Name))
		w.b = appendLockEntry(w.b, n, s.Session(n.Owner()), p, s.Can(n, acl.Read))
		written++
		inArray++
	}
	if !inWaiting {
		w.b = append(w.b, `],"waiting":[`...)
	}
	w.b = append(w.b, ']')
}

// appendLockEntry appends a wire.LockPlace. The session may be nil. The data is omitted unless it is readable.
func appendLockEntry(b []byte, n *znode.Znode, session *znode.Session, p queue.Place, readable bool) []byte {
	b = codec.AppendString(append(b, `{"path":`...), n.Path().String())
	b = codec.AppendString(append(b, `,"owner":`...), n.Owner().String())
	if p.Holder != "" {
		b = codec.AppendString(append(b, `,"holder":`...), p.Holder)
	}
	mode := "exclusive"
	if p.Shared {
		mode = "shared"
	}
	b = codec.AppendString(append(b, `,"mode":`...), mode)
	if p.Limit > 0 {
		b = strconv.AppendInt(append(b, `,"limit":`...), int64(p.Limit), 10)
	}
	b = strconv.AppendUint(append(b, `,"fencing_token":`...), uint64(n.Czxid()), 10)
	b = strconv.AppendInt(append(b, `,"since":`...), n.Stat().Ctime, 10)
	if readable {
		b = codec.AppendValue(append(b, ','), n.Data())
	}
	if session != nil {
		b = appendLabel(b, session)
	}
	return append(b, '}')
}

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
	s, err := req.api.service.Latest(req.writeContext(), &req.caller)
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
	s, err := req.api.service.Latest(req.writeContext(), &req.caller)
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
	res, err := req.api.service.WriteDerived(req.writeContext(), &req.caller, req.key, description, ops[0])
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
