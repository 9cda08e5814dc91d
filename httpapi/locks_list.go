package httpapi

import (
	"net/http"
	"strconv"

	"holt/httpapi/codec"
	"holt/httpapi/queue"
	"holt/httpapi/wire"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
)

// Limits on a page of GET /v1/locks.
const (
	defaultListedLocks, maxListedLocks = 100, 1000
	// These limit the holders that are listed for one lock, and separately its waiters.
	defaultListedEntries, maxListedEntries = 5, 100
	// maxListedDataBytes is the size above which the data of an entry is omitted.
	maxListedDataBytes = 256
	// lockPageBytes is the size of the response after which no further lock is added.
	lockPageBytes = 1 << 20
)

// lockList holds the parameters of one GET /v1/locks.
type lockList struct {
	lockFinder
	limit, entries int
}

// getLocks handles GET /v1/locks, which returns a page of the locks that the caller may read.
func (a *API) getLocks(req *request) error {
	l, err := parseLockList(req)
	if err != nil {
		return err
	}
	if l.view, err = req.read(); err != nil {
		return err
	}
	if err := req.claim.Acquire(limits.Searches, 1); err != nil {
		return err
	}
	body, next := l.page(req)
	req.claim.Release(limits.Searches, 1)
	if err := req.reserveResponse(len(body)); err != nil {
		return err
	}
	req.setZxid(l.view.Zxid)
	if next != "" {
		req.linkNext("/v1/locks", next)
	}
	return req.writeJSON(http.StatusOK, body)
}

func parseLockList(req *request) (*lockList, error) {
	q := &req.query
	all, err := q.flag("all")
	if err != nil {
		return nil, err
	}
	if !all {
		return nil, badArguments("pass all=true to list all locks, or add the path of one lock, as in /v1/locks/printer")
	}
	l := &lockList{lockFinder: lockFinder{top: znode.Root, pause: req.yieldCompute}, entries: defaultListedEntries}
	if l.limit, err = req.limit(defaultListedLocks, maxListedLocks); err != nil {
		return nil, err
	}
	if v, ok := q.get("entries"); ok {
		if l.entries, err = strconv.Atoi(v); err != nil || l.entries < 1 || l.entries > maxListedEntries {
			return nil, badArguments("entries must be a number from 1 to " + strconv.Itoa(maxListedEntries) + ", not " + quoted(v))
		}
	}
	if v, ok := q.get("text"); ok {
		text, err := parseNeedle(v)
		if err != nil {
			return nil, err
		}
		l.text = &text
	}
	if v, ok := q.get("path"); ok {
		if l.top, err = znode.ParsePath(v); err != nil {
			return nil, badPath(v, err)
		}
	}
	if l.after, _ = q.get("after"); l.after != "" && l.after[0] != '/' {
		return nil, badArguments("after must be the value of next from the previous page, not " + quoted(l.after))
	}
	return l, nil
}

// page returns an encoded wire.Locks and its cursor.
func (l *lockList) page(req *request) (body []byte, next string) {
	req.beginCompute()
	defer req.endCompute()
	locks := l.first(l.limit + 1)
	l.collect(locks[:min(len(locks), l.limit)])
	body = append(body, `{"locks":[`...)
	for i, lock := range locks {
		if i == l.limit || len(body) >= lockPageBytes {
			next = locks[i-1].dir.String()
			break
		}
		if i > 0 {
			body = append(body, ',')
		}
		body = l.appendLock(body, lock)
	}
	body = codec.AppendString(append(body, `],"next":`...), next)
	return append(body, '}', '\n'), next
}

// appendLock appends a wire.LockSummary.
func (l *lockList) appendLock(b []byte, lock *foundLock) []byte {
	s := l.status(lock)
	b = codec.AppendString(append(b, `{"path":`...), lock.path().String())
	b = codec.AppendString(append(b, `,"kind":`...), s.kind)
	if s.limit > 0 {
		b = strconv.AppendInt(append(b, `,"limit":`...), int64(s.limit), 10)
	}
	b = strconv.AppendInt(append(b, `,"holder_count":`...), int64(len(s.holders)), 10)
	b = strconv.AppendInt(append(b, `,"waiter_count":`...), int64(len(s.waiting)), 10)
	b = l.appendEntries(append(b, `,"holders":[`...), s.holders, s.kind)
	b = l.appendEntries(append(b, `],"waiting":[`...), s.waiting, s.kind)
	return append(b, ']', '}')
}

// appendEntries appends the first entries of a lock of the given kind, each as a wire.LockPlace.
func (l *lockList) appendEntries(b []byte, entries []lockEntry, kind string) []byte {
	for i, e := range entries[:min(len(entries), l.entries)] {
		if i > 0 {
			b = append(b, ',')
		}
		n := l.view.Unchecked().Tree.Get(e.path)
		place, _ := queue.Parse(n.Name()) // A lease of kazoo has no place, and needs none.
		place.Shared = place.Shared || e.role == queue.Reader || kind == wire.LockKindSemaphore
		withData := len(n.Data()) <= maxListedDataBytes && l.view.Can(n, acl.Read)
		b = appendLockEntry(b, n, l.view.Session(n.Owner()), place, withData)
	}
	return b
}
