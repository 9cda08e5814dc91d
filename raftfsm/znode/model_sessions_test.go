package znode

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
)

// The model keeps sessions in a map, and watches and events in lists that it scans linearly.
type (
	modelSession struct {
		owner, timeout, opened, used int64
	}
	modelTombstone struct {
		key               SessionKey
		owner, zxid, time int64
		reason            string
	}
	modelWatch struct {
		owner      int64
		path, mode string
	}
	modelEvent        struct{ kind, path, cause, acl string }
	modelNotification struct{ owner, event int64 }
	modelRecord       struct {
		zxid     int64
		events   []modelEvent
		notified []modelNotification
	}
)

func modelOwner(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint("s", n)
}

var modelReasons = map[Reason]string{Expired: "expired", Closed: "closed", Killed: "killed"}

func (t *naiveModel) addEvent(kind, path, cause string) {
	t.changes = true
	e := modelEvent{kind, path, cause, ""}
	if kind != "SessionEnded" {
		e.acl = t.nearestACL(path)
	}
	t.events = append(t.events, e)
}

func (t *naiveModel) sessionStep(op Op) modelResult {
	switch op.Kind {
	case OpenSession:
		r := t.openSession(op.Session.Key, op.Session.Timeout)
		if r.code == "ok" {
			r.seal = op.Session.Seal
		}
		return r
	case CloseSession:
		return t.closeSession(op.Session)
	case CheckSession:
		for _, s := range t.sessions {
			if op.Session.Owner == 0 || int64(op.Session.Owner) == s.owner {
				return modelResult{code: "ok"}
			}
		}
		return modelResult{code: "session_expired", at: "/"}
	case AddWatch:
		return t.addWatch(op.Path.String(), op.Session.Watch.String())
	}
	return t.removeWatch(op.Path.String(), op.Session.Watch.String())
}

func (t *naiveModel) openSession(key SessionKey, timeout int64) modelResult {
	_, taken := t.sessions[key]
	for _, e := range t.ended {
		taken = taken || e.key == key
	}
	if taken {
		return modelResult{code: "bad_arguments", at: "/"}
	}
	t.evictTombstones()
	t.sessions[key] = modelSession{owner: t.zxid, timeout: timeout, opened: t.time, used: t.zxid}
	t.changes = true
	return modelResult{code: "ok", session: t.zxid}
}

// evictTombstones drops the sessions that ended more than an hour ago.
func (t *naiveModel) evictTombstones() {
	t.ended = slices.DeleteFunc(t.ended, func(e modelTombstone) bool { return t.now-e.time > 3600*1000 })
}

func (t *naiveModel) closeSession(so *SessionOp) modelResult {
	if so.Term != 0 && so.Term != t.term {
		return modelResult{code: "stale_term", at: "/"}
	}
	for key, s := range t.sessions {
		if so.Owner != 0 && int64(so.Owner) != s.owner || so.Owner == 0 && so.Key != key {
			continue
		}
		if so.Term != 0 && s.used > int64(so.Used) {
			return modelResult{code: "session_used", at: "/"}
		}
		reason := modelReasons[so.Reason]
		t.watches = slices.DeleteFunc(t.watches, func(w modelWatch) bool { return w.owner == s.owner })
		for _, p := range t.ephemerals(s.owner) {
			t.unlink(p, reason)
		}
		t.addEvent("SessionEnded", "/", reason)
		t.closed = s.owner
		delete(t.sessions, key)
		t.ended = append(t.ended, modelTombstone{key: key, owner: s.owner, zxid: t.zxid, time: t.time, reason: reason})
		t.evictTombstones()
		return modelResult{code: "ok", session: s.owner}
	}
	return modelResult{code: "session_expired", at: "/"}
}

// ephemerals returns the sorted paths that a session owns.
func (t *naiveModel) ephemerals(owner int64) (paths []string) {
	for p, n := range t.nodes {
		if n.owner == owner {
			paths = append(paths, p)
		}
	}
	sort.Strings(paths)
	return paths
}

func (t *naiveModel) addWatch(p, mode string) modelResult {
	_, exists := t.nodes[p]
	if !exists && (mode == "data" || mode == "children") {
		return modelResult{code: "no_node", at: p}
	}
	if exists && !t.may(p, "r") {
		return modelResult{code: "no_auth", at: p}
	}
	w := modelWatch{t.session, p, mode}
	if !slices.Contains(t.watches, w) {
		t.watches = append(t.watches, w)
		t.changes = true
	}
	r := modelResult{code: "ok"}
	if exists {
		r = t.show("ok", p)
	}
	if mode == "children" {
		r.listed = t.children(p)
	}
	return r
}

func (t *naiveModel) removeWatch(p, mode string) modelResult {
	before := len(t.watches)
	t.watches = slices.DeleteFunc(t.watches, func(w modelWatch) bool {
		return w.owner == t.session && w.path == p && (w.mode == mode || mode == "any")
	})
	if len(t.watches) == before {
		return modelResult{code: "no_watch", at: p}
	}
	t.changes = true
	return modelResult{code: "ok"}
}

// recordEvents records the transaction's events and the sessions to notify.
func (t *naiveModel) recordEvents() {
	r := modelRecord{zxid: t.zxid}
	for i, e := range t.events {
		if !repeatedLater(t.events[i+1:], e) {
			r.events = append(r.events, e)
		}
	}
	for i, e := range r.events {
		t.fire(&r, int64(i), e)
	}
	if len(r.events) > 0 {
		sort.Slice(r.notified, func(i, j int) bool {
			a, b := r.notified[i], r.notified[j]
			return a.owner < b.owner || a.owner == b.owner && a.event < b.event
		})
		t.records = append(t.records, r)
	}
}

// repeatedLater reports whether e is a NodeChildrenChanged event that recurs before its znode is deleted.
func repeatedLater(later []modelEvent, e modelEvent) bool {
	for _, l := range later {
		if l.path == e.path && l.kind == "NodeDeleted" {
			return false
		}
		if l.path == e.path && l.kind == e.kind && e.kind == "NodeChildrenChanged" {
			return true
		}
	}
	return false
}

func (t *naiveModel) fire(r *modelRecord, i int64, e modelEvent) {
	notified := map[int64]bool{}
	if e.kind == "SessionEnded" {
		notified[t.closed] = true
	}
	var left []modelWatch
	for _, w := range t.watches {
		fires := e.kind != "SessionEnded" && e.kind != "NodeACLChanged" && w.fires(e)
		if fires {
			notified[w.owner] = true
		}
		if !fires || strings.HasPrefix(w.mode, "persistent") {
			left = append(left, w)
		}
	}
	t.watches = left
	for owner := range maps.Keys(notified) {
		r.notified = append(r.notified, modelNotification{owner, i})
	}
}

func (w modelWatch) fires(e modelEvent) bool {
	here := w.path == e.path
	below := w.path == "/" || strings.HasPrefix(e.path, w.path+"/")
	switch w.mode {
	case "data", "exists":
		return here && (e.kind == "NodeCreated" || e.kind == "NodeDataChanged" || e.kind == "NodeDeleted")
	case "children":
		return here && (e.kind == "NodeChildrenChanged" || e.kind == "NodeDeleted")
	case "persistent":
		return here
	}
	return (here || below) && e.kind != "NodeChildrenChanged"
}
