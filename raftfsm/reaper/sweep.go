package reaper

import (
	"math"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

// sweep is one pass over the expired znodes in the order of Tree.Due. Deleted znodes leave the index, so each batch
// normally starts at the front. After a deletion has been rejected, the pass continues after the last proposed znode
// instead. It restarts once it has reached the end and RetryAfter has elapsed.
type sweep struct {
	refused bool      // whether a deletion was rejected in this pass
	began   time.Time // time of the first batch with a rejection
	after   dueKey    // the last znode proposed; used only if refused is set
}

// next returns the next batch to propose and the expiry of the znode that follows it, in milliseconds since the Unix
// epoch. If there is no such znode, due is math.MaxInt64. It skips the znodes for which spare returns true.
func (w *sweep) next(t *znode.Tree, now int64, spare func(*znode.Znode) bool) (batch []*znode.Znode, due int64) {
	if batch, due = w.collect(t, now, spare); len(batch) == 0 && w.retryDue() {
		*w = sweep{}
		batch, due = w.collect(t, now, spare)
	}
	return batch, due
}

// retryDue reports whether RetryAfter has elapsed since the first rejection.
func (w *sweep) retryDue() bool { return w.refused && time.Since(w.began) >= RetryAfter }

// collect is like next, but never restarts the pass.
func (w *sweep) collect(t *znode.Tree, now int64, spare func(*znode.Znode) bool) (batch []*znode.Znode, due int64) {
	for n := range t.Due(math.MaxInt64) {
		p := dueKeyOf(n)
		switch {
		case p.due > now:
			return batch, p.due
		case w.refused && !w.after.before(p), spare(n):
			continue // The cost is proportional to the number of rejected and spared znodes.
		case len(batch) == BatchSize:
			return batch, p.due
		}
		batch = append(batch, n)
	}
	return batch, math.MaxInt64
}

// advance records that the znodes up to last were proposed. A batch that is not full marks the end of the pass.
func (w *sweep) advance(last *znode.Znode, full bool) {
	if w.refused && w.began.IsZero() {
		w.began = time.Now()
	}
	if !full && w.retryDue() {
		*w = sweep{}
		return
	}
	w.after = dueKeyOf(last)
}

// dueKey is a znode's sort key in Tree.Due: expiry, then directory, then name.
type dueKey struct {
	due       int64
	dir, name string
}

func dueKeyOf(n *znode.Znode) dueKey {
	due, _ := n.Due()
	dir, name, _ := strings.CutLast(n.Path().String(), "/")
	return dueKey{due, dir, name}
}

func (p dueKey) before(q dueKey) bool {
	if p.due != q.due {
		return p.due < q.due
	}
	if c := strings.Compare(p.dir, q.dir); c != 0 {
		return c < 0
	}
	return p.name < q.name
}
