package service

import (
	"iter"
	"slices"

	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// View is one immutable state as one caller may see it. Its methods enforce read permissions, except for Unchecked.
type View struct {
	// Zxid is the zxid of the state, which every caller may know.
	Zxid znode.Zxid

	state  *znode.State
	caller *Caller
	// selection is set in a view of the past if a policy has ever changed.
	selection *pastSelection
}

// newView returns the caller's view of a state, which is nil after an error.
func newView(state *znode.State, c *Caller) View {
	v := View{state: state, caller: c}
	if state != nil {
		v.Zxid = state.Zxid
	}
	return v
}

// HasState reports whether the view can be used. The zero View has no state.
func (v View) HasState() bool { return v.state != nil }

// Unchecked returns the whole state, without regard to the caller's permissions. It is the only way around them. The
// code that calls it is responsible for what the client learns.
func (v View) Unchecked() *znode.State { return v.state }

// Can reports whether the caller has a permission on n, both in its ACL and in the policy of its path. Without an ACL
// and without policies, it takes two comparisons.
func (v View) Can(n *znode.Znode, p acl.Perms) bool {
	return v.aclAllows(n, p) && v.PolicyAllows(n.Path(), p)
}

// Get returns the znode at path if the caller may read it. Otherwise the error has the code NoNode or NoAuth. Under
// a policy that denies reading, it is NoAuth whether or not the znode exists.
func (v View) Get(path znode.Path) (*znode.Znode, error) {
	if err := v.RequirePolicy(path, acl.Read); err != nil {
		return nil, err
	}
	switch n := v.state.Tree.Get(path); {
	case n == nil:
		return nil, (&Error{Code: NoNode, Detail: "znode " + path.String() + " does not exist", Path: path.String()}).at(v.Zxid)
	case !v.aclAllows(n, acl.Read):
		return nil, v.requireACL(n, acl.Read)
	default:
		return n, nil
	}
}

// GetACL is like Get, for a caller that wants only the ACL. The permission to change an ACL is enough to read it.
func (v View) GetACL(path znode.Path) (*znode.Znode, error) {
	if n := v.state.Tree.Get(path); n != nil && v.Can(n, acl.Admin) {
		return n, nil
	}
	return v.Get(path)
}

// CanSee reports whether the caller may learn of a path that it did not name. The policy of the path must allow
// reading, and so must the ACL of its znode or, if there is none, of the nearest ancestor that exists.
func (v View) CanSee(p znode.Path) bool {
	return v.PolicyAllows(p, acl.Read) && (!v.state.Tree.Guarded() || v.aclAllows(v.nearestZnode(p), acl.Read))
}

// AccessSample stands for a set of znodes whose contents several callers share. It has one of them for each combination of
// an ACL and a policy, so a caller that may read those may read the whole set. It keeps no state in memory.
type AccessSample struct {
	znodes     []*znode.Znode
	sampled    map[protection]bool
	policies   *znode.Policies // those for which the znodes were chosen
	restoredAt znode.Zxid
}

// protection is everything that decides access to a znode.
type protection struct{ own, policy acl.List }

// NewAccessSample returns an empty sample of the state of v.
func (v View) NewAccessSample() AccessSample {
	return AccessSample{sampled: make(map[protection]bool), policies: v.state.Policies, restoredAt: v.RestoredAt()}
}

// Add adds n to the set. v must be the view that created the sample.
func (s *AccessSample) Add(v View, n *znode.Znode) {
	if !v.Guarded() {
		return
	}
	policy, _ := s.policies.Nearest(n.Path())
	if p := (protection{n.ACL(), policy.ACL}); !s.sampled[p] {
		s.sampled[p] = true
		s.znodes = append(s.znodes, v.state.Tree.Get(n.Path())) // A scan reuses n.
	}
}

// AppliesTo reports whether no change of a policy and no restore separates the sample from v.
func (s *AccessSample) AppliesTo(v View) bool {
	return s.policies == v.state.Policies && s.restoredAt == v.RestoredAt()
}

// CanReadAll reports whether the sample proves that the caller may read every znode of its set.
func (v View) CanReadAll(s *AccessSample) bool {
	return s.AppliesTo(v) && !slices.ContainsFunc(s.znodes, func(n *znode.Znode) bool { return !v.Can(n, acl.Read) })
}

// AnyDepth is the depth for a Walk without a limit.
const AnyDepth = -1

// Walk calls visit for n and for its descendants down to the given depth, in preorder with siblings sorted by name. It
// skips each znode that the caller may not read, together with its subtree, and returns the number of such znodes. It
// stops at the first error from visit. The recursion is bounded by znode.MaxPathDepth.
func (v View) Walk(n *znode.Znode, depth int, visit func(*znode.Znode) error) (skipped int, err error) {
	w := walker{view: v, visit: visit}
	err = w.walk(n, depth)
	return w.skipped, err
}

type walker struct {
	view    View
	visit   func(*znode.Znode) error
	skipped int
}

func (w *walker) walk(n *znode.Znode, depth int) error {
	if !w.view.Can(n, acl.Read) {
		w.skipped++
		return nil
	}
	if err := w.visit(n); err != nil || depth == 0 || n.NumChildren() == 0 {
		return err
	}
	for child := range w.view.state.Tree.Children(n.Path(), "") {
		if err := w.walk(child, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// Scan yields the znodes at and below top that follow the path after, in storage order, which is faster than Walk and
// can be resumed. The caller must be allowed to read top. The second value reports whether Walk would visit the znode;
// the others are yielded only so that a long scan can pace itself.
func (v View) Scan(top znode.Path, after string) iter.Seq2[*znode.Znode, bool] {
	return func(yield func(*znode.Znode, bool) bool) {
		dirs := listableDirs{view: v, top: top}
		for n := range v.state.Tree.Within(top, after) {
			visible := !v.Guarded() || n.Path() == top || v.Can(n, acl.Read) && dirs.listable(n.Path().Parent())
			if !yield(n, visible) {
				return
			}
		}
	}
}

// listableDirs decides whether the caller may list a znode and all of its ancestors up to top. It caches the last
// decision at each depth, because a scan visits all children of a znode in a row.
type listableDirs struct {
	view View
	top  znode.Path
	last []listableDir
}

type listableDir struct {
	path     string
	listable bool
}

func (d *listableDirs) listable(p znode.Path) bool {
	if p == d.top || p.IsRoot() {
		return true
	}
	if d.last == nil {
		d.last = make([]listableDir, znode.MaxPathDepth+1)
	}
	last := &d.last[p.Depth()]
	if last.path != p.String() {
		*last = listableDir{p.String(), d.view.Can(d.view.state.Tree.Get(p), acl.Read) && d.listable(p.Parent())}
	}
	return last.listable
}

// CanSeeInSession is CanSee for the path of an ephemeral znode or a watch of the given session. A caller that named
// the session by its secret ID sees all of them.
func (v View) CanSeeInSession(ref SessionRef, p znode.Path) bool {
	return ref.Key != nil || v.CanSee(p)
}

// Ephemerals yields the paths of a session's ephemeral znodes that CanSeeInSession allows. ref is the way in which the
// caller has named the session.
func (v View) Ephemerals(ref SessionRef, owner znode.Owner) iter.Seq[znode.Path] {
	return func(yield func(znode.Path) bool) {
		for p := range v.state.Sessions.Ephemerals(owner) {
			if v.CanSeeInSession(ref, p) && !yield(p) {
				return
			}
		}
	}
}

// target describes the protection at a path. Its ACL is open if there is no znode.
func (v View) target(path znode.Path) acl.Target {
	policy, _ := v.state.Policies.Nearest(path)
	t := acl.Target{Policy: policy.ACL}
	if n := v.state.Tree.Get(path); n != nil {
		t.ACL = n.ACL()
		t.Amended = n.Stat().Aversion > 0
	}
	return t
}
