package httpapi

import (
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
