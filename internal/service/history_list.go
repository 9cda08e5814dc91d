package service

import (
	"cmp"
	"container/heap"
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
	// Since, if not nil, selects the changes after that state.
	Since *znode.At
	// Exclude lists descendants that are left out together with their subtrees.
	Exclude []znode.Path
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

// ChangesPage is one page of a list of changes.
type ChangesPage struct {
	// Changes are sorted from the newest to the oldest.
	Changes []znode.Change
	// Next is the position at which the next page starts, or nil.
	Next *ChangePosition
	// Gaps says where this page and the earlier ones may lack changes that the caller could have read.
	Gaps []HistoryGap
}

// Changes returns a page of the retained changes of the znode at path. It omits the versions that the caller may not read by the
// rule of Past, and the descendants of znodes that the caller may not list.
//
// It visits each znode in scope once, but decodes only the versions that the page needs, and those that it must skip.
func (v View) Changes(path znode.Path, q ChangesQuery) (page ChangesPage, err error) {
	if err := v.Require(path, acl.Read); err != nil {
		return page, err
	}
	if !v.state.Versions.Enabled() {
		return page, (&Error{Code: HistoryExpired, Path: path.String(), Detail: historyIsOff}).at(v.Zxid)
	}
	t, ok := v.state.Timeline(path)
	if !ok {
		if _, err = v.Get(path); err != nil {
			err = v.errorAt(NoNode, path, "znode "+path.String()+" does not exist, and the history has no record of it")
		}
		return page, err // Without an error, the znode is ephemeral.
	}
	l := changeLister{view: v, query: q, top: path}
	l.visit(t, 0)
	if len(l.cursors) == 0 || q.Recursive || q.Deleted {
		if err := v.requireACL(t.Last().Znode, acl.Read); err != nil {
			return page, err
		}
	}
	page.Changes, page.Next = l.merge()
	page.Gaps = l.gapsOfPage(t, page.Next)
	return page, nil
}

// changeLister collects one page of changes. It first finds the newest change of each timeline, and then merges the timelines
// whose newest changes are recent enough.
type changeLister struct {
	view  View
	query ChangesQuery
	top   znode.Path

	cursors cursorHeap
	// bound, if not nil, is a position that more changes precede than a page holds.
	bound *ChangePosition

	gaps   []HistoryGap
	merged map[znode.Path]bool // the znodes below which there are too many gaps to list
}

// changeCursor walks through the changes of one timeline that the caller may read, from the newest to the oldest.
type changeCursor struct {
	timeline znode.Timeline
	// hidden is the zxid up to which the changes belong to the descendants of a deleted znode that the caller could not list.
	hidden znode.Zxid
	change znode.Change // the current one

	next         int        // the index of the next change to examine
	ended        znode.Zxid // when the version at next was replaced or deleted
	lastReplaced znode.Zxid // the last transaction seen that replaced or deleted a value
	lastDenied   znode.Zxid // the last transaction seen that had an ACL which hides the znode, or 0
}

func compareCursors(a, b *changeCursor) int {
	if byZxid := cmp.Compare(b.change.Zxid, a.change.Zxid); byZxid != 0 {
		return byZxid
	}
	return strings.Compare(a.timeline.Path().String(), b.timeline.Path().String())
}

// cursorHeap implements heap.Interface. Its first cursor has the change that a list shows first.
type cursorHeap []*changeCursor

func (h cursorHeap) Len() int           { return len(h) }
func (h cursorHeap) Less(i, j int) bool { return compareCursors(h[i], h[j]) < 0 }
func (h cursorHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursorHeap) Push(c any)        { *h = append(*h, c.(*changeCursor)) }

func (h *cursorHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// cursorSlack is the least number of cursors that are collected before those beyond the page are dropped.
const cursorSlack = 2048

// visit adds a cursor for t and, depending on the query, for its descendants. See changeCursor for hidden.
func (l *changeLister) visit(t znode.Timeline, hidden znode.Zxid) {
	last := t.Moment(t.Len() - 1)
	changed := !l.isBeforePeriod(last) && (l.bound == nil || last.Zxid >= l.bound.Zxid)
	descends := (l.query.Recursive || l.query.Deleted) && (t.LatestHadChildren() || changed && t.HadChildren())
	if !changed && !descends || slices.Contains(l.query.Exclude, t.Path()) || l.view.Require(t.Path(), acl.Read) != nil {
		return
	}
	if changed && !l.query.Deleted {
		l.addCursor(t, hidden)
		l.noteEvictedVersions(t, hidden)
	}
	if descends {
		l.visitChildren(t, hidden)
	}
}

// visitChildren is like visit for the children of t, if the caller may list them.
func (l *changeLister) visitChildren(t znode.Timeline, hidden znode.Zxid) {
	last := t.Last()
	if !l.view.aclAllows(last.Znode, acl.Read) {
		return
	}
	if hadOneZnode := !last.Deleted && t.Born() == last.Znode.Czxid(); !hadOneZnode {
		hidden = max(hidden, l.lastUnreadableDeletion(t))
	}
	first := len(l.gaps)
	l.noteEvictedChildren(t, hidden)
	visit := func(child znode.Timeline) bool {
		if l.query.Recursive {
			l.visit(child, hidden)
			l.mergeGaps(t.Path(), first)
		} else if l.view.Require(child.Path(), acl.Read) == nil {
			l.addCursor(child, hidden)
		}
		return true
	}
	if l.query.Recursive && last.Znode.NumChildren() > 0 {
		l.view.state.ChildTimelines(t.Path())(visit)
	} else {
		l.view.state.DeletedChildren(t.Path())(visit)
	}
}

// isBeforePeriod reports whether the transaction at m precedes the period that the query selects.
func (l *changeLister) isBeforePeriod(m znode.Moment) bool {
	return l.query.Since != nil && l.query.Since.Includes(m)
}

// lastUnreadableDeletion returns the zxid that last deleted a znode of t which the caller may not read. It returns 0 if there is
// none within the period.
func (l *changeLister) lastUnreadableDeletion(t znode.Timeline) znode.Zxid {
	for i := t.Len() - 1; i >= 0; i-- {
		switch c := t.Change(i); {
		case l.isBeforePeriod(c.Moment):
			return 0
		case c.Kind == znode.Delete && !l.view.aclAllows(c.Znode, acl.Read):
			return c.Zxid
		}
	}
	return 0
}

// cursorAt returns a cursor that examines change i of t next.
func (l *changeLister) cursorAt(t znode.Timeline, i int, hidden znode.Zxid) changeCursor {
	return changeCursor{timeline: t, hidden: hidden, next: i, ended: l.endOfVersion(t, i)}
}

// endOfVersion returns the zxid that replaced or deleted version i of t. If no policy has changed since, any later zxid serves as well.
func (l *changeLister) endOfVersion(t znode.Timeline, i int) znode.Zxid {
	for i++; i < t.Len(); i++ {
		if z := t.Moment(i).Zxid; !l.view.state.PoliciesChangedAfter(z) {
			return z
		}
		if c := t.Change(i); c.Deleted || endsValue(&c) {
			return c.Zxid
		}
	}
	return l.view.Zxid
}

// addCursor adds a cursor at the first change of t that the page may contain, if there is one.
func (l *changeLister) addCursor(t znode.Timeline, hidden znode.Zxid) {
	start := t.Len() - 1
	if before := l.query.Before; before != nil && !l.query.Deleted { // Only the newest deletion counts, even if an earlier page has listed it.
		start = t.Search(znode.AtZxid(before.Zxid))
	}
	c := l.cursorAt(t, start, hidden)
	isTooOld := l.bound != nil && c.next >= 0 && t.Moment(c.next).Zxid < l.bound.Zxid // This saves decoding a version.
	if isTooOld || !l.advance(&c) {
		return
	}
	l.cursors = append(l.cursors, new(c))
	if len(l.cursors) > 2*l.query.Limit+cursorSlack {
		slices.SortFunc(l.cursors, compareCursors)
		l.cursors = l.cursors[:l.query.Limit+1] // The last one shows that another page follows.
		l.bound = new(positionOf(&l.cursors[l.query.Limit].change))
	}
}

// advance moves a cursor to the next change that the page may contain, and reports whether there is one.
func (l *changeLister) advance(cursor *changeCursor) bool {
	t := cursor.timeline
	for cursor.next >= 0 {
		i := cursor.next
		cursor.next--
		c := t.Change(i)
		position := positionOf(&c)
		if cursor.hidden > 0 && c.Zxid <= cursor.hidden || l.isBeforePeriod(c.Moment) || l.bound != nil && l.bound.precedes(position) {
			return false
		}
		if l.query.Deleted && c.Kind == znode.Delete { // Only the newest deletion counts.
			cursor.next = -1
		}
		isSelected := (!l.query.Deleted || c.Kind == znode.Delete) && (l.query.Before == nil || l.query.Before.precedes(position))
		if l.mayRead(cursor, i, &c) && isSelected {
			cursor.change = c
			return true
		}
	}
	return false
}

// mayRead reports whether the caller may read c, which is change i of a cursor's timeline. It must see the changes in order.
func (l *changeLister) mayRead(cursor *changeCursor, i int, c *znode.Change) bool {
	t := cursor.timeline
	if c.Deleted {
		cursor.ended = c.Zxid
	}
	closed := !l.view.couldReadAt(l.view.state, t.Path(), cursor.ended)
	if endsValue(c) {
		cursor.ended = c.Zxid
		cursor.lastReplaced = c.Zxid
	} else if c.Kind == znode.SetACL && c.Zxid == cursor.lastReplaced { // The new ACL was meant for the next value.
		closed = closed || !l.couldReadBefore(t, c.Zxid)
	}
	if !l.view.aclAllows(c.Znode, acl.Read) {
		cursor.lastDenied = c.Zxid
		return false
	}
	// A version that was replaced within its own transaction was never visible, so the ACLs that replaced it apply too.
	closed = closed || cursor.lastDenied > 0 && cursor.lastDenied == c.Zxid
	return !closed && t.ClosedBy(i, l.view.aclHides) == nil
}

// couldReadBefore reports whether the ACL that t had before the transaction z is known, and let the caller read it.
func (l *changeLister) couldReadBefore(t znode.Timeline, z znode.Zxid) bool {
	i := t.Search(znode.AtZxid(z - 1))
	return i >= 0 && l.view.aclAllows(t.Change(i).Znode, acl.Read)
}

// merge returns the changes of the page in order, and the position of the last one if others follow. It never splits the changes
// of one path and zxid.
func (l *changeLister) merge() (changes []znode.Change, end *ChangePosition) {
	heap.Init(&l.cursors)
	for bytes := 0; len(l.cursors) > 0; {
		first := l.cursors[0]
		if len(changes) >= l.query.Limit || l.query.MaxDataBytes > 0 && bytes >= l.query.MaxDataBytes {
			if last := positionOf(&changes[len(changes)-1]); last != positionOf(&first.change) {
				return changes, &last
			}
		}
		changes = append(changes, first.change)
		bytes += len(first.change.Znode.Data())
		if l.advance(first) {
			heap.Fix(&l.cursors, 0)
		} else {
			heap.Pop(&l.cursors)
		}
	}
	return changes, nil
}
