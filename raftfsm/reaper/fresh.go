package reaper

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"holt/raftfsm/znode"
)

const (
	// maxFresh is the part of a batch that may overtake the sweep. The rest keeps the oldest expiries from starving.
	maxFresh = BatchSize / 2
	// maxScanned limits the expiries that one check looks at for the first time.
	maxScanned = 8192
	// maxWaiting limits the expiries that wait to overtake. The others are left to the sweep.
	maxWaiting = 1024
	// maxFairDepth is the number of levels of the tree at which subtrees take turns.
	maxFairDepth = 16
)

// freshExpiries lets znodes overtake a backlog. It looks at each expiry once, and gives the subtrees turns, so that one
// program's flood does not delay another's expiries, even while it continues.
type freshExpiries struct {
	scanned  *znode.Znode         // the last expiry that was looked at, or nil
	waiting  []*znode.Znode       // in the order of their turns
	rejected map[dueKey]time.Time // the rejections within RetryAfter, which MaxPerSecond bounds
}

// take returns up to maxFresh expired znodes that follow swept in the order of Tree.Due. It skips the znodes for which skip
// returns true.
func (f *freshExpiries) take(t *znode.Tree, now int64, swept *znode.Znode, skip func(*znode.Znode) bool) []*znode.Znode {
	sweptKey := dueKeyOf(swept)
	// The position is after now if the sweep is, or if the time has been set back.
	if f.scanned == nil || dueKeyOf(f.scanned).before(sweptKey) || dueKeyOf(f.scanned).due > now {
		f.scanned = swept
		f.waiting = nil
	}
	var candidates []*znode.Znode
	for n := range t.DueAfter(f.scanned, now) {
		f.scanned = n
		candidates = append(candidates, n)
		if len(candidates) == maxScanned {
			break
		}
	}
	slices.Reverse(candidates) // Among equals, the latest expiry is the least likely to belong to the backlog.
	for _, n := range f.waiting {
		current := t.Get(n.Path())
		if current != nil && dueKeyOf(current) == dueKeyOf(n) && sweptKey.before(dueKeyOf(n)) {
			candidates = append(candidates, current)
		}
	}
	ordered := takeTurns(slices.DeleteFunc(candidates, skip), len("/"), maxFairDepth)
	taken := min(len(ordered), maxFresh)
	f.waiting = slices.Clone(ordered[taken:min(len(ordered), maxWaiting)])
	return ordered[:taken]
}

// takeTurns orders znodes whose paths share the first offset bytes, which end with a slash. The subtrees below that parent
// alternate, starting with the one that has the fewest. The parent's own children count as one subtree. The subtrees whose
// names contain a digit share every second turn, because a program that makes many subtrees usually names them by IDs.
func takeTurns(znodes []*znode.Znode, offset, depth int) []*znode.Znode {
	if len(znodes) < 2 || depth == 0 {
		return znodes
	}
	var groups [][]*znode.Znode
	var subtrees []string
	groupOf := make(map[string]int)
	for _, n := range znodes {
		rest := n.Path().String()[offset:]
		subtree := rest[:strings.IndexByte(rest, '/')+1]
		i, known := groupOf[subtree]
		if !known {
			i = len(groups)
			groupOf[subtree] = i
			groups = append(groups, nil)
			subtrees = append(subtrees, subtree)
		}
		groups[i] = append(groups[i], n)
	}
	var named, numbered [][]*znode.Znode
	for i, subtree := range subtrees {
		if subtree != "" {
			groups[i] = takeTurns(groups[i], offset+len(subtree), depth-1)
		}
		if strings.ContainsAny(subtree, "0123456789") {
			numbered = append(numbered, groups[i])
		} else {
			named = append(named, groups[i])
		}
	}
	return alternate(alternate(named...), alternate(numbered...))
}

// alternate takes one znode from each group in turn, starting with the smallest group.
func alternate(groups ...[]*znode.Znode) []*znode.Znode {
	total := 0
	for _, group := range groups {
		total += len(group)
	}
	slices.SortStableFunc(groups, func(a, b []*znode.Znode) int { return cmp.Compare(len(a), len(b)) })
	ordered := make([]*znode.Znode, 0, total)
	for turn := 0; len(ordered) < total; turn++ {
		for len(groups[0]) == turn {
			groups = groups[1:]
		}
		for _, group := range groups {
			ordered = append(ordered, group[turn])
		}
	}
	return ordered
}

// reset drops the position and the waiting znodes, because there is no backlog to overtake.
func (f *freshExpiries) reset() {
	f.scanned = nil
	f.waiting = nil
}

// reject records that the deletion of a znode that overtook the sweep was rejected, although the znode had not changed.
func (f *freshExpiries) reject(n *znode.Znode) {
	if f.rejected == nil {
		f.rejected = make(map[dueKey]time.Time)
	}
	f.rejected[dueKeyOf(n)] = time.Now()
}

// forgetOldRejections allows another attempt for the znodes that were rejected at least RetryAfter ago.
func (f *freshExpiries) forgetOldRejections() {
	maps.DeleteFunc(f.rejected, func(_ dueKey, at time.Time) bool { return time.Since(at) >= RetryAfter })
}

// isRejected reports whether n must not be proposed again yet.
func (f *freshExpiries) isRejected(n *znode.Znode) bool {
	_, found := f.rejected[dueKeyOf(n)]
	return found
}
