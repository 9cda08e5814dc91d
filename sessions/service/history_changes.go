package service

import (
	"cmp"
	"slices"
	"strings"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// ChangesQuery selects changes from the history.
type ChangesQuery struct {
	// Recursive includes the changes of all descendants, whether they exist or were deleted.
	Recursive bool
	// Deleted selects only the deletion of each child that is deleted now. It excludes Recursive.
	Deleted bool
	// Limit is the number of changes per page, and must be positive. A page is longer if that is necessary to keep the
	// changes of one znode in one transaction together.
	Limit int
	// MaxDataBytes, if not 0, ends a page early once its versions have that much data.
	MaxDataBytes int
	// Before, if not nil, selects the changes that are listed after this position.
	Before *ChangePosition
}

// ChangePosition is a position in a list of changes, which is sorted by descending zxid and then by path. If Path is
// empty, it follows all changes with its zxid.
type ChangePosition struct {
	Zxid znode.Zxid
	Path string
}

func positionOf(c *znode.Change) ChangePosition {
	return ChangePosition{c.Zxid, c.Znode.Path().String()}
}

func (p ChangePosition) precedes(o ChangePosition) bool {
	return p.Zxid > o.Zxid || p.Zxid == o.Zxid && p.Path != "" && p.Path < o.Path
}

// Changes returns the retained changes of the znode at path, newest first, and the position at which the next page
// starts, or nil. It omits the versions that the caller may not read by the rule of Past, and the descendants of znodes
// that the caller may not list.
func (v View) Changes(path znode.Path, q ChangesQuery) (changes []znode.Change, next *ChangePosition, err error) {
	if err := v.Require(path, acl.Read); err != nil {
		return nil, nil, err
	}
	if !v.state.Versions.Enabled() {
		return nil, nil, (&Error{Code: HistoryExpired, Path: path.String(), Detail: historyIsOff}).at(v.Zxid)
	}
	t, ok := v.state.Timeline(path)
	if !ok {
		if _, err = v.Get(path); err != nil {
			err = (&Error{Code: NoNode, Path: path.String(), Detail: "znode " + path.String() + " does not exist, and the history has no record of it"}).at(v.Zxid)
		}
		return nil, nil, err // Without an error, the znode is ephemeral.
	}
	l := changeLister{view: v, query: q}
	last := t.Last().Znode
	if l.visit(t, 0); len(l.found) == 0 || q.Recursive || q.Deleted {
		if err := v.requireACL(last, acl.Read); err != nil {
			return nil, nil, err
		}
	}
	l.truncate()
	return l.found, l.end, nil
}

// changeLister collects the first page of changes without holding all of them.
type changeLister struct {
	view  View
	query ChangesQuery
	found []znode.Change
	end   *ChangePosition // the position of the last change in the page, once it is known that others follow
	kept  int             // the length of found after the last truncation, which never splits the changes of one path and zxid
}

// truncateSlack is the least number of changes that are collected between two truncations.
const truncateSlack = 2048

// visit adds the changes of t and, depending on the query, of its descendants. The changes up to the zxid hidden belong
// to the descendants of a deleted znode that the caller could not list.
func (l *changeLister) visit(t znode.Timeline, hidden znode.Zxid) {
	if l.view.Require(t.Path(), acl.Read) != nil {
		return
	}
	if !l.query.Deleted {
		l.addChanges(t, hidden)
	}
	if !l.query.Recursive && !l.query.Deleted || !t.HadChildren() || !l.view.aclAllows(t.Last().Znode, acl.Read) {
		return
	}
	for i := range t.Len() {
		if c := t.Change(i); c.Kind == znode.Delete && !l.view.aclAllows(c.Znode, acl.Read) {
			hidden = max(hidden, c.Zxid)
		}
	}
	if l.query.Recursive {
		for child := range l.view.state.ChildTimelines(t.Path()) {
			l.visit(child, hidden)
		}
		return
	}
	for child := range l.view.state.DeletedChildren(t.Path()) {
		if l.view.Require(child.Path(), acl.Read) == nil {
			l.addChanges(child, hidden)
		}
	}
}

func (l *changeLister) addChanges(t znode.Timeline, hidden znode.Zxid) {
	// A version that was replaced within its own transaction was never visible, so the ACLs that replaced it apply too.
	var denied *znode.Zxid
	ended := l.view.Zxid // when the version at i was replaced or deleted
	for i := t.Len() - 1; i >= 0; i-- {
		c := t.Change(i)
		position := positionOf(&c)
		if c.Deleted {
			ended = c.Zxid
		}
		closed := !l.view.couldReadAt(l.view.state, t.Path(), ended)
		if endsValue(&c) {
			ended = c.Zxid
		}
		switch {
		case hidden > 0 && c.Zxid <= hidden || l.end != nil && l.end.precedes(position):
			return
		case !l.view.aclAllows(c.Znode, acl.Read):
			denied = new(c.Zxid)
		case closed, denied != nil && *denied == c.Zxid:
		case l.query.Deleted && c.Kind != znode.Delete:
		case l.query.Before == nil || l.query.Before.precedes(position):
			if l.found = append(l.found, c); len(l.found) > 2*max(l.query.Limit, l.kept)+truncateSlack {
				l.truncate()
				l.kept = len(l.found)
			}
		}
		if l.query.Deleted && c.Kind == znode.Delete {
			return
		}
	}
}

// truncate sorts the changes and drops those that belong to later pages.
func (l *changeLister) truncate() {
	slices.SortStableFunc(l.found, func(a, b znode.Change) int {
		return cmp.Or(cmp.Compare(b.Zxid, a.Zxid), strings.Compare(a.Znode.Path().String(), b.Znode.Path().String()))
	})
	for i, bytes := 1, 0; i < len(l.found); i++ {
		bytes += len(l.found[i-1].Znode.Data())
		full := i >= l.query.Limit || l.query.MaxDataBytes > 0 && bytes >= l.query.MaxDataBytes
		if last := positionOf(&l.found[i-1]); full && last != positionOf(&l.found[i]) {
			l.found, l.end = l.found[:i], &last
		}
	}
}
