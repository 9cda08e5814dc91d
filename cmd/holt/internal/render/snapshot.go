package render

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"holt/httpapi/client"
	"holt/raftfsm/znode"
)

const (
	// MaxPaths limits the paths that a template reads, not counting those under a path that it lists. It is the number of
	// paths that a member accepts for one watch.
	MaxPaths = 1024
	// MaxSnapshotBytes limits the paths and data of the znodes that are held in memory for one execution.
	MaxSnapshotBytes = 256 << 20
)

// depth is how much of the subtree at a path a template has read.
type depth int

const (
	znodeOnly depth = iota + 1
	withChildren
	withDescendants
)

// dependencies maps the paths that a template has read to the greatest depth at which it read them.
type dependencies map[string]depth

func (d dependencies) add(p string, at depth) { d[p] = max(d[p], at) }

func (d dependencies) addAll(other dependencies) {
	for p, at := range other {
		d.add(p, at)
	}
}

// hasAncestor reports whether a proper ancestor of p was read at the given depth or a greater one.
func (d dependencies) hasAncestor(p string, at depth) bool {
	for p != "/" {
		if p = path.Dir(p); d[p] >= at {
			return true
		}
	}
	return false
}

// covers reports whether a snapshot of d can answer a read of p at the given depth. A snapshot holds the whole subtree of
// every listed path, so that reading inside a listed directory needs no further round.
func (d dependencies) covers(p string, at depth) bool {
	return d[p] >= min(at, withChildren) || d.hasAncestor(p, withChildren)
}

// includes reports whether the result of the template may depend on the znode at p.
func (d dependencies) includes(p string) bool {
	return d[p] >= znodeOnly || d[path.Dir(p)] >= withChildren || d.hasAncestor(p, withDescendants)
}

// affectedBy reports whether a message of a watch may change the result of the template.
func (d dependencies) affectedBy(m client.Message) bool {
	return m.Kind == client.Reset || slices.ContainsFunc(m.Events, func(e client.Event) bool { return d.includes(e.Path) })
}

// watchOptions returns a watch that includes all of d. It may include more, since recursion applies to all its paths.
func (d dependencies) watchOptions() client.WatchOptions {
	options := client.WatchOptions{Only: "data"}
	for p, at := range d {
		options.Recursive = options.Recursive || at >= withChildren
		if !d.hasAncestor(p, withChildren) {
			options.Paths = append(options.Paths, p)
		}
	}
	slices.Sort(options.Paths)
	return options
}

// snapshot holds the readable znodes that a set of dependencies covers, as they were at one zxid.
type snapshot struct {
	scope    dependencies
	zxid     uint64
	znodes   map[string]snapshotZnode
	children map[string][]string // sorted paths, by the path of their parent
	bytes    int                 // of the paths and data in znodes

	skipUnreadable bool // whether the caller may not read one of the watched paths
}

type snapshotZnode struct {
	data        string
	numChildren int64 // including unreadable ones
	mzxid       znode.Zxid
	ephemeral   bool
	readAs      znode.Type // NoType until reader.typeOf has been called
	auxiliary   bool
}

// takeSnapshot reads the initial state of a watch, which is the one request that returns many subtrees at the same zxid.
func takeSnapshot(ctx context.Context, c *client.Client, scope dependencies) (*snapshot, error) {
	s, err := readInitialState(ctx, c, scope, false, MaxSnapshotBytes)
	if errors.Is(err, client.NoAuth) { // The execution reports the denial, together with its position in the template.
		return readInitialState(ctx, c, scope, true, MaxSnapshotBytes)
	}
	return s, err
}

func readInitialState(ctx context.Context, c *client.Client, scope dependencies, skipUnreadable bool, maxBytes int) (*snapshot, error) {
	s := &snapshot{scope: scope, skipUnreadable: skipUnreadable, znodes: map[string]snapshotZnode{}, children: map[string][]string{}}
	if len(scope) == 0 {
		return s, nil
	}
	options := scope.watchOptions()
	if len(options.Paths) > MaxPaths {
		return nil, fmt.Errorf("the template reads more than %d separate paths; use ls or tree on their parent", MaxPaths)
	}
	options.Initial, options.Data, options.SkipUnreadable = true, true, skipUnreadable
	for m, err := range c.Watch(ctx, options) {
		switch {
		case err != nil:
			return nil, err
		case m.Kind == client.Open:
			s.zxid = m.Zxid
			s.indexChildren()
			return s, nil
		case m.Kind == client.Reset: // the state is sent again from the start
			clear(s.znodes)
			s.bytes = 0
		case m.Kind == client.State && scope.covers(m.Znode.Path, znodeOnly):
			s.bytes += len(m.Znode.Path) + len(m.Data)
			if s.bytes > maxBytes {
				return nil, fmt.Errorf("the subtrees that the template reads are larger than %d MiB", maxBytes>>20)
			}
			stat := m.Znode.Stat
			s.znodes[m.Znode.Path] = snapshotZnode{
				string(m.Data), stat.NumChildren, znode.Zxid(stat.Mzxid), stat.EphemeralOwner != "", znode.NoType, m.Auxiliary,
			}
		}
	}
	return nil, fmt.Errorf("the watch of %s ended before its initial state was complete", options.Paths[0])
}

func (s *snapshot) indexChildren() {
	for p := range s.znodes {
		if p != "/" {
			s.children[path.Dir(p)] = append(s.children[path.Dir(p)], p)
		}
	}
	for _, children := range s.children {
		slices.Sort(children)
	}
}

// mayHideReadableZnodes reports whether a path may be absent only because the watch included an unreadable ancestor of it.
func (s *snapshot) mayHideReadableZnodes() bool {
	for p := range s.scope {
		if _, ok := s.znodes[p]; !ok && s.skipUnreadable && s.scope.hasAncestor(p, znodeOnly) {
			return true
		}
	}
	return false
}

// hasAllChildren reports whether the snapshot holds the znode at p and every one of its children.
func (s *snapshot) hasAllChildren(p string) bool {
	n, ok := s.znodes[p]
	return ok && int64(len(s.children[p])) == n.numChildren
}

// hasSubtree reports whether the snapshot holds the znode at p and every one of its descendants.
func (s *snapshot) hasSubtree(p string) bool {
	return s.hasAllChildren(p) && !slices.ContainsFunc(s.children[p], func(child string) bool { return !s.hasSubtree(child) })
}

// tag returns the ETag of the document at p.
func (s *snapshot) tag(p string) (tag znode.DocumentTag) {
	s.addToTag(&tag, p)
	return tag
}

// addToTag adds the znodes of the document at p to its ETag.
func (s *snapshot) addToTag(tag *znode.DocumentTag, p string) {
	if n := s.znodes[p]; !n.ephemeral {
		tag.Add(n.mzxid)
	}
	for _, child := range s.children[p] {
		s.addToTag(tag, child)
	}
}
